//! The mounts and devices of one container, as the runtime takes them.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_cri::v1::{Device, ImageSpec, Mount, MountPropagation};
use kstore_kubernetes_types::core::Pod;
use tracing::warn;

use crate::disk::{blocking, has_backstep, sub_path};
use crate::expand;
use crate::manager::ThisNode;
use crate::set_up::{Place, Prepared};
use crate::spec::{Spec, VolumeDevice, VolumeMount};

/// What a container's mounts depend on besides its spec.
#[derive(Clone, Copy, Debug)]
pub struct MountContext<'a> {
    /// The container's environment, for `subPathExpr`.
    pub env: &'a [(String, String)],
    /// Whether the runtime handler can mount recursively read-only.
    pub recursive_read_only: bool,
    /// The pulled image of each image volume, by the volume's name.
    pub images: &'a BTreeMap<String, String>,
}

/// What a container's volumes add to its configuration.
#[derive(Clone, Debug, Default)]
pub struct ContainerMounts {
    /// One for each of its `volumeMounts`, in their order.
    pub mounts: Vec<Mount>,
    /// One for each of its `volumeDevices`.
    pub devices: Vec<Device>,
}

pub(crate) struct ContainerVolumes<'a> {
    pub(crate) node: &'a ThisNode,
    pub(crate) pod: &'a Pod,
    pub(crate) container: &'a str,
    pub(crate) context: MountContext<'a>,
    pub(crate) prepared: BTreeMap<String, Arc<Prepared>>,
}

impl ContainerVolumes<'_> {
    pub(crate) async fn collect(self) -> Result<ContainerMounts, String> {
        let fields = Spec::of(self.pod)?.containers.remove(self.container);
        let fields = fields.ok_or_else(|| format!("container {:?} not found", self.container))?;
        let mut all = ContainerMounts::default();
        for (index, mount) in fields.volume_mounts.iter().enumerate() {
            all.mounts.push(self.mount(index, mount).await?);
        }
        for device in &fields.volume_devices {
            all.devices.push(self.device(device)?);
        }
        Ok(all)
    }

    async fn mount(&self, index: usize, wanted: &VolumeMount) -> Result<Mount, String> {
        let missing = || {
            format!(
                "cannot find volume {:?} to mount into container {:?}",
                wanted.name, self.container
            )
        };
        let volume = self.prepared.get(&wanted.name).ok_or_else(missing)?;
        let propagation = match wanted.mount_propagation.as_str() {
            "HostToContainer" => MountPropagation::PropagationHostToContainer,
            "Bidirectional" => MountPropagation::PropagationBidirectional,
            _ => MountPropagation::PropagationPrivate,
        };
        let mount = Mount {
            container_path: Path::new("/").join(&wanted.mount_path).display().to_string(),
            readonly: wanted.read_only || volume.read_only,
            recursive_read_only: self.is_recursively_read_only(wanted)?,
            selinux_relabel: matches!(volume.place, Place::Managed(_)),
            propagation: propagation.into(),
            ..Mount::default()
        };
        let sub_path = sub_path_of(wanted, self.context.env)?;
        if let Place::Image(reference) = &volume.place {
            let image = self.context.images.get(&wanted.name).ok_or_else(missing)?.clone();
            let image =
                ImageSpec { image, user_specified_image: reference.clone(), ..Default::default() };
            return Ok(Mount { image: Some(image), image_sub_path: sub_path, ..mount });
        }
        let mut path = volume.place.files().ok_or_else(missing)?.to_owned();
        if !sub_path.is_empty() {
            path = self.bind_part(index, &wanted.name, path, sub_path.into()).await?;
        }
        Ok(Mount { host_path: path.display().to_string(), ..mount })
    }

    async fn bind_part(
        &self,
        index: usize,
        name: &str,
        volume: PathBuf,
        part: PathBuf,
    ) -> Result<PathBuf, String> {
        let container = self.container;
        let target = self.node.layout.pod(self.pod.uid())?.sub_path(name, container, index)?;
        let mounter = Arc::clone(&self.node.mounter);
        let bound = blocking(move || {
            sub_path::bind(&*mounter, &sub_path::open(&volume, &part)?, &target)?;
            Ok(target)
        });
        bound.await.map_err(|error| {
            warn!(pod = %self.pod.key(), volume = name, error, "cannot prepare a subPath");
            format!("failed to prepare subPath for volumeMount {name:?} of container {container:?}")
        })
    }

    fn is_recursively_read_only(&self, mount: &VolumeMount) -> Result<bool, String> {
        match mount.recursive_read_only.as_str() {
            "" | "Disabled" => Ok(false),
            "IfPossible" => Ok(self.context.recursive_read_only),
            _ if self.context.recursive_read_only => Ok(true),
            _ => Err(format!(
                "failed to resolve recursive read-only mode: volume {:?} requested recursive \
                 read-only mode, but it is not supported by the runtime",
                mount.name
            )),
        }
    }

    fn device(&self, wanted: &VolumeDevice) -> Result<Device, String> {
        let VolumeDevice { name, device_path, .. } = wanted;
        if !device_path.starts_with('/') {
            return Err(format!("error DevicePath `{device_path}` must be an absolute path"));
        }
        match self.prepared.get(name).map(Arc::as_ref) {
            Some(Prepared { place: Place::Device(path), read_only, .. }) => Ok(Device {
                container_path: device_path.clone(),
                host_path: path.display().to_string(),
                permissions: if *read_only { "r" } else { "mrw" }.to_owned(),
            }),
            _ => Err(format!(
                "cannot find volume {name:?} to pass into container {:?}",
                self.container
            )),
        }
    }
}

fn sub_path_of(mount: &VolumeMount, env: &[(String, String)]) -> Result<String, String> {
    let path = match mount.sub_path_expr.as_str() {
        "" => mount.sub_path.clone(),
        expression => expand_strictly(expression, env)?,
    };
    if path.starts_with('/') {
        return Err(format!("error SubPath `{path}` must not be an absolute path"));
    }
    if has_backstep(&path) {
        return Err(format!("unable to provision SubPath `{path}`: must not contain '..'"));
    }
    Ok(path)
}

/// A variable that is unset or empty is an error here: it would show the container more of the volume.
fn expand_strictly(expression: &str, env: &[(String, String)]) -> Result<String, String> {
    let env: BTreeMap<&str, &String> =
        env.iter().map(|(name, value)| (name.as_str(), value)).collect();
    let missing = RefCell::new(BTreeSet::new());
    let path = expand(expression, &|name| {
        let value = env.get(name).copied().filter(|value| !value.is_empty());
        missing.borrow_mut().extend(value.is_none().then(|| name.to_owned()));
        value.cloned()
    })?;
    let missing = Vec::from_iter(missing.into_inner());
    if missing.is_empty() {
        Ok(path)
    } else {
        Err(format!("missing value for {}", missing.join(", ")))
    }
}
