//! Gives pods and containers their resources: `pod` reads specs, `policy` computes limits, and this file applies them.

pub(crate) mod pod;
mod policy;
mod resize;

use std::time::Duration;

use kstore_agent_machinery::objects::quantity::{Amounts, amounts};
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_cri::v1::LinuxContainerResources;
use kstore_kubernetes_types::core::{Pod, ResourceRequirements};
use kstore_objects::schema::quantity::{Format, Quantity};
use tracing::warn;

pub use pod::{QosClass, is_critical, qos_class};
pub(crate) use policy::Policy;
use policy::cpu_shares;

use crate::cgroups::{Cgroups, Limits, with_retries};
use crate::machine::blocking;
use crate::{Kubelet, NodeManager};

/// How often the CPU shares of the class Burstable follow the requests of its pods.
const SHARES_PERIOD: Duration = Duration::from_secs(10);

pub(crate) fn signed(amount: u64) -> i64 {
    i64::try_from(amount).unwrap_or(i64::MAX)
}

/// An amount of a resource as a canonical quantity.
pub(crate) fn print(name: &str, amount: u64) -> String {
    let quantity = match name {
        pod::CPU => Quantity::milli(signed(amount), Format::DecimalSi),
        "pods" | "pids" | "inodes" => Quantity::new(signed(amount), Format::DecimalSi),
        _ => Quantity::new(signed(amount), Format::BinarySi),
    };
    quantity.to_string()
}

fn shares_only(millicores: u64) -> Limits {
    Limits { cpu_shares: cpu_shares(millicores), ..Limits::default() }
}

/// Creates `kubepods` and the cgroup of the class BestEffort, whose limits never change. Blocks.
pub(crate) fn create_node_cgroups(cgroups: &Cgroups, policy: Policy<'_>) -> Result<(), String> {
    let limits = policy.all_pods();
    if limits.memory == Some(0) || limits.pids == Some(0) {
        return Err("more is reserved than the machine has".to_owned());
    }
    cgroups.apply(&cgroups.of_all_pods(), &limits)?;
    cgroups.apply(&cgroups.of_class(QosClass::BestEffort), &shares_only(0))
}

impl NodeManager {
    /// What pods may request, without the extended resources that others add to the Node.
    #[must_use]
    pub fn allocatable(&self) -> Amounts {
        amounts(Some(&self.policy().allocatable()))
    }

    /// The settings of the container `name`, whose `resources` are `own`.
    #[must_use]
    pub fn container_resources(
        &self,
        pod: &Pod,
        own: Option<&ResourceRequirements>,
        name: &str,
    ) -> LinuxContainerResources {
        self.policy().container(pod, own, name)
    }

    /// The sum of a pod's containers, by which a runtime can size a virtual machine.
    #[must_use]
    pub fn sandbox_resources(&self, pod: &Pod) -> LinuxContainerResources {
        self.policy().sandbox(pod)
    }

    /// The overhead of a pod's runtime class.
    #[must_use]
    pub fn sandbox_overhead(&self, pod: &Pod) -> LinuxContainerResources {
        self.policy().overhead(pod)
    }

    /// The `cgroup_parent` of a pod's sandbox; empty if that is left to the runtime.
    #[must_use]
    pub fn cgroup_parent(&self, pod: &Pod) -> String {
        self.pod_cgroup(pod).map(|(_, cgroup)| format!("/{cgroup}")).unwrap_or_default()
    }

    /// Creates a pod's cgroup and sets its limits. While it has containers, only [`Self::resize`] lowers them.
    pub async fn ensure_pod_cgroup(&self, pod: &Pod) -> Result<(), String> {
        let Some((cgroups, cgroup)) = self.pod_cgroup(pod) else { return Ok(()) };
        let limits = self.policy().pod(pod);
        blocking(move || cgroups.make_room(&cgroup, limits)).await
    }

    /// Kills what is left in a pod's cgroup and removes it, if it exists.
    pub async fn remove_pod_cgroup(&self, uid: &str) -> Result<(), String> {
        let Some(cgroups) = self.managed_cgroups() else { return Ok(()) };
        let uid = uid.to_owned();
        with_retries(move || cgroups.find_pod(&uid).map_or(Ok(()), |it| cgroups.remove(&it))).await
    }

    /// The UIDs of the pods that have a cgroup.
    pub async fn pod_cgroups(&self) -> Vec<String> {
        let Some(cgroups) = self.managed_cgroups() else { return Vec::new() };
        blocking(move || cgroups.pods().into_iter().collect()).await
    }

    fn managed_cgroups(&self) -> Option<Cgroups> {
        self.options.cgroups_per_qos.then(|| self.cgroups.clone())
    }

    fn pod_cgroup(&self, pod: &Pod) -> Option<(Cgroups, String)> {
        Some((self.managed_cgroups()?, self.cgroups.of_pod(qos_class(pod), pod.uid())))
    }

    pub(crate) async fn balance_cpu_shares(&self, kubelet: &dyn Kubelet) {
        let mut applied = None;
        while let Some(cgroups) = self.managed_cgroups() {
            let pods = kubelet.active_pods().into_iter();
            let requested = pods
                .filter(|pod| qos_class(pod) == QosClass::Burstable)
                .map(|it| pod::total_request(&it, pod::CPU))
                .fold(0, u64::saturating_add);
            if applied != Some(requested) {
                let cgroup = cgroups.of_class(QosClass::Burstable);
                match blocking(move || cgroups.apply(&cgroup, &shares_only(requested))).await {
                    Ok(()) => applied = Some(requested),
                    Err(error) => warn!(error, "cannot set the CPU shares of Burstable pods"),
                }
            }
            tokio::time::sleep(SHARES_PERIOD).await;
        }
    }
}
