//! `emptyDir` volumes: on the node's disk, in memory, or in huge pages.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;

use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::objects::quantity::{self, Milli};
use kstore_kubernetes_types::core::{Container, Pod};

use crate::disk::ownership::{self, FsGroup};
use crate::disk::{Plugin, blocking, create_private};
use crate::downward::{limit, pod_limit, positive};
use crate::set_up::{Place, Prepared, SetUp};
use crate::spec::EmptyDir;
use crate::usage::Meter;
use crate::{Mounter, locked};

/// What holds the files of a volume that begins empty. Sizes are in bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Medium {
    Disk,
    Memory { size: Option<u64> },
    HugePages { page_size: u64 },
}

impl Medium {
    /// Provides the empty volume, unless it is there. Blocks.
    pub(crate) fn provide(
        self,
        mounter: &dyn Mounter,
        path: &Path,
        group: Option<FsGroup>,
    ) -> io::Result<()> {
        let access =
            group.map_or("mode=1777".to_owned(), |group| format!("mode=3777,gid={}", group.id));
        let mount = |file_system, options: &str| {
            create_private(path)?;
            mounter.mount(file_system, path, &format!("{access}{options}"))
        };
        match self {
            Self::Disk => ownership::create_shared(path, group),
            _ if mounter.is_mounted(path)? => Ok(()),
            Self::Memory { size } => {
                let size = size.map(|bytes| format!(",size={bytes}")).unwrap_or_default();
                // Linux knows `noswap` from 6.4 on.
                mount("tmpfs", &format!("{size},noswap")).or_else(|_| mount("tmpfs", &size))
            }
            Self::HugePages { page_size } => mount("hugetlbfs", &format!(",pagesize={page_size}")),
        }
    }
}

impl SetUp<'_> {
    pub(crate) async fn empty_dir(
        &self,
        name: &str,
        source: &EmptyDir,
    ) -> Result<Prepared, String> {
        let size_limit = positive(source.size_limit.as_ref());
        let (medium, meter) = match source.medium.as_str() {
            "" => (Medium::Disk, Meter::EphemeralStorage),
            "Memory" => {
                let of_node = locked(&self.node.allocatable).get("memory").copied();
                let limits = [size_limit, memory_limit(self.pod), of_node];
                (
                    Medium::Memory { size: limits.into_iter().flatten().min().map(bytes) },
                    Meter::Files,
                )
            }
            medium => (Medium::HugePages { page_size: page_size(self.pod, medium)? }, Meter::Files),
        };
        let path = self.dir.volume(Plugin::EmptyDir, name)?;
        let (node, volume, group) = (Arc::clone(self.node), path.clone(), self.spec.fs_group());
        blocking(move || medium.provide(&*node.mounter, &volume, group)).await?;
        Ok(Prepared {
            size_limit: size_limit.map(bytes),
            ..Prepared::new(Place::Managed(path), meter)
        })
    }
}

fn bytes(amount: Milli) -> u64 {
    amount.unsigned_abs().div_ceil(1000).try_into().unwrap_or(u64::MAX)
}

/// The most memory that a pod can use at a time; `None` if a container has no limit.
fn memory_limit(pod: &Pod) -> Option<Milli> {
    if let Some(whole) = pod_limit(pod, "memory") {
        return Some(whole);
    }
    let spec = pod.spec.as_ref()?;
    let of = |container: &Container| limit(container.resources.as_ref(), "memory");
    let (mut sidecars, mut while_starting) = (0, 0);
    for container in spec.init_containers.iter().flatten() {
        while_starting = Milli::max(while_starting, sidecars + of(container)?);
        if pods::is_sidecar(container) {
            sidecars += of(container)?;
        }
    }
    Some(while_starting.max(sidecars + spec.containers.iter().map(of).sum::<Option<Milli>>()?))
}

/// The size that a medium `HugePages-SIZE` names, or for `HugePages` the only one that the pod requests.
fn page_size(pod: &Pod, medium: &str) -> Result<u64, String> {
    let requests = pods::requests(pod).into_keys();
    let mut sizes: BTreeSet<Milli> =
        requests.filter_map(|name| quantity::parse(name.strip_prefix("hugepages-")?)).collect();
    match medium.strip_prefix("HugePages-") {
        Some(named) => sizes.retain(|size| Some(*size) == quantity::parse(named)),
        None if medium == "HugePages" => {}
        None => return Err(format!("unknown storage medium {medium:?}")),
    }
    let only = sizes.pop_first().filter(|_| sizes.is_empty());
    only.map(bytes).ok_or_else(|| {
        format!("medium {medium} needs a request for huge pages of exactly one size")
    })
}
