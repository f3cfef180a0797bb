//! How many pods may go.

use kstore_agent_testing::{Server, replica_set};
use serde_json::{Value, json};

use super::*;

fn pod(name: &str, ready: bool) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": name, "labels": {"app": "web"}, "ownerReferences": [
            {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web", "uid": "set", "controller": true},
        ]},
        "spec": {"containers": []},
        "status": {"phase": "Running", "conditions": [
            {"type": "Ready", "status": if ready { "True" } else { "False" }},
        ]},
    })
}

fn budget(field: &str, value: Value) -> Value {
    let mut spec = json!({"selector": {"matchLabels": {"app": "web"}}});
    spec[field] = value;
    json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget",
        "metadata": {"name": "b"}, "spec": spec})
}

/// Four wanted, of which three are ready.
fn server(budget: Value) -> Server {
    let mut set = replica_set("web", 4);
    set["metadata"]["uid"] = json!("set");
    let mut server = Server::with([set, budget]);
    for name in ["a", "b", "c"] {
        server.put(pod(name, true));
    }
    server.put(pod("d", false));
    server.settle(&mut [controller()]);
    server
}

/// Allowed, healthy, wanted and expected pods.
fn counted(server: &Server) -> [i64; 4] {
    let status = &server.find("PodDisruptionBudget", "b").unwrap()["status"];
    ["disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods"]
        .map(|name| status[name].as_i64().unwrap())
}

#[test]
fn as_many_may_go_as_the_healthy_ones_are_more_than_must_stay() {
    assert_eq!(counted(&server(budget("minAvailable", json!(2)))), [1, 3, 2, 4]);
    assert_eq!(counted(&server(budget("minAvailable", json!("50%")))), [1, 3, 2, 4]);
    assert_eq!(counted(&server(budget("maxUnavailable", json!(1)))), [0, 3, 3, 4]);
    assert_eq!(counted(&server(budget("maxUnavailable", json!("60%")))), [2, 3, 1, 4]);
}

#[test]
fn an_evicted_pod_counts_as_gone_until_it_was_to_be_deleted_long_ago() {
    let mut server = server(budget("minAvailable", json!(1)));
    assert_eq!(counted(&server), [2, 3, 1, 4]);
    let evicted = json!({"status": {"disruptionsAllowed": 1,
        "disruptedPods": {"a": server.now.to_string()}}});
    server.patch("PodDisruptionBudget", "b", &evicted);
    server.settle(&mut [controller()]);
    assert_eq!(counted(&server), [1, 2, 1, 4]);
    server.advance(121);
    server.settle(&mut [controller()]);
    assert_eq!(counted(&server), [2, 3, 1, 4]);
}

#[test]
fn nobody_may_go_if_nobody_knows_how_many_must_stay() {
    let mut server = server(budget("maxUnavailable", json!(2)));
    assert_eq!(counted(&server)[0], 1);
    server.remove("ReplicaSet", "web");
    server.patch("Pod", "a", &json!({"metadata": {"labels": {"x": "y"}}}));
    server.settle(&mut [controller()]);
    assert_eq!(counted(&server)[0], 0);
    let budget = server.find("PodDisruptionBudget", "b").unwrap();
    assert_eq!(budget["status"]["conditions"][0]["reason"], "SyncFailed");
}
