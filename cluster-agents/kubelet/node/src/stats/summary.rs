//! Prints figures as upstream's `Summary` (`stats/v1alpha1`).

use jiff::Timestamp;
use kstore_kubelet_volumes::VolumeUsage;
use kstore_kubernetes_types::meta::Time;
use serde_json::{Value, json};

use super::rates::CpuRates;
use super::{DiskUsage, FileSystem, Interface, NodeStats, PodStats, Sample};

/// Prints one summary.
pub(super) struct Printer<'a> {
    pub name: &'a str,
    pub booted: Timestamp,
    pub node: &'a NodeStats,
    pub rates: &'a mut CpuRates,
}

impl Printer<'_> {
    pub(super) fn cpu_and_memory(mut self, pods: &[PodStats]) -> String {
        let node = self.node();
        self.finish(&node, pods, Self::pod)
    }

    pub(super) fn everything(
        mut self,
        pods: &[PodStats],
        images: DiskUsage,
        network: Option<Interface>,
    ) -> String {
        let NodeStats { time, nodefs, imagefs, max_pids, used_pids, .. } = *self.node;
        let (mut node, images) = (self.node(), self.disk(imagefs, images));
        self.add_network(&mut node, network);
        node["fs"] = self.disk(nodefs, nodefs.unwrap_or_default().used);
        node["runtime"] = json!({"imageFs": images, "containerFs": images});
        node["rlimit"] = json!({"time": Time(time), "maxpid": max_pids, "curproc": used_pids});
        self.finish(&node, pods, Self::whole_pod)
    }

    /// Each pod becomes text at once: as values, all of them would take megabytes.
    fn finish(
        mut self,
        node: &Value,
        pods: &[PodStats],
        print: fn(&mut Self, &PodStats) -> Value,
    ) -> String {
        let pods: Vec<String> = pods.iter().map(|pod| print(&mut self, pod).to_string()).collect();
        self.rates.end_round();
        format!(r#"{{"node":{node},"pods":[{}]}}"#, pods.join(","))
    }

    fn node(&mut self) -> Value {
        let pods =
            self.entry(json!({"name": "pods"}), "/kubepods", self.booted, self.node.all_pods);
        let head = json!({"nodeName": self.name, "systemContainers": [pods]});
        self.entry(head, "/", self.booted, self.node.machine)
    }

    fn pod(&mut self, pod: &PodStats) -> Value {
        let containers = pod
            .containers
            .iter()
            .map(|it| self.entry(json!({"name": it.name}), &it.id, it.started, Some(it.sample)));
        let reference = json!({"name": pod.name, "namespace": pod.namespace, "uid": pod.uid});
        let head = json!({"podRef": reference, "containers": containers.collect::<Value>()});
        self.entry(head, &pod.uid, pod.started, pod.sample)
    }

    fn whole_pod(&mut self, pod: &PodStats) -> Value {
        let mut entry = self.pod(pod);
        for (at, container) in pod.containers.iter().enumerate() {
            entry["containers"][at]["rootfs"] = self.disk(self.node.imagefs, container.rootfs);
            entry["containers"][at]["logs"] = self.disk(self.node.nodefs, container.logs);
        }
        self.add_network(&mut entry, pod.network);
        entry["volume"] = pod.volumes.iter().map(|it| self.volume(&pod.namespace, it)).collect();
        entry["ephemeral-storage"] = self.disk(self.node.nodefs, pod.ephemeral_storage());
        entry["process_stats"] = json!({"process_count": pod.sample.map(|it| it.usage.pids)});
        entry
    }

    /// Adds what the node, pods and containers have in common.
    fn entry(
        &mut self,
        mut entry: Value,
        id: &str,
        started: Timestamp,
        sample: Option<Sample>,
    ) -> Value {
        entry["startTime"] = json!(Time(started));
        let Some(sample @ Sample { time, usage }) = sample else { return entry };
        entry["cpu"] = json!({
            "time": Time(time),
            "usageNanoCores": self.rates.nanocores(id, started, &sample),
            "usageCoreNanoSeconds": usage.cpu_nanos,
        });
        entry["memory"] = json!({
            "time": Time(time),
            "usageBytes": usage.memory, "workingSetBytes": usage.working_set, "rssBytes": usage.rss,
            "pageFaults": usage.page_faults, "majorPageFaults": usage.major_page_faults,
        });
        if let Some(limit) = usage.memory_limit {
            entry["memory"]["availableBytes"] = limit.saturating_sub(usage.working_set).into();
        }
        entry
    }

    fn disk(&self, on: Option<FileSystem>, used: DiskUsage) -> Value {
        let on = on.unwrap_or_default();
        json!({
            "time": Time(self.node.time),
            "availableBytes": on.available, "capacityBytes": on.capacity, "usedBytes": used.bytes,
            "inodesFree": on.inodes_free, "inodes": on.inodes, "inodesUsed": used.inodes,
        })
    }

    fn volume(&self, namespace: &str, volume: &VolumeUsage) -> Value {
        let on = FileSystem {
            capacity: volume.capacity_bytes,
            available: volume.available_bytes,
            inodes: volume.inodes,
            inodes_free: volume.inodes_free,
            ..FileSystem::default()
        };
        let mut entry = self.disk(Some(on), DiskUsage::of_volume(volume));
        entry["name"] = json!(volume.name);
        if let Some(claim) = &volume.claim {
            entry["pvcRef"] = json!({"name": claim, "namespace": namespace});
        }
        entry
    }

    fn add_network(&self, entry: &mut Value, interface: Option<Interface>) {
        let Some(interface) = interface else { return };
        let mut network = json!({
            "name": "eth0",
            "rxBytes": interface.received, "rxErrors": interface.receive_errors,
            "txBytes": interface.transmitted, "txErrors": interface.transmit_errors,
        });
        network["interfaces"] = json!([network]);
        network["time"] = json!(Time(self.node.time));
        entry["network"] = network;
    }
}
