//! What a node takes for itself. A kubelet removes every pod that it does not know, so it must not get at another's.

use std::ffi::OsString;
use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use kstore_cri::Runtime;
use kstore_network::pod_network;
use serde_json::{Value, json};

use super::flags::{CNI_CONF_OWN, CNI_CONF_USUAL};
use super::{Flags, failed, sandboxes};

const LOCK: &str = "/run/kstore-node.lock";
const FILE: &str = "node.json";

/// The runtime and the cgroup whose pods are this node's.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Claim {
    /// The endpoint of a runtime that is not the node's own containerd.
    pub(super) runtime: Option<String>,
    pub(super) cgroup_root: String,
}

impl Claim {
    pub(super) fn of(flags: &Flags) -> Self {
        let cgroup_root = flags.cgroup_root().to_owned();
        Self { runtime: flags.container_runtime_endpoint.clone(), cgroup_root }
    }

    pub(super) fn read(dir: &Path) -> Result<Option<Self>, String> {
        let path = dir.join(FILE);
        let Some(text) = if_present(fs::read(&path)).map_err(failed("read", &path))? else {
            return Ok(None);
        };
        let claim: Value = serde_json::from_slice(&text).map_err(failed("read", &path))?;
        let field = |name: &str| claim[name].as_str().map(str::to_owned);
        let cgroup_root =
            field("cgroupRoot").ok_or("no cgroupRoot").map_err(failed("read", &path))?;
        Ok(Some(Self { runtime: field("runtime"), cgroup_root }))
    }

    /// Records the claim in `dir`, unless the runtime has pods from before.
    pub(super) async fn take(&self, dir: &Path) -> Result<(), String> {
        match Self::read(dir)? {
            Some(earlier) if earlier == *self => return Ok(()),
            Some(earlier) => {
                return Err(format!(
                    "this node's pods run on {} with --cgroup-root {}: keep both, or run kstore reset",
                    earlier.runtime.as_deref().unwrap_or("its own containerd"),
                    earlier.cgroup_root
                ));
            }
            None => {}
        }
        if let Some(endpoint) = &self.runtime
            && let count @ 1.. = sandboxes(&Runtime::connect(endpoint)?).await?.len()
        {
            return Err(format!(
                "the runtime at {endpoint} holds pods of somebody else ({count}), which the kubelet would remove"
            ));
        }
        let path = dir.join(FILE);
        self.write(&path).map_err(failed("write", &path))
    }

    fn write(&self, path: &Path) -> io::Result<()> {
        let beside = path.with_extension("new");
        let mut file = File::create(&beside)?;
        writeln!(file, "{}", json!({"runtime": self.runtime, "cgroupRoot": self.cgroup_root}))?;
        file.sync_all()?;
        fs::rename(beside, path)
    }

    /// Removes the file by which the runtime knows the pod network.
    pub(super) fn remove_cni_configuration(&self) -> Result<(), String> {
        let dir = if self.runtime.is_some() { CNI_CONF_USUAL } else { CNI_CONF_OWN };
        let list = Path::new(dir).join(pod_network::CONFLIST);
        if_present(fs::remove_file(&list)).map_err(failed("remove", &list))?;
        Ok(())
    }
}

/// One node at a time owns the machine's bridge, nftables tables and cgroups: that which holds this file.
pub(super) fn lock_machine() -> Result<File, String> {
    let file = File::options().create(true).append(true).mode(0o600).open(LOCK);
    let file = file.map_err(failed("open", Path::new(LOCK)))?;
    file.try_lock().map_err(|_| "a node is running on this machine: stop it first")?;
    Ok(file)
}

/// Whether `dir` is a node's directory.
pub(crate) fn is_in(dir: &Path) -> bool {
    dir.join(FILE).exists()
}

/// The directory of the node that has run since the machine booted. Its containers may still do.
pub(super) fn owner() -> Option<PathBuf> {
    let dir = PathBuf::from(OsString::from_vec(fs::read(LOCK).ok()?));
    (dir.is_absolute() && is_in(&dir)).then_some(dir)
}

/// The data directory of that node.
pub(crate) fn current_data_dir() -> Option<PathBuf> {
    Some(owner()?.parent()?.to_owned())
}

/// Makes the node in `dir` the machine's, unless another one is.
pub(super) fn own_machine(dir: &Path) -> Result<(), String> {
    if let Some(other) = current_data_dir().filter(|_| owner().as_deref() != Some(dir)) {
        let other = other.display();
        return Err(format!(
            "this machine has the pods of --data-dir {other}: use that, or reset it"
        ));
    }
    fs::write(LOCK, dir.as_os_str().as_encoded_bytes()).map_err(failed("write", Path::new(LOCK)))
}

/// Makes the node's directory, and returns its path without links. Pods in user namespaces must be able to pass
/// through it and through the data directory above, but not to list them.
pub(super) fn make_dir(dir: &Path) -> Result<PathBuf, String> {
    let make = || {
        fs::create_dir_all(dir)?;
        fs::set_permissions(dir, Permissions::from_mode(0o711))?;
        if let Some(data_dir) = dir.parent() {
            let mode = data_dir.metadata()?.permissions().mode();
            fs::set_permissions(data_dir, Permissions::from_mode(mode | 0o011))?;
        }
        dir.canonicalize()
    };
    make().map_err(failed("make", dir))
}

pub(super) fn if_present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}
