//! Marks ServiceCIDRs ready, and holds a deleted one by a finalizer while it alone covers an allocated address.
//!
//! Upstream's API server records cluster IPs as IPAddress objects, kstore's does not; so those of services count too.

use std::net::IpAddr;
use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Next, Note, Part, PatchKind, Target};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::cidr::Cidr;
use kstore_kubernetes_types::meta::Time;
use kstore_kubernetes_types::networking::ServiceCIDR;
use serde_json::json;

use crate::nodes::after;

const NAME: &str = "service-cidr-controller";
const FINALIZER: &str = "networking.k8s.io/service-cidr-finalizer";

/// The time that API servers get to stop allocating from a deleted range.
const DELETION_GRACE: Duration = Duration::from_secs(10);

/// Status, reason and message of the Ready condition.
type Readiness = [&'static str; 3];

const READY: Readiness = ["True", "", "Kubernetes Service CIDR is ready"];
const IN_USE: Readiness = [
    "False",
    "Terminating",
    "There are still IPAddresses referencing the ServiceCIDR, \
     please remove them or create a new ServiceCIDR",
];

pub(super) fn controller() -> Controller {
    Controller::new(NAME, keys, decide).watching(&[
        Kind::ServiceCIDR,
        Kind::IPAddress,
        Kind::Service,
    ])
}

fn keys(world: &World, change: &Change, out: &mut Keys) {
    if let Some(Object::ServiceCIDR(cidr)) = change.either() {
        out.insert(cidr.key());
    }
    out.extend(
        world.tables.service_cidrs.all().filter(|cidr| cidr.is_deleting()).map(|cidr| cidr.key()),
    );
}

fn decide(world: &World, key: &Key, now: Timestamp) -> Decision {
    let Some(cidr) = world.tables.service_cidrs.find(key).map(|cidr| &**cidr) else {
        return Decision::nothing();
    };
    let finalizers =
        |field: &str| Action::patch(cidr, Part::Whole, json!({"metadata": {field: [FINALIZER]}}));
    let action =
        match cidr.metadata.deletion_timestamp.as_ref().map(|time| after(time.0, DELETION_GRACE)) {
            None if !cidr.has_finalizer(FINALIZER) => Some(finalizers("finalizers")),
            None => set_readiness(cidr, READY, now).map(|write| {
                let message = "The ServiceCIDR Status can not be set to Ready=True";
                write.on_failure(Note::warning(cidr, NAME, "KubernetesServiceCIDRError", message))
            }),
            Some(_) if is_needed(world, cidr) => set_readiness(cidr, IN_USE, now),
            Some(due) if now < due => return Decision::nothing().then(Next::at(due, now)),
            Some(_) => cidr
                .has_finalizer(FINALIZER)
                .then(|| finalizers("$deleteFromPrimitiveList/finalizers")),
        };
    action.map_or_else(Decision::nothing, Decision::one)
}

fn ranges(cidr: &ServiceCIDR) -> Vec<Cidr> {
    let texts = cidr.spec.iter().flat_map(|spec| spec.cidrs.iter().flatten());
    texts.filter_map(|text| text.parse().ok()).collect()
}

fn allocated(world: &World) -> impl Iterator<Item = IpAddr> {
    let objects = world.tables.ip_addresses.all().filter(|address| {
        address.label("ipaddress.kubernetes.io/managed-by") == Some("ipallocator.k8s.io")
    });
    let of_services = world
        .tables
        .services
        .all()
        .filter_map(|service| service.spec.as_ref()?.cluster_ips.as_ref());
    let texts = objects.flat_map(|address| &address.metadata.name).chain(of_services.flatten());
    texts.filter_map(|text| text.parse().ok())
}

fn is_needed(world: &World, deleted: &ServiceCIDR) -> bool {
    let staying = world.tables.service_cidrs.all().filter(|cidr| !cidr.is_deleting());
    let (own, others) = (ranges(deleted), Vec::from_iter(staying.flat_map(|cidr| ranges(cidr))));
    let cover = |ranges: &[Cidr], ip| ranges.iter().any(|range| range.contains(Cidr::host(ip)));
    allocated(world).any(|ip| cover(&own, ip) && !cover(&others, ip))
}

fn set_readiness(
    cidr: &ServiceCIDR,
    [status, reason, message]: Readiness,
    now: Timestamp,
) -> Option<Action> {
    let mut conditions = cidr.status.iter().flat_map(|status| status.conditions.iter().flatten());
    if conditions.any(|is| {
        [&is.type_, &is.status, &is.reason, &is.message] == ["Ready", status, reason, message]
    }) {
        return None;
    }
    let body = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "ServiceCIDR", "metadata": {"name": cidr.name()},
        "status": {"conditions": [{
            "type": "Ready", "status": status, "reason": reason, "message": message,
            "lastTransitionTime": Time(now),
        }]},
    });
    Some(Action::Patch {
        target: Target::of(cidr),
        part: Part::Status,
        kind: PatchKind::Apply(NAME),
        body,
    })
}
