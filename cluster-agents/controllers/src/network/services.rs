//! Which pods a service selects, and how they appear in its Endpoints and EndpointSlices.

use std::net::IpAddr;

use kstore_agent_machinery::Keys;
use kstore_agent_machinery::objects::labels::{self, Labels};
use kstore_agent_machinery::objects::{lookup, pods};
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_kubernetes_types::cidr;
use kstore_kubernetes_types::core::{
    EndpointAddress, ObjectReference, Pod, Service, ServicePort, ServiceSpec,
};
use kstore_kubernetes_types::meta::{IntOrString, ObjectMeta};

use super::subsets::{Port, Ports};

pub(super) const TRIGGER_TIME: &str = "endpoints.kubernetes.io/last-change-trigger-time";
const HEADLESS: &str = "service.kubernetes.io/headless";

pub(super) static BY_SELECTOR: Index<Service> = Index {
    name: "services by selector",
    kind: Kind::Service,
    entries: |service| match Selection::of(service) {
        Some(selection) => lookup::selector_entries(service.namespace(), Some(selection.selector)),
        None => Vec::new(),
    },
};

/// Names a changed service, and the services whose endpoints a change of a pod affects.
pub(super) fn keys(world: &World, change: &Change, out: &mut Keys) {
    if let Change::Object { old: Some(Object::Pod(old)), new: Some(Object::Pod(new)) } = change
        && endpoint_state(old) == endpoint_state(new)
    {
        return;
    }
    for side in change.sides() {
        match side {
            Object::Service(service) => out.extend([service.key()]),
            Object::Pod(pod) => selecting(world, pod, out),
            _ => {}
        }
    }
}

/// All that can change about a pod and shows in its endpoints.
fn endpoint_state(pod: &Pod) -> impl PartialEq {
    let flags = [pods::is_ready(pod), pods::is_finished(pod), pod.is_deleting()];
    (
        flags,
        pod.status.as_ref().map(|status| (&status.pod_ips, &status.pod_ip)),
        pods::node(pod),
        &pod.metadata.labels,
    )
}

/// Names the services of which a pod is an endpoint.
pub(super) fn selecting(world: &World, pod: &Pod, out: &mut Keys) {
    if addresses(pod).next().is_none() {
        return;
    }
    let candidates =
        world.may_select(&BY_SELECTOR, &pod.metadata).filter_map(|service| Selection::of(service));
    let matching =
        candidates.filter(|found| labels::include(pod.metadata.labels.as_ref(), found.selector));
    out.extend(matching.map(|found| found.service.key()));
}

/// `podIP` counts too, because kstore's API server does not copy it into `podIPs`.
fn addresses(pod: &Pod) -> impl Iterator<Item = IpAddr> {
    let status = pod.status.iter().filter(|_| !pods::is_finished(pod));
    status
        .flat_map(|status| {
            status.pod_ip.iter().chain(status.pod_ips.iter().flatten().map(|entry| &entry.ip))
        })
        .filter_map(|ip| ip.parse().ok())
}

/// A service whose endpoints are the pods that it selects.
#[derive(Clone, Copy)]
pub(super) struct Selection<'a> {
    pub(super) service: &'a Service,
    pub(super) spec: &'a ServiceSpec,
    selector: &'a Labels,
}

impl<'a> Selection<'a> {
    pub(super) fn of(service: &'a Service) -> Option<Self> {
        let spec =
            service.spec.as_ref().filter(|spec| spec.type_.as_deref() != Some("ExternalName"))?;
        let selector = spec.selector.as_ref().filter(|selector| !selector.is_empty())?;
        Some(Self { service, spec, selector })
    }

    pub(super) fn pods(self, world: &'a World) -> impl Iterator<Item = &'a Pod> {
        world.pods_labelled(self.service.namespace(), Some(self.selector)).map(|pod| &**pod)
    }

    /// The IP families, the primary one first; never empty.
    pub(super) fn families(self) -> Vec<&'a str> {
        match self.spec.ip_families.as_deref() {
            None | Some([]) => vec!["IPv4"],
            Some(families) => families.iter().map(String::as_str).collect(),
        }
    }

    pub(super) fn publishes_unready(self) -> bool {
        self.spec.publish_not_ready_addresses == Some(true)
    }

    /// The labels that Endpoints and slices inherit.
    pub(super) fn labels(self) -> Labels {
        let mut labels = self.service.metadata.labels.clone().unwrap_or_default();
        match self.spec.cluster_ip.as_deref() {
            None | Some("" | "None") => labels.insert(HEADLESS.to_owned(), String::new()),
            Some(_) => labels.remove(HEADLESS),
        };
        labels
    }

    /// The address of a pod in one family; `None` if it has none or has finished.
    pub(super) fn address(self, pod: &Pod, family: &str) -> Option<EndpointAddress> {
        let ip = addresses(pod).find(|ip| cidr::family(*ip) == family)?;
        let in_subdomain =
            pod.spec.as_ref().filter(|spec| spec.subdomain == self.service.metadata.name);
        Some(EndpointAddress {
            ip: ip.to_string(),
            hostname: in_subdomain.and_then(|spec| spec.hostname.clone()),
            node_name: pods::node(pod).map(str::to_owned),
            target_ref: Some(ObjectReference {
                kind: Some("Pod".to_owned()),
                namespace: pod.metadata.namespace.clone(),
                name: pod.metadata.name.clone(),
                uid: pod.metadata.uid.clone(),
                ..ObjectReference::default()
            }),
            ..EndpointAddress::default()
        })
    }

    /// The service's ports with their numbers on a pod, without named ports that the pod lacks.
    pub(super) fn ports(self, pod: &Pod) -> Ports<'a> {
        let resolve = |port: &'a ServicePort| {
            Some(Port::new(&port.name, target_port(pod, port)?, &port.protocol, &port.app_protocol))
        };
        self.spec.ports.iter().flatten().filter_map(resolve).collect()
    }

    /// Annotates when the readiness of a pod last changed, or else when the service was created.
    pub(super) fn stamp(self, world: &World, meta: &mut ObjectMeta) {
        let changes = self
            .pods(world)
            .filter_map(|pod| pods::condition(pod, "Ready")?.last_transition_time.as_ref());
        if let Some(last) = changes.chain(&self.service.metadata.creation_timestamp).max() {
            meta.annotations
                .get_or_insert_default()
                .insert(TRIGGER_TIME.to_owned(), last.0.to_string());
        }
    }
}

fn target_port(pod: &Pod, port: &ServicePort) -> Option<i32> {
    let name = match &port.target_port {
        None | Some(IntOrString::Int(0)) => return Some(port.port),
        Some(IntOrString::Int(number)) => return Some(*number),
        Some(IntOrString::String(name)) => name,
    };
    let spec = pod.spec.as_ref()?;
    let sidecars = spec.init_containers.iter().flatten().filter(|init| pods::is_sidecar(init));
    let mut declared = spec
        .containers
        .iter()
        .chain(sidecars)
        .flat_map(|container| container.ports.iter().flatten());
    let found =
        declared.find(|own| own.name.as_ref() == Some(name) && own.protocol == port.protocol)?;
    Some(found.container_port)
}
