//! Has nodes delete the folders of released volumes, and then deletes those. The keys are the names of nodes.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Part};
use kstore_agent_machinery::objects::volumes;
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched as _};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::core::{Node, PersistentVolume};
use kstore_kubernetes_types::storage::folders::{DELETE, DELETED, NODE_ATTRIBUTE, PREFIX};
use serde_json::json;

use super::FINALIZER;

/// Annotations on one Node; further volumes wait their turn.
const REQUESTS_MOST: usize = 64;

static ENDING_BY_NODE: Index<PersistentVolume> = Index {
    name: "ending folders by node",
    kind: Kind::PersistentVolume,
    entries: |volume| Vec::from_iter(node_of_ending(volume)),
};

pub(crate) fn reclaimer() -> Controller {
    Controller::new("folder-reclaimer", keys, decide)
        .watching(&[Kind::Node])
        .indexing(&ENDING_BY_NODE)
}

/// The node of a folder whose volume is disposable, or is being deleted and has no claim.
fn node_of_ending(volume: &PersistentVolume) -> Option<String> {
    let is_unclaimed =
        volumes::claim_uid(volume).is_none() || volumes::volume_phase(volume) == "Released";
    let is_ending = is_disposable(volume) || volume.is_deleting() && is_unclaimed;
    let source = volumes::csi(volume).filter(|_| is_ending && volume.has_finalizer(FINALIZER))?;
    source.rest.value()["volumeAttributes"][NODE_ATTRIBUTE].as_str().map(str::to_owned)
}

fn is_disposable(volume: &PersistentVolume) -> bool {
    let policy =
        volume.spec.as_ref().and_then(|spec| spec.persistent_volume_reclaim_policy.as_deref());
    policy == Some("Delete")
        && volumes::volume_phase(volume) == "Released"
        && volumes::claim_uid(volume).is_some()
}

fn requests(node: &Node) -> impl Iterator<Item = &String> {
    node.metadata.annotations.iter().flat_map(BTreeMap::keys).filter(|key| key.starts_with(PREFIX))
}

fn keys(_: &World, change: &Change, out: &mut Keys) {
    out.extend(change.sides().filter_map(|object| match object {
        Object::PersistentVolume(volume) => Some(Key::new("", &node_of_ending(volume)?)),
        Object::Node(node) => requests(node).next().map(|_| node.key()),
        _ => None,
    }));
}

fn decide(world: &World, key: &Key, _: Timestamp) -> Decision {
    let ending = world.indexed(&ENDING_BY_NODE, &key.name).take(REQUESTS_MOST);
    let Some(node) = world.tables.nodes.find(key) else {
        // The folders have left the cluster with their node.
        let is_gone = Action::require_gone(Kind::Node, key, None);
        return Decision::all(
            [is_gone].into_iter().chain(ending.map(|volume| end(volume))).collect(),
        );
    };
    let mut actions = Vec::new();
    let mut changes: BTreeMap<String, Option<&str>> =
        requests(node).map(|key| (key.clone(), None)).collect();
    for volume in ending {
        let request = format!("{PREFIX}{}", volume.name());
        changes.remove(&request);
        match node.annotation(&request) {
            _ if !is_disposable(volume) => actions.push(end(volume)),
            Some(DELETED) => actions.push(end(volume)),
            Some(DELETE) => {}
            _ => drop(changes.insert(request, Some(DELETE))),
        }
    }
    if !changes.is_empty() {
        actions.push(Action::patch(
            &**node,
            Part::Whole,
            json!({"metadata": {"annotations": changes}}),
        ));
    }
    Decision::all(actions)
}

/// Deletes a volume, and in the next round lets it go.
fn end(volume: &PersistentVolume) -> Action {
    if !volume.is_deleting() {
        return Action::delete(volume);
    }
    let mut volume = volume.clone();
    volume.metadata.finalizers.get_or_insert_default().retain(|finalizer| finalizer != FINALIZER);
    Action::replace(&volume)
}
