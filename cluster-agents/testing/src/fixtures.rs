//! Objects and times that many tests use, and a stand-in for the scheduler and the nodes.

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Deletion, Part};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::{Key, Kind, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use serde_json::{Value, json};

/// The time at which tests begin.
pub fn begin() -> Timestamp {
    Timestamp::from_second(1_800_000_000).unwrap()
}

/// A pod template with one container of an image.
pub fn template(image: &str) -> Value {
    json!({
        "metadata": {"labels": {"app": "web"}},
        "spec": {"containers": [{"name": "c", "image": image}], "restartPolicy": "Always"},
    })
}

/// A replica set of that template.
pub fn replica_set(name: &str, replicas: i32) -> Value {
    json!({
        "apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": {"name": name},
        "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": "web"}},
                 "template": template("x:1")},
    })
}

/// A deployment of that template.
pub fn deployment(name: &str, replicas: i32, strategy: &Value) -> Value {
    json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
        "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": "web"}},
                 "template": template("x:1"), "strategy": strategy,
                 "progressDeadlineSeconds": 600, "revisionHistoryLimit": 2},
    })
}

/// A node with so much CPU.
pub fn node(name: &str, cpu: &str) -> Value {
    let room = json!({"cpu": cpu, "memory": "16Gi", "pods": "110"});
    json!({
        "apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": {"name": name}},
        "spec": {}, "status": {"allocatable": room, "capacity": room},
    })
}

/// A duration.
pub const fn seconds(count: i64) -> jiff::SignedDuration {
    jiff::SignedDuration::from_secs(count)
}

/// Runs each new pod, on the node `n` if it has none, and ends those that are deleted. A pod is ready unless it has the
/// annotation `hollow.kstore.io/ready: "false"`.
pub fn kubelet() -> Controller {
    let keys = |_: &World, change: &Change, out: &mut Keys| {
        out.extend(change.either().map(|pod| Key::of(pod.meta())))
    };
    Controller::new("kubelet", keys, run_pod).watching(&[Kind::Pod])
}

fn run_pod(world: &World, key: &Key, now: Timestamp) -> Decision {
    let Some(pod) = world.tables.pods.find(key).map(|pod| &**pod) else {
        return Decision::nothing();
    };
    if pod.metadata.deletion_grace_period_seconds > Some(0) {
        return Decision::one(Action::delete_with(
            pod,
            Deletion { grace_seconds: Some(0), ..Deletion::default() },
        ));
    }
    if pod.status.is_some() {
        return Decision::nothing();
    }
    let ready =
        if pod.annotation("hollow.kstore.io/ready") == Some("false") { "False" } else { "True" };
    let ready = json!({"type": "Ready", "status": ready, "lastTransitionTime": now.to_string()});
    let patch = json!({
        "spec": {"nodeName": pods::node(pod).unwrap_or("n")},
        "status": {"phase": "Running", "conditions": [ready]},
    });
    Decision::one(Action::patch(pod, Part::Whole, patch))
}
