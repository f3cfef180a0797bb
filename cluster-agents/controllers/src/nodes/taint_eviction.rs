//! Deletes pods that do not tolerate the NoExecute taints of their node, or no longer do.
//!
//! `tolerationSeconds` count from when this process first saw the pod on a tainted node, as upstream: a taint need not say
//! when it was added, and replacing not-ready by unreachable must not restart the count.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Mood, Next, Note, Part};
use kstore_agent_machinery::objects::lookup::PODS_BY_NODE;
use kstore_agent_machinery::objects::{nodes, pods};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::core::{Node, ObjectReference, Pod, Taint};
use serde_json::json;

use super::{after, disruption_target};

const NAME: &str = "taint-eviction-controller";

pub(super) fn controller() -> Controller {
    Controller::with_state(NAME, TaintEviction::default())
        .watching(&[Kind::Node])
        .indexing(&PODS_BY_NODE)
        .writers(16)
}

#[derive(Default)]
struct TaintEviction {
    timers: BTreeMap<Key, Timer>,
}

struct Timer {
    pod_uid: String,
    deadline: Timestamp,
}

impl Logic for TaintEviction {
    fn keys(&mut self, world: &World, change: &Change, out: &mut Keys) {
        if let Some(Object::Pod(pod)) = change.either()
            && (self.timers.contains_key(&pod.key()) || tolerated_for(world, pod).is_some())
        {
            out.insert(pod.key());
        }
        if let Change::Object { old, new: Some(Object::Node(node)) } = change {
            let before =
                old.iter().filter_map(Object::downcast::<Node>).flat_map(|old| no_execute(old));
            if before.ne(no_execute(node)) {
                out.extend(world.pods_on_node(node.name()).map(|pod| pod.key()));
            }
        }
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        let pod = world.tables.pods.find(key);
        let tolerated = pod.and_then(|pod| tolerated_for(world, pod));
        let mut timer = self.timers.remove(key);
        let cancelled = timer.take_if(|timer| {
            tolerated.is_none_or(|time| time.is_zero())
                || pod.is_none_or(|pod| pod.uid() != timer.pod_uid)
        });
        let mut actions = Vec::new();
        if cancelled.is_some_and(|timer| timer.deadline > now) {
            actions.push(event(key, "Cancelling deletion of"));
        }
        let Some((pod, tolerated)) = pod.zip(tolerated) else { return Decision::all(actions) };
        let deadline = timer.map_or_else(|| after(now, tolerated), |timer| timer.deadline);
        self.timers.insert(key.clone(), Timer { pod_uid: pod.uid().to_owned(), deadline });
        if deadline > now {
            return Decision::all(actions).then(Next::at(deadline, now));
        }
        if !pod.is_deleting() {
            actions.extend(evict(pod, now));
        }
        Decision::all(actions)
    }
}

fn no_execute(node: &Node) -> impl Iterator<Item = &Taint> {
    nodes::taints(node).iter().filter(|taint| taint.effect == "NoExecute")
}

/// How long a pod may stay on its node; `None` for ever. For each taint the first matching toleration counts.
fn tolerated_for(world: &World, pod: &Pod) -> Option<Duration> {
    let node = world.tables.nodes.named("", pods::node(pod)?)?;
    let tolerations = pod.spec.as_ref()?.tolerations.as_deref().unwrap_or_default();
    let seconds = no_execute(node).filter_map(|taint| {
        let matching = tolerations.iter().find(|toleration| nodes::tolerates(toleration, taint));
        matching.map_or(Some(0), |toleration| toleration.toleration_seconds)
    });
    Some(Duration::from_secs(seconds.min()?.try_into().unwrap_or(0)))
}

fn evict(pod: &Pod, now: Timestamp) -> [Action; 3] {
    let message = "Taint manager: deleting due to NoExecute taint";
    let condition = disruption_target(pod, "DeletionByTaintManager", message, now);
    [
        event(&pod.key(), "Marking for deletion"),
        Action::patch(pod, Part::Status, json!({"status": {"conditions": [condition]}})),
        Action::delete(pod),
    ]
}

fn event(pod: &Key, what: &str) -> Action {
    let about = ObjectReference {
        api_version: Some("v1".to_owned()),
        kind: Some("Pod".to_owned()),
        namespace: Some(pod.namespace.clone()),
        name: Some(pod.name.clone()),
        ..ObjectReference::default()
    };
    Note::new(about, Mood::Normal, NAME, "TaintManagerEviction", format!("{what} Pod {pod}")).into()
}
