//! What the node, its pods and their containers use.
//!
//! Figures are collected when somebody asks: those of containers from the runtime, those of pods and of the node from
//! cgroups. `summary` and `prometheus` print them, and eviction decides by them. Sizes are bytes.

mod collect;
mod disk;
mod prometheus;
mod rates;
mod summary;

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use jiff::Timestamp;
use kstore_kubelet_volumes::VolumeUsage;
use tokio::sync::Mutex;
use tokio::time::Instant;

pub(crate) use disk::{DiskUsage, FileSystem};
use rates::CpuRates;

use crate::NodeManager;
use crate::machine::blocking;

/// The counters and gauges of one cgroup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Usage {
    pub cpu_nanos: u64,
    pub memory: u64,
    pub memory_limit: Option<u64>,
    /// The memory without the page cache that is easy to reclaim.
    pub working_set: u64,
    pub rss: u64,
    pub page_faults: u64,
    pub major_page_faults: u64,
    pub pids: u64,
}

/// A usage, and when it was read.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Sample {
    pub time: Timestamp,
    pub usage: Usage,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct NodeStats {
    pub time: Timestamp,
    pub machine: Option<Sample>,
    pub all_pods: Option<Sample>,
    pub nodefs: Option<FileSystem>,
    pub imagefs: Option<FileSystem>,
    pub max_pids: u64,
    pub used_pids: Option<u64>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct PodStats {
    pub namespace: String,
    pub name: String,
    pub uid: String,
    pub started: Timestamp,
    pub sample: Option<Sample>,
    /// Those that run.
    pub containers: Vec<ContainerStats>,
    pub network: Option<Interface>,
    pub volumes: Arc<[VolumeUsage]>,
    /// All logs, termination messages and `/etc/hosts`.
    pub files: DiskUsage,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct ContainerStats {
    pub id: String,
    pub name: String,
    pub image: String,
    pub started: Timestamp,
    pub sample: Sample,
    pub rootfs: DiskUsage,
    pub logs: DiskUsage,
}

/// The counters of `eth0`.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Interface {
    pub received: u64,
    pub receive_errors: u64,
    pub transmitted: u64,
    pub transmit_errors: u64,
}

impl NodeStats {
    /// Whether images and writable layers are on a file system of their own.
    pub(crate) fn has_dedicated_imagefs(&self) -> bool {
        self.nodefs.zip(self.imagefs).is_some_and(|(node, image)| node.device != image.device)
    }
}

impl PodStats {
    pub(crate) fn writable_layers(&self) -> DiskUsage {
        self.containers.iter().map(|container| container.rootfs).sum()
    }

    /// Logs and local volumes.
    pub(crate) fn local_files(&self) -> DiskUsage {
        let volumes = self.volumes.iter().filter(|volume| volume.ephemeral);
        self.files + volumes.map(DiskUsage::of_volume).sum()
    }

    pub(crate) fn ephemeral_storage(&self) -> DiskUsage {
        self.writable_layers() + self.local_files()
    }
}

/// The volumes of a pod, and when the figures expire.
type MeasuredVolumes = (Arc<[VolumeUsage]>, Instant);

/// What is remembered between collections.
#[derive(Debug, Default)]
pub(crate) struct StatsCache {
    rates: Mutex<CpuRates>,
    /// By the pod's UID. The lock is held while measuring, so that one walk runs at a time.
    volumes: Mutex<BTreeMap<String, MeasuredVolumes>>,
}

impl StatsCache {
    pub(crate) async fn forget_volumes(&self) {
        self.volumes.lock().await.clear();
    }
}

/// The body of a response.
type Page = BoxFuture<'static, Result<String, String>>;

impl NodeManager {
    /// `/stats/summary`.
    #[must_use]
    pub fn summary(&self) -> Page {
        let this = self.clone();
        Box::pin(async move {
            let pods = this.with_disk_and_network(this.pod_stats(BTreeMap::new()).await?).await;
            let (node, images) = (this.node_stats().await, this.image_usage().await);
            let network = blocking(|| collect::interface("self")).await;
            let rates = &mut *this.stats.rates.lock().await;
            Ok(this.printer(&node, rates).everything(&pods, images, network))
        })
    }

    /// `/stats/summary?only_cpu_and_memory=true`.
    #[must_use]
    pub fn cpu_and_memory_summary(&self) -> Page {
        let this = self.clone();
        Box::pin(async move {
            let (pods, node) = (this.pod_stats(BTreeMap::new()).await?, this.node_stats().await);
            let rates = &mut *this.stats.rates.lock().await;
            Ok(this.printer(&node, rates).cpu_and_memory(&pods))
        })
    }

    /// `/metrics/resource`, which metrics-server reads.
    #[must_use]
    pub fn resource_metrics(&self) -> Page {
        let this = self.clone();
        Box::pin(async move {
            let pods = this.pod_stats(BTreeMap::new()).await?;
            Ok(prometheus::resource(&this.node_stats().await, &pods))
        })
    }

    /// `/metrics/cadvisor`: the series about CPU, memory and writable layers.
    #[must_use]
    pub fn cadvisor_metrics(&self) -> Page {
        let this = self.clone();
        Box::pin(async move {
            Ok(prometheus::cadvisor(&this.machine, &this.pod_stats(BTreeMap::new()).await?))
        })
    }

    /// `/metrics`: the counters of this process, and the figures of claimed volumes.
    #[must_use]
    pub fn metrics(&self) -> Page {
        let this = self.clone();
        Box::pin(async move {
            // The counters matter most when the runtime is down.
            let mut pods = this.pod_stats(BTreeMap::new()).await.unwrap_or_default();
            this.measure_volumes(&mut pods).await;
            Ok(this.surroundings.metrics.text() + &prometheus::kubelet(&this.options.name, &pods))
        })
    }

    fn printer<'a>(&'a self, node: &'a NodeStats, rates: &'a mut CpuRates) -> summary::Printer<'a> {
        summary::Printer { name: &self.options.name, booted: self.machine.booted, node, rates }
    }
}
