//! The data directory of a machine. Keys and kubeconfigs have the names that kubeadm gives them.
//!
//! ```text
//!   machine.json     what this machine is (`state`)       store/   the member, on a control plane
//!   *.conf           kubeconfigs                          node/    pods, images, containerd
//!   pki/             keys and certificates
//! ```

use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use kstore_host::os::OsDisk;
use kstore_host::{DirectoryLock, Disk as _, make_directory};
use kstore_kubelet_volumes::remove_tree;
use kstore_pki::Pair;

use crate::kubernetes::files;

pub(super) const STATE: &str = "machine.json";
pub(super) const PKI: &str = "pki";
pub(super) const STORE: &str = "store";
pub(super) const NODE: &str = "node";
pub(super) const CA_CERTIFICATE: &str = "pki/ca.crt";
pub(super) const ADMIN_CONF: &str = "admin.conf";
pub(super) const SUPER_ADMIN_CONF: &str = "super-admin.conf";
pub(super) const KUBELET_CONF: &str = "kubelet.conf";

/// All that `init` and `join` create, in the order in which `reset` removes it.
pub(super) const OWN_ENTRIES: [&str; 7] =
    [NODE, STORE, PKI, ADMIN_CONF, SUPER_ADMIN_CONF, KUBELET_CONF, STATE];

#[derive(Debug, Clone, Args)]
pub(super) struct Directory {
    /// where this machine keeps its keys, its store and its pods
    #[arg(long, value_name = "DIR", default_value = "/var/lib/kstore", value_parser = |dir: &str| std::path::absolute(dir))]
    pub(super) data_dir: PathBuf,
}

impl Directory {
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.data_dir.join(name)
    }

    /// Creates and locks the directory; `None` while another process holds the lock.
    pub(super) fn try_lock(&self) -> Result<Option<Box<dyn DirectoryLock>>, String> {
        match make_directory(&OsDisk, &self.data_dir).and_then(|()| OsDisk.lock(&self.data_dir)) {
            Ok(lock) => Ok(Some(lock)),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(None),
            Err(error) => Err(format!("open {self}: {error}")),
        }
    }

    pub(super) fn lock(&self) -> Result<Box<dyn DirectoryLock>, String> {
        self.try_lock()?.ok_or_else(|| format!("kstore is running on {self}: stop it first"))
    }

    /// Whether it has this entry at its top.
    pub(super) fn has(&self, name: &str) -> bool {
        OsDisk
            .read_dir(&self.data_dir)
            .is_ok_and(|entries| entries.iter().any(|entry| entry.name == name))
    }

    /// Whether a directory in it is empty or missing.
    pub(super) fn is_empty(&self, name: &str) -> bool {
        OsDisk.read_dir(&self.path(name)).unwrap_or_default().is_empty()
    }

    pub(super) fn read(&self, name: &str) -> Result<String, String> {
        files::read_named(&OsDisk, &self.path(name))
    }

    /// Reads a file that may not exist.
    pub(super) fn find(&self, name: &str) -> Result<Option<String>, String> {
        files::read_optional(&OsDisk, &self.path(name))
    }

    pub(super) fn write(&self, name: &str, text: &str) -> Result<(), String> {
        write(&self.path(name), text)
    }

    /// Reads `pki/STEM.crt` and `pki/STEM.key`.
    pub(super) fn read_pair(&self, stem: &str) -> Result<Pair, String> {
        let read = |ending| self.read(&format!("{PKI}/{stem}.{ending}"));
        Ok(Pair { certificate: read("crt")?, key: read("key")? })
    }

    /// The certificate comes last, so that there is none without a key.
    pub(super) fn write_pair(&self, stem: &str, pair: &Pair) -> Result<(), String> {
        self.write(&format!("{PKI}/{stem}.key"), &pair.key)?;
        self.write(&format!("{PKI}/{stem}.crt"), &pair.certificate)
    }

    /// Removes an entry and all below it, if it exists. It follows no link and enters no mount.
    pub(super) fn remove(&self, name: &str) -> Result<(), String> {
        let path = self.path(name);
        let removed = match remove_tree(&path) {
            // The operator may have given it a disk of its own, which is emptied.
            Err(error) if error.kind() == io::ErrorKind::CrossesDevices => path
                .read_dir()
                .and_then(|mut all| all.try_for_each(|entry| remove_tree(&entry?.path()))),
            removed => removed,
        };
        removed.map_err(|error| format!("remove {}: {error}", path.display()))
    }
}

impl std::fmt::Display for Directory {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.data_dir.display())
    }
}

/// Replaces a file atomically, and creates the directories above it.
pub(super) fn write(path: &Path, text: &str) -> Result<(), String> {
    let parent = path.parent().unwrap_or(Path::new(""));
    make_directory(&OsDisk, parent)
        .map_err(|error| format!("make {}: {error}", parent.display()))?;
    files::replace(&OsDisk, path, text)
}
