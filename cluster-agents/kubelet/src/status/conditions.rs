//! The conditions that the kubelet sets on a pod.

use std::collections::BTreeSet;

use kstore_kubernetes_types::core::{ContainerStatus, PodCondition, PodStatus};

use super::{Facts, container_statuses, is_terminal, some_text, time};
use crate::plan::Goal;
use crate::spec::{RESTART_ALL, Role};

pub(crate) const RESIZE_IN_PROGRESS: &str = "PodResizeInProgress";
pub(super) const RESIZE_PENDING: &str = "PodResizePending";

/// A condition is true, or false with a reason and a message.
type Finding = Result<(), (&'static str, String)>;

pub(crate) fn find<'a>(status: &'a PodStatus, type_: &str) -> Option<&'a PodCondition> {
    status.conditions.iter().flatten().find(|condition| condition.type_ == type_)
}

/// `status` has its phase and its containers already.
pub(super) fn compute(facts: &Facts<'_>, status: &PodStatus) -> Vec<PodCondition> {
    let situation = facts.situation;
    let mut all = Vec::new();
    if situation.goal == Goal::Run {
        all.extend(
            facts.pending_resize.map(|why| new(RESIZE_PENDING, "True", &why.reason, &why.message)),
        );
        all.extend(situation.is_resizing().then(|| match facts.resize_error {
            Some(message) => new(RESIZE_IN_PROGRESS, "True", "Error", message),
            None => of(RESIZE_IN_PROGRESS, Ok(())),
        }));
    }
    let verdict = situation.checkpoint.verdict.as_ref().filter(|_| facts.is_over);
    all.extend(verdict.and_then(|verdict| verdict.condition.clone()));
    let containers_ready = containers_ready(facts, status);
    all.extend([
        of("PodReadyToStartContainers", situation.sandbox().map(drop).ok_or_else(Default::default)),
        match status.phase.as_deref() {
            Some("Succeeded") => new("Initialized", "True", "PodCompleted", ""),
            _ => of("Initialized", initialized(facts, status)),
        },
        of("Ready", containers_ready.clone().and_then(|()| readiness_gates(facts))),
        of("ContainersReady", containers_ready),
        of("PodScheduled", Ok(())),
    ]);
    all.extend(all_restarting(facts, status));
    for condition in &mut all {
        let same =
            find(facts.previous, &condition.type_).filter(|old| old.status == condition.status);
        let since = same.and_then(|old| old.last_transition_time.clone());
        condition.last_transition_time = since.or(Some(time(situation.now)));
        condition.observed_generation = status.observed_generation;
    }
    all
}

fn new(type_: &str, status: &str, reason: &str, message: &str) -> PodCondition {
    PodCondition {
        type_: type_.to_owned(),
        status: status.to_owned(),
        reason: some_text(reason),
        message: some_text(message),
        ..PodCondition::default()
    }
}

fn of(type_: &str, finding: Finding) -> PodCondition {
    match finding {
        Ok(()) => new(type_, "True", "", ""),
        Err((reason, message)) => new(type_, "False", reason, &message),
    }
}

fn names_where(status: &PodStatus, test: fn(&ContainerStatus) -> bool) -> BTreeSet<&str> {
    container_statuses(status).filter(|one| test(one)).map(|one| one.name.as_str()).collect()
}

fn none_of(names: &[&str], reason: &'static str, adjective: &str) -> Finding {
    if names.is_empty() {
        return Ok(());
    }
    Err((reason, format!("containers with {adjective} status: [{}]", names.join(" "))))
}

/// A pod that was initialized once stays so.
fn initialized(facts: &Facts<'_>, status: &PodStatus) -> Finding {
    let spec = &facts.situation.spec;
    let created = names_where(status, |one| one.container_id.is_some());
    if find(facts.previous, "Initialized").is_some_and(|old| old.status == "True")
        || spec.with_role(Role::Regular).any(|container| created.contains(container.name()))
    {
        return Ok(());
    }
    let ready = names_where(status, |one| one.ready);
    let started = names_where(status, |one| one.started == Some(true));
    let incomplete = spec.containers.iter().filter(|container| match container.role {
        Role::Init => !ready.contains(container.name()),
        Role::Sidecar => !started.contains(container.name()),
        Role::Regular | Role::Ephemeral => false,
    });
    let names: Vec<_> = incomplete.map(|container| container.name()).collect();
    none_of(&names, "ContainersNotInitialized", "incomplete")
}

fn not_terminal(status: &PodStatus) -> Finding {
    match status.phase.as_deref() {
        Some("Succeeded") => Err(("PodCompleted", String::new())),
        Some("Failed") => Err(("PodFailed", String::new())),
        _ => Ok(()),
    }
}

fn containers_ready(facts: &Facts<'_>, status: &PodStatus) -> Finding {
    not_terminal(status)?;
    let (spec, ready) = (&facts.situation.spec, names_where(status, |one| one.ready));
    let serving = spec.with_role(Role::Sidecar).chain(spec.with_role(Role::Regular));
    let unready: Vec<_> =
        serving.map(|one| one.name()).filter(|name| !ready.contains(name)).collect();
    none_of(&unready, "ContainersNotReady", "unready")
}

fn readiness_gates(facts: &Facts<'_>) -> Finding {
    let gates = facts.situation.spec.base().readiness_gates.iter().flatten();
    let closed = gates.map(|gate| &gate.condition_type).filter_map(|gate| {
        match find(facts.published, gate).map(|condition| condition.status.as_str()) {
            Some("True") => None,
            Some(other) => Some(format!(
                "the status of pod readiness gate {gate:?} is not \"True\", but {other}"
            )),
            None => Some(format!(
                "corresponding condition of pod readiness gate {gate:?} does not exist."
            )),
        }
    });
    let closed: Vec<String> = closed.collect();
    if closed.is_empty() { Ok(()) } else { Err(("ReadinessGatesNotReady", closed.join(", "))) }
}

/// Only pods with a `RestartAllContainers` rule have this condition.
fn all_restarting(facts: &Facts<'_>, status: &PodStatus) -> Option<PodCondition> {
    const TYPE: &str = "AllContainersRestarting";
    let situation = facts.situation;
    let rules = situation.spec.containers.iter().flat_map(|one| &one.base.restart_policy_rules);
    rules.flatten().find(|rule| rule.action == RESTART_ALL)?;
    let begun = situation.observed.all().map(|instance| instance.round).max().unwrap_or(0);
    Some(if is_terminal(status) {
        of(TYPE, not_terminal(status))
    } else if begun < situation.round() && situation.goal == Goal::Run {
        new(
            TYPE,
            "True",
            "RestartAllContainersStarted",
            "container exited with restart policy rule",
        )
    } else {
        new(TYPE, "False", "", "")
    })
}
