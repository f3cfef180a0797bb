//! Replaces all files of a volume at once.
//!
//! ```text
//!   ..2026_12_25_09_30_00.123456789/key     one version of the files
//!   ..data -> ..2026_12_25_09_30_00.123456789
//!   key -> ..data/key
//! ```
//!
//! Programs that reload their settings watch for the rename onto `..data`. Invariant: it happens only when the files
//! differ from what is on disk, and whatever an interrupted write has left is removed by the next one.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Component, Path, PathBuf};

use jiff::Timestamp;
use rustix::fs::{Mode, OFlags, fchmod, readlinkat, renameat, symlinkat};
use rustix::io::Errno;

use super::ownership::{self, FsGroup};
use super::{Directory, has_backstep, tree};

const DATA: &str = "..data";
const NEXT_DATA: &str = "..data_tmp";
const DIRECTORY_MODE: Mode = Mode::from_raw_mode(0o755);

/// A pod can name one large key thousands of times, and the memory is charged to the kubelet. So all its volumes together
/// may take this much.
const BYTES_MOST: usize = 128 << 20;

/// What each file or directory is taken to cost besides its content.
const ENTRY_BYTES: usize = 4096;

#[derive(Debug)]
pub(crate) struct Content {
    pub(crate) data: Vec<u8>,
    pub(crate) mode: u32,
    pub(crate) owner: Option<u32>,
}

/// The files of a volume.
#[derive(Debug, Default)]
pub(crate) struct Payload {
    files: BTreeMap<PathBuf, Content>,
    bytes: usize,
    bytes_of_others: usize,
}

impl Payload {
    /// No files yet, for a pod whose other volumes take so many bytes.
    pub(crate) fn beside(bytes_of_others: usize) -> Self {
        Self { bytes_of_others, ..Self::default() }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds a file, in place of an earlier one with that path.
    pub(crate) fn add(&mut self, path: &str, content: Content) -> Result<(), String> {
        let clean: PathBuf =
            Path::new(path).components().filter(|part| *part != Component::CurDir).collect();
        let faults = [
            (clean.as_os_str().is_empty(), "must not be empty"),
            (clean.is_absolute(), "must be relative path"),
            (has_backstep(path), "must not contain '..'"),
            (clean.to_string_lossy().starts_with(".."), "must not start with '..'"),
        ];
        if let Some((_, fault)) = faults.iter().find(|(applies, _)| *applies) {
            return Err(format!("invalid path: {fault}: {path}"));
        }
        self.bytes += clean.iter().count() * ENTRY_BYTES + content.data.len();
        if self.bytes + self.bytes_of_others > BYTES_MOST {
            return Err(format!("the projected files of the pod exceed {BYTES_MOST} bytes"));
        }
        self.files.insert(clean, content);
        Ok(())
    }

    /// Makes these the files of a volume.
    pub(crate) fn write(
        &self,
        volume: &Path,
        group: Option<FsGroup>,
        now: Timestamp,
    ) -> io::Result<()> {
        let volume = Directory::open(volume)?;
        let current = readlinkat(&volume, DATA, Vec::new()).unwrap_or_default();
        let current = PathBuf::from(&*current.to_string_lossy());
        if volume.child(&current).is_ok_and(|version| self.equals(&version)) {
            return self.link(&volume, &current);
        }
        let mut next = PathBuf::from(now.strftime("..%Y_%m_%d_%H_%M_%S.%9f").to_string());
        if next == current {
            next.as_mut_os_string().push("0");
        }
        if let Err(error) = self.write_version(&volume, &next, group) {
            return tree::remove_in(&volume, &next).and(Err(error));
        }
        tree::remove_in(&volume, Path::new(NEXT_DATA))?;
        symlinkat(&next, &volume, NEXT_DATA)?;
        renameat(&volume, NEXT_DATA, &volume, DATA)?;
        self.link(&volume, &next)
    }

    fn equals(&self, version: &Directory) -> bool {
        let mut files = 0;
        let counted = tree::walk(version, &mut |_, metadata| {
            files += usize::from(!metadata.is_dir());
            Ok(())
        });
        let has =
            |path, data: &[u8]| version.read(path, data.len()).is_ok_and(|found| found == data);
        counted.is_ok()
            && files == self.files.len()
            && self.files.iter().all(|(path, content)| has(path, &content.data))
    }

    fn write_version(
        &self,
        volume: &Directory,
        name: &Path,
        group: Option<FsGroup>,
    ) -> io::Result<()> {
        volume.create_directories(name, DIRECTORY_MODE)?;
        let version = volume.child(name)?;
        for (path, content) in &self.files {
            version.create_directories(path.parent().ok_or(Errno::INVAL)?, DIRECTORY_MODE)?;
            let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL;
            let mut file = File::from(version.open_directly(path, flags)?);
            file.write_all(&content.data)?;
            std::os::unix::fs::fchown(&file, content.owner, None)?;
            fchmod(&file, Mode::from_raw_mode(content.mode & 0o777))?;
        }
        group.map_or(Ok(()), |group| group.grant(&version, ownership::READ))
    }

    /// Creates the links that users see, and removes other links and versions. What else lies in the volume stays: it
    /// is a mount point or a sub path of some container.
    fn link(&self, volume: &Directory, version: &Path) -> io::Result<()> {
        let visible: BTreeSet<&Path> =
            self.files.keys().filter_map(|path| path.iter().next()).map(Path::new).collect();
        for name in &visible {
            match symlinkat(Path::new(DATA).join(name), volume, *name) {
                Err(Errno::EXIST) => {}
                linked => linked?,
            }
        }
        for name in volume.names()? {
            let name = name?;
            if name == version || name == Path::new(DATA) || visible.contains(name.as_path()) {
                continue;
            }
            if name.to_string_lossy().starts_with("..")
                || readlinkat(volume, &name, Vec::new()).is_ok()
            {
                tree::remove_in(volume, &name)?;
            }
        }
        Ok(())
    }
}
