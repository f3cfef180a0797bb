//! Keeps the Endpoints object of each service that selects pods, in the service's primary IP family.
//!
//! Endpoints without a service are deleted when their service goes and when the controller starts. At other times users
//! may create Endpoints before their service.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, ERROR, Note};
use kstore_agent_machinery::objects::lookup::PODS_BY_LABEL;
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::core::{EndpointSubset, Endpoints};

use super::services::{self, Selection};
use super::subsets::{self, Readiness};

const NAME: &str = "endpoint-controller";
const MANAGED_BY: &str = "endpoints.kubernetes.io/managed-by";
const OVER_CAPACITY: &str = "endpoints.kubernetes.io/over-capacity";

/// Addresses in one object; more are left out, which an annotation says.
const ADDRESSES_MOST: usize = 1000;

pub(super) fn controller() -> Controller {
    Controller::with_state(NAME, EndpointsLogic)
        .watching(&[Kind::Endpoints])
        .indexing(&services::BY_SELECTOR)
        .indexing(&PODS_BY_LABEL)
}

/// Whether an old client uses this object for leader election.
pub(super) fn is_lock(endpoints: &Endpoints) -> bool {
    endpoints.annotation("control-plane.alpha.kubernetes.io/leader").is_some()
}

struct EndpointsLogic;

impl Logic for EndpointsLogic {
    fn started(&mut self, world: &World, _: Timestamp, out: &mut Keys) {
        out.extend(world.tables.endpoints.all().map(|endpoints| endpoints.key()));
    }

    fn keys(&mut self, world: &World, change: &Change, out: &mut Keys) {
        services::keys(world, change, out);
        if let Some(Object::Endpoints(endpoints)) = change.either()
            && (endpoints.label(MANAGED_BY) == Some(NAME)
                || world.tables.services.find(&endpoints.key()).is_some())
        {
            out.insert(endpoints.key());
        }
    }

    fn decide(&mut self, world: &World, key: &Key, _: Timestamp) -> Decision {
        let existing = world.tables.endpoints.find(key).map(|endpoints| &**endpoints);
        let Some(service) = world.tables.services.find(key) else {
            return existing.filter(|it| !is_lock(it)).map_or_else(Decision::nothing, delete);
        };
        let action = Selection::of(service).and_then(|selection| write(world, selection, existing));
        action.map_or_else(Decision::nothing, Decision::one)
    }
}

/// Asks the server first: the cache of services may lag, and nobody would restore what a user has written.
fn delete(endpoints: &Endpoints) -> Decision {
    let has_no_service = Action::require_gone(Kind::Service, &endpoints.key(), None);
    Decision::all(vec![has_no_service, Action::delete(endpoints)])
}

fn write(world: &World, selection: Selection<'_>, existing: Option<&Endpoints>) -> Option<Action> {
    let mut wanted = wanted_subsets(world, selection);
    let is_over = wanted.iter().flat_map(subsets::addresses).count() > ADDRESSES_MOST;
    if is_over {
        truncate(&mut wanted);
    }
    let mut labels = selection.labels();
    labels.insert(MANAGED_BY.to_owned(), NAME.to_owned());
    let is_current = |existing: &Endpoints| {
        let present = existing.subsets.as_deref().unwrap_or_default();
        existing.metadata.labels.as_ref() == Some(&labels)
            && existing.annotation(OVER_CAPACITY).is_some() == is_over
            && (present == wanted || subsets::repack(present) == wanted)
    };
    if existing.is_some_and(is_current) {
        return None;
    }
    let key = selection.service.key();
    let mut metadata = existing.map(|existing| existing.metadata.clone()).unwrap_or_default();
    metadata.namespace = Some(key.namespace.clone());
    metadata.name = Some(key.name.clone());
    metadata.labels = Some(labels);
    let annotations = metadata.annotations.get_or_insert_default();
    annotations.remove(OVER_CAPACITY);
    annotations.extend(is_over.then(|| (OVER_CAPACITY.to_owned(), "truncated".to_owned())));
    selection.stamp(world, &mut metadata);
    let endpoints = Endpoints { metadata, subsets: Some(wanted), ..Endpoints::default() };
    let (action, reason, what) = match existing {
        Some(_) => (Action::replace(&endpoints), "FailedToUpdateEndpoint", "update endpoint"),
        None => {
            (Action::create(&endpoints), "FailedToCreateEndpoint", "create endpoint for service")
        }
    };
    let message = format!("Failed to {what} {key}: {ERROR}");
    Some(action.on_failure(Note::warning(&endpoints, NAME, reason, message)))
}

fn wanted_subsets(world: &World, selection: Selection<'_>) -> Vec<EndpointSubset> {
    let family = selection.families()[0];
    let publishes_all = selection.publishes_unready();
    let has_ports = selection.spec.ports.as_ref().is_some_and(|ports| !ports.is_empty());
    let mut by_ports = BTreeMap::new();
    for pod in selection.pods(world).filter(|pod| publishes_all || !pod.is_deleting()) {
        let Some(address) = selection.address(pod, family) else { continue };
        let ports = selection.ports(pod);
        if has_ports && ports.is_empty() {
            continue;
        }
        let is_ready = publishes_all || pods::is_ready(pod);
        let readiness = if is_ready { Readiness::Ready } else { Readiness::NotReady };
        let subset = by_ports.entry(ports).or_insert_with_key(subsets::with_ports);
        subsets::list(subset, readiness).get_or_insert_default().push(address);
    }
    subsets::repack(&Vec::from_iter(by_ports.into_values()))
}

/// Keeps ready addresses before the others, and of each subset a share in proportion to its size.
fn truncate(all: &mut Vec<EndpointSubset>) {
    let mut room = ADDRESSES_MOST;
    for readiness in [Readiness::Ready, Readiness::NotReady] {
        let total =
            all.iter().flat_map(subsets::addresses).filter(|(_, own)| *own == readiness).count();
        let allowed = room;
        for list in all.iter_mut().map(|subset| subsets::list(subset, readiness)) {
            let Some(mut addresses) = list.take() else { continue };
            addresses.truncate((addresses.len() * allowed).div_ceil(total).min(room));
            room -= addresses.len();
            *list = (!addresses.is_empty()).then_some(addresses);
        }
    }
    all.retain(|subset| subsets::addresses(subset).next().is_some());
}
