//! Controllers of nodes, and of the pods that nodes leave behind.

mod node_ipam;
mod node_lifecycle;
mod pod_garbage;
mod taint_eviction;
#[cfg(test)]
mod tests;
mod ttl;

use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::action::Note;
use kstore_agent_machinery::objects::nodes;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::core::{Node, Pod};
use kstore_kubernetes_types::meta::Time;
use serde_json::{Value, json};

pub use node_ipam::NodeIpamOptions;
pub use node_lifecycle::NodeLifecycleOptions;

use crate::catalogue::Entry;

pub(crate) const CONTROLLERS: &[Entry] = &[
    Entry::new("node-lifecycle-controller", |options| {
        Ok(vec![node_lifecycle::controller(options.node_lifecycle)])
    })
    .alias("nodelifecycle")
    .account("node-controller"),
    Entry::new("taint-eviction-controller", |_| Ok(vec![taint_eviction::controller()]))
        .account("node-controller"),
    Entry::new("pod-garbage-collector-controller", |options| {
        Ok(vec![pod_garbage::controller(options.finished_pods_most)])
    })
    .alias("podgc")
    .account("pod-garbage-collector"),
    Entry::new("node-ipam-controller", |options| node_ipam::controllers(&options.node_ipam))
        .alias("nodeipam")
        .account("node-controller"),
    Entry::new("ttl-controller", |_| Ok(vec![ttl::controller()]))
        .alias("ttl")
        .account("ttl-controller"),
    // These run in a cloud controller manager only. As upstream, `--controllers` still accepts their names.
    Entry::new("service-lb-controller", |_| Ok(Vec::new())).alias("service"),
    Entry::new("node-route-controller", |_| Ok(Vec::new())).alias("route"),
    Entry::new("cloud-node-lifecycle-controller", |_| Ok(Vec::new())).alias("cloud-node-lifecycle"),
];

/// Checks the value of `--cloud-provider`, which has no other effect.
pub(crate) fn check_cloud_provider(name: &str) -> Result<(), String> {
    match name {
        "" | "external" => Ok(()),
        _ => Err(format!(
            "cloud provider {name:?} was specified, but built-in cloud providers are disabled. \
             Please set --cloud-provider=external and migrate to an external cloud provider"
        )),
    }
}

/// The status of a node's Ready condition, if it has one.
pub(crate) fn readiness(node: &Node) -> Option<&str> {
    nodes::condition(node, "Ready").map(|condition| condition.status.as_str())
}

/// `time + wait`, or the end of time if that overflows.
pub(crate) fn after(time: Timestamp, wait: Duration) -> Timestamp {
    time.checked_add(wait).unwrap_or(Timestamp::MAX)
}

fn status_event(node: &Node, source: &str, status: &str) -> Note {
    Note::normal(node, source, status, format!("Node {} status is now: {status}", node.name()))
}

/// The condition that says why a pod is about to be deleted.
fn disruption_target(pod: &Pod, reason: &str, message: &str, now: Timestamp) -> Value {
    json!({
        "type": "DisruptionTarget", "status": "True", "reason": reason, "message": message,
        "lastTransitionTime": Time(now), "observedGeneration": pod.metadata.generation,
    })
}
