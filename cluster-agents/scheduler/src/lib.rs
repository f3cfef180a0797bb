//! Gives each new pod a node: filter the nodes, score those that are left, bind.
//!
//! Pods wait in order of priority, then of age. A pod that fits nowhere is parked: it is told why
//! in its condition and in an event, and tried again when something about the nodes or their pods
//! changes, after a back-off. A pod whose binding is on its way counts as bound already.
//!
//! Deliberately missing, so far: preemption, inter-pod affinity, topology spread constraints,
//! volumes (but for claims that are being deleted), resource claims.

mod explain;
mod filter;
mod score;
pub(crate) mod usage;

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::Controller;
use kstore_agent_machinery::action::{Action, Decision, Next, Note, Part, PatchKind, Step, Target};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{
    Agent, BackOff, flags::Flag, metrics::Metrics, objects::lookup::PODS_BY_NODE,
};
use kstore_kubernetes_types::core::{Node, Pod};
use serde_json::json;

pub(crate) const NAME: &str = "default-scheduler";

/// What the scheduler needs to be told.
#[derive(Clone, Debug, Default)]
pub struct SchedulerOptions {}

/// The flags that set its options.
pub const FLAGS: &[Flag<SchedulerOptions>] = &[];

/// The scheduler, or what is wrong with its options.
pub fn agent(_: &SchedulerOptions, _: &Metrics) -> Result<Agent, String> {
    let controller = Controller::new(NAME, keys, decide)
        .watching(&[Kind::Node])
        .indexing(&PODS_BY_NODE)
        .writers(1)
        .back_off(BackOff { first: Duration::from_secs(1), most: Duration::from_secs(10) });
    Ok(Agent::new("kube-scheduler", vec![controller]))
}

fn keys(world: &World, change: &Change, out: &mut BTreeSet<Key>) {
    let Change::Object { old, new } = change else { return };
    match (old, new) {
        (old, Some(Object::Pod(pod))) if is_ours(pod) => {
            // Our own note about why it does not fit is no reason to try again.
            let same = matches!(old, Some(Object::Pod(old)) if asks_the_same(old, pod));
            if !same {
                out.insert(pod.key());
            }
        }
        (Some(Object::Pod(old)), new) => {
            // A pod on a node has gone, ended or shrunk: there may be room now.
            let left = pods::node(old).is_some() && !pods::is_finished(old);
            let stays = matches!(new, Some(Object::Pod(new))
                if !pods::is_finished(new) && old.spec == new.spec);
            if left && !stays {
                out.extend(waiting(world));
            }
        }
        (old, Some(Object::Node(node))) => {
            let same = matches!(old, Some(Object::Node(old)) if offers_the_same(old, node));
            if !same {
                out.extend(waiting(world));
            }
        }
        (Some(Object::PersistentVolumeClaim(claim)), _) if claim.is_deleting() => {
            out.extend(waiting(world));
        }
        _ => {}
    }
}

fn waiting(world: &World) -> impl Iterator<Item = Key> {
    world.pods_on_node("").filter(|pod| is_ours(pod)).map(|pod| pod.key())
}

fn asks_the_same(old: &Pod, new: &Pod) -> bool {
    is_ours(old) && old.spec == new.spec && old.metadata.labels == new.metadata.labels
}

fn offers_the_same(old: &Node, new: &Node) -> bool {
    let room = |node: &Node| node.status.as_ref().and_then(|status| status.allocatable.clone());
    old.metadata.labels == new.metadata.labels && old.spec == new.spec && room(old) == room(new)
}

/// It waits for a node, and for nobody else to choose one.
fn is_ours(pod: &Pod) -> bool {
    let Some(spec) = &pod.spec else { return false };
    let gated = spec.scheduling_gates.as_ref().is_some_and(|gates| !gates.is_empty());
    let name = spec.scheduler_name.as_deref().unwrap_or(NAME);
    pods::node(pod).is_none() && pods::is_active(pod) && !gated && name == NAME
}

fn decide(world: &World, key: &Key, now: Timestamp) -> Decision {
    let Some(pod) = world.tables.pods.find(key).filter(|pod| is_ours(pod)) else {
        return Decision::nothing();
    };
    match place(world, pod) {
        Ok(node) => {
            let bind =
                Action::Bind { pod: key.clone(), uid: pod.uid().to_owned(), node: node.clone() };
            let message =
                format!("Successfully assigned {}/{} to {node}", pod.namespace(), pod.name());
            Decision::all(vec![
                bind,
                Note {
                    action: Some("Binding"),
                    ..Note::normal(&**pod, NAME, "Scheduled", message)
                }
                .into(),
                Action::Refresh(Target::of(&**pod)),
            ])
        }
        Err(message) => Decision { steps: refuse(pod, &message, now), next: Next::Parked },
    }
}

/// The best node, or why there is none.
fn place(world: &World, pod: &Pod) -> Result<String, String> {
    let nodes: Vec<&Node> = world.tables.nodes.all().map(|node| &**node).collect();
    if nodes.is_empty() {
        return Err("no nodes available to schedule pods".to_owned());
    }
    let asks = filter::Asks::of(pod);
    let mut fitting = Vec::new();
    let mut misfits = Vec::new();
    for node in nodes {
        match filter::check(world, &asks, node) {
            Ok(()) => fitting.push(node),
            Err(misfit) => misfits.push(misfit),
        }
    }
    match score::best(world, &asks, &fitting) {
        Some(node) => Ok(node.name().to_owned()),
        None => Err(explain::explain(pod, &misfits)),
    }
}

/// Tells that a pod fits nowhere, and why.
fn refuse(pod: &Pod, message: &str, now: Timestamp) -> Vec<Step> {
    let mut steps = Vec::new();
    let known = pods::condition(pod, "PodScheduled").is_some_and(|condition| {
        condition.status == "False"
            && condition.reason.as_deref() == Some("Unschedulable")
            && condition.message.as_deref() == Some(message)
    });
    let event = Note {
        action: Some("Scheduling"),
        ..Note::warning(pod, NAME, "FailedScheduling", message)
    }
    .into();
    if !known {
        let condition = json!({
            "type": "PodScheduled", "status": "False", "reason": "Unschedulable",
            "message": message, "lastProbeTime": null,
            "lastTransitionTime": transition(pod, now).to_string(),
            "observedGeneration": pod.metadata.generation,
        });
        let body = json!({
            "metadata": {"uid": pod.uid()}, "status": {"conditions": [condition]},
        });
        steps.push(Step::One(Action::Patch {
            target: Target::of(pod),
            part: Part::Status,
            kind: PatchKind::Strategic,
            body,
        }));
    }
    steps.push(Step::One(event));
    steps
}

/// The condition's status changes when it has not been False before.
fn transition(pod: &Pod, now: Timestamp) -> Timestamp {
    let since = pods::condition(pod, "PodScheduled")
        .filter(|condition| condition.status == "False")
        .and_then(|condition| condition.last_transition_time.as_ref());
    let time = since.map_or(now, |time| time.0);
    Timestamp::from_second(time.as_second()).unwrap_or(time)
}
