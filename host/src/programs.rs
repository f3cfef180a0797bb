//! Executables on this machine: finding one on the `PATH`, and installing a link or a script that starts one.
#![expect(clippy::disallowed_methods, reason = "`Disk` knows neither symbolic links nor modes")]

use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use crate::Random as _;
use crate::os::OsRandom;

/// What starts a program under another name.
#[derive(Debug, Clone)]
pub enum Launcher {
    /// A symbolic link to it.
    Link(PathBuf),
    /// An executable file with this text.
    Script(String),
}

impl Launcher {
    /// Replaces `path` atomically, so that others may start or install it at the same time.
    ///
    /// # Errors
    /// The operating system's.
    pub fn install(&self, path: &Path) -> io::Result<()> {
        let beside = path.with_extension(format!("{:016x}", OsRandom.next_u64()));
        let installed = self.create(&beside).and_then(|()| fs::rename(&beside, path));
        installed.inspect_err(|_| drop(fs::remove_file(&beside)))
    }

    fn create(&self, path: &Path) -> io::Result<()> {
        match self {
            Self::Link(target) => symlink(target, path),
            Self::Script(text) => {
                let file =
                    fs::OpenOptions::new().write(true).create_new(true).mode(0o755).open(path);
                file?.write_all(text.as_bytes())
            }
        }
    }
}

/// The absolute path of the first executable of this name on the `PATH`.
#[must_use]
pub fn find(name: &str) -> Option<PathBuf> {
    let directories = std::env::var_os("PATH")?;
    let mut paths = std::env::split_paths(&directories).map(|directory| directory.join(name));
    std::path::absolute(paths.find(|path| is_executable(path))?).ok()
}

/// Whether a path leads to an executable file.
#[must_use]
pub fn is_executable(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
}

/// Whether a path is free or a symbolic link, so that replacing it destroys no data.
#[must_use]
pub fn is_free_or_link(path: &Path) -> bool {
    fs::symlink_metadata(path).map_or(true, |file| file.is_symlink())
}
