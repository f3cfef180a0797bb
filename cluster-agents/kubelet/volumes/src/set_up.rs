//! Sets up one volume of a pod, by its source. Each step can be repeated, and finds what an earlier kubelet has left.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use kstore_agent_machinery::objects::volumes;
use kstore_kubernetes_types::Rest;
use kstore_kubernetes_types::core::{Pod, Volume};

use crate::disk::PodDir;
use crate::host_path;
use crate::manager::ThisNode;
use crate::projection::tokens::Tokens;
use crate::spec::{self, Spec, VolumeSource};
use crate::usage::Meter;

/// Where the runtime finds a volume.
#[derive(Clone, Debug)]
pub(crate) enum Place {
    /// A directory that the runtime may relabel for SELinux.
    Managed(PathBuf),
    /// A file or directory whose labels are somebody else's.
    Host(PathBuf),
    Device(PathBuf),
    /// An image, as the pod names it.
    Image(String),
}

impl Place {
    /// The path of its files.
    pub(crate) fn files(&self) -> Option<&Path> {
        match self {
            Self::Managed(path) | Self::Host(path) => Some(path),
            Self::Device(_) | Self::Image(_) => None,
        }
    }
}

/// When a volume is set up again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refresh {
    Never,
    /// When the pod or an object that it names changes, or a token is due.
    OnChange,
    /// Every minute as well: a node may not watch claims.
    Periodically,
}

/// A volume that containers can use.
#[derive(Clone, Debug)]
pub(crate) struct Prepared {
    pub(crate) place: Place,
    /// Whatever a mount asks for.
    pub(crate) read_only: bool,
    pub(crate) refresh: Refresh,
    pub(crate) meter: Meter,
    pub(crate) size_limit: Option<u64>,
    pub(crate) claim: Option<String>,
}

impl Prepared {
    pub(crate) fn new(place: Place, meter: Meter) -> Self {
        Self {
            place,
            meter,
            read_only: false,
            refresh: Refresh::Never,
            size_limit: None,
            claim: None,
        }
    }
}

/// What setting up a pod's volumes takes. The module of each source adds its method.
pub(crate) struct SetUp<'a> {
    pub(crate) node: &'a Arc<ThisNode>,
    pub(crate) pod: &'a Pod,
    pub(crate) spec: &'a Spec,
    pub(crate) dir: &'a PodDir,
    pub(crate) tokens: &'a Tokens,
    /// The size of each projected volume, by its name.
    pub(crate) projected_bytes: &'a Mutex<BTreeMap<String, usize>>,
}

impl SetUp<'_> {
    /// The error is the message of an event.
    pub(crate) async fn volume(&self, volume: &Volume) -> Result<Prepared, String> {
        let name = &volume.name;
        if let Some((claim, _)) = volumes::claims_of(self.pod).find(|(_, user)| user.name == *name)
        {
            return Box::pin(self.claimed(volume, &claim)).await;
        }
        let source: VolumeSource = spec::parse(&volume.rest)?;
        let prepared = if let Some((plugin, projected)) = source.as_projected() {
            self.projected(name, plugin, &projected).await
        } else if let Some(csi) = source.csi {
            return Box::pin(self.inline_csi(name, csi)).await;
        } else if let Some(path) = source.host_path {
            host_path::prepare(path).await
        } else if let Some(image) = source.image {
            Ok(Prepared {
                read_only: true,
                ..Prepared::new(Place::Image(image.reference), Meter::None)
            })
        } else if source.rest == Rest::default() {
            self.empty_dir(name, &source.empty_dir.unwrap_or_default()).await
        } else {
            Err(NO_PLUGIN.to_owned())
        };
        prepared.map_err(failed("MountVolume.SetUp", name))
    }
}

pub(crate) const NO_PLUGIN: &str = "no volume plugin matched";

/// Says which operation on a volume an error is from.
pub(crate) fn failed<'a>(operation: &'a str, volume: &'a str) -> impl Fn(String) -> String + 'a {
    move |why| format!("{operation} failed for volume {volume:?} : {why}")
}
