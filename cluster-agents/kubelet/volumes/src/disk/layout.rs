//! Where things lie below the kubelet's root directory. The paths are upstream's: CSI drivers and backup tools know them.

use std::path::{Path, PathBuf};

/// A kind of volume that has a directory in the pod's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Plugin {
    EmptyDir,
    ConfigMap,
    Secret,
    DownwardApi,
    Projected,
    Local,
    Csi,
}

impl Plugin {
    fn directory_name(self) -> &'static str {
        match self {
            Self::EmptyDir => "kubernetes.io~empty-dir",
            Self::ConfigMap => "kubernetes.io~configmap",
            Self::Secret => "kubernetes.io~secret",
            Self::DownwardApi => "kubernetes.io~downward-api",
            Self::Projected => "kubernetes.io~projected",
            Self::Local => "kubernetes.io~local-volume",
            Self::Csi => "kubernetes.io~csi",
        }
    }
}

/// Passes a name that is one element of a path. No API server has validated those of static pods.
pub(crate) fn check_name(name: &str) -> Result<&str, String> {
    if name.is_empty() || name.starts_with('.') || name.contains(['/', '\0']) {
        return Err(format!("{name:?} cannot be the name of a directory"));
    }
    Ok(name)
}

/// The root directory.
#[derive(Clone, Debug)]
pub(crate) struct Layout(pub(crate) PathBuf);

impl Layout {
    pub(crate) fn pod(&self, uid: &str) -> Result<PodDir, String> {
        Ok(PodDir(self.0.join("pods").join(check_name(uid)?)))
    }

    /// The pods that have a directory, each with its uid.
    pub(crate) fn pods_on_disk(&self) -> Vec<(PodDir, String)> {
        let uids = super::names_in(&self.0.join("pods")).into_iter();
        uids.filter_map(|uid| Some((self.pod(&uid).ok()?, uid))).collect()
    }

    /// Whether any pod has a directory for this local persistent volume.
    pub(crate) fn is_local_volume_in_use(&self, name: &str) -> bool {
        let uses = |pod: &PodDir| pod.volume(Plugin::Local, name).is_ok_and(|path| path.exists());
        self.pods_on_disk().iter().any(|(pod, _)| uses(pod))
    }

    pub(crate) fn plugins_registry(&self) -> PathBuf {
        self.0.join("plugins_registry")
    }

    pub(crate) fn csi(&self) -> PathBuf {
        self.0.join("plugins/kubernetes.io/csi")
    }

    /// The data of a volume of the default storage class.
    pub(crate) fn folder(&self, handle: &str) -> Result<PathBuf, String> {
        Ok(self.0.join("folders").join(check_name(handle)?))
    }
}

/// The directory of one pod.
#[derive(Clone, Debug)]
pub(crate) struct PodDir(PathBuf);

impl PodDir {
    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    pub(crate) fn volumes(&self) -> PathBuf {
        self.0.join("volumes")
    }

    pub(crate) fn volumes_of(&self, plugin: Plugin) -> PathBuf {
        self.volumes().join(plugin.directory_name())
    }

    pub(crate) fn volume(&self, plugin: Plugin, name: &str) -> Result<PathBuf, String> {
        Ok(self.volumes_of(plugin).join(check_name(name)?))
    }

    pub(crate) fn sub_paths(&self) -> PathBuf {
        self.0.join("volume-subpaths")
    }

    /// Where the sub path of a container's mount with this index is bound.
    pub(crate) fn sub_path(
        &self,
        volume: &str,
        container: &str,
        index: usize,
    ) -> Result<PathBuf, String> {
        Ok(self.sub_paths().join(format!(
            "{}/{}/{index}",
            check_name(volume)?,
            check_name(container)?
        )))
    }
}

/// The SHA-256 of a text in hexadecimal: a name for what cannot be one itself.
#[must_use]
pub fn hashed_name(text: &str) -> String {
    let hash = ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
    hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}
