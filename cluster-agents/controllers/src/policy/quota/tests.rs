//! What objects count for.

use kstore_agent_machinery::rest::Failure;
use kstore_agent_testing::Server;
use serde_json::{Value, json};

use super::*;

fn pod(name: &str, phase: &str, cpu: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name},
        "spec": {"containers": [{"name": "c", "resources": {
            "requests": {"cpu": cpu}, "limits": {"cpu": "1", "memory": "1Mi"}}}]},
        "status": {"phase": phase, "qosClass": "Burstable"},
    })
}

fn used(hard: &Value, more: &Value) -> Value {
    let mut spec = json!({"hard": hard});
    for (field, value) in more.as_object().unwrap() {
        spec[field] = value.clone();
    }
    let mut server = Server::with([
        pod("a", "Running", "500m"),
        pod("b", "Pending", "1"),
        pod("done", "Succeeded", "7"),
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "s"},
               "spec": {"type": "NodePort", "ports": [{"port": 1}, {"port": 2}]}}),
        json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "q"},
               "spec": spec}),
    ]);
    server.settle(&mut [controller()]);
    server.find("ResourceQuota", "q").unwrap()["status"]["used"].clone()
}

#[test]
fn unfinished_pods_and_all_objects_are_counted() {
    let hard = json!({"pods": "9", "cpu": "9", "requests.cpu": "9", "limits.memory": "9Gi",
        "services": "9", "services.nodeports": "9", "count/pods": "9",
        "count/replicasets.apps": "9", "requests.x.io/gpu": "1"});
    assert_eq!(
        used(&hard, &json!({})),
        json!({"count/pods": "3", "count/replicasets.apps": "0", "cpu": "1500m",
            "limits.memory": "2Mi", "pods": "2", "requests.cpu": "1500m",
            "requests.x.io/gpu": "0", "services": "1", "services.nodeports": "2"})
    );
}

#[test]
fn a_scope_leaves_pods_out() {
    for (scope, expected) in [("BestEffort", "0"), ("NotBestEffort", "2"), ("Terminating", "0")] {
        let used = used(&json!({"pods": "9"}), &json!({"scopes": [scope]}));
        assert_eq!(used["pods"], expected, "{scope}");
    }
}

#[test]
fn what_admission_has_charged_is_not_taken_back_before_the_pod_can_be_seen() {
    let quota = json!({"kind": "ResourceQuota", "metadata": {"name": "q"}, "spec": {"hard": {"pods": "9"}}});
    let (mut server, mut controllers) = (Server::with([quota]), [controller()]);
    server.settle(&mut controllers);
    server.patch("ResourceQuota", "q", &json!({"status": {"used": {"pods": "2"}}}));
    server.put(pod("a", "Running", "1"));
    let mut used = |server: &mut Server| {
        server.settle(&mut controllers);
        server.find("ResourceQuota", "q").unwrap()["status"]["used"]["pods"].take()
    };
    assert_eq!(used(&mut server), "2");
    server.advance(5);
    assert_eq!(used(&mut server), "1", "the second pod never came");
    server.remove("Pod", "a");
    assert_eq!(used(&mut server), "0");
}

#[test]
fn a_conflict_with_admission_does_not_take_its_charges_back() {
    let spec = json!({"hard": {"pods": "9"}});
    let quota = json!({"kind": "ResourceQuota", "metadata": {"name": "q"}, "spec": spec});
    let (mut server, mut controllers) = (Server::with([quota]), [controller()]);
    server.settle(&mut controllers);
    server.refuse = |_| Some(Failure::conflict("admission has charged three pods"));
    server.put(pod("a", "Running", "1"));
    server.settle(&mut controllers);
    server.refuse = |_| None;
    server.patch("ResourceQuota", "q", &json!({"status": {"used": {"pods": "3"}}}));
    server.settle(&mut controllers);
    assert_eq!(server.find("ResourceQuota", "q").unwrap()["status"]["used"]["pods"], "3");
}
