//! The life of a folder's volume, with the kubelet's answers written by hand.

use kstore_agent_testing::{Server, target};
use kstore_kubernetes_types::storage::folders::DRIVER;
use serde_json::{Value, json};

use super::{provisioner, reclaimer};

const VOLUME: &str = "PersistentVolume";
const REQUEST: &str = "folders.kstore.local/pvc-1";

fn provisioned(policy: &str, mode: &str) -> Server {
    let annotations = json!({"volume.kubernetes.io/storage-provisioner": DRIVER,
        "volume.kubernetes.io/selected-node": "n"});
    let mut server = Server::with([
        json!({"kind": "Node", "metadata": {"name": "n"}}),
        json!({"kind": "Node", "metadata": {"name": "other"}}),
        json!({"kind": "StorageClass", "metadata": {"name": "standard"}, "provisioner": DRIVER,
            "reclaimPolicy": policy}),
        json!({"kind": "PersistentVolumeClaim",
            "metadata": {"name": "data", "uid": "1", "annotations": annotations},
            "spec": {"storageClassName": "standard", "accessModes": [mode]}}),
    ]);
    server.settle(&mut [provisioner()]);
    server
}

fn release(server: &mut Server) {
    server.patch(VOLUME, "pvc-1", &json!({"status": {"phase": "Released"}}));
    server.settle(&mut [reclaimer()]);
}

fn answer(server: &mut Server, node: &str) {
    server.patch("Node", node, &json!({"metadata": {"annotations": {REQUEST: "deleted"}}}));
    server.settle(&mut [reclaimer()]);
}

fn request(server: &Server) -> Value {
    server.find("Node", "n").unwrap()["metadata"]["annotations"][REQUEST].clone()
}

#[test]
fn a_volume_goes_only_when_it_is_released_and_its_own_node_has_deleted_the_folder() {
    let mut server = provisioned("Delete", "ReadWriteOnce");
    answer(&mut server, "n");
    release(&mut server);
    answer(&mut server, "other");
    assert!(server.find(VOLUME, "pvc-1").is_some());
    assert_eq!(request(&server), "delete");

    answer(&mut server, "n");
    assert_eq!((server.find(VOLUME, "pvc-1"), request(&server)), (None, Value::Null));
}

#[test]
fn a_retained_volume_is_deleted_without_its_folder() {
    let mut server = provisioned("Retain", "ReadWriteOnce");
    release(&mut server);
    assert_eq!(request(&server), Value::Null);

    server.delete(&target(VOLUME, "pvc-1"), None, None);
    server.settle(&mut [reclaimer()]);
    assert_eq!(server.find(VOLUME, "pvc-1"), None);
}

#[test]
fn a_released_volume_does_not_wait_for_a_node_that_is_gone() {
    let mut server = provisioned("Delete", "ReadWriteOnce");
    server.remove("Node", "n");
    release(&mut server);
    assert_eq!(server.find(VOLUME, "pvc-1"), None);
}

#[test]
fn a_claim_for_many_nodes_is_refused() {
    let server = provisioned("Delete", "ReadWriteMany");
    assert_eq!(server.find(VOLUME, "pvc-1"), None);
    assert!(server.events[0].ends_with("a folder can be used on one node only"));
}
