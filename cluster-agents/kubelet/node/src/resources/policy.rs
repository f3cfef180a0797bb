//! From requests and limits to the numbers that the kernel takes, and from the machine to the node's capacity. Pure.

use std::collections::BTreeMap;

use kstore_cri::v1::{HugepageLimit, LinuxContainerResources};
use kstore_kubernetes_types::core::{Pod, ResourceRequirements};
use kstore_kubernetes_types::meta::Quantity;

use super::pod::{self, CPU, MEMORY, STORAGE, amount_in, limit, pod_level, request};
use super::{print, signed};
use crate::cgroups::{CPU_PERIOD, Limits, Support, page_size_name};
use crate::machine::Machine;
use crate::{NodeOptions, QosClass, Signal, is_critical, qos_class};

const GUARANTEED_OOM_SCORE: i64 = -997;
const BEST_EFFORT_OOM_SCORE: i64 = 1000;

/// How one node divides its resources.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Policy<'a> {
    pub options: &'a NodeOptions,
    pub machine: &'a Machine,
    pub support: Support,
}

/// 1024 for a core, within the kernel's bounds.
pub(crate) fn cpu_shares(millicores: u64) -> u64 {
    (millicores.saturating_mul(1024) / 1000).clamp(2, 1 << 18)
}

fn huge_pages_name(size: u64) -> String {
    format!("hugepages-{}", print(MEMORY, size))
}

impl Policy<'_> {
    fn totals(self) -> impl Iterator<Item = (String, u64)> {
        let Machine { cpus, memory, storage, huge_pages, .. } = self.machine;
        let pods = self.options.max_pods.into();
        let totals = [(CPU, cpus * 1000), (MEMORY, *memory), (STORAGE, *storage), ("pods", pods)];
        let huge_pages = huge_pages.iter().map(|(size, bytes)| (huge_pages_name(*size), *bytes));
        totals.into_iter().map(|(name, total)| (name.to_owned(), total)).chain(huge_pages)
    }

    fn unreserved(self, name: &str, total: u64) -> u64 {
        let reserved = [&self.options.kube_reserved, &self.options.system_reserved];
        reserved.iter().map(|amounts| amount_in(amounts, name)).fold(total, u64::saturating_sub)
    }

    pub(crate) fn capacity(self) -> BTreeMap<String, Quantity> {
        self.totals().map(|(name, total)| (name.clone(), Quantity(print(&name, total)))).collect()
    }

    /// The capacity without what is reserved, kept free by hard eviction, or set aside as huge pages.
    pub(crate) fn allocatable(self) -> BTreeMap<String, Quantity> {
        let allocatable = |(name, total): (String, u64)| {
            let kept_free =
                |signal| self.options.eviction_hard.get(&signal).map_or(0, |it| it.of(total));
            let withheld = match name.as_str() {
                MEMORY => {
                    kept_free(Signal::Memory).saturating_add(self.machine.huge_pages.values().sum())
                }
                STORAGE => kept_free(Signal::NodeFs),
                _ => 0,
            };
            let left = print(&name, self.unreserved(&name, total).saturating_sub(withheld));
            (name, Quantity(left))
        };
        self.totals().map(allocatable).collect()
    }

    /// The limits of `kubepods`. They include the eviction threshold, so that eviction comes before the OOM killer.
    pub(crate) fn all_pods(self) -> Limits {
        Limits {
            cpu_shares: cpu_shares(self.unreserved(CPU, self.machine.cpus * 1000)),
            cpu_quota: None,
            memory: Some(self.unreserved(MEMORY, self.machine.memory)),
            pids: Some(self.unreserved("pid", self.machine.max_pids)),
            huge_pages: self.machine.huge_pages.clone(),
        }
    }

    /// The limits of a pod's cgroup. One container without a limit leaves it unlimited, unless the pod has its own.
    pub(crate) fn pod(self, pod: &Pod) -> Limits {
        let total = |name| {
            let is_limited = limit(pod_level(pod), name).is_some()
                || pod::containers(pod).all(|it| limit(it.resources.as_ref(), name).is_some());
            let total = pod::total_limit(pod, name).filter(|_| is_limited)?;
            Some(total.saturating_add(pod::overhead(pod, name)))
        };
        let is_best_effort = qos_class(pod) == QosClass::BestEffort;
        let huge_pages = |size: &u64| (*size, pod::total_request(pod, &huge_pages_name(*size)));
        Limits {
            cpu_shares: cpu_shares(if is_best_effort { 0 } else { pod::total_request(pod, CPU) }),
            cpu_quota: self.cpu_quota(total(CPU)),
            memory: total(MEMORY),
            pids: u64::try_from(self.options.pod_max_pids).ok().filter(|pids| *pids > 0),
            huge_pages: self.machine.huge_pages.keys().map(huge_pages).collect(),
        }
    }

    /// A container inherits the pod's limits where it has none, and gets no swap.
    pub(crate) fn container(
        self,
        pod: &Pod,
        own: Option<&ResourceRequirements>,
        name: &str,
    ) -> LinuxContainerResources {
        let limit = |name: &str| limit(own, name).or_else(|| limit(pod_level(pod), name));
        let cpu_request = request(own, CPU).or_else(|| limit(CPU)).unwrap_or(0);
        let mut resources = self.linux(cpu_request, limit(CPU), limit(MEMORY));
        resources.oom_score_adj = self.oom_score(pod, own, name);
        for size in self.machine.huge_pages.keys().filter(|_| self.support.huge_pages) {
            let limit = limit(&huge_pages_name(*size)).unwrap_or(0);
            resources
                .hugepage_limits
                .push(HugepageLimit { page_size: page_size_name(*size), limit });
        }
        if self.support.is_v2 {
            let no_swap = self.support.swap.then(|| ("memory.swap.max".into(), "0".into()));
            resources.unified.extend(no_swap);
            resources.unified.insert("memory.oom.group".into(), "1".into());
        } else if self.support.swap {
            resources.memory_swap_limit_in_bytes = resources.memory_limit_in_bytes;
        }
        resources
    }

    pub(crate) fn sandbox(self, pod: &Pod) -> LinuxContainerResources {
        let cpu_request = pod::total_request(pod, CPU).saturating_sub(pod::overhead(pod, CPU));
        self.linux(cpu_request, pod::total_limit(pod, CPU), pod::total_limit(pod, MEMORY))
    }

    pub(crate) fn overhead(self, pod: &Pod) -> LinuxContainerResources {
        match (pod::overhead(pod, CPU), pod::overhead(pod, MEMORY)) {
            (0, 0) => LinuxContainerResources::default(),
            (cpu, memory) => self.linux(cpu, (cpu > 0).then_some(cpu), Some(memory)),
        }
    }

    fn linux(
        self,
        cpu_request: u64,
        cpu_limit: Option<u64>,
        memory_limit: Option<u64>,
    ) -> LinuxContainerResources {
        LinuxContainerResources {
            cpu_shares: signed(cpu_shares(cpu_request)),
            cpu_period: if self.options.cpu_cfs_quota { signed(CPU_PERIOD) } else { 0 },
            cpu_quota: self.cpu_quota(cpu_limit).map_or(0, signed),
            memory_limit_in_bytes: memory_limit.map_or(0, signed),
            ..LinuxContainerResources::default()
        }
    }

    /// The kernel takes no quota below a millisecond.
    fn cpu_quota(self, millicores: Option<u64>) -> Option<u64> {
        let millicores = millicores.filter(|_| self.options.cpu_cfs_quota)?;
        Some(millicores.saturating_mul(CPU_PERIOD / 1000).max(1000))
    }

    /// A Burstable container lies between the other classes: the more memory it requests, the later it is killed.
    fn oom_score(self, pod: &Pod, own: Option<&ResourceRequirements>, name: &str) -> i64 {
        let class_name = pod.spec.as_ref().and_then(|spec| spec.priority_class_name.as_deref());
        match qos_class(pod) {
            _ if class_name == Some("system-node-critical") && is_critical(pod) => {
                GUARANTEED_OOM_SCORE
            }
            QosClass::Guaranteed => GUARANTEED_OOM_SCORE,
            QosClass::BestEffort => BEST_EFFORT_OOM_SCORE,
            QosClass::Burstable => {
                let memory = protected_memory(pod, own, name);
                let permille = signed(memory.saturating_mul(1000) / self.machine.memory.max(1));
                BEST_EFFORT_OOM_SCORE - permille.clamp(1, -GUARANTEED_OOM_SCORE)
            }
        }
    }
}

/// A container's memory request, and an equal part of what the pod requests beyond its containers. A sidecar counts
/// at least as much as the smallest regular container, so that it is not the first to be killed.
fn protected_memory(pod: &Pod, own: Option<&ResourceRequirements>, name: &str) -> u64 {
    let memory = |resources| request(resources, MEMORY).unwrap_or(0);
    let smallest = pod::regular_containers(pod).map(|it| memory(it.resources.as_ref())).min();
    let floor = smallest.filter(|_| pod::has_sidecar(pod, name)).unwrap_or(0);
    let spare = memory(pod_level(pod)).saturating_sub(pod::peak(pod, &|it| request(it, MEMORY)));
    memory(own).max(floor).saturating_add(spare / pod::containers(pod).count().max(1) as u64)
}
