//! The folder provisioner: persistent volumes that are folders on the node of their first pod.
//!
//! ```text
//!   claim with a selected node ──► volume pvc-UID ──► the kubelet creates the folder when it mounts it
//!   volume released ──► Node annotated "delete" ──► the kubelet answers "deleted" ──► volume and annotation go
//! ```
//!
//! Invariant: a node needs no right beyond its own Node, and what it writes there can only end a volume that is on that
//! node and already released for deletion.

mod provision;
mod reclaim;
#[cfg(test)]
mod tests;

pub(super) use provision::provisioner;
pub(super) use reclaim::reclaimer;

/// Keeps a volume until its folder is gone, even if it is deleted before its claim.
const FINALIZER: &str = "folders.kstore.local/reclaim";
