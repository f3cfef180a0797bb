//! Paths of the node, local volumes and folders.

use std::os::unix::fs::MetadataExt as _;

use kstore_kubernetes_types::storage::folders::DRIVER;
use serde_json::{Value, json};

use super::support::{Machine, claim, path_of, pod};
use crate::persistent::folders::delete_requested;

fn folder(handle: &str, node: &str) -> Value {
    json!({"csi": {"driver": DRIVER, "volumeHandle": handle, "volumeAttributes": {"node": node}}})
}

#[tokio::test(start_paused = true)]
async fn a_host_path_is_created_checked_and_never_removed() {
    let machine = Machine::new();
    let (volumes, path) = (machine.start(), machine.root.0.join("a/b"));
    let of_type = |uid, type_| pod(uid, json!({"hostPath": {"path": path, "type": type_}}));
    assert_eq!(path_of(&volumes, &of_type("p", "DirectoryOrCreate")).await, path);
    assert!(volumes.set_up(&of_type("q", "File")).await.unwrap_err().ends_with("is not a file"));
    volumes.remove_pod_dir("p").await.unwrap();
    assert!(path.is_dir());
}

#[tokio::test(start_paused = true)]
async fn a_folder_outlives_its_pod_and_is_deleted_on_request() {
    const REQUEST: &str = "folders.kstore.local/disk";
    let machine = Machine::new();
    let (volumes, path) = (machine.start(), machine.root.0.join("folders/disk"));
    machine.api.bind(folder("disk", "n"));
    volumes.set_up(&pod("p", claim())).await.unwrap();
    machine.api.apply("nodes/n", json!({"metadata": {"annotations": {REQUEST: "delete"}}}));
    assert!(!delete_requested(&volumes.node, &machine.node()).await, "it is in use");

    volumes.tear_down("p").await.unwrap();
    assert_eq!(path.metadata().unwrap().mode() & 0o777, 0o777);
    assert!(delete_requested(&volumes.node, &machine.node()).await);
    assert!(!path.exists());
    assert_eq!(machine.node().metadata.annotations.unwrap()[REQUEST], "deleted");
}

#[tokio::test(start_paused = true)]
async fn volumes_that_are_not_for_this_node_or_use_are_refused() {
    for (spec, error) in [
        (folder("../pods", "n"), "cannot be the name of a directory"),
        (folder("disk", "other"), "the folder is on another node"),
        (
            json!({"nodeAffinity": {"required": {"nodeSelectorTerms": []}}}),
            "no matching NodeSelectorTerms",
        ),
        (json!({"volumeMode": "Block"}), "but is specified in volumeMounts"),
        (json!({"local": {"path": "/"}, "mountOptions": ["x"]}), "does not apply to a directory"),
        (json!({"iscsi": {}}), "no volume plugin matched"),
    ] {
        let machine = Machine::new();
        machine.api.bind(spec);
        assert!(machine.start().set_up(&pod("p", claim())).await.unwrap_err().ends_with(error));
    }
}

#[tokio::test(start_paused = true)]
async fn an_ephemeral_volume_takes_no_claim_of_somebody_else() {
    let machine = Machine::new();
    machine.api.apply("persistentvolumeclaims/p-v", json!({}));
    let error = machine.start().set_up(&pod("p", json!({"ephemeral": {}}))).await.unwrap_err();
    assert!(error.ends_with("(pod is not owner)"));
}
