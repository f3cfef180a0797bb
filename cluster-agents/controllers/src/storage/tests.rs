//! What scenarios cannot show: caches that lag, long waits, and a controller that is off by default.

use kstore_agent_machinery::rest::Failure;
use kstore_agent_testing::Server;
use serde_json::{Value, json};

use super::{attach_detach, binder, protection, selinux};
use crate::ControllerOptions;

const ATTACHMENT_TO_N: &str =
    "csi-9072ed11cc1acb5fa433a877ff339b6311d013f33bddd1d0092711a8ace5b16d";

fn claim() -> Value {
    json!({"kind": "PersistentVolumeClaim", "metadata": {"name": "data", "uid": "1"},
        "spec": {"volumeName": "disk"}, "status": {"phase": "Bound"}})
}

fn volume() -> Value {
    json!({"kind": "PersistentVolume", "metadata": {"name": "disk"}, "status": {"phase": "Bound"},
        "spec": {"csi": {"driver": "d", "volumeHandle": "h"},
            "claimRef": {"namespace": "default", "name": "data", "uid": "1"}}})
}

fn pod(name: &str, node: &str) -> Value {
    json!({"kind": "Pod", "metadata": {"name": name}, "spec": {"nodeName": node,
        "containers": [{"name": "main", "volumeMounts": [{"name": "v"}]}],
        "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]}})
}

fn node(name: &str) -> Value {
    let managed = json!({"volumes.kubernetes.io/controller-managed-attach-detach": "true"});
    json!({"kind": "Node", "metadata": {"name": name, "annotations": managed}})
}

fn attachments(server: &Server) -> Vec<&str> {
    server.world.tables.volume_attachments.all().map(|it| it.spec.node_name.as_str()).collect()
}

#[test]
fn a_volume_is_not_released_because_the_cache_lacks_its_claim() {
    let controllers = &mut [binder::controller(&ControllerOptions::default())];
    let phase = |server: &Server| {
        server.find("PersistentVolume", "disk").unwrap()["status"]["phase"].take()
    };
    let mut server = Server::with([volume()]);
    server.answers.insert("/api/v1/namespaces/default/persistentvolumeclaims/data".into(), claim());
    server.settle(controllers);
    assert_eq!(phase(&server), "Bound");

    server.answers.clear();
    server.advance(1);
    server.settle(controllers);
    assert_eq!(phase(&server), "Released");
}

#[test]
fn a_claim_stays_for_a_pod_that_the_cache_lacks() {
    let controllers = &mut [protection::of_claims()];
    let mut server = Server::with([claim()]);
    server.settle(controllers);
    server
        .answers
        .insert("/api/v1/namespaces/default/pods".into(), json!({"items": [pod("a", "n")]}));
    server.delete(&kstore_agent_testing::target("PersistentVolumeClaim", "data"), None, None);
    server.settle(controllers);
    assert!(server.find("PersistentVolumeClaim", "data").is_some());

    server.answers.clear();
    server.advance(1);
    server.settle(controllers);
    assert!(server.find("PersistentVolumeClaim", "data").is_none());
}

#[test]
fn only_an_unready_node_loses_a_mounted_volume_after_six_minutes() {
    for (ready, holder) in [("True", "m"), ("Unknown", "n")] {
        let controllers = &mut [attach_detach::controller(&ControllerOptions::default())];
        let mut server =
            Server::with([claim(), volume(), node("m"), node("n"), pod("a", "m"), pod("b", "n")]);
        server.settle(controllers);
        let status = json!({"volumesInUse": ["kubernetes.io/csi/d^h"],
            "conditions": [{"type": "Ready", "status": ready}]});
        server.patch("Node", "m", &json!({"status": status}));
        server.remove("Pod", "a");
        server.settle(controllers);

        server.advance(359);
        server.settle(controllers);
        assert_eq!(attachments(&server), ["m"]);
        server.advance(1);
        server.settle(controllers);
        assert_eq!(attachments(&server), [holder]);
    }
}

#[test]
fn pods_with_different_selinux_levels_are_both_told_once() {
    let controllers = &mut [selinux::controller()];
    let driver =
        json!({"kind": "CSIDriver", "metadata": {"name": "d"}, "spec": {"seLinuxMount": true}});
    let mut server = Server::with([claim(), volume(), driver]);
    for (name, level) in [("a", "s0:c1"), ("b", "s0:c2")] {
        let mut pod = pod(name, "n");
        pod["spec"]["securityContext"] = json!({"seLinuxOptions": {"level": level}});
        server.put(pod);
    }
    server.settle(controllers);
    server.put(claim());
    server.settle(controllers);
    assert_eq!(server.events.len(), 2);
    let begin = "SELinuxLabelConflict: SELinuxLabel \":::s0:c2\" conflicts with pod a that uses";
    assert!(server.events[0].starts_with(begin), "{:?}", server.events);
}

#[test]
fn an_attachment_has_the_name_that_kubelets_compute() {
    let mut server = Server::with([claim(), volume(), node("n"), pod("a", "n")]);
    server.settle(&mut [attach_detach::controller(&ControllerOptions::default())]);
    assert!(server.find("VolumeAttachment", ATTACHMENT_TO_N).is_some());
}

#[test]
fn a_lost_answer_does_not_attach_a_volume_to_two_nodes() {
    let controllers = &mut [attach_detach::controller(&ControllerOptions::default())];
    let mut server = Server::with([claim(), volume(), node("m"), node("n"), pod("a", "n")]);
    server.refuse = |_| Some(Failure::other("timeout"));
    server.settle(controllers);
    server.refuse = |_| None;
    let path = format!("/apis/storage.k8s.io/v1/volumeattachments/{ATTACHMENT_TO_N}");
    server.answers.insert(path, json!({"metadata": {"name": ATTACHMENT_TO_N}}));
    server.put(pod("b", "m"));
    server.settle(controllers);
    assert!(attachments(&server).is_empty());

    server.answers.clear();
    server.advance(1);
    server.settle(controllers);
    assert_eq!(attachments(&server), ["m"]);
}
