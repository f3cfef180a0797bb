//! Walks and removes trees of files that containers have written.
//!
//! Invariant: nothing here follows a link or enters a mount.

use std::fs::{File, Metadata};
use std::io;
use std::path::Path;

use rustix::fs::{AtFlags, OFlags, RenameFlags, renameat_with, unlinkat};
use rustix::io::Errno;

use super::{Directory, if_present};

/// Each level holds two descriptors. Beyond this depth a walk fails, and a removal moves the rest to the top.
const DEPTH_MOST: usize = 128;

/// The error of a walk in a tree that is too deep.
pub(crate) const TOO_DEEP: io::ErrorKind = io::ErrorKind::InvalidFilename;

/// Is given each file, opened by `O_PATH`.
type Visitor<'a> = &'a mut dyn FnMut(&File, &Metadata) -> io::Result<()>;

/// Visits everything in a directory, and the directory itself last.
pub(crate) fn walk(top: &Directory, visit: Visitor<'_>) -> io::Result<()> {
    walk_entry(top, Path::new("."), 0, visit)
}

fn walk_entry(parent: &Directory, name: &Path, depth: usize, visit: Visitor<'_>) -> io::Result<()> {
    match parent.child(name) {
        Ok(_) if depth > DEPTH_MOST => {
            return Err(io::Error::new(TOO_DEEP, "directories are nested too deeply"));
        }
        Ok(directory) => {
            for name in directory.names()? {
                match walk_entry(&directory, &name?, depth + 1, visit) {
                    // It has just been removed, or is a mount point.
                    Err(error) if is_one_of(&error, [Errno::NOENT, Errno::XDEV]) => {}
                    walked => walked?,
                }
            }
        }
        Err(error) if is_one_of(&error, [Errno::NOTDIR, Errno::LOOP]) => {}
        Err(error) => return Err(error),
    }
    let file = File::from(parent.open_directly(name, OFlags::PATH | OFlags::NOFOLLOW)?);
    visit(&file, &file.metadata()?)
}

fn is_one_of(error: &io::Error, codes: [Errno; 2]) -> bool {
    Errno::from_io_error(error).is_some_and(|code| codes.contains(&code))
}

/// Removes a file or a tree, if it exists. Fails at a mount point. Blocks.
pub fn remove(path: &Path) -> io::Result<()> {
    if_present(Directory::open_parent(path))?
        .map_or(Ok(()), |(parent, name)| remove_in(&parent, name))
}

/// The same for an entry of an open directory.
pub(crate) fn remove_in(parent: &Directory, name: &Path) -> io::Result<()> {
    let Some(top) = unlink_or_open(parent, name)? else { return Ok(()) };
    let mut removal = Removal { top: &top, moved: 0 };
    loop {
        let moved_before = removal.moved;
        removal.empty(&top, 0)?;
        if removal.moved == moved_before {
            return Ok(unlinkat(parent, name, AtFlags::REMOVEDIR)?);
        }
    }
}

/// Unlinks an entry, or opens it if it is a directory.
fn unlink_or_open(parent: &Directory, name: &Path) -> io::Result<Option<Directory>> {
    match unlinkat(parent, name, AtFlags::empty()) {
        Ok(()) | Err(Errno::NOENT) => Ok(None),
        Err(Errno::ISDIR) => parent.child(name).map(Some),
        Err(error) => Err(error.into()),
    }
}

struct Removal<'a> {
    top: &'a Directory,
    /// Numbers the directories that were moved to the top.
    moved: u64,
}

impl Removal<'_> {
    fn empty(&mut self, directory: &Directory, depth: usize) -> io::Result<()> {
        for name in directory.names()? {
            let name = name?;
            let Some(child) = unlink_or_open(directory, &name)? else { continue };
            if depth == DEPTH_MOST {
                self.move_to_top(directory, &name)?;
            } else {
                self.empty(&child, depth + 1)?;
                unlinkat(directory, &name, AtFlags::REMOVEDIR)?;
            }
        }
        Ok(())
    }

    fn move_to_top(&mut self, parent: &Directory, name: &Path) -> io::Result<()> {
        loop {
            self.moved += 1;
            match renameat_with(
                parent,
                name,
                self.top,
                self.moved.to_string(),
                RenameFlags::NOREPLACE,
            ) {
                Err(Errno::EXIST) => {}
                moved => return Ok(moved?),
            }
        }
    }
}
