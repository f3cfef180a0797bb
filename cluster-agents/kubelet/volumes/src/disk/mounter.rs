//! Mounts, behind a trait so that tests need no privileges.

use std::collections::BTreeSet;
use std::ffi::{CString, OsString};
use std::os::fd::BorrowedFd;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::{fmt, fs, io};

use rustix::fs::OFlags;
use rustix::io::Errno;
use rustix::mount::{self, MountFlags, MountPropagationFlags, UnmountFlags};

use super::directory::path_of;
use super::{Directory, if_present, tree};
use crate::locked;

/// Mounts on top of each other that one call takes away; with more it fails.
const STACKED_MOST: usize = 32;

/// The mount table of the node. All methods block.
pub trait Mounter: fmt::Debug + Send + Sync {
    /// Mounts a new file system that has no device, such as `tmpfs`.
    fn mount(&self, file_system: &str, target: &Path, options: &str) -> io::Result<()>;

    /// Makes an open file or directory appear at `target`.
    fn bind(&self, source: BorrowedFd<'_>, target: &Path) -> io::Result<()>;

    /// Adds flags such as `noexec` to a bind mount.
    fn restrict(&self, target: &Path, flags: MountFlags) -> io::Result<()>;

    /// Whether something is mounted at a path.
    fn is_mounted(&self, target: &Path) -> io::Result<bool>;

    /// Takes away all mounts at and below a path.
    fn unmount_all(&self, path: &Path) -> io::Result<()>;
}

impl dyn Mounter {
    /// Unmounts everything at and below a path, and removes what is left.
    pub(crate) fn clear(&self, path: &Path) -> io::Result<()> {
        let cleared = self.unmount_all(path).and_then(|()| tree::remove(path));
        cleared.map_err(|error| io::Error::other(format!("remove {}: {error}", path.display())))
    }
}

/// The kernel's mount table.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemMounter;

impl Mounter for SystemMounter {
    fn mount(&self, file_system: &str, target: &Path, options: &str) -> io::Result<()> {
        let options = CString::new(options)?;
        Ok(mount::mount(file_system, target, file_system, MountFlags::empty(), options.as_c_str())?)
    }

    fn bind(&self, source: BorrowedFd<'_>, target: &Path) -> io::Result<()> {
        Ok(mount::mount_bind(path_of(source), target)?)
    }

    fn restrict(&self, target: &Path, flags: MountFlags) -> io::Result<()> {
        // `statvfs` has the same bits for these.
        let restrictions =
            MountFlags::RDONLY | MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
        let present = rustix::fs::statvfs(target)?.f_flag.bits();
        let kept = restrictions.iter().filter(|flag| present & u64::from(flag.bits()) != 0);
        Ok(mount::mount_remount(
            target,
            kept.fold(flags | MountFlags::BIND, MountFlags::union),
            "",
        )?)
    }

    fn is_mounted(&self, target: &Path) -> io::Result<bool> {
        let opened = Directory::open_parent(target)
            .and_then(|(parent, name)| parent.open_directly(name, OFlags::PATH));
        match if_present(opened) {
            Err(error) if error.kind() == io::ErrorKind::CrossesDevices => Ok(true),
            opened => opened.map(|_| false),
        }
    }

    fn unmount_all(&self, path: &Path) -> io::Result<()> {
        let Some(path) = if_present(path.canonicalize())? else { return Ok(()) };
        unmount_each(&|point| point.starts_with(&path))
    }
}

/// Takes away all mounts below a directory, but not one on the directory itself. Blocks.
pub fn unmount_below(directory: &Path) -> io::Result<()> {
    let Some(directory) = if_present(directory.canonicalize())? else { return Ok(()) };
    unmount_each(&|point| point.starts_with(&directory) && point != directory)
}

fn unmount_each(is_meant: &dyn Fn(&Path) -> bool) -> io::Result<()> {
    for _ in 0..STACKED_MOST {
        let mut points = mount_points(&fs::read("/proc/self/mountinfo")?);
        points.retain(|point| is_meant(point));
        if points.is_empty() {
            return Ok(());
        }
        let is_outermost =
            |point: &&PathBuf| !point.ancestors().skip(1).any(|above| points.contains(above));
        for point in points.iter().filter(is_outermost) {
            match detach(point) {
                // It has gone with a peer.
                Err(Errno::INVAL | Errno::NOENT) => {}
                detached => detached?,
            }
        }
    }
    Err(Errno::BUSY.into())
}

/// A bind mount has copies of what was mounted below its source later. Unless they are made private first, unmounting
/// them unmounts the originals.
fn detach(point: &Path) -> Result<(), Errno> {
    mount::mount_change(point, MountPropagationFlags::PRIVATE | MountPropagationFlags::REC)?;
    mount::unmount(point, UnmountFlags::DETACH | UnmountFlags::NOFOLLOW)
}

fn mount_points(mountinfo: &[u8]) -> BTreeSet<PathBuf> {
    let lines = mountinfo.split(|byte| *byte == b'\n');
    lines.filter_map(|line| line.split(|byte| *byte == b' ').nth(4)).map(unescape).collect()
}

/// The kernel writes blanks and backslashes as a backslash and three octal digits.
fn unescape(field: &[u8]) -> PathBuf {
    let mut pieces = field.split(|byte| *byte == b'\\');
    let mut path = pieces.next().unwrap_or_default().to_vec();
    for (digits, rest) in pieces.filter_map(|piece| piece.split_at_checked(3)) {
        path.push(digits.iter().fold(0, |byte, digit| (byte << 3) | (digit & 7)));
        path.extend(rest);
    }
    OsString::from_vec(path).into()
}

/// A mount table that only remembers where something was mounted.
#[derive(Debug, Default)]
pub struct FakeMounter(Mutex<BTreeSet<PathBuf>>);

impl FakeMounter {
    /// Where something is mounted.
    pub fn mount_points(&self) -> Vec<PathBuf> {
        locked(&self.0).iter().cloned().collect()
    }

    fn add(&self, target: &Path) -> io::Result<()> {
        fs::metadata(target)?;
        if locked(&self.0).insert(target.to_owned()) { Ok(()) } else { Err(Errno::BUSY.into()) }
    }
}

impl Mounter for FakeMounter {
    fn mount(&self, _: &str, target: &Path, _: &str) -> io::Result<()> {
        self.add(target)
    }

    fn bind(&self, _: BorrowedFd<'_>, target: &Path) -> io::Result<()> {
        self.add(target)
    }

    fn restrict(&self, _: &Path, _: MountFlags) -> io::Result<()> {
        Ok(())
    }

    fn is_mounted(&self, target: &Path) -> io::Result<bool> {
        Ok(locked(&self.0).contains(target))
    }

    fn unmount_all(&self, path: &Path) -> io::Result<()> {
        locked(&self.0).retain(|point| !point.starts_with(path));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mount_points_are_read_with_their_blanks_and_backslashes() {
        let table = b"1 0 8:1 / / rw - ext4 sda rw\n2 1 0:5 /x /a\\040b\\134040 rw - tmpfs t rw\n";
        assert_eq!(mount_points(table), ["/".into(), "/a b\\040".into()].into());
    }
}
