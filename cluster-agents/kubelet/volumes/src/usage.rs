//! How much volumes hold, for statistics and eviction.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;

use tracing::debug;

use crate::csi::{self, Record};
use crate::disk::{Directory, blocking, tree};
use crate::manager::ThisNode;
use crate::set_up::Prepared;

/// How a volume is measured.
#[derive(Clone, Debug)]
pub(crate) enum Meter {
    None,
    /// By a walk of its files.
    Files,
    /// The same, and it counts against the pod's ephemeral storage.
    EphemeralStorage,
    /// By the file system that it lies on.
    FileSystem,
    Driver(Arc<Record>),
}

/// The figures of one volume.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(missing_docs, reason = "the figures of upstream's `VolumeStats`")]
pub struct VolumeUsage {
    pub name: String,
    /// The name of its claim.
    pub claim: Option<String>,
    /// Whether it counts against the pod's ephemeral storage.
    pub ephemeral: bool,
    /// The `sizeLimit` of an `emptyDir`, in bytes.
    pub size_limit: Option<u64>,
    pub used_bytes: u64,
    pub capacity_bytes: u64,
    pub available_bytes: u64,
    pub inodes: u64,
    pub inodes_free: u64,
    pub inodes_used: u64,
}

pub(crate) async fn measure_all(
    node: &ThisNode,
    volumes: BTreeMap<String, Arc<Prepared>>,
) -> Vec<VolumeUsage> {
    let mut all = Vec::new();
    for (name, volume) in volumes {
        let figures = match (&volume.meter, volume.place.files().map(Path::to_owned)) {
            (Meter::Driver(record), _) => csi::usage(node, record).await,
            (Meter::None, _) | (_, None) => continue,
            (Meter::FileSystem, Some(path)) => blocking(move || of_file_system(&path)).await,
            (Meter::Files | Meter::EphemeralStorage, Some(path)) => {
                blocking(move || of_files(&path)).await
            }
        };
        match figures {
            Ok(figures) => all.push(VolumeUsage {
                name,
                claim: volume.claim.clone(),
                ephemeral: matches!(volume.meter, Meter::EphemeralStorage),
                size_limit: volume.size_limit,
                ..figures
            }),
            Err(error) => debug!(name, error, "a volume cannot be measured"),
        }
    }
    all
}

fn of_file_system(path: &Path) -> io::Result<VolumeUsage> {
    let figures = rustix::fs::statvfs(path)?;
    let bytes = |blocks: u64| blocks.saturating_mul(figures.f_frsize);
    Ok(VolumeUsage {
        used_bytes: bytes(figures.f_blocks.saturating_sub(figures.f_bfree)),
        capacity_bytes: bytes(figures.f_blocks),
        available_bytes: bytes(figures.f_bavail),
        inodes: figures.f_files,
        inodes_free: figures.f_ffree,
        inodes_used: figures.f_files.saturating_sub(figures.f_ffree),
        ..VolumeUsage::default()
    })
}

fn of_files(path: &Path) -> io::Result<VolumeUsage> {
    let whole = of_file_system(path)?;
    let (mut used_bytes, mut inodes_used) = (0, 0);
    let walked = tree::walk(&Directory::open(path)?, &mut |_, metadata| {
        // Each hard link counts for its share, so that no inodes have to be remembered.
        let links = if metadata.is_dir() { 1 } else { metadata.nlink().max(1) };
        used_bytes += (metadata.blocks() * 512).div_ceil(links);
        inodes_used += 1;
        Ok(())
    });
    match walked {
        // A pod must not escape its limits by hiding files in the depth.
        Err(error) if error.kind() == tree::TOO_DEEP => Ok(whole),
        walked => walked.map(|()| VolumeUsage { used_bytes, inodes_used, ..whole }),
    }
}
