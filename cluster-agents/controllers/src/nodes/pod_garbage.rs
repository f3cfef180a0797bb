//! Force-deletes the pods that no kubelet will remove: those of deleted nodes, terminating ones that have no node or one
//! that is out of service, and finished ones beyond a threshold.
//!
//! A key names a pod, or (without a namespace) a node, or (empty) all finished pods.
//!
//! Invariant: a pod has a terminal phase before it is deleted, so that its owner can count it.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Deletion, Next, Part, Step};
use kstore_agent_machinery::objects::lookup::PODS_BY_NODE;
use kstore_agent_machinery::objects::{nodes, pods};
use kstore_agent_machinery::rest::FailureKind;
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::core::{Node, Pod};
use kstore_planted::{Bug, is_planted};
use serde_json::{Value, json};

use super::{after, disruption_target, readiness};

/// How long a node must be missing before its pods are deleted.
const QUARANTINE: Duration = Duration::from_secs(40);

/// The least time between two passes over the finished pods, and the time that finalizers of an unscheduled pod get.
const PERIOD: Duration = Duration::from_secs(20);

static FINISHED: Index<Pod> = Index {
    name: "finished pods",
    kind: Kind::Pod,
    entries: |pod| Vec::from_iter(pods::is_finished(pod).then(String::new)),
};

/// A `threshold` of zero or less keeps all finished pods.
pub(super) fn controller(threshold: i64) -> Controller {
    let logic = PodGarbage {
        threshold: threshold.try_into().ok().filter(|most| *most > 0).unwrap_or(usize::MAX),
        next_pass: Timestamp::MIN,
        quarantine_ends: BTreeMap::new(),
    };
    Controller::with_state("pod-garbage-collector", logic)
        .watching(&[Kind::Node])
        .indexing(&PODS_BY_NODE)
        .indexing(&FINISHED)
}

struct PodGarbage {
    threshold: usize,
    next_pass: Timestamp,
    /// By the key of a missing node that has pods.
    quarantine_ends: BTreeMap<Key, Timestamp>,
}

impl Logic for PodGarbage {
    fn keys(&mut self, world: &World, change: &Change, out: &mut Keys) {
        let node = match change.either() {
            Some(Object::Pod(pod)) => {
                if pods::is_finished(pod) && world.count(&FINISHED, "") > self.threshold {
                    out.insert(Key::default());
                }
                let Some(node) = pods::node(pod) else {
                    out.extend(pod.is_deleting().then(|| pod.key()));
                    return;
                };
                Key::new("", node)
            }
            Some(Object::Node(node)) => {
                self.quarantine_ends.remove(&node.key());
                node.key()
            }
            _ => return,
        };
        if world.tables.nodes.find(&node).is_none_or(|node| is_out_of_service(node)) {
            out.insert(node);
        }
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        if key.name.is_empty() {
            return self.finished_pods(world, now);
        }
        if !key.namespace.is_empty() {
            return unscheduled_pod(world, key, now).unwrap_or_else(Decision::nothing);
        }
        match world.tables.nodes.find(key) {
            None => self.orphaned_pods(world, key, now),
            Some(node) if is_out_of_service(node) => {
                let terminating = world.pods_on_node(&key.name).filter(|pod| pod.is_deleting());
                each(terminating.filter_map(|pod| fail_or_delete(pod, None)).collect())
            }
            Some(_) => Decision::nothing(),
        }
    }
}

impl PodGarbage {
    /// Deletes the finished pods beyond the threshold: evicted ones first, then the oldest.
    fn finished_pods(&mut self, world: &World, now: Timestamp) -> Decision {
        if now < self.next_pass {
            return Decision::nothing().then(Next::at(self.next_pass, now));
        }
        self.next_pass = after(now, PERIOD);
        let mut finished: Vec<&Pod> = world.indexed(&FINISHED, "").map(|pod| &**pod).collect();
        finished.sort_by_key(|pod| (!is_evicted(pod), pods::created(*pod), pod.name()));
        finished.truncate(finished.len().saturating_sub(self.threshold));
        each(finished.into_iter().filter_map(|pod| fail_or_delete(pod, None)).collect())
    }

    fn orphaned_pods(&mut self, world: &World, node: &Key, now: Timestamp) -> Decision {
        if world.count(&PODS_BY_NODE, &node.name) == 0 || is_planted(Bug::StrandedPodsStay) {
            self.quarantine_ends.remove(node);
            return Decision::nothing();
        }
        let end = *self.quarantine_ends.entry(node.clone()).or_insert(after(now, QUARANTINE));
        if now < end {
            return Decision::nothing().then(Next::at(end, now));
        }
        let writes = world.pods_on_node(&node.name).filter_map(|pod| {
            let message = "PodGC: node no longer exists";
            fail_or_delete(pod, Some(disruption_target(pod, "DeletionByPodGC", message, now)))
        });
        let mut decision = each(writes.collect());
        // The cache of nodes may lag behind that of pods.
        decision.steps.insert(0, Action::require_gone(Kind::Node, node, None).into());
        decision
    }
}

fn unscheduled_pod(world: &World, key: &Key, now: Timestamp) -> Option<Decision> {
    let pod = world.tables.pods.find(key).filter(|pod| pods::node(pod).is_none())?;
    let due = after(pod.metadata.deletion_timestamp.as_ref()?.0, PERIOD);
    if now < due {
        return Some(Decision::nothing().then(Next::at(due, now)));
    }
    fail_or_delete(pod, None).map(Decision::one)
}

fn is_out_of_service(node: &Node) -> bool {
    nodes::taints(node).iter().any(|taint| taint.key == "node.kubernetes.io/out-of-service")
        && readiness(node) != Some("True")
}

fn is_evicted(pod: &Pod) -> bool {
    pods::phase(pod) == "Failed"
        && pod.status.as_ref().is_some_and(|status| status.reason.as_deref() == Some("Evicted"))
}

/// The next write that removes a pod; `None` if only finalizers hold it.
fn fail_or_delete(pod: &Pod, condition: Option<Value>) -> Option<Action> {
    if pods::is_finished(pod) {
        let at_once = Deletion { grace_seconds: Some(0), ..Deletion::default() };
        // An API server that dies during a deletion leaves a pod with no grace period and no finalizers.
        let is_held = pod.metadata.deletion_grace_period_seconds == Some(0)
            && pod.metadata.finalizers.as_ref().is_some_and(|all| !all.is_empty());
        return (!is_held).then(|| Action::delete_with(pod, at_once));
    }
    let mut patch = json!({
        "metadata": {"resourceVersion": pod.metadata.resource_version},
        "status": {"phase": "Failed", "observedGeneration": pod.metadata.generation},
    });
    if let Some(condition) = condition {
        patch["status"]["conditions"] = json!([condition]);
    }
    Some(Action::patch(pod, Part::Status, patch).ignoring(FailureKind::NotFound))
}

fn each(actions: Vec<Action>) -> Decision {
    Decision { steps: vec![Step::Each(actions)], next: Next::Idle }
}
