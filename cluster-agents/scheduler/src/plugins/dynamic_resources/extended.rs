//! Extended resources that a device class stands for. On a node that has no device plugin for them, the scheduler
//! creates a claim for the pod.

use std::cmp::Reverse;
use std::sync::Arc;

use kstore_agent_machinery::objects::devices;
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::objects::quantity;
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Kind, Watched as _};
use kstore_kubernetes_types::core::{Container, ContainerExtendedResourceRequest, Pod};
use kstore_kubernetes_types::resource::{
    DeviceClass, DeviceRequest, ExactDeviceRequest, ResourceClaim,
};

use super::allocator::CLAIM_DEVICES_MOST;
use crate::snapshot::{NodeInfo, PodInfo};

/// Marks such a claim.
const ANNOTATION: &str = "resource.kubernetes.io/extended-resource-claim";

pub(crate) static CLASSES_BY_RESOURCE: Index<DeviceClass> = Index {
    name: "device classes by extended resource",
    kind: Kind::DeviceClass,
    entries: |class| {
        let implicit = format!("deviceclass.resource.kubernetes.io/{}", class.name());
        class.spec.extended_resource_name.iter().cloned().chain([implicit]).collect()
    },
};

/// The class whose devices provide a resource on a node. Of several, the newest counts.
pub(crate) fn provider<'a>(world: &'a World, resource: &str, node: &NodeInfo) -> Option<&'a str> {
    let classes = world.indexed(&CLASSES_BY_RESOURCE, resource);
    let newest = classes.min_by_key(|class| Reverse(&class.metadata.creation_timestamp))?;
    (node.allocatable.scalar(resource) == 0).then(|| newest.name())
}

/// Whether a pod may need a claim on some node.
pub(super) fn is_requested(world: &World, pod: &PodInfo) -> bool {
    pod.requests.scalars.keys().any(|resource| world.count(&CLASSES_BY_RESOURCE, resource) > 0)
}

/// The claim that has been created for a pod.
pub(super) fn created<'a>(world: &'a World, pod: &Pod) -> Option<&'a Arc<ResourceClaim>> {
    let mut owned = world.tables.resource_claims.owned_by(pod);
    owned.find(|claim| claim.annotation(ANNOTATION) == Some("true") && !claim.is_deleting())
}

/// A claim to be created, and which containers use which of its requests.
pub(super) struct Draft {
    pub(super) claim: ResourceClaim,
    pub(super) mappings: Vec<ContainerExtendedResourceRequest>,
}

/// What a container requests of one resource.
struct Need<'a> {
    position: usize,
    container: &'a Container,
    /// The name of its device request, if it gets one of its own.
    name: String,
    count: i64,
}

impl Draft {
    /// `None` if the pod needs no claim on this node.
    pub(super) fn new(world: &World, pod: &PodInfo, node: &NodeInfo) -> Option<Self> {
        let mut draft = None;
        for resource in pod.requests.scalars.keys() {
            if let Some(class) = provider(world, resource, node) {
                draft.get_or_insert_with(|| Self::empty(&pod.pod)).add(pod, resource, class);
            }
        }
        draft
    }

    fn empty(pod: &Pod) -> Self {
        let mut claim =
            devices::generated_claim(pod, format!("{}-extended-resources-", pod.name()));
        claim.metadata.annotations = Some([(ANNOTATION.to_owned(), "true".to_owned())].into());
        Self { claim, mappings: Vec::new() }
    }

    /// Containers that keep running get a request each. An init container borrows the devices of those that start
    /// after it; what init containers still lack is one request that they share.
    fn add(&mut self, pod: &PodInfo, resource: &str, class: &str) {
        let inits = pod.spec().init_containers.as_ref().map_or(0, Vec::len);
        let (lasting, mut brief): (Vec<_>, Vec<_>) = needs(pod, resource)
            .partition(|need| need.position >= inits || pods::is_sidecar(need.container));
        // `None` is the shared request.
        let mut uses: Vec<_> = lasting.iter().map(|need| (need.container, Some(need))).collect();
        for init in &mut brief {
            // With more lenders than that, the allocator refuses the claim.
            let lenders = lasting.iter().take(CLAIM_DEVICES_MOST);
            for lender in lenders.filter(|lender| lender.position > init.position) {
                uses.extend((init.count > 0).then_some((init.container, Some(lender))));
                init.count = init.count.saturating_sub(lender.count);
            }
            uses.extend((init.count > 0).then_some((init.container, None)));
        }
        let shared =
            brief.iter().filter(|init| init.count > 0).min_by_key(|init| Reverse(init.count));
        self.mappings.extend(uses.into_iter().filter_map(|(container, need)| {
            Some(ContainerExtendedResourceRequest {
                container_name: container.name.clone(),
                resource_name: resource.to_owned(),
                request_name: need.or(shared)?.name.clone(),
                ..Default::default()
            })
        }));
        let requests = self.claim.spec.devices.requests.get_or_insert_default();
        requests.extend(lasting.iter().chain(shared).map(|need| request(need, class)));
        requests.sort_by(|one, other| one.name.cmp(&other.name));
    }
}

fn needs<'a>(pod: &'a PodInfo, resource: &str) -> impl Iterator<Item = Need<'a>> {
    pod.containers().enumerate().filter_map(move |(position, container)| {
        let requests = container.resources.as_ref()?.requests.as_ref()?;
        let (at, (_, amount)) =
            requests.iter().enumerate().find(|(_, (name, _))| *name == resource)?;
        let count = i64::try_from(quantity::parse(&amount.0)? / 1000).unwrap_or(i64::MAX);
        let name = format!("container-{position}-request-{at}");
        (count > 0).then_some(Need { position, container, name, count })
    })
}

fn request(need: &Need<'_>, class: &str) -> DeviceRequest {
    let exactly = ExactDeviceRequest {
        device_class_name: class.to_owned(),
        allocation_mode: Some("ExactCount".to_owned()),
        count: Some(need.count),
        ..Default::default()
    };
    DeviceRequest { name: need.name.clone(), exactly: Some(exactly), ..Default::default() }
}
