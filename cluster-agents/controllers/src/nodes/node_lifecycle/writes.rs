//! The conditions, taints and labels that the node lifecycle controller writes.

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Note, Part};
use kstore_agent_machinery::objects::{nodes, pods};
use kstore_agent_machinery::rest::FailureKind;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::core::{Node, NodeCondition, Pod, Taint};
use kstore_kubernetes_types::meta::Time;
use serde_json::json;

use super::{Eviction, SOURCE};
use crate::nodes::{readiness, status_event};

const NOT_READY: &str = "node.kubernetes.io/not-ready";
const UNREACHABLE: &str = "node.kubernetes.io/unreachable";
const UNSCHEDULABLE: &str = "node.kubernetes.io/unschedulable";

/// The type and status of a condition, and the key of the NoSchedule taint for it.
const CONDITION_TAINTS: [(&str, &str, &str); 6] = [
    ("NetworkUnavailable", "True", "node.kubernetes.io/network-unavailable"),
    ("MemoryPressure", "True", "node.kubernetes.io/memory-pressure"),
    ("DiskPressure", "True", "node.kubernetes.io/disk-pressure"),
    ("PIDPressure", "True", "node.kubernetes.io/pid-pressure"),
    ("Ready", "False", NOT_READY),
    ("Ready", "Unknown", UNREACHABLE),
];

/// Labels, and the deprecated ones that are kept equal to them.
const BETA_LABELS: [(&str, &str); 2] = [
    ("kubernetes.io/os", "beta.kubernetes.io/os"),
    ("kubernetes.io/arch", "beta.kubernetes.io/arch"),
];

/// Sets the conditions that a kubelet reports to Unknown.
pub(super) fn unknown_conditions(node: &Node, now: Timestamp) -> Action {
    let mut updated = node.clone();
    let conditions = updated.status.get_or_insert_default().conditions.get_or_insert_default();
    for name in ["Ready", "MemoryPressure", "DiskPressure", "PIDPressure"] {
        let unknown = |reason: &str, message: &str, heartbeat: &Option<Time>| NodeCondition {
            type_: name.to_owned(),
            status: "Unknown".to_owned(),
            reason: Some(reason.to_owned()),
            message: Some(message.to_owned()),
            last_heartbeat_time: heartbeat.clone(),
            last_transition_time: Some(Time(now)),
            ..NodeCondition::default()
        };
        match conditions.iter_mut().find(|condition| condition.type_ == name) {
            Some(known) if known.status == "Unknown" => {}
            Some(known) => {
                let message = "Kubelet stopped posting node status.";
                *known = unknown("NodeStatusUnknown", message, &known.last_heartbeat_time);
            }
            None => conditions.push(unknown(
                "NodeStatusNeverUpdated",
                "Kubelet never posted node status.",
                &node.metadata.creation_timestamp,
            )),
        }
    }
    let update = Action::replace_status(&updated);
    match readiness(node) {
        Some("True") => update.on_success(status_event(node, SOURCE, "NodeNotReady")),
        _ => update,
    }
}

pub(super) fn pod_not_ready(pod: &Pod, now: Timestamp) -> Option<Action> {
    pods::condition(pod, "Ready").filter(|ready| ready.status != "False")?;
    let patch = json!({
        "metadata": {"resourceVersion": pod.metadata.resource_version},
        "status": {"conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": Time(now)}]},
    });
    let event = Note::warning(pod, SOURCE, "NodeNotReady", "Node is not ready");
    Some(Action::patch(pod, Part::Status, patch).on_success(event).ignoring(FailureKind::NotFound))
}

pub(super) fn is_eviction_taint(taint: &Taint) -> bool {
    taint.effect == "NoExecute" && [NOT_READY, UNREACHABLE].contains(&taint.key.as_str())
}

fn is_managed(taint: &Taint) -> bool {
    let has_managed_key =
        taint.key == UNSCHEDULABLE || CONDITION_TAINTS.iter().any(|(_, _, key)| *key == taint.key);
    has_managed_key && taint.effect == "NoSchedule" || is_eviction_taint(taint)
}

/// The keys and effects of the managed taints that a node should have.
fn wanted_taints(node: &Node, eviction: Eviction) -> Vec<(&'static str, &'static str)> {
    let mut wanted = Vec::new();
    for (name, status, key) in CONDITION_TAINTS {
        if nodes::condition(node, name).is_some_and(|condition| condition.status == status) {
            wanted.push((key, "NoSchedule"));
            if name == "Ready" && eviction == Eviction::Admitted {
                wanted.push((key, "NoExecute"));
            }
        }
    }
    if node.spec.as_ref().is_some_and(|spec| spec.unschedulable == Some(true)) {
        wanted.push((UNSCHEDULABLE, "NoSchedule"));
    }
    wanted
}

/// One patch for the managed taints and the beta labels, if any of them is wrong.
pub(super) fn taints_and_labels(node: &Node, eviction: Eviction, now: Timestamp) -> Option<Action> {
    let wanted = wanted_taints(node, eviction);
    let mut taints = nodes::taints(node).to_vec();
    taints.retain(|taint| !is_managed(taint) || wanted.contains(&(&taint.key, &taint.effect)));
    for (key, effect) in wanted {
        if !taints.iter().any(|taint| taint.key == key && taint.effect == effect) {
            let (key, effect) = (key.to_owned(), effect.to_owned());
            taints.push(Taint { key, effect, time_added: Some(Time(now)), ..Taint::default() });
        }
    }
    let mut patch = json!(null);
    if taints != nodes::taints(node) {
        patch["spec"]["taints"] = json!((!taints.is_empty()).then_some(taints));
        patch["metadata"]["resourceVersion"] = json!(node.metadata.resource_version);
    }
    for (stable, beta) in BETA_LABELS {
        if let Some(value) = node.label(stable).filter(|value| node.label(beta) != Some(value)) {
            patch["metadata"]["labels"][beta] = json!(value);
        }
    }
    (!patch.is_null()).then(|| Action::patch(node, Part::Whole, patch))
}
