//! `local` persistent volumes: a directory of the node that is bound into the pod's, or a raw block device.

use std::fs;
use std::os::fd::AsFd as _;
use std::os::unix::fs::FileTypeExt as _;
use std::path::PathBuf;
use std::sync::Arc;

use kstore_agent_machinery::world::kinds::Watched as _;
use rustix::mount::MountFlags;

use super::Binding;
use crate::disk::ownership::FsGroup;
use crate::disk::{Directory, Plugin, blocking, create_private, if_present};
use crate::set_up::{Place, Prepared, SetUp};
use crate::spec::HostPath;
use crate::usage::Meter;

impl SetUp<'_> {
    pub(super) async fn local(
        &self,
        binding: &Binding,
        source: &HostPath,
    ) -> Result<Prepared, String> {
        let (path, copy) = (PathBuf::from(&source.path), source.path.clone());
        let found = blocking(move || if_present(fs::metadata(copy))).await?;
        let found = found.ok_or_else(|| format!("path {path:?} does not exist"))?.file_type();
        match binding.terms().is_block {
            true if found.is_block_device() => Ok(Prepared::new(Place::Device(path), Meter::None)),
            true => Err(format!("path {path:?} is not a block device")),
            false if found.is_dir() => {
                self.bind_directory(binding, path, self.spec.fs_group()).await
            }
            false => {
                Err(format!("path {path:?} is not a directory: format and mount it on the node"))
            }
        }
    }

    /// The group gets the files only if no other pod is using them.
    pub(super) async fn bind_directory(
        &self,
        binding: &Binding,
        source: PathBuf,
        group: Option<FsGroup>,
    ) -> Result<Prepared, String> {
        let (node, name) = (Arc::clone(self.node), binding.volume.name().to_owned());
        let target = self.dir.volume(Plugin::Local, &name)?;
        let flags = bind_flags(&binding.source.mount_options)?;
        let group = group.filter(|_| !binding.read_only);
        blocking(move || {
            if !node.mounter.is_mounted(&target)? {
                if let Some(group) = group.filter(|_| !node.layout.is_local_volume_in_use(&name)) {
                    group.apply(&source)?;
                }
                create_private(&target)?;
                node.mounter.bind(Directory::open(&source)?.as_fd(), &target)?;
            }
            if !flags.is_empty() {
                node.mounter.restrict(&target, flags)?;
            }
            Ok(Prepared::new(Place::Managed(target), Meter::FileSystem))
        })
        .await
    }
}

fn bind_flags(mount_options: &[String]) -> Result<MountFlags, String> {
    let flag = |option| match option {
        "ro" => Ok(MountFlags::RDONLY),
        "nosuid" => Ok(MountFlags::NOSUID),
        "nodev" => Ok(MountFlags::NODEV),
        "noexec" => Ok(MountFlags::NOEXEC),
        "noatime" => Ok(MountFlags::NOATIME),
        "nodiratime" => Ok(MountFlags::NODIRATIME),
        "relatime" => Ok(MountFlags::RELATIME),
        "rw" | "bind" | "defaults" => Ok(MountFlags::empty()),
        _ => Err(format!("mount option {option:?} does not apply to a directory")),
    };
    mount_options.iter().flat_map(|options| options.split(',')).map(flag).collect()
}
