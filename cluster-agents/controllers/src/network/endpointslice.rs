//! Keeps the EndpointSlices of each service that selects pods, for each of its IP families.
//!
//! A family without endpoints has one empty slice, so that consumers can tell it from one that is not yet synced. Slices
//! of a deleted service are left to the garbage collector.

mod hints;

use std::collections::BTreeSet;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, ERROR, Note};
use kstore_agent_machinery::objects::lookup::{PODS_BY_LABEL, PODS_BY_NODE};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::core::{Node, Service};
use kstore_kubernetes_types::discovery::{Endpoint, EndpointConditions};

use super::services::{self, Selection};
use super::slices::{self, Annotations, Packer, Wanted};
use hints::Hints;

const MANAGER: &str = "endpointslice-controller.k8s.io";
const SOURCE: &str = "endpoint-slice-controller";

pub(super) fn controller(capacity: usize) -> Controller {
    Controller::with_state("endpointslice-controller", Slices { capacity, hints: Hints::default() })
        .watching(&[Kind::Node])
        .indexing(&services::BY_SELECTOR)
        .indexing(&slices::BY_SERVICE)
        .indexing(&PODS_BY_LABEL)
        .indexing(&PODS_BY_NODE)
}

struct Slices {
    capacity: usize,
    hints: Hints,
}

impl Logic for Slices {
    fn keys(&mut self, world: &World, change: &Change, out: &mut Keys) {
        services::keys(world, change, out);
        slices::keys(MANAGER, change, out);
        if let (Change::Object { old, new }, Some(Object::Node(node))) = (change, change.either()) {
            let [old, new] = [old, new].map(|side| Some(&**side.as_ref()?.downcast::<Node>()?));
            self.hints.node_changed(old, new, out);
            if old.map(zone) != new.map(zone) {
                world
                    .pods_on_node(node.name())
                    .for_each(|pod| services::selecting(world, pod, out));
            }
        }
    }

    fn decide(&mut self, world: &World, key: &Key, _: Timestamp) -> Decision {
        let Some(selection) =
            world.tables.services.find(key).and_then(|service| Selection::of(service))
        else {
            self.hints.forget(key);
            return Decision::nothing();
        };
        let service = selection.service;
        let (mut wanted, mut actions) = (Wanted::new(), Vec::new());
        for family in selection.families() {
            let (mut of_family, skipped) = gather(world, selection, family);
            let hinted = self.hints.assign(selection, family, &mut of_family);
            actions.extend(skipped.into_iter().chain(hinted).map(Action::from));
            wanted.append(&mut of_family);
        }
        let mut template = slices::template(service, MANAGER, selection.labels());
        selection.stamp(world, &mut template);
        let packer = Packer {
            owner: &service.metadata,
            template,
            annotations: Annotations::AddedOnWrite,
            capacity: self.capacity,
        };
        let writes = packer.writes(slices::existing(world, MANAGER, key), &wanted);
        actions.extend(writes.into_iter().map(|write| warn_on_failure(service, write)));
        Decision::all(actions)
    }
}

fn zone(node: &Node) -> Option<&str> {
    node.label("topology.kubernetes.io/zone").filter(|zone| !zone.is_empty())
}

/// The endpoints of one family, and a warning about the first pod that is left out because its node is missing.
fn gather<'a>(
    world: &World,
    selection: Selection<'a>,
    family: &'a str,
) -> (Wanted<'a>, Option<Note>) {
    let (mut wanted, mut skipped) = (Wanted::new(), None);
    for pod in selection.pods(world) {
        let Some(address) = selection.address(pod, family) else { continue };
        let node_name = pods::node(pod).unwrap_or_default();
        let node = world.tables.nodes.named("", node_name);
        if node.is_none() && !selection.publishes_unready() {
            skipped.get_or_insert((pod.name(), node_name));
            continue;
        }
        let (serving, terminating) = (pods::is_ready(pod), pod.is_deleting());
        let conditions = EndpointConditions {
            ready: Some(selection.publishes_unready() || serving && !terminating),
            serving: Some(serving),
            terminating: Some(terminating),
            ..EndpointConditions::default()
        };
        let zone = node.and_then(|node| zone(node)).map(str::to_owned);
        let endpoint = Endpoint { zone, ..slices::endpoint(address, conditions) };
        wanted.entry((family, selection.ports(pod))).or_default().push(endpoint);
    }
    if wanted.is_empty() {
        wanted.insert((family, BTreeSet::new()), Vec::new());
    }
    let skipped = skipped.map(|(pod, node)| {
        warning(
            selection.service,
            &format!("skipping Pod {pod}"),
            &format!("Node {node} Not Found"),
        )
    });
    (wanted, skipped)
}

fn warn_on_failure(service: &Service, write: Action) -> Action {
    let what = match &write {
        Action::Replace { target, .. } => format!("update {}", target.key.name),
        Action::Delete { target, .. } => format!("delete {}", target.key.name),
        _ => "create".to_owned(),
    };
    write.on_failure(warning(service, &format!("failed to {what} EndpointSlice"), ERROR))
}

fn warning(service: &Service, what: &str, why: &str) -> Note {
    let key = service.key();
    let message = format!(
        "Error updating Endpoint Slices for Service {key}: {what} for Service {key}: {why}"
    );
    Note::warning(service, SOURCE, "FailedToUpdateEndpointSlices", message)
}
