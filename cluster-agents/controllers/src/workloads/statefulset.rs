//! Gives a StatefulSet one pod, with its claims, for each of its ordinals.
//!
//! ```text
//!   adopt, release ─► revision of the template ─► replicas upwards ─► condemned pods downwards
//!                                              ─► rolling update downwards ─► history, status
//! ```
//!
//! Invariant: names of pods and claims follow from the ordinal, so a repeated write never makes a second one.
//! Invariant: with `OrderedReady`, a pod is created only if all replicas below it are available, and a running one
//! is deleted only if all replicas are.

mod claims;
mod members;
mod plan;

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Next, Step};
use kstore_agent_machinery::objects::adoption;
use kstore_agent_machinery::objects::lookup::PODS_BY_LABEL;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::apps::{ControllerRevision, StatefulSet, StatefulSetStatus};
use kstore_kubernetes_types::core::Pod;

use super::hash;
use super::history::{self, History, Latest, REVISION_LABEL};
use super::ownership::{self, Owner};
use members::{Members, ordinal_in, split_name};
use plan::Plan;

const NAME: &str = "statefulset-controller";
const HASH_LABEL: &str = "controller.kubernetes.io/hash";

/// When to look again after a creation, in case it met a namesake that the watch will never show.
const RECHECK: Duration = Duration::from_secs(10);

pub(super) fn controller() -> Controller {
    Controller::new(NAME, keys, decide)
        .watching(&[Kind::ControllerRevision, Kind::PersistentVolumeClaim])
        .indexing(StatefulSet::by_selector())
        .indexing(&claims::SETS_BY_CLAIM_PREFIX)
        .indexing(&PODS_BY_LABEL)
        .writers(16)
}

fn keys(world: &World, change: &Change, out: &mut Keys) {
    ownership::keys::<StatefulSet, Pod>(world, change, out);
    ownership::keys::<StatefulSet, ControllerRevision>(world, change, out);
    match change.either() {
        // Somebody else's pod may have held the name of a replica.
        Some(Object::Pod(pod)) => {
            let sets = &world.tables.stateful_sets;
            let set = split_name(pod.name()).and_then(|(set, _)| sets.named(pod.namespace(), set));
            out.extend(set.map(|set| set.key()));
        }
        Some(Object::PersistentVolumeClaim(claim)) => out.extend(claims::sets_of(world, claim)),
        _ => {}
    }
}

fn decide(world: &World, key: &Key, now: Timestamp) -> Decision {
    let Some(set) = world.tables.stateful_sets.find(key).map(|set| &**set) else {
        return Decision::nothing();
    };
    let Some(spec) = &set.spec else { return Decision::nothing() };
    let mut steps = ownership::claim(set, &world.tables.revisions);
    steps.extend(adoption::claim(set, ownership::candidate_pods(world, set), |pod| {
        ordinal_in(set, pod).is_some()
    }));
    if !steps.is_empty() {
        return Decision { steps, next: Next::Idle };
    }
    let before = set.status.clone().unwrap_or_default();
    let collisions = before.collision_count.unwrap_or(0);
    let history = History::of(world, set, &spec.template);
    let hash = || hash::of_revision(&history::data(&spec.template), collisions);
    let update = match history.latest(HASH_LABEL, hash) {
        Latest::Found(revision) => revision.name(),
        _ if set.is_deleting() => &before.update_revision,
        Latest::Pending(write) => return Decision::one(*write),
        Latest::Collision => {
            let collision_count = Some(collisions.saturating_add(1));
            return Decision::one(report(set, StatefulSetStatus { collision_count, ..before }));
        }
    };
    let current = history.all().find(|revision| revision.name() == before.current_revision);
    let members = Members::new(world, set, spec, current, update, now);
    let plan = if set.is_deleting() { Plan::default() } else { Plan::of(&members) };
    let status = members.status(&plan.outdated);
    let mut steps = plan.steps(set);
    let wait = members.availability.next_change(members.pods.values().copied());
    let wait = wait.into_iter().chain(steps.first().map(|_| RECHECK)).min();
    steps.extend(expired_revisions(&history, &members).map(Step::Finally));
    steps.extend((status != before).then(|| Step::Finally(report(set, status))));
    Decision { steps, next: wait.map_or(Next::Idle, Next::After) }
}

fn report(set: &StatefulSet, status: StatefulSetStatus) -> Action {
    Action::replace_status(&StatefulSet { status: Some(status), ..set.clone() })
}

/// Deletes unused revisions beyond the history limit. A negative limit keeps all.
fn expired_revisions(
    history: &History<'_, StatefulSet>,
    members: &Members<'_>,
) -> impl Iterator<Item = Action> {
    let of_pods = members.pods.values().filter_map(|pod| pod.label(REVISION_LABEL));
    let used: BTreeSet<&str> =
        of_pods.chain([members.current_revision(), members.update_revision]).collect();
    let unused: Vec<_> = history
        .all()
        .filter(|revision| !used.contains(revision.name()) && !revision.is_deleting())
        .collect();
    let limit = members.spec.revision_history_limit.and_then(|limit| usize::try_from(limit).ok());
    unused.into_iter().rev().skip(limit.unwrap_or(usize::MAX)).map(Action::delete)
}

#[cfg(test)]
mod tests;
