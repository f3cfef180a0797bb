//! File systems, and the files that the kubelet keeps for a pod. Reading them blocks.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use kstore_cri::v1::FilesystemUsage;
use kstore_kubelet_volumes::VolumeUsage;

/// The size of a file system, and what is left of it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FileSystem {
    pub device: u64,
    pub capacity: u64,
    pub available: u64,
    pub inodes: u64,
    pub inodes_free: u64,
    pub used: DiskUsage,
}

impl FileSystem {
    pub(crate) fn of(path: &Path) -> Option<Self> {
        let figures = rustix::fs::statvfs(path).ok()?;
        let bytes = |blocks: u64| blocks.saturating_mul(figures.f_frsize);
        Some(Self {
            device: fs::metadata(path).ok()?.dev(),
            capacity: bytes(figures.f_blocks),
            available: bytes(figures.f_bavail),
            inodes: figures.f_files,
            inodes_free: figures.f_ffree,
            used: DiskUsage {
                bytes: bytes(figures.f_blocks.saturating_sub(figures.f_bfree)),
                inodes: figures.f_files.saturating_sub(figures.f_ffree),
            },
        })
    }
}

/// What some files take.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DiskUsage {
    pub bytes: u64,
    pub inodes: u64,
}

impl DiskUsage {
    /// A file, or a directory with `depth` levels below it. Not for directories in which a container can make entries.
    pub(super) fn of_files(path: &Path, depth: u8) -> Self {
        let Ok(metadata) = fs::symlink_metadata(path) else { return Self::default() };
        let own = Self { bytes: metadata.blocks().saturating_mul(512), inodes: 1 };
        if depth == 0 || !metadata.is_dir() {
            return own;
        }
        let entries = fs::read_dir(path).into_iter().flatten().flatten();
        own + entries.map(|entry| Self::of_files(&entry.path(), depth - 1)).sum()
    }

    pub(super) fn of_volume(volume: &VolumeUsage) -> Self {
        Self { bytes: volume.used_bytes, inodes: volume.inodes_used }
    }

    pub(super) fn of_runtime(usage: &FilesystemUsage) -> Self {
        Self {
            bytes: usage.used_bytes.unwrap_or_default().value,
            inodes: usage.inodes_used.unwrap_or_default().value,
        }
    }
}

impl std::ops::Add for DiskUsage {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            bytes: self.bytes.saturating_add(other.bytes),
            inodes: self.inodes.saturating_add(other.inodes),
        }
    }
}

impl std::iter::Sum for DiskUsage {
    fn sum<I: Iterator<Item = Self>>(parts: I) -> Self {
        parts.fold(Self::default(), std::ops::Add::add)
    }
}
