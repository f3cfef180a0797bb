//! The volumes of a node's pods; entry point [`Volumes`].
//!
//! ```text
//!   set_up(pod) ──► worker, one for each pod ──► empty_dir, host_path, projection ──► disk
//!                      │      ▲                  persistent ──► local, folders, csi
//!                      │      └── watches of secrets and config maps, timers of tokens
//!                      ▼
//!   container_mounts ──► mounts and devices for the runtime
//! ```
//!
//! Invariant: tearing down needs nothing but the pod's directory, so it works for pods that no one remembers.
//! Invariant: nothing is deleted through a mount, and no link that a container made leads the kubelet out of its volume.

mod container;
mod csi;
mod disk;
pub mod downward;
mod empty_dir;
mod expansion;
mod host_path;
mod manager;
mod persistent;
mod projection;
mod set_up;
mod spec;
#[cfg(test)]
mod tests;
mod usage;
mod worker;

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

pub use container::{ContainerMounts, MountContext};
pub use disk::hashed_name;
pub use disk::mounter::{FakeMounter, Mounter, SystemMounter, unmount_below};
pub use disk::tree::remove as remove_tree;
pub use expansion::expand;
pub use manager::{Events, Settings, Volumes};
pub use persistent::folders::default_storage;
pub use projection::cache::Data;
pub use usage::VolumeUsage;

/// The component that events name.
const SOURCE: &str = "kubelet";

/// The pause after so many failures in a row: half a second, doubling up to 16 seconds.
fn back_off(failures: u64) -> Duration {
    Duration::from_millis(250 << failures.min(6))
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
