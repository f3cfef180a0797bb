//! Clears pods away that nobody else will: those of nodes that are gone, those that were deleted
//! before they had a node, and the oldest finished ones when there are too many.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::Controller;
use kstore_agent_machinery::action::{
    Action, Decision, Deletion, Next, Part, PatchKind, Step, Target,
};
use kstore_agent_machinery::objects::lookup::PODS_BY_NODE;
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_kubernetes_types::core::{Pod, PodCondition};
use kstore_kubernetes_types::meta::Time;
use serde_json::json;

/// A node may be so new that only its pods are known yet.
const QUARANTINE: SignedDuration = SignedDuration::from_secs(40);

/// Pods that are deleted by one decision.
const AT_ONCE: usize = 100;

/// `most` finished pods may stay.
pub(crate) fn controller(most: usize) -> Controller {
    Controller::new(
        "pod-garbage-collector",
        move |world, change, out| keys(most, world, change, out),
        move |world, key, now| {
            if *key == finished() { too_many(most, world) } else { decide(world, key, now) }
        },
    )
    .watching(&[Kind::Node])
    .indexing(&PODS_BY_NODE)
    .writers(10)
}

/// The key under which all finished pods are looked at together; no pod has an empty name.
fn finished() -> Key {
    Key::new("", "")
}

fn keys(most: usize, world: &World, change: &Change, out: &mut BTreeSet<Key>) {
    match change {
        Change::Object { new: Some(Object::Pod(pod)), .. } => {
            let lost =
                pods::node(pod).is_some_and(|node| world.tables.nodes.named("", node).is_none());
            if lost || pod.is_deleting() && pods::node(pod).is_none() {
                out.insert(pod.key());
            }
            // Counting is worth it only when there can be too many.
            if pods::is_finished(pod) && world.tables.pods.len() > most {
                out.insert(finished());
            }
        }
        Change::Object { old: Some(Object::Node(node)), new: None } => {
            out.extend(world.pods_on_node(node.name()).map(|pod| pod.key()));
        }
        _ => {}
    }
}

fn decide(world: &World, key: &Key, now: Timestamp) -> Decision {
    let Some(pod) = world.tables.pods.find(key) else { return Decision::nothing() };
    if pod.metadata.deletion_grace_period_seconds == Some(0) {
        // It has been done; finalizers hold it.
        return Decision::nothing();
    }
    match pods::node(pod) {
        None if pod.is_deleting() => Decision::all(vec![fail(pod, None), delete_at_once(pod)]),
        Some(node) if world.tables.nodes.named("", node).is_none() => lost(pod, now),
        _ => Decision::nothing(),
    }
}

fn lost(pod: &Pod, now: Timestamp) -> Decision {
    let bound = pods::condition(pod, "PodScheduled")
        .and_then(|condition| condition.last_transition_time.as_ref().map(|time| time.0))
        .or_else(|| pods::created(pod));
    let age = bound.map_or(QUARANTINE, |bound| now.duration_since(bound));
    if age < QUARANTINE {
        let wait = Duration::try_from(QUARANTINE - age).unwrap_or(Duration::ZERO);
        return Decision { steps: Vec::new(), next: Next::After(wait) };
    }
    let condition = PodCondition {
        type_: "DisruptionTarget".to_owned(),
        status: "True".to_owned(),
        reason: Some("DeletionByPodGC".to_owned()),
        message: Some("PodGC: node no longer exists".to_owned()),
        last_transition_time: Some(Time(now)),
        observed_generation: pod.metadata.generation,
        ..PodCondition::default()
    };
    Decision::all(vec![fail(pod, Some(condition)), delete_at_once(pod)])
}

/// A pod that goes like this has failed, unless it had ended before.
fn fail(pod: &Pod, condition: Option<PodCondition>) -> Action {
    let phase = if pods::is_finished(pod) { pods::phase(pod) } else { "Failed" };
    let mut status = json!({"phase": phase});
    if let Some(condition) = condition {
        status["conditions"] = json!([condition]);
    }
    Action::Patch {
        target: Target::of(pod),
        part: Part::Status,
        kind: PatchKind::Strategic,
        body: json!({"metadata": {"uid": pod.uid()}, "status": status}),
    }
}

fn delete_at_once(pod: &Pod) -> Action {
    let deletion =
        Deletion { uid: Some(pod.uid().to_owned()), grace_seconds: Some(0), ..Deletion::default() };
    Action::Delete { target: Target::of(pod), deletion }
}

/// Deletes the oldest finished pods beyond the bound.
fn too_many(most: usize, world: &World) -> Decision {
    let ended = world.tables.pods.all().filter(|pod| pods::is_finished(pod) && !pod.is_deleting());
    let mut ended: Vec<&std::sync::Arc<Pod>> = ended.collect();
    let surplus = ended.len().saturating_sub(most);
    if surplus == 0 {
        return Decision::nothing();
    }
    ended.sort_by_key(|pod| (pods::created(&***pod), pod.key()));
    let doomed = ended.into_iter().take(surplus.min(AT_ONCE));
    let deletes = doomed.map(|pod| delete_at_once(pod)).collect();
    Decision { steps: vec![Step::Batch(deletes)], next: Next::After(Duration::ZERO) }
}

#[cfg(test)]
mod tests;
