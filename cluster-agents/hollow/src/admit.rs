//! Rejects pods that do not fit their node: whoever set their node name may not have counted.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Note, Part};
use kstore_agent_machinery::objects::quantity::{self, Amounts};
use kstore_agent_machinery::objects::{nodes, pods};
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::core::{Node, Pod};
use kstore_kubernetes_types::meta::Time;
use serde_json::json;

/// The pods that a node has admitted and that have not ended.
#[derive(Default)]
pub(crate) struct Admitted {
    requests: BTreeMap<String, Amounts>,
    used: Amounts,
}

impl Admitted {
    /// Counts a pod with its present requests.
    pub(crate) fn add(&mut self, pod: &Pod) {
        self.remove(pod.uid());
        let requests = requests(pod);
        quantity::add(&mut self.used, &requests);
        self.requests.insert(pod.uid().to_owned(), requests);
    }

    pub(crate) fn remove(&mut self, uid: &str) {
        for (name, amount) in self.requests.remove(uid).unwrap_or_default() {
            self.used.entry(name).and_modify(|used| *used = used.saturating_sub(amount));
        }
    }

    /// Admits a pod, or returns the action that rejects it.
    pub(crate) fn admit(&mut self, pod: &Pod, node: &Node, now: Timestamp) -> Option<Action> {
        if self.requests.contains_key(pod.uid()) {
            return None;
        }
        let room = nodes::allocatable(node);
        for (name, requested) in requests(pod) {
            // A resource that the node does not know is somebody else's to count.
            let Some(&capacity) = room.get(&name) else { continue };
            let used = self.used.get(&name).copied().unwrap_or(0);
            if requested > 0 && used.saturating_add(requested) > capacity {
                let unit = if name == "cpu" { 1 } else { 1000 };
                let [requested, used, capacity] =
                    [requested, used, capacity].map(|amount| amount / unit);
                let why = format!(
                    "Node didn't have enough resource: {name}, requested: {requested}, \
                     used: {used}, capacity: {capacity}"
                );
                return Some(reject(pod, &format!("OutOf{name}"), why, now));
            }
        }
        self.add(pod);
        None
    }
}

fn requests(pod: &Pod) -> Amounts {
    let mut requests = pods::requests(pod);
    requests.insert("pods".to_owned(), 1000);
    requests
}

fn reject(pod: &Pod, reason: &str, why: String, now: Timestamp) -> Action {
    let message = format!("Pod was rejected: {why}");
    let status =
        json!({"phase": "Failed", "reason": reason, "message": message, "startTime": Time(now)});
    let note = Note {
        host: pods::node(pod).map(str::to_owned),
        ..Note::warning(pod, "kubelet", reason, why)
    };
    Action::patch(pod, Part::Status, json!({"status": status})).on_success(note)
}
