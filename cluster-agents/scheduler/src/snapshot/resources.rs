//! Amounts of resources as integers: millicores for `cpu`, whole units for all others.

use std::collections::BTreeMap;

use kstore_agent_machinery::objects::{pods, quantity};
use kstore_kubernetes_types::core::{Container, Pod, ResourceRequirements};
use kstore_kubernetes_types::meta::Quantity;

/// The resources that every node has, in the order of `Resources::basic`.
pub(crate) const BASIC: [&str; 4] = ["cpu", "memory", "ephemeral-storage", "pods"];
pub(crate) const PODS: usize = 3;

/// The cpu and memory with which a container is scored if it requests none.
const NON_ZERO: [i64; 2] = [100, 200 << 20];

type List = BTreeMap<String, Quantity>;

/// Invariant: no amount is negative. Sums stop at `i64::MAX`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Resources {
    pub(crate) basic: [i64; BASIC.len()],
    /// Cpu and memory, with defaults for containers that request none.
    pub(crate) non_zero: [i64; 2],
    /// Extended resources and huge pages. No amount is zero.
    pub(crate) scalars: BTreeMap<String, i64>,
}

impl Resources {
    pub(crate) fn of(list: Option<&List>) -> Self {
        Self::default().with(list)
    }

    /// Replaces the amounts that `list` names.
    fn with(mut self, list: Option<&List>) -> Self {
        for (name, text) in list.into_iter().flatten() {
            // The server has checked the syntax: what cannot be read is too large.
            let milli = quantity::parse(&text.0).unwrap_or(i128::MAX).max(0).unsigned_abs();
            let amount = if name == "cpu" { milli } else { milli.div_ceil(1000) };
            let amount = i64::try_from(amount).unwrap_or(i64::MAX);
            if let Some(at) = BASIC.iter().position(|basic| basic == name) {
                self.basic[at] = amount;
                if let Some(non_zero) = self.non_zero.get_mut(at) {
                    *non_zero = amount;
                }
            } else if amount > 0 {
                self.scalars.insert(name.clone(), amount);
            }
        }
        self
    }

    pub(crate) fn scalar(&self, name: &str) -> i64 {
        self.scalars.get(name).copied().unwrap_or(0)
    }

    pub(crate) fn add(&mut self, other: &Self) {
        self.combine(other, i64::saturating_add);
    }

    pub(crate) fn subtract(&mut self, other: &Self) {
        self.combine(other, i64::saturating_sub);
    }

    fn raise(&mut self, other: &Self) {
        self.combine(other, i64::max);
    }

    fn combine(&mut self, other: &Self, operation: impl Fn(i64, i64) -> i64) {
        self.basic = std::array::from_fn(|at| operation(self.basic[at], other.basic[at]));
        self.non_zero = std::array::from_fn(|at| operation(self.non_zero[at], other.non_zero[at]));
        for (name, amount) in &other.scalars {
            match operation(self.scalar(name), *amount) {
                0 => self.scalars.remove(name),
                result => self.scalars.insert(name.clone(), result),
            };
        }
    }

    /// Whether a sum has reached its limit, so that subtracting from it would be wrong.
    pub(crate) fn is_saturated(&self) -> bool {
        let mut amounts = self.basic.iter().chain(&self.non_zero).chain(self.scalars.values());
        amounts.any(|amount| *amount == i64::MAX)
    }

    /// Whether this has more than `other` of a resource that `wanted` has any of.
    pub(crate) fn exceeds(&self, other: &Self, wanted: &Self) -> bool {
        (0..BASIC.len()).any(|at| wanted.basic[at] > 0 && self.basic[at] > other.basic[at])
            || wanted.scalars.keys().any(|name| self.scalar(name) > other.scalar(name))
    }
}

/// What a pod takes of its node: its containers together, or what starting them takes if that is
/// more, or what it requests as a whole; and its overhead.
pub(crate) fn requests(pod: &Pod) -> Resources {
    let mut total = Resources::default();
    let Some(spec) = &pod.spec else { return total };
    let mut starting = Resources::default();
    for container in spec.init_containers.iter().flatten() {
        let mut own = container_requests(pod, container);
        if pods::is_sidecar(container) {
            total.add(&own);
        } else {
            // The sidecars' other resources stay in the total anyway.
            let scalars =
                own.scalars.keys().map(|name| (name.clone(), total.scalar(name))).collect();
            own.add(&Resources { scalars, ..total });
            starting.raise(&own);
        }
    }
    for container in &spec.containers {
        total.add(&container_requests(pod, container));
    }
    total.raise(&starting);
    if let Some(whole) = requested(spec.resources.as_ref()) {
        let status = pod.status.as_ref();
        let actual = status.and_then(|status| status.resources.as_ref());
        let allocated = status.and_then(|status| status.allocated_resources.as_ref());
        total = while_resizing(pod, total.with(Some(whole)), actual, allocated);
    }
    total.add(&Resources::of(spec.overhead.as_ref()));
    total.basic[PODS] = 1;
    total
}

fn requested(requirements: Option<&ResourceRequirements>) -> Option<&List> {
    requirements?.requests.as_ref()
}

fn container_requests(pod: &Pod, container: &Container) -> Resources {
    let defaults = Resources { non_zero: NON_ZERO, ..Resources::default() };
    let desired = defaults.with(requested(container.resources.as_ref()));
    let lists = pod
        .status
        .iter()
        .flat_map(|status| status.container_statuses.iter().chain(&status.init_container_statuses));
    let Some(status) = lists.flatten().find(|status| status.name == container.name) else {
        return desired;
    };
    while_resizing(pod, desired, status.resources.as_ref(), status.allocated_resources.as_ref())
}

/// During a resize the larger size counts, unless the node has refused the desired one.
fn while_resizing(
    pod: &Pod,
    desired: Resources,
    actual: Option<&ResourceRequirements>,
    allocated: Option<&List>,
) -> Resources {
    if actual.is_none() {
        return desired;
    }
    let mut larger = Resources::of(requested(actual));
    larger.raise(&Resources::of(allocated));
    let pending = pods::condition(pod, "PodResizePending");
    if pending.is_none_or(|pending| pending.reason.as_deref() != Some("Infeasible")) {
        larger.raise(&desired);
    }
    Resources { scalars: desired.scalars, ..larger }
}
