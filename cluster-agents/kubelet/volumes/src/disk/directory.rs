//! An open directory whose contents a container may change at any moment.
//!
//! Invariant: no method reaches a file outside of the directory. The kernel sees to that while it resolves a path
//! (`openat2`), so there is no gap between a check and a use.

use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, Read as _};
use std::os::fd::{AsFd, AsRawFd as _, BorrowedFd, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Component, Path, PathBuf};

use rustix::fs::{Dir, FileType, Mode, OFlags, ResolveFlags, fchmod, fstat, mkdirat, openat2};
use rustix::io::Errno;

/// The kernel gives up on a `..` whenever anything on the machine is renamed or mounted meanwhile.
const RESOLVE_ATTEMPTS: usize = 1024;

#[derive(Debug)]
pub(crate) struct Directory(OwnedFd);

impl AsFd for Directory {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

impl Directory {
    /// Opens a path that no container can change.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        Ok(Self(rustix::fs::open(path, OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty())?))
    }

    /// Opens the parent of a path that no container can change, and returns the last element beside it.
    pub(crate) fn open_parent(path: &Path) -> io::Result<(Self, &Path)> {
        let (parent, name) = path.parent().zip(path.file_name()).ok_or(Errno::INVAL)?;
        Ok((Self::open(parent)?, Path::new(name)))
    }

    /// Opens a path by way of links and mounts, as long as they stay inside. The result can be bound, but not read.
    pub(crate) fn resolve(&self, path: &Path) -> io::Result<OwnedFd> {
        self.open_beneath(path, OFlags::PATH, ResolveFlags::NO_MAGICLINKS)
    }

    /// Opens a path that leads through no link and no mount.
    pub(crate) fn open_directly(&self, path: &Path, flags: OFlags) -> io::Result<OwnedFd> {
        self.open_beneath(path, flags, ResolveFlags::NO_SYMLINKS | ResolveFlags::NO_XDEV)
    }

    /// Opens a subdirectory that is no link and no mount point.
    pub(crate) fn child(&self, name: &Path) -> io::Result<Self> {
        self.open_directly(name, OFlags::DIRECTORY).map(Self)
    }

    fn open_beneath(&self, path: &Path, flags: OFlags, how: ResolveFlags) -> io::Result<OwnedFd> {
        let (flags, how) = (flags | OFlags::CLOEXEC, how | ResolveFlags::BENEATH);
        for _ in 0..RESOLVE_ATTEMPTS {
            match openat2(self, path, flags, Mode::empty(), how) {
                Err(Errno::AGAIN) => {}
                result => return Ok(result?),
            }
        }
        Err(Errno::AGAIN.into())
    }

    /// The names of its entries, read as they are asked for.
    pub(crate) fn names(&self) -> io::Result<impl Iterator<Item = io::Result<PathBuf>> + use<>> {
        Ok(Dir::read_from(self)?.filter_map(|entry| match entry {
            Ok(entry) => match entry.file_name().to_bytes() {
                b"." | b".." => None,
                name => Some(Ok(OsStr::from_bytes(name).into())),
            },
            Err(error) => Some(Err(error.into())),
        }))
    }

    /// Creates the missing directories of a path with exactly this mode.
    pub(crate) fn create_directories(&self, path: &Path, mode: Mode) -> io::Result<()> {
        let mut reached = PathBuf::from(".");
        for part in path.components().filter(|part| *part != Component::CurDir) {
            let Component::Normal(name) = part else { return Err(Errno::XDEV.into()) };
            let parent = Self(self.resolve(&reached)?);
            match mkdirat(&parent, name, mode) {
                Ok(()) => fchmod(parent.child(Path::new(name))?, mode)?,
                Err(Errno::EXIST) => {}
                Err(error) => return Err(error.into()),
            }
            reached.push(name);
        }
        Ok(())
    }

    /// Reads a regular file of at most `most` bytes. Pipes and devices are not even opened.
    pub(crate) fn read(&self, path: &Path, most: usize) -> io::Result<Vec<u8>> {
        let file = self.resolve(path)?;
        if !FileType::from_raw_mode(fstat(&file)?.st_mode).is_file() {
            return Err(io::Error::other("not a regular file"));
        }
        let mut content = Vec::new();
        File::open(path_of(file.as_fd()))?.take(most as u64 + 1).read_to_end(&mut content)?;
        if content.len() > most { Err(Errno::FBIG.into()) } else { Ok(content) }
    }
}

/// A path that leads to an open file, whatever becomes of its name.
pub(super) fn path_of(file: BorrowedFd<'_>) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}
