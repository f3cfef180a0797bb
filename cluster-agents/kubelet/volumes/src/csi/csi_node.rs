//! Tells the cluster of the node's drivers: by its CSINode, and by labels and an annotation of its Node.

use std::collections::BTreeMap;
use std::sync::Arc;

use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_agent_machinery::{action, rest};
use kstore_kubernetes_types::core::Node;
use kstore_kubernetes_types::storage::CSINode;
use serde_json::{Value, json};

use super::driver::Driver;
use crate::manager::ThisNode;

const NODE_IDS: &str = "csi.volume.kubernetes.io/nodeid";

/// Gives the Node the topology labels of a driver. They stay when the driver goes.
pub(super) async fn label(node: &ThisNode, object: &Node, driver: &Driver) -> Result<(), String> {
    let mut missing = BTreeMap::new();
    for (key, value) in driver.topology() {
        match object.label(key) {
            None => drop(missing.insert(key, value)),
            Some(present) if present == value => {}
            Some(present) => {
                return Err(format!(
                    "detected topology value collision: driver reported {key:?}:{value:?} but \
                     existing label is {key:?}:{present:?}"
                ));
            }
        }
    }
    if missing.is_empty() { Ok(()) } else { patch_node(node, json!({"labels": missing})).await }
}

/// Makes these the drivers that the cluster knows on the node.
pub(super) async fn announce(
    node: &ThisNode,
    object: &Node,
    drivers: &BTreeMap<String, Arc<Driver>>,
) -> Result<(), String> {
    let ids: BTreeMap<_, _> =
        drivers.iter().map(|(name, driver)| (name, &driver.info.id)).collect();
    let ids = (!ids.is_empty()).then(|| json!(ids).to_string());
    patch_node(node, json!({"annotations": {NODE_IDS: ids}})).await?;

    let entries: Vec<Value> = drivers.values().map(|driver| entry(driver)).collect();
    let owner = json!({"apiVersion": "v1", "kind": "Node", "name": node.name, "uid": object.uid()});
    let with = |entries: &[Value]| {
        json!({
            "apiVersion": "storage.k8s.io/v1", "kind": "CSINode",
            "metadata": {"name": node.name, "ownerReferences": [owner]},
            "spec": {"drivers": entries},
        })
    };
    let Some(present) = node.find::<CSINode>("", &node.name).await? else {
        let created =
            rest::exchange(&node.client, "POST", &CSINode::resource().path(""), &with(&entries))
                .await;
        return created.map(drop).map_err(|failure| failure.message);
    };
    // The server lets entries come and go, but not change.
    let present: Vec<Value> = present.spec.drivers.iter().map(action::value).collect();
    let kept: Vec<Value> =
        entries.iter().filter(|entry| present.contains(entry)).cloned().collect();
    let path = CSINode::resource().path_of(&node.key());
    if kept.len() < present.len() {
        node.patch(&path, &with(&kept)).await?;
    }
    node.patch(&path, &with(&entries)).await.map(drop)
}

fn entry(driver: &Driver) -> Value {
    let mut entry = json!({"name": driver.name, "nodeID": driver.info.id});
    if driver.topology().next().is_some() {
        entry["topologyKeys"] = driver.topology().map(|(key, _)| key.as_str()).collect();
    }
    if driver.info.volume_limit > 0 {
        entry["allocatable"] = json!({"count": driver.info.volume_limit.min(i32::MAX.into())});
    }
    entry
}

async fn patch_node(node: &ThisNode, metadata: Value) -> Result<(), String> {
    let path = Node::resource().path_of(&node.key());
    node.patch(&path, &json!({"metadata": metadata})).await.map(drop)
}
