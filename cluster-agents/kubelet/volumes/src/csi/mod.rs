//! The node's side of the Container Storage Interface.
//!
//! ```text
//!   record on disk ──► volumesInUse ──► attached? ──► stage, once for the node ──► publish, for each pod
//!   unpublish ──► unstage, after the last pod ──► record removed ──► volumesInUse
//! ```
//!
//! Invariant: a volume's record is on disk before its driver hears of it, and until the driver has confirmed that it
//! is gone. A call that failed or was cut off may have mounted something, and is undone like one that succeeded.

mod attachment;
mod csi_node;
mod driver;
mod ledger;
mod publish;
pub(crate) mod registration;
mod resize;

#[allow(unreachable_pub, unused_qualifications, clippy::all, clippy::nursery, reason = "generated")]
pub(crate) mod wire {
    include!(concat!(env!("OUT_DIR"), "/csi.rs"));
}

use std::collections::BTreeMap;
use std::fs;
use std::sync::{Arc, Mutex};

use self::driver::{Capability, Driver};
use self::ledger::Ledger;
pub(crate) use self::ledger::Record;
use crate::disk::{Layout, blocking};
use crate::manager::ThisNode;
use crate::set_up::failed;
use crate::{VolumeUsage, locked};

/// The drivers and volumes of the node.
pub(crate) struct Csi {
    drivers: Mutex<BTreeMap<String, Arc<Driver>>>,
    pub(crate) ledger: Ledger,
}

impl Csi {
    /// Reads the records that an earlier kubelet has left. Blocks.
    pub(crate) fn reconstruct(layout: &Layout) -> Self {
        Self { drivers: Mutex::default(), ledger: Ledger::read(layout) }
    }

    fn driver(&self, name: &str) -> Result<Arc<Driver>, String> {
        let driver = locked(&self.drivers).get(name).cloned();
        driver.ok_or_else(|| {
            format!("driver name {name} not found in the list of registered CSI drivers")
        })
    }
}

/// Gives all CSI volumes of a pod back to their drivers, and returns the first failure.
pub(crate) async fn tear_down(node: &ThisNode, pod_uid: &str) -> Result<(), String> {
    let mut outcome = Ok(());
    for record in node.csi.ledger.of_pod(pod_uid) {
        let released = release(node, &record).await;
        outcome =
            outcome.and(released.map_err(failed("UnmountVolume.TearDown", &record.data.name)));
    }
    outcome
}

async fn release(node: &ThisNode, record: &Record) -> Result<(), String> {
    let driver = node.csi.driver(&record.data.driver)?;
    let mut is_staged = record.is_staged.lock().await;
    driver.unpublish(&record.at(&record.target)).await?;
    node.clear(record.target.clone()).await?;
    if !record.data.is_inline() && !node.csi.ledger.is_shared(record) {
        *is_staged = false;
        if driver.can(Capability::Stage) {
            driver.unstage(&record.at(&record.staging)).await?;
        }
        // Only empty directories go: what else a driver has left there is its own.
        let directories = record.shared_directories();
        blocking(move || {
            directories.iter().map(fs::remove_dir).for_each(drop);
            Ok(())
        })
        .await?;
    }
    node.clear(record.directory.clone()).await?;
    node.csi.ledger.remove(record);
    Ok(())
}

/// Asks the driver for the figures of a volume.
pub(crate) async fn usage(node: &ThisNode, record: &Record) -> Result<VolumeUsage, String> {
    let stats = node.csi.driver(&record.data.driver)?.stats(&record.at(&record.target)).await?;
    let of_unit = |unit| stats.all.iter().find(|figures| figures.unit == unit).copied();
    let [bytes, inodes] = [1, 2].map(|unit| of_unit(unit).unwrap_or_default());
    Ok(VolumeUsage {
        used_bytes: bytes.used,
        capacity_bytes: bytes.total,
        available_bytes: bytes.free,
        inodes: inodes.total,
        inodes_free: inodes.free,
        inodes_used: inodes.used,
        ..VolumeUsage::default()
    })
}
