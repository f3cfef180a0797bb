//! The node's side of the default storage class: volumes that are folders below the kubelet's root directory.
//!
//! The folder provisioner, a controller, writes the persistent volumes; its module describes the protocol. A folder is
//! created when it is first mounted, and deleted when an annotation of the Node asks for that.
//!
//! Invariant: the API names a folder by one element of a path, so nothing else on the node can be mounted or deleted.

use std::fs::File;
use std::io;
use std::sync::Arc;

use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::Node;
pub(super) use kstore_kubernetes_types::storage::folders::DRIVER;
use kstore_kubernetes_types::storage::folders::{DELETE, DELETED, NODE_ATTRIBUTE, PREFIX};
use serde_json::{Value, json};
use tokio::time::sleep;
use tracing::{info, warn};

use super::Binding;
use crate::back_off;
use crate::disk::ownership::{self, FsGroup};
use crate::disk::{blocking, if_present, tree};
use crate::manager::{NodeUpdates, ThisNode};
use crate::set_up::{Prepared, SetUp};
use crate::spec::CsiSource;

/// The objects of the default storage class, each with the path of its collection.
#[must_use]
pub fn default_storage() -> Vec<(&'static str, Value)> {
    let driver = json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver",
        "metadata": {"name": DRIVER},
        "spec": {"attachRequired": false},
    });
    let class = json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
        "metadata": {
            "name": "standard",
            "annotations": {"storageclass.kubernetes.io/is-default-class": "true"},
        },
        "provisioner": DRIVER,
        "volumeBindingMode": "WaitForFirstConsumer",
        "reclaimPolicy": "Delete",
    });
    vec![
        ("/apis/storage.k8s.io/v1/csidrivers", driver),
        ("/apis/storage.k8s.io/v1/storageclasses", class),
    ]
}

impl SetUp<'_> {
    pub(super) async fn folder(
        &self,
        binding: &Binding,
        source: &CsiSource,
    ) -> Result<Prepared, String> {
        // Nodes can share a host name; the pod must not find its volume empty on the wrong one.
        if source.volume_attributes.get(NODE_ATTRIBUTE) != Some(&self.node.name) {
            return Err("the folder is on another node".to_owned());
        }
        let folder = self.node.layout.folder(&source.volume_handle)?;
        let folder = blocking(move || {
            ownership::create_shared(&folder, None)?;
            // What a database syncs is durable only if the way to it is.
            folder.ancestors().take(3).try_for_each(|path| File::open(path)?.sync_all())?;
            Ok(folder)
        });
        // PostgreSQL refuses to start when its files have been opened to the group since its last run.
        let only_on_root_mismatch =
            self.spec.pod.security_context.fs_group_change_policy != "Always";
        let group = self.spec.fs_group().map(|group| FsGroup { only_on_root_mismatch, ..group });
        self.bind_directory(binding, folder.await?, group).await
    }
}

/// Deletes the folders that the Node's annotations name.
pub(crate) async fn run(node: &Arc<ThisNode>, mut updates: NodeUpdates) {
    let mut failures = 0;
    loop {
        let object = updates.borrow_and_update().clone().unwrap_or_default();
        failures = if delete_requested(node, &object).await { 0 } else { failures + 1 };
        if failures > 0 {
            sleep(back_off(failures)).await;
        } else if updates.changed().await.is_err() {
            return;
        }
    }
}

/// Returns whether all are gone.
pub(crate) async fn delete_requested(node: &Arc<ThisNode>, object: &Node) -> bool {
    let mut are_gone = true;
    for (key, value) in object.metadata.annotations.iter().flatten() {
        let Some(folder) = key.strip_prefix(PREFIX).filter(|_| value == DELETE) else { continue };
        if let Err(error) = delete(node, folder).await {
            warn!(folder, error, "cannot delete the folder of a released volume");
            are_gone = false;
        }
    }
    are_gone
}

async fn delete(node: &Arc<ThisNode>, handle: &str) -> Result<(), String> {
    let (layout, folder, name) =
        (node.layout.clone(), node.layout.folder(handle)?, handle.to_owned());
    blocking(move || {
        if layout.is_local_volume_in_use(&name) {
            return Err(io::Error::other("a pod is using it"));
        }
        tree::remove(&folder)?;
        if_present(File::open(folder.with_file_name("")))?.iter().try_for_each(File::sync_all)
    })
    .await?;
    info!(folder = handle, "deleted the folder of a released volume");
    let answer = json!({"metadata": {"annotations": {format!("{PREFIX}{handle}"): DELETED}}});
    node.patch(&Node::resource().path_of(&node.key()), &answer).await.map(drop)
}
