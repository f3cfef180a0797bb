//! What a pod's spec says about resources. Amounts are millicores for `cpu`, and whole units for all else.

use std::collections::BTreeMap;

use kstore_agent_machinery::objects::pods::{self, is_sidecar};
use kstore_agent_machinery::objects::quantity::{self, Amounts, Milli};
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::{Container, Pod, ResourceRequirements};
use kstore_kubernetes_types::meta::Quantity;

pub(crate) const CPU: &str = "cpu";
pub(crate) const MEMORY: &str = "memory";
pub(crate) const STORAGE: &str = "ephemeral-storage";

/// The priority of `system-cluster-critical`.
const CRITICAL_PRIORITY: i32 = 2_000_000_000;

/// A pod's quality of service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QosClass {
    /// CPU and memory have limits, and all of them is requested.
    Guaranteed,
    /// Some CPU or memory is requested or limited.
    Burstable,
    /// None is.
    BestEffort,
}

impl QosClass {
    /// As in `status.qosClass`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Guaranteed => "Guaranteed",
            Self::Burstable => "Burstable",
            Self::BestEffort => "BestEffort",
        }
    }
}

/// The class of a pod by its own resources if it has any, else by those of its containers. A resize never changes it.
#[must_use]
pub fn qos_class(pod: &Pod) -> QosClass {
    let bounds =
        |of| [CPU, MEMORY].map(|name| (request(of, name).filter(|it| *it > 0), limit(of, name)));
    let is_unset = |bounds: &(Option<u64>, Option<u64>)| *bounds == (None, None);
    let mut all = bounds(pod_level(pod)).to_vec();
    if all.iter().all(is_unset) {
        all = containers(pod).flat_map(|it| bounds(it.resources.as_ref())).collect();
    }
    if all.iter().all(is_unset) {
        QosClass::BestEffort
    } else if all.iter().all(|(request, limit)| limit.is_some() && request == limit) {
        QosClass::Guaranteed
    } else {
        QosClass::Burstable
    }
}

/// Whether a pod is static or has a system priority. Such a pod is admitted under pressure, and never evicted.
#[must_use]
pub fn is_critical(pod: &Pod) -> bool {
    // Anybody can write the annotation, but only the API server gives a resource version.
    let is_static = pod.annotation("kubernetes.io/config.source").is_some_and(|it| it != "api")
        && pod.metadata.resource_version.is_none();
    is_static || priority(pod) >= CRITICAL_PRIORITY
}

pub(crate) fn priority(pod: &Pod) -> i32 {
    pod.spec.as_ref().and_then(|spec| spec.priority).unwrap_or(0)
}

fn init_containers(pod: &Pod) -> impl Iterator<Item = &Container> {
    pod.spec.iter().flat_map(|spec| spec.init_containers.iter().flatten())
}

pub(crate) fn regular_containers(pod: &Pod) -> impl Iterator<Item = &Container> {
    pod.spec.iter().flat_map(|spec| &spec.containers)
}

/// All but the ephemeral ones, which have no resources.
pub(crate) fn containers(pod: &Pod) -> impl Iterator<Item = &Container> {
    init_containers(pod).chain(regular_containers(pod))
}

pub(crate) fn has_sidecar(pod: &Pod, name: &str) -> bool {
    init_containers(pod).any(|container| container.name == name && is_sidecar(container))
}

pub(crate) fn pod_level(pod: &Pod) -> Option<&ResourceRequirements> {
    pod.spec.as_ref()?.resources.as_ref()
}

/// Converts thousandths of a resource to this module's unit.
pub(crate) fn units(name: &str, amount: Milli) -> u64 {
    let amount = amount.max(0).unsigned_abs().div_ceil(if name == CPU { 1 } else { 1000 });
    u64::try_from(amount).unwrap_or(u64::MAX)
}

pub(crate) fn amount_in(amounts: &Amounts, name: &str) -> u64 {
    amounts.get(name).map_or(0, |amount| units(name, *amount))
}

fn quantity_in(list: Option<&BTreeMap<String, Quantity>>, name: &str) -> Option<u64> {
    Some(quantity::parse(&list?.get(name)?.0).map_or(u64::MAX, |amount| units(name, amount)))
}

pub(crate) fn request(of: Option<&ResourceRequirements>, name: &str) -> Option<u64> {
    quantity_in(of?.requests.as_ref(), name)
}

/// A limit of zero is no limit.
pub(crate) fn limit(of: Option<&ResourceRequirements>, name: &str) -> Option<u64> {
    quantity_in(of?.limits.as_ref(), name).filter(|limit| *limit > 0)
}

pub(crate) fn overhead(pod: &Pod, name: &str) -> u64 {
    pod.spec.as_ref().and_then(|spec| quantity_in(spec.overhead.as_ref(), name)).unwrap_or(0)
}

/// What the whole pod requests, with its overhead.
pub(crate) fn total_request(pod: &Pod, name: &str) -> u64 {
    amount_in(&pods::requests(pod), name)
}

/// The pod's own limit, or that of those containers that have one; without the overhead.
pub(crate) fn total_limit(pod: &Pod, name: &str) -> Option<u64> {
    let of_containers = || peak(pod, &|resources| limit(resources, name));
    Some(limit(pod_level(pod), name).unwrap_or_else(of_containers)).filter(|limit| *limit > 0)
}

/// The largest sum of `amount` over containers that run at the same time.
pub(crate) fn peak(
    pod: &Pod,
    amount: &dyn Fn(Option<&ResourceRequirements>) -> Option<u64>,
) -> u64 {
    let amount = |container: &Container| amount(container.resources.as_ref()).unwrap_or(0);
    let (mut sidecars, mut peak) = (0_u64, 0);
    for container in init_containers(pod) {
        let together = sidecars.saturating_add(amount(container));
        peak = peak.max(together);
        if is_sidecar(container) {
            sidecars = together;
        }
    }
    peak.max(regular_containers(pod).map(amount).fold(sidecars, u64::saturating_add))
}
