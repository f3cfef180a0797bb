//! Collects figures from the runtime, cgroups and disks.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use kstore_cri::{Error, timestamp, v1};
use tokio::time::{Instant, timeout};

use super::{ContainerStats, DiskUsage, FileSystem, Interface, NodeStats, PodStats, Sample, Usage};
use crate::NodeManager;
use crate::machine::{blocking, text, used_pids};

/// How long the figures of a pod's volumes are reused at least.
const VOLUMES_MAX_AGE: Duration = Duration::from_secs(20);

/// They are also reused this many times as long as measuring took, so a pod with many files costs little.
const REST_FACTOR: u32 = 20;

/// A volume that hangs must not stop the figures of other pods.
const VOLUMES_TIMEOUT: Duration = Duration::from_secs(120);

type Labels = BTreeMap<String, String>;

impl NodeManager {
    /// Cheap, and does not need the runtime.
    pub(crate) async fn node_stats(&self) -> NodeStats {
        let this = self.clone();
        blocking(move || {
            let image_directory = this.runtime_state.borrow().image_directory.clone();
            let mut machine = this.sample("");
            machine.iter_mut().for_each(|it| it.usage.memory_limit = Some(this.machine.memory));
            NodeStats {
                time: this.surroundings.clock.now(),
                machine,
                all_pods: this.sample(&this.cgroups.of_all_pods()),
                nodefs: FileSystem::of(&this.options.root_dir),
                imagefs: FileSystem::of(&image_directory),
                max_pids: this.machine.max_pids,
                used_pids: used_pids(),
            }
        })
        .await
    }

    /// CPU, memory and writable layers of the running pods that have these labels in the runtime.
    pub(crate) async fn pod_stats(&self, labels: Labels) -> Result<Vec<PodStats>, String> {
        let pods = self.ask_runtime(labels).await;
        let mut pods = pods.map_err(|error| format!("failed to list pod stats: {error}"))?;
        let this = self.clone();
        Ok(blocking(move || {
            for pod in &mut pods {
                pod.sample = this.cgroups.find_pod(&pod.uid).and_then(|it| this.sample(&it));
            }
            pods
        })
        .await)
    }

    /// Adds volumes, logs and network counters.
    pub(crate) async fn with_disk_and_network(&self, mut pods: Vec<PodStats>) -> Vec<PodStats> {
        self.measure_volumes(&mut pods).await;
        let this = self.clone();
        blocking(move || {
            for pod in &mut pods {
                this.measure_files(pod);
                let process =
                    this.cgroups.find_pod(&pod.uid).and_then(|it| this.cgroups.any_process(&it));
                pod.network = process.and_then(|pid| interface(&pid.as_raw_nonzero().to_string()));
            }
            pods
        })
        .await
    }

    pub(super) async fn measure_volumes(&self, pods: &mut [PodStats]) {
        let Some(kubelet) = self.kubelet.get().and_then(Weak::upgrade) else { return };
        let mut cache = self.stats.volumes.lock().await;
        cache.retain(|_, (_, expires)| *expires > Instant::now());
        for pod in pods {
            if let Some((volumes, _)) = cache.get(&pod.uid) {
                pod.volumes = Arc::clone(volumes);
                continue;
            }
            let began = Instant::now();
            let measured = timeout(VOLUMES_TIMEOUT, kubelet.volume_usage(&pod.uid)).await;
            pod.volumes = measured.unwrap_or_default().into();
            let expires = began + VOLUMES_MAX_AGE.max(began.elapsed() * REST_FACTOR);
            cache.insert(pod.uid.clone(), (Arc::clone(&pod.volumes), expires));
        }
    }

    pub(super) async fn image_usage(&self) -> DiskUsage {
        let info = self.runtime.image_fs_info().await.unwrap_or_default();
        info.image_filesystems.first().map(DiskUsage::of_runtime).unwrap_or_default()
    }

    fn sample(&self, cgroup: &str) -> Option<Sample> {
        Some(Sample {
            usage: self.cgroups.hierarchy.usage(cgroup)?,
            time: self.surroundings.clock.now(),
        })
    }

    fn measure_files(&self, pod: &mut PodStats) {
        let PodStats { namespace, name, uid, .. } = &pod;
        let logs = self.options.pod_logs_dir.join(format!("{namespace}_{name}_{uid}"));
        let own = self.options.root_dir.join("pods").join(uid);
        for container in &mut pod.containers {
            container.logs = DiskUsage::of_files(&logs.join(&container.name), 1);
        }
        let places = [logs, own.join("containers"), own.join("etc-hosts")];
        pod.files = places.iter().map(|place| DiskUsage::of_files(place, 2)).sum();
    }

    async fn ask_runtime(&self, labels: Labels) -> Result<Vec<PodStats>, Error> {
        let ready = v1::PodSandboxStateValue { state: v1::PodSandboxState::SandboxReady.into() };
        let filter = v1::PodSandboxFilter {
            state: Some(ready),
            label_selector: labels.clone(),
            ..Default::default()
        };
        let sandboxes = self.runtime.list_pod_sandboxes(filter).await?;
        let mut pods: BTreeMap<String, PodStats> =
            sandboxes.into_iter().filter_map(of_sandbox).collect();

        let filter =
            v1::ContainerStatsFilter { label_selector: labels.clone(), ..Default::default() };
        let stats = self.runtime.list_container_stats(filter).await?.into_iter();
        let stats: BTreeMap<_, _> =
            stats.filter_map(|mut it| Some((it.attributes.take()?.id, it))).collect();

        let running =
            v1::ContainerStateValue { state: v1::ContainerState::ContainerRunning.into() };
        let filter = v1::ContainerFilter {
            state: Some(running),
            label_selector: labels,
            ..Default::default()
        };
        for container in self.runtime.list_containers(filter).await? {
            if let Some(pod) = pods.get_mut(&container.pod_sandbox_id)
                && let Some(stats) = stats.get(&container.id)
            {
                pod.containers.extend(of_container(container, stats));
            }
        }
        Ok(pods.into_values().collect())
    }
}

fn of_sandbox(sandbox: v1::PodSandbox) -> Option<(String, PodStats)> {
    let v1::PodSandboxMetadata { namespace, name, uid, .. } = sandbox.metadata?;
    let started = timestamp(sandbox.created_at)?;
    Some((sandbox.id, PodStats { namespace, name, uid, started, ..PodStats::default() }))
}

fn of_container(container: v1::Container, stats: &v1::ContainerStats) -> Option<ContainerStats> {
    let (cpu, memory, image) = (stats.cpu?, stats.memory?, container.image.unwrap_or_default());
    let value = |value: Option<v1::UInt64Value>| value.unwrap_or_default().value;
    let (working_set, available) = (value(memory.working_set_bytes), value(memory.available_bytes));
    let usage = Usage {
        cpu_nanos: value(cpu.usage_core_nano_seconds),
        memory: value(memory.usage_bytes),
        memory_limit: (available > 0).then(|| working_set.saturating_add(available)),
        working_set,
        rss: value(memory.rss_bytes),
        page_faults: value(memory.page_faults),
        major_page_faults: value(memory.major_page_faults),
        pids: 0,
    };
    Some(ContainerStats {
        id: container.id,
        name: container.metadata?.name,
        image: Some(image.user_specified_image).filter(|it| !it.is_empty()).unwrap_or(image.image),
        started: timestamp(container.created_at)?,
        sample: Sample { time: timestamp(cpu.timestamp)?, usage },
        rootfs: stats.writable_layer.iter().map(DiskUsage::of_runtime).sum(),
        logs: DiskUsage::default(),
    })
}

/// `eth0` in the network namespace of a process.
pub(super) fn interface(process: &str) -> Option<Interface> {
    let table = text(format!("/proc/{process}/net/dev"));
    let row = table.lines().find_map(|line| line.trim_start().strip_prefix("eth0:"))?;
    let column = |at| row.split_whitespace().nth(at)?.parse().ok();
    Some(Interface {
        received: column(0)?,
        receive_errors: column(2)?,
        transmitted: column(8)?,
        transmit_errors: column(10)?,
    })
}
