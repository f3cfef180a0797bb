//! Gives the files of a volume to a pod's `fsGroup`.

use std::fs::{self, Metadata, Permissions};
use std::io;
use std::os::fd::AsFd as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

use rustix::fs::{AtFlags, Gid, chownat};

use super::directory::path_of;
use super::{Directory, tree};

/// What a group may do with the files of a read-only volume.
pub(crate) const READ: u32 = 0o440;
const READ_WRITE: u32 = 0o660;
/// Directories can be entered, and pass their group on.
const FOR_DIRECTORIES: u32 = 0o2110;

/// A pod's `fsGroup` and `fsGroupChangePolicy`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FsGroup {
    pub(crate) id: u32,
    pub(crate) only_on_root_mismatch: bool,
}

impl FsGroup {
    /// Lets the group read and write a volume. The root is changed last, so an interrupted change is taken up again.
    pub(crate) fn apply(self, volume: &Path) -> io::Result<()> {
        if self.only_on_root_mismatch && self.has_access(&fs::metadata(volume)?, READ_WRITE) {
            return Ok(());
        }
        self.grant(&Directory::open(volume)?, READ_WRITE)
    }

    pub(crate) fn grant(self, top: &Directory, access: u32) -> io::Result<()> {
        tree::walk(top, &mut |file, metadata| {
            if self.has_access(metadata, access) {
                return Ok(());
            }
            chownat(file, "", None, Some(Gid::from_raw(self.id)), AtFlags::EMPTY_PATH)?;
            if metadata.is_symlink() {
                return Ok(());
            }
            fs::set_permissions(
                path_of(file.as_fd()),
                Permissions::from_mode(widened(metadata, access)),
            )
        })
    }

    fn has_access(self, metadata: &Metadata, access: u32) -> bool {
        metadata.gid() == self.id && metadata.mode() == widened(metadata, access)
    }
}

fn widened(metadata: &Metadata, access: u32) -> u32 {
    metadata.mode() | access | if metadata.is_dir() { FOR_DIRECTORIES } else { 0 }
}

/// Creates a directory that every user may write, unless it exists. It appears with its final mode and group or not at
/// all, so that what a pod makes of them later is never undone.
pub(crate) fn create_shared(path: &Path, group: Option<FsGroup>) -> io::Result<()> {
    if path.try_exists()? {
        return Ok(());
    }
    // No volume has a `~` in its name.
    let unfinished = path.with_added_extension("new~");
    super::create_private(&unfinished)?;
    fs::set_permissions(&unfinished, Permissions::from_mode(0o777))?;
    if let Some(group) = group {
        group.apply(&unfinished)?;
    }
    fs::rename(unfinished, path)
}
