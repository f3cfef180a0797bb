//! A pod's status: computed from its situation, which is pure, and written to the API server by `writer`.
//!
//! Invariant: the phase is `Succeeded` or `Failed` only when nothing of the pod runs, and never changes after that.

mod conditions;
mod containers;
mod patch;
pub(crate) mod writer;

use std::collections::BTreeMap;
use std::net::IpAddr;

use jiff::Timestamp;
use kstore_agent_machinery::objects::{pods, quantity};
use kstore_kubelet_node::qos_class;
use kstore_kubernetes_types::core::{
    ContainerStatus, HostIP, Pod, PodIP, PodStatus, ResourceRequirements,
};
use kstore_kubernetes_types::meta::{Quantity, Time};

use crate::checkpoints::Verdict;
use crate::plan::{Goal, Situation};
use crate::spec::{Role, Spec};
pub(crate) use conditions::{RESIZE_IN_PROGRESS, find as condition};

/// What a status is made from.
pub(crate) struct Facts<'a> {
    pub(crate) situation: &'a Situation,
    /// The status that the kubelet computed last.
    pub(crate) previous: &'a PodStatus,
    /// The status in the API, for what others have set.
    pub(crate) published: &'a PodStatus,
    /// Why containers do not start, by name: reason and message.
    pub(crate) waiting: BTreeMap<&'a str, (&'static str, String)>,
    pub(crate) pending_resize: Option<&'a Verdict>,
    pub(crate) resize_error: Option<&'a str>,
    /// Nothing of the pod runs or will run.
    pub(crate) is_over: bool,
    pub(crate) host_ips: &'a [IpAddr],
    pub(crate) runtime_name: &'a str,
    pub(crate) has_recursive_read_only: bool,
}

pub(crate) fn is_terminal(status: &PodStatus) -> bool {
    matches!(status.phase.as_deref(), Some("Succeeded" | "Failed"))
}

pub(crate) fn container_statuses(status: &PodStatus) -> impl Iterator<Item = &ContainerStatus> {
    [
        &status.init_container_statuses,
        &status.container_statuses,
        &status.ephemeral_container_statuses,
    ]
    .into_iter()
    .flatten()
    .flatten()
}

/// The status of a pod that was not admitted.
pub(crate) fn rejected(spec: &Spec, verdict: &Verdict, now: Timestamp) -> PodStatus {
    PodStatus {
        phase: Some("Failed".to_owned()),
        reason: Some(verdict.reason.clone()),
        message: Some(format!("Pod was rejected: {}", verdict.message)),
        qos_class: Some(qos_class(&spec.pod).as_str().to_owned()),
        start_time: Some(time(now)),
        ..PodStatus::default()
    }
}

pub(crate) fn compute(facts: &Facts<'_>) -> PodStatus {
    let (situation, previous) = (facts.situation, facts.previous);
    let spec = &situation.spec;
    let observed_generation = spec.pod.metadata.generation;
    let mut states = container_statuses(previous).flat_map(|status| &status.state);
    if is_terminal(previous) && states.all(|state| state.running.is_none()) {
        return PodStatus { observed_generation, ..previous.clone() };
    }
    let pod_ips = pod_ips(facts);
    let host_ips =
        facts.host_ips.iter().map(|ip| HostIP { ip: ip.to_string(), ..HostIP::default() });
    let resources = pod_resources(spec);
    let mut status = PodStatus {
        observed_generation,
        phase: Some(phase(facts).to_owned()),
        host_ip: facts.host_ips.first().map(IpAddr::to_string),
        host_ips: some_items(host_ips.collect()),
        pod_ip: pod_ips.first().cloned(),
        pod_ips: some_items(
            pod_ips.into_iter().map(|ip| PodIP { ip, ..PodIP::default() }).collect(),
        ),
        start_time: previous.start_time.clone().or(Some(time(situation.now))),
        qos_class: facts
            .published
            .qos_class
            .clone()
            .or_else(|| some_text(qos_class(&spec.pod).as_str())),
        allocated_resources: resources.requests.clone(),
        resources: if situation.is_resizing() { previous.resources.clone() } else { None }
            .or_else(|| spec.base().resources.clone())
            .or(Some(resources)),
        ..PodStatus::default()
    };
    if let Some(verdict) = situation.checkpoint.verdict.as_ref().filter(|_| facts.is_over) {
        (status.reason, status.message) = (some_text(&verdict.reason), some_text(&verdict.message));
    } else if status.phase == facts.published.phase {
        status.reason.clone_from(&facts.published.reason);
        status.message.clone_from(&facts.published.message);
    }
    containers::fill(facts, &mut status);
    status.conditions = Some(conditions::compute(facts, &status));
    status
}

fn phase<'a>(facts: &Facts<'a>) -> &'a str {
    let situation = facts.situation;
    let mut regular = situation.spec.with_role(Role::Regular);
    if is_terminal(facts.published) && !situation.spec.is_static() {
        facts.published.phase.as_deref().unwrap_or_default()
    } else if facts.is_over {
        let has_succeeded = regular.all(|container| situation.has_succeeded(container));
        if has_succeeded && situation.checkpoint.verdict.is_none() { "Succeeded" } else { "Failed" }
    } else if situation.goal != Goal::Run {
        facts.previous.phase.as_deref().unwrap_or("Pending")
    } else if regular.all(|container| situation.observed.latest(container.name()).is_some()) {
        "Running"
    } else {
        "Pending"
    }
}

/// A pod that terminates keeps the addresses that it had.
fn pod_ips(facts: &Facts<'_>) -> Vec<String> {
    let situation = facts.situation;
    let of_sandbox = situation.sandbox().map_or(&[][..], |sandbox| &sandbox.ips);
    let ips = addresses(&situation.spec, of_sandbox, facts.host_ips);
    if ips.is_empty() && situation.goal != Goal::Run {
        return facts.previous.pod_ips.iter().flatten().map(|one| one.ip.clone()).collect();
    }
    ips
}

/// A pod's addresses: one of each family, that of the node's first address first.
pub(crate) fn addresses(spec: &Spec, of_sandbox: &[String], host_ips: &[IpAddr]) -> Vec<String> {
    let mut ips: Vec<IpAddr> = if spec.has_host_network() {
        host_ips.to_vec()
    } else {
        of_sandbox.iter().filter_map(|ip| ip.parse().ok()).collect()
    };
    ips.sort_by_key(|ip| ip.is_ipv6() != host_ips.first().is_some_and(IpAddr::is_ipv6));
    ips.dedup_by_key(|ip| ip.is_ipv6());
    ips.iter().map(IpAddr::to_string).collect()
}

/// The requests of all containers together, and the limits of resources that all of them limit.
fn pod_resources(spec: &Spec) -> ResourceRequirements {
    // Limits add up by the same rules as requests.
    let (mut as_requests, mut limiting) = (Pod::clone(&spec.pod), Vec::new());
    let base = as_requests.spec.get_or_insert_default();
    for container in base.init_containers.iter_mut().flatten().chain(&mut base.containers) {
        let resources = container.resources.get_or_insert_default();
        resources.requests.clone_from(&resources.limits);
        limiting.push(resources.limits.take().unwrap_or_default());
    }
    let mut limits = pods::requests(&as_requests);
    limits.retain(|name, _| limiting.iter().all(|own| own.contains_key(name)));
    let quantities = |amounts: quantity::Amounts| {
        let printed = amounts.iter().map(|(name, amount)| {
            let text = quantity::print(name, *amount);
            let canonical = kstore_objects::schema::quantity::canonical(&text);
            (name.clone(), Quantity(canonical.unwrap_or(text)))
        });
        (!amounts.is_empty()).then(|| printed.collect())
    };
    let requests = quantities(pods::requests(&spec.pod));
    ResourceRequirements { requests, limits: quantities(limits), ..Default::default() }
}

/// The API keeps whole seconds; statuses have to equal what it returns.
fn time(moment: Timestamp) -> Time {
    Time(Timestamp::from_second(moment.as_second()).unwrap_or(moment))
}

fn some_text(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

fn some_items<T>(mut items: Vec<T>) -> Option<Vec<T>> {
    items.shrink_to_fit();
    (!items.is_empty()).then_some(items)
}
