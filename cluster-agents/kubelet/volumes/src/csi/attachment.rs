//! Waits until the attach/detach controller has attached a volume to the node.
//!
//! Invariant: a volume is mounted only after one and the same version of the Node has shown it as in use and as
//! attached. The controller takes it off `volumesAttached` before it detaches, and does not detach what is in use.

use std::collections::BTreeMap;
use std::time::Duration;

use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::Node;
use kstore_kubernetes_types::record;
use kstore_kubernetes_types::storage::VolumeAttachment;
use tokio::time::sleep;

use super::ledger::VolumeData;
use crate::manager::ThisNode;
use crate::spec;

/// A node may not watch attachments. After so many looks the attempt fails, and is repeated like any other.
const LOOKS_MOST: usize = 20;
const PAUSE: Duration = Duration::from_millis(500);

record! {
    pub(crate) AttachmentFields {
        metadata: BTreeMap<String, String> = "attachmentMetadata",
    }
}

/// Returns what the attacher has to tell the node service: CSI's publish context.
pub(super) async fn wait(
    node: &ThisNode,
    volume: &VolumeData,
) -> Result<BTreeMap<String, String>, String> {
    let Some(name) = &volume.attachment else { return Ok(BTreeMap::new()) };
    for looks in 1.. {
        match check_node(&node.fetch("", &node.name).await?, &volume.unique_name()) {
            Ok(()) => break,
            Err(why) if looks == LOOKS_MOST => return Err(why.to_owned()),
            Err(_) => sleep(PAUSE).await,
        }
    }
    let attachment: VolumeAttachment = node.fetch("", name).await?;
    match &attachment.status {
        _ if attachment.is_deleting() => Err("volume attachment is being deleted".to_owned()),
        Some(status) if status.attached => {
            Ok(spec::parse::<AttachmentFields>(&status.rest)?.metadata)
        }
        _ => Err(format!("volume attachment {name} is not attached")),
    }
}

fn check_node(node: &Node, unique_name: &str) -> Result<(), &'static str> {
    let status = node.status.as_ref().ok_or("the node has no status")?;
    if !status.volumes_in_use.iter().flatten().any(|name| name == unique_name) {
        return Err(
            "Volume has not been added to the list of VolumesInUse in the node's volume status",
        );
    }
    if !status.volumes_attached.iter().flatten().any(|volume| volume.name == unique_name) {
        return Err("Volume not attached according to node status");
    }
    Ok(())
}
