//! The kubelet's machine: what it has, how that is divided among pods, and what happens when it runs short.
//!
//! ```text
//!   machine ──► status ──► the Node and its Lease
//!      │          ▲ pressure
//!      ├──────► eviction ──► image_gc, Kubelet::evict
//!      │          ▲
//!      │        stats ◄── the runtime, cgroups, disks ──► /stats/summary, /metrics/*
//!      └──────► resources ──► cgroups of pods, limits of containers, resize
//! ```
//!
//! [`NodeManager`] is the handle to all of it. Nothing is stored: after a restart everything is read again from the
//! machine, the runtime and the API server.
//!
//! Deliberately missing: the CPU, memory, topology and device managers, and swap for pods.

mod cgroups;
mod eviction;
mod image_gc;
mod machine;
mod manager;
mod options;
mod resources;
mod stats;
mod status;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use kstore_agent_machinery::action::Note;
use kstore_kubelet_volumes::VolumeUsage;
use kstore_kubernetes_types::core::Pod;

pub use cgroups::remove_cgroups;
pub use eviction::{Eviction, Signal, Threshold};
pub use machine::{default_address, host_name};
pub use manager::NodeManager;
pub use options::{NodeOptions, flags};
pub use resources::{QosClass, is_critical, qos_class};

/// What this crate needs from the part of the kubelet that runs pods.
pub trait Kubelet: Send + Sync {
    /// The pods that were admitted and have not terminated.
    fn active_pods(&self) -> Vec<Arc<Pod>>;

    /// Kills a pod and fails it with the reason `Evicted`; ready when its containers have stopped.
    fn evict(&self, eviction: Eviction) -> BoxFuture<'static, ()>;

    /// The node's `volumesInUse`; `None` until they are known.
    fn volumes_in_use(&self) -> Option<Vec<String>>;

    /// Measures the volumes of a pod, which may take long.
    fn volume_usage(&self, uid: &str) -> BoxFuture<'static, Vec<VolumeUsage>>;

    /// Records an event.
    fn record(&self, note: Note);
}
