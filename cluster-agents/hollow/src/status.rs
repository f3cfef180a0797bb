//! The status of a pod, from the states of its containers.

use std::net::IpAddr;

use kstore_agent_machinery::action::{Action, Part};
use kstore_agent_machinery::objects::pods;
use kstore_kubernetes_types::core::{
    Container, ContainerStatus, HostIP, Pod, PodCondition, PodIP, PodStatus,
};
use serde_json::json;

use crate::containers::{Script, time};

/// The update of a pod's status if one is needed, and the second at which the next one will be.
pub(crate) fn update(
    pod: &Pod,
    script: &Script<'_>,
    host: IpAddr,
    address: IpAddr,
) -> (Option<Action>, Option<i64>) {
    let containers = pod.spec.iter().flat_map(|spec| &spec.containers);
    let (main, due): (Vec<_>, Vec<_>) =
        containers.map(|container| script.advance(container, reported(pod, container))).unzip();
    let phase = phase(&main);
    let is_late =
        phase == "Failed" && script.deadline.is_some_and(|deadline| deadline <= script.now);
    let init = pod.spec.as_ref().and_then(|spec| spec.init_containers.as_ref());
    let status = PodStatus {
        phase: Some(phase.to_owned()),
        reason: is_late.then(|| "DeadlineExceeded".to_owned()),
        message: is_late
            .then(|| "Pod was active on the node longer than the specified deadline".to_owned()),
        observed_generation: pod.metadata.generation,
        start_time: Some(time(script.admitted)),
        host_ip: Some(host.to_string()),
        host_ips: Some(vec![HostIP { ip: host.to_string(), ..HostIP::default() }]),
        pod_ip: Some(address.to_string()),
        pod_ips: Some(vec![PodIP { ip: address.to_string(), ..PodIP::default() }]),
        conditions: Some(conditions(pod, phase, &main, script.now)),
        container_statuses: Some(main),
        init_container_statuses: init
            .map(|all| all.iter().map(|one| init_status(pod, one, script, phase)).collect()),
        ..PodStatus::default()
    };
    let is_known = pod.status.as_ref().is_some_and(|before| says_the_same(before, &status));
    ((!is_known).then(|| patch(pod, &status)), due.into_iter().flatten().min())
}

fn reported<'a>(pod: &'a Pod, container: &Container) -> Option<&'a ContainerStatus> {
    all_containers(pod.status.as_ref()?).find(|status| status.name == container.name)
}

fn all_containers(status: &PodStatus) -> impl Iterator<Item = &ContainerStatus> {
    status.container_statuses.iter().chain(&status.init_container_statuses).flatten()
}

fn exit_code(status: &ContainerStatus) -> Option<i32> {
    Some(status.state.as_ref()?.terminated.as_ref()?.exit_code)
}

fn init_status(
    pod: &Pod,
    container: &Container,
    script: &Script<'_>,
    phase: &str,
) -> ContainerStatus {
    let is_sidecar = pods::is_sidecar(container);
    let script =
        if is_sidecar && phase == "Running" { script.lasting() } else { script.completing() };
    let (mut status, _) = script.advance(container, reported(pod, container));
    status.ready |= !is_sidecar && exit_code(&status) == Some(0);
    status
}

fn phase(containers: &[ContainerStatus]) -> &'static str {
    let is_new = |status: &ContainerStatus| {
        let waiting = status.state.as_ref().and_then(|state| state.waiting.as_ref());
        waiting.is_some_and(|waiting| waiting.reason.as_deref() == Some("ContainerCreating"))
    };
    match containers.iter().map(exit_code).collect::<Option<Vec<i32>>>() {
        Some(codes) if codes.iter().all(|code| *code == 0) => "Succeeded",
        Some(_) => "Failed",
        None if containers.iter().any(is_new) => "Pending",
        None => "Running",
    }
}

fn conditions(
    pod: &Pod,
    phase: &str,
    containers: &[ContainerStatus],
    now: i64,
) -> Vec<PodCondition> {
    let containers = match phase {
        "Succeeded" => ("False", Some("PodCompleted")),
        "Failed" => ("False", Some("PodFailed")),
        _ if containers.iter().all(|status| status.ready) => ("True", None),
        _ => ("False", Some("ContainersNotReady")),
    };
    let mut gates = pod.spec.iter().flat_map(|spec| spec.readiness_gates.iter().flatten());
    let are_open = gates.all(|gate| {
        pods::condition(pod, &gate.condition_type).is_some_and(|known| known.status == "True")
    });
    let ready = match containers {
        ("True", _) if !are_open => ("False", Some("ReadinessGatesNotReady")),
        same => same,
    };
    let all = [
        ("PodReadyToStartContainers", (if phase == "Running" { "True" } else { "False" }, None)),
        ("Initialized", ("True", containers.1.filter(|_| phase == "Succeeded"))),
        ("Ready", ready),
        ("ContainersReady", containers),
        ("PodScheduled", ("True", None)),
    ];
    all.map(|(name, (status, reason))| condition(pod, name, status, reason, now)).into()
}

fn condition(pod: &Pod, name: &str, status: &str, reason: Option<&str>, now: i64) -> PodCondition {
    let before = pods::condition(pod, name).filter(|before| before.status == status);
    let since = before.and_then(|before| before.last_transition_time.clone());
    PodCondition {
        type_: name.to_owned(),
        status: status.to_owned(),
        reason: reason.map(str::to_owned),
        observed_generation: pod.metadata.generation,
        last_transition_time: Some(since.unwrap_or(time(now))),
        ..PodCondition::default()
    }
}

/// Whether a status says what we would write. What others or the server's defaults add does not count.
fn says_the_same(before: &PodStatus, status: &PodStatus) -> bool {
    let has = |own: &PodCondition| {
        let mut known = before.conditions.iter().flatten();
        known.any(|known| {
            (&known.type_, &known.status, &known.reason) == (&own.type_, &own.status, &own.reason)
        })
    };
    let containers = |status| {
        all_containers(status).map(|one| (&one.image, one.restart_count, one.ready, &one.state))
    };
    status.conditions.iter().flatten().all(has)
        && (&before.phase, &before.pod_ip, &before.host_ip)
            == (&status.phase, &status.pod_ip, &status.host_ip)
        && before.start_time == status.start_time
        && before.observed_generation == status.observed_generation
        && containers(before).eq(containers(status))
}

/// The patch is guarded, so that it cannot revive a pod that a controller has failed meanwhile.
fn patch(pod: &Pod, status: &PodStatus) -> Action {
    let mut body =
        json!({"metadata": {"resourceVersion": pod.metadata.resource_version}, "status": status});
    for condition in body["status"]["conditions"].as_array_mut().into_iter().flatten() {
        let known = condition["type"].as_str().and_then(|name| pods::condition(pod, name));
        if known.is_some_and(|known| known.reason.is_some()) && condition.get("reason").is_none() {
            condition["reason"] = json!(null);
        }
    }
    Action::patch(pod, Part::Status, body)
}
