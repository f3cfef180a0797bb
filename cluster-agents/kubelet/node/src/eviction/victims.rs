//! Which pod is evicted, and what it is told. Pure.

use std::cmp::Reverse;
use std::sync::Arc;

use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::Pod;

use super::Signal;
use super::monitor::Shortage;
use crate::is_critical;
use crate::resources::pod::{self, MEMORY, STORAGE, limit, priority, request};
use crate::resources::print;
use crate::stats::{DiskUsage, NodeStats, PodStats};

/// The pod to evict for a shortage, and its message.
///
/// First go pods without figures, which have not started. Then those that use more than they request; among equals the
/// lowest priority, and then the largest excess. Process ids cannot be requested, so priority comes first for them.
pub(super) fn choose<'a>(
    shortage: Shortage,
    pods: &'a [Arc<Pod>],
    node: &NodeStats,
    stats: &[PodStats],
) -> Option<(&'a Pod, String)> {
    let signal = shortage.signal;
    let stats_of = |pod: &Pod| stats.iter().find(|stats| stats.uid == pod.uid());
    let rank = |pod: &&Arc<Pod>| {
        let requested = i128::from(pod::total_request(pod, signal.resource()));
        let excess = stats_of(pod).map(|stats| i128::from(usage(signal, node, stats)) - requested);
        let is_within_request = excess.filter(|_| signal != Signal::Pids).map(|it| it <= 0);
        (is_within_request, priority(pod), excess.map(Reverse))
    };
    let victim = pods.iter().filter(|pod| !is_critical(pod)).min_by_key(rank)?;
    Some((victim, explain(shortage, victim, stats_of(victim))))
}

fn usage(signal: Signal, node: &NodeStats, pod: &PodStats) -> u64 {
    let disk = match (node.has_dedicated_imagefs(), signal.is_on_imagefs()) {
        (false, _) => pod.ephemeral_storage(),
        (true, true) => pod.writable_layers(),
        (true, false) => pod.local_files(),
    };
    match signal {
        Signal::Memory => working_set(pod),
        Signal::NodeFs | Signal::ImageFs => disk.bytes,
        Signal::NodeFsInodes | Signal::ImageFsInodes => disk.inodes,
        Signal::Pids => pod.sample.map_or(0, |sample| sample.usage.pids),
    }
}

fn working_set(pod: &PodStats) -> u64 {
    let of_containers = || pod.containers.iter().map(|it| it.sample.usage.working_set).sum();
    pod.sample.map_or_else(of_containers, |sample| sample.usage.working_set)
}

fn explain(shortage: Shortage, pod: &Pod, stats: Option<&PodStats>) -> String {
    let resource = shortage.signal.resource();
    let [threshold, available] =
        [shortage.threshold, shortage.available].map(|it| print(resource, it));
    let mut message = format!("The node was low on resource: {resource}. ");
    message += &format!("Threshold quantity: {threshold}, available: {available}. ");
    let Some(stats) = stats else { return message };
    let mut blame = |kind: &str, name: &str, used, requested| {
        let [used, requested] = [used, requested].map(|it| print(resource, it));
        message += &format!("{kind} {name} was using {used}, request is {requested}, ");
        message += &format!("has larger consumption of {resource}. ");
    };
    if let Some(requested) = request(pod::pod_level(pod), resource) {
        blame("Pod", pod.name(), working_set(stats), requested);
    }
    for container in pod::containers(pod) {
        let requested = request(container.resources.as_ref(), resource).unwrap_or(0);
        let used = match (resource, stats.containers.iter().find(|it| it.name == container.name)) {
            (MEMORY, Some(stats)) => stats.sample.usage.working_set,
            (STORAGE, Some(stats)) => (stats.rootfs + stats.logs).bytes,
            _ => 0,
        };
        if used > requested {
            blame("Container", &container.name, used, requested);
        }
    }
    message
}

/// Whether it is worth measuring a pod for [`exceeded_limit`].
pub(super) fn has_storage_limits(pod: &Pod) -> bool {
    let mut volumes = pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten());
    let is_limited = pod::total_limit(pod, STORAGE).is_some()
        || volumes.any(|volume| volume.rest.mention("\"sizeLimit\""));
    is_limited && !is_critical(pod)
}

/// The first limit on local storage that a pod exceeds: its name in metrics, and the message.
pub(super) fn exceeded_limit(
    pod: &Pod,
    node: &NodeStats,
    stats: &PodStats,
) -> Option<(&'static str, String)> {
    let exceeded = |limit: Option<u64>, used: u64| {
        limit.filter(|limit| (1..used).contains(limit)).map(|limit| print(STORAGE, limit))
    };
    for volume in stats.volumes.iter() {
        if let Some(limit) = exceeded(volume.size_limit, volume.used_bytes) {
            let name = &volume.name;
            let message =
                format!("Usage of EmptyDir volume {name:?} exceeds the limit {limit:?}. ");
            return Some(("emptydirfs.limit", message));
        }
    }
    let total =
        pod::total_limit(pod, STORAGE).map(|it| it.saturating_add(pod::overhead(pod, STORAGE)));
    if let Some(limit) = exceeded(total, stats.ephemeral_storage().bytes) {
        let message = "Pod ephemeral local storage usage exceeds the total limit of containers";
        return Some(("ephemeralpodfs.limit", format!("{message} {limit}. ")));
    }
    pod::regular_containers(pod).find_map(|container| {
        let name = &container.name;
        let stats = stats.containers.iter().find(|stats| stats.name == *name)?;
        let rootfs = if node.has_dedicated_imagefs() { DiskUsage::default() } else { stats.rootfs };
        let limit =
            exceeded(limit(container.resources.as_ref(), STORAGE), (rootfs + stats.logs).bytes)?;
        let message =
            format!("Container {name} exceeded its local ephemeral storage limit {limit:?}. ");
        Some(("ephemeralcontainerfs.limit", message))
    })
}
