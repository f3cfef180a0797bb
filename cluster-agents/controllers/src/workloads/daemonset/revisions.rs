//! Housekeeping of the revisions of a daemon set, which pods name by a hash.

use std::collections::BTreeSet;

use kstore_agent_machinery::action::{Action, Part};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::apps::{ControllerRevision, DaemonSet, DaemonSetSpec};
use kstore_kubernetes_types::core::Pod;
use serde_json::json;

use crate::workloads::history::{History, REVISION_LABEL};
use crate::workloads::length;
use crate::workloads::ownership::Owner;

pub(super) fn hash_of(revision: &ControllerRevision) -> &str {
    revision.label(REVISION_LABEL).unwrap_or(revision.name())
}

/// Whether an update of a revision is of no concern to the daemon set that owns it.
pub(super) fn mean_the_same(
    world: &World,
    old: &ControllerRevision,
    new: &ControllerRevision,
) -> bool {
    let sets = &world.tables.daemon_sets;
    let set = new.controller().and_then(|owner| sets.named(new.namespace(), &owner.name));
    let [before, after] = [old, new].map(|side| {
        (side.controller(), side.revision, side.label(REVISION_LABEL), side.is_deleting())
    });
    before == after
        && set.is_some_and(|set| set.selects(&old.metadata) && set.selects(&new.metadata))
}

/// Labels revisions that have no hash, and merges copies of the latest revision, which has `hash`, into it.
pub(super) fn repair(history: &History<'_, DaemonSet>, pods: &[&Pod], hash: &str) -> Vec<Action> {
    let unlabelled = history.all().filter(|revision| revision.label(REVISION_LABEL).is_none());
    let mut actions: Vec<_> = unlabelled.map(|revision| label(revision, revision.name())).collect();
    let copy = history.matching.iter().rev().skip(1).find(|copy| !copy.is_deleting());
    if let Some(&copy) = copy {
        let its_pods = pods.iter().filter(|pod| pod.label(REVISION_LABEL) == Some(hash_of(copy)));
        actions.extend(its_pods.map(|pod| label(*pod, hash)));
        actions.push(Action::delete(copy));
    }
    actions
}

fn label<K: Watched>(object: &K, hash: &str) -> Action {
    Action::patch(object, Part::Whole, json!({"metadata": {"labels": {REVISION_LABEL: hash}}}))
}

/// Deletes as many unused revisions as there are old ones beyond the history limit.
pub(super) fn expired(
    history: &History<'_, DaemonSet>,
    pods: &[&Pod],
    spec: &DaemonSetSpec,
) -> Vec<Action> {
    let surplus =
        history.old.len().saturating_sub(spec.revision_history_limit.map_or(usize::MAX, length));
    if surplus == 0 {
        return Vec::new();
    }
    let used: BTreeSet<&str> = pods.iter().filter_map(|pod| pod.label(REVISION_LABEL)).collect();
    let unused = history.old.iter().copied().filter(|revision| !used.contains(hash_of(revision)));
    unused.take(surplus).filter(|revision| !revision.is_deleting()).map(Action::delete).collect()
}
