//! Mirrors the Endpoints that users write for services without a selector into EndpointSlices.

use std::collections::BTreeMap;
use std::net::IpAddr;

use kstore_agent_machinery::action::{Action, Decision};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::cidr;
use kstore_kubernetes_types::core::{EndpointAddress, EndpointSubset, Endpoints};
use kstore_kubernetes_types::discovery::{Endpoint, EndpointConditions};
use kstore_kubernetes_types::meta::ObjectMeta;

use super::endpoints::is_lock;
use super::services::TRIGGER_TIME;
use super::slices::{self, Annotations, Packer, Wanted};
use super::subsets::{self, Readiness};

const MANAGER: &str = "endpointslicemirroring-controller.k8s.io";
const SOURCE: &str = "endpoint-slice-mirroring-controller";

/// At most `capacity` addresses of each subset are mirrored.
pub(super) fn controller(capacity: usize) -> Controller {
    Controller::new("endpointslice-mirroring-controller", keys, move |world, key, _| {
        decide(world, key, capacity)
    })
    .watching(&[Kind::Service, Kind::Endpoints])
    .indexing(&slices::BY_SERVICE)
}

fn keys(_: &World, change: &Change, out: &mut Keys) {
    slices::keys(MANAGER, change, out);
    if let Some(object @ (Object::Service(_) | Object::Endpoints(_))) = change.either() {
        out.insert(Key::of(object.meta()));
    }
}

fn decide(world: &World, key: &Key, capacity: usize) -> Decision {
    let existing = slices::existing(world, MANAGER, key);
    let Some(endpoints) = mirrored(world, key) else {
        return Decision::all(existing.into_iter().map(Action::delete).collect());
    };
    let subsets = subsets::repack(endpoints.subsets.as_deref().unwrap_or_default());
    let wanted = wanted(&subsets, capacity);
    let packer = Packer {
        owner: &endpoints.metadata,
        template: template(endpoints),
        annotations: Annotations::Exact,
        capacity,
    };
    let mut actions = warnings(endpoints, &subsets, &wanted, capacity);
    actions.extend(packer.writes(existing, &wanted));
    Decision::all(actions)
}

/// The Endpoints of this key, if they are to be mirrored.
fn mirrored<'a>(world: &'a World, key: &Key) -> Option<&'a Endpoints> {
    let selector = world.tables.services.find(key)?.spec.as_ref()?.selector.as_ref();
    let endpoints = world.tables.endpoints.find(key)?;
    let opts_out = endpoints.label("endpointslice.kubernetes.io/skip-mirror") == Some("true");
    (selector.is_none_or(BTreeMap::is_empty) && !opts_out && !is_lock(endpoints))
        .then_some(endpoints)
}

fn template(endpoints: &Endpoints) -> ObjectMeta {
    let labels = endpoints.metadata.labels.clone().unwrap_or_default();
    let mut annotations = endpoints.metadata.annotations.clone().unwrap_or_default();
    annotations.remove(TRIGGER_TIME);
    annotations.remove("kubectl.kubernetes.io/last-applied-configuration");
    let annotations = (!annotations.is_empty()).then_some(annotations);
    ObjectMeta { annotations, ..slices::template(endpoints, MANAGER, labels) }
}

fn wanted(subsets: &[EndpointSubset], capacity: usize) -> Wanted<'_> {
    let mut wanted = Wanted::new();
    for subset in subsets {
        let mut by_family: BTreeMap<&str, Vec<Endpoint>> = BTreeMap::new();
        for (family, endpoint) in subsets::addresses(subset).filter_map(mirror).take(capacity) {
            by_family.entry(family).or_default().push(endpoint);
        }
        for (family, endpoints) in by_family {
            wanted.entry((family, subsets::ports(subset))).or_default().extend(endpoints);
        }
    }
    wanted
}

/// The family and the endpoint of an address, unless it is invalid.
fn mirror((address, readiness): (&EndpointAddress, Readiness)) -> Option<(&'static str, Endpoint)> {
    let ip = address.ip.parse::<IpAddr>().ok()?.to_canonical();
    let address = EndpointAddress { ip: ip.to_string(), ..address.clone() };
    let conditions = EndpointConditions {
        ready: Some(readiness == Readiness::Ready),
        ..EndpointConditions::default()
    };
    Some((cidr::family(ip), slices::endpoint(address, conditions)))
}

fn warnings(
    endpoints: &Endpoints,
    subsets: &[EndpointSubset],
    wanted: &Wanted<'_>,
    capacity: usize,
) -> Vec<Action> {
    let addresses = || subsets.iter().flat_map(subsets::addresses);
    let invalid = addresses().filter(|(address, _)| address.ip.parse::<IpAddr>().is_err()).count();
    let skipped = addresses().count() - wanted.values().flatten().count();
    let mut warnings = Vec::new();
    if invalid > 0 {
        let message =
            format!("Skipped {invalid} invalid IP addresses when mirroring to EndpointSlices");
        warnings.push(Action::warning(endpoints, SOURCE, "InvalidIPAddress", message));
    }
    if skipped > invalid {
        let message = format!(
            "A max of {capacity} addresses can be mirrored to EndpointSlices per Endpoints subset. \
             {skipped} addresses were skipped"
        );
        warnings.push(Action::warning(endpoints, SOURCE, "TooManyAddressesToMirror", message));
    }
    warnings
}
