//! The statuses of a pod's containers.

use std::collections::BTreeMap;

use kstore_kubernetes_types::core::{
    ContainerState, ContainerStateRunning, ContainerStateTerminated, ContainerStateWaiting,
    ContainerStatus, PodStatus,
};
use kstore_kubernetes_types::{Rest, json};
use serde_json::{Value, json};

use super::{Facts, container_statuses, some_items, some_text, time};
use crate::runtime::{Instance, runtime_id};
use crate::spec::{ContainerSpec, Role};

/// The termination messages of all containers of a pod share this many bytes.
const MESSAGE_BYTES: usize = 12 << 10;

pub(super) fn fill(facts: &Facts<'_>, pod: &mut PodStatus) {
    let situation = facts.situation;
    let previous: BTreeMap<_, _> =
        container_statuses(facts.previous).map(|one| (one.name.as_str(), one)).collect();
    let (mut init, mut regular, mut ephemeral) = (Vec::new(), Vec::new(), Vec::new());
    let mut has_had_its_turn = true;
    for container in &situation.spec.containers {
        let mut status = compute(facts, container, previous.get(container.name()).copied());
        let has_run = status.container_id.is_some();
        if facts.is_over && !has_run && has_had_its_turn && container.role != Role::Ephemeral {
            status.state = Some(never_started());
        }
        match container.role {
            Role::Init | Role::Sidecar => {
                has_had_its_turn &=
                    if container.role == Role::Init { status.ready } else { has_run };
                init.push(status);
            }
            Role::Regular => regular.push(status),
            Role::Ephemeral => ephemeral.push(status),
        }
    }
    for sorted in [&mut regular, &mut ephemeral] {
        sorted.sort_by(|a, b| a.name.cmp(&b.name));
    }
    pod.init_container_statuses = some_items(init);
    pod.container_statuses = some_items(regular);
    pod.ephemeral_container_statuses = some_items(ephemeral);
}

fn compute(
    facts: &Facts<'_>,
    container: &ContainerSpec,
    previous: Option<&ContainerStatus>,
) -> ContainerStatus {
    let situation = facts.situation;
    let latest = situation.observed.latest(container.name());
    let mut status = match latest {
        Some(run) => of_run(facts, container, run, previous),
        None => {
            let has_init = situation.spec.containers[0].role != Role::Regular;
            let reason = if has_init { "PodInitializing" } else { "ContainerCreating" };
            let image = container.image().to_owned();
            ContainerStatus { state: Some(waiting(reason, "")), image, ..Default::default() }
        }
    };
    if let Some((reason, message)) = facts.waiting.get(container.name())
        && latest.is_none_or(|run| run.has_ended())
    {
        let state = status.state.replace(waiting(reason, message));
        status.last_state = state.filter(|state| state.terminated.is_some()).map(Box::new);
    }
    let health = latest.map(|run| situation.health_of(run)).unwrap_or_default();
    (status.started, status.ready) = match container.role {
        Role::Init => (Some(health.is_started), situation.has_succeeded(container)),
        Role::Sidecar | Role::Regular => {
            (Some(health.is_started), health.is_started && health.is_ready)
        }
        Role::Ephemeral => (None, false),
    };
    status.last_state.get_or_insert_default();
    let rest = mounts_and_user(facts, container, latest.map(|run| &**run));
    ContainerStatus { name: container.name().to_owned(), rest, ..status }
}

fn of_run(
    facts: &Facts<'_>,
    container: &ContainerSpec,
    run: &Instance,
    previous: Option<&ContainerStatus>,
) -> ContainerStatus {
    let situation = facts.situation;
    let id = format!("{}://{}", facts.runtime_name, run.id);
    let before = situation.observed.runs(&run.name).nth(1).filter(|before| before.has_ended());
    let remembered =
        previous.into_iter().flat_map(|old| old.state.iter().chain(old.last_state.as_deref()));
    let mut remembered = remembered.filter(|state| {
        state.terminated.as_ref().is_some_and(|end| end.container_id.as_ref() != Some(&id))
    });
    let last_state =
        before.map(|before| state(facts, before)).or_else(|| remembered.next().cloned());
    let allocated = container.base.resources.clone().unwrap_or_default();
    let before_resize = previous.filter(|old| {
        runtime_id(old) == Some(&run.id) && situation.outdated_size(container).is_some()
    });
    ContainerStatus {
        state: Some(state(facts, run)),
        last_state: last_state.map(Box::new),
        restart_count: i32::try_from(run.attempt).unwrap_or(i32::MAX),
        image: run.image.clone(),
        image_id: run.image_ref.clone(),
        container_id: Some(id),
        allocated_resources: allocated.requests.clone(),
        resources: before_resize.map_or(Some(allocated), |old| old.resources.clone()),
        ..ContainerStatus::default()
    }
}

fn state(facts: &Facts<'_>, run: &Instance) -> ContainerState {
    let started_at = run.started.map(time);
    if run.is_alive() {
        let running = ContainerStateRunning { started_at, ..Default::default() };
        return ContainerState { running: Some(running), ..Default::default() };
    }
    let share = MESSAGE_BYTES / facts.situation.spec.containers.len();
    let terminated = ContainerStateTerminated {
        exit_code: run.exit_code,
        reason: some_text(&run.reason),
        message: some_text(&run.message[..run.message.floor_char_boundary(share)]),
        started_at,
        finished_at: run.finished.map(time),
        container_id: Some(format!("{}://{}", facts.runtime_name, run.id)),
        ..Default::default()
    };
    ContainerState { terminated: Some(terminated), ..Default::default() }
}

fn waiting(reason: &str, message: &str) -> ContainerState {
    let (reason, message) = (some_text(reason), some_text(message));
    let waiting = ContainerStateWaiting { reason, message, ..Default::default() };
    ContainerState { waiting: Some(Box::new(waiting)), ..Default::default() }
}

fn never_started() -> ContainerState {
    let terminated = ContainerStateTerminated {
        exit_code: 137,
        reason: some_text("ContainerStatusUnknown"),
        message: some_text("The container could not be located when the pod was terminated"),
        ..Default::default()
    };
    ContainerState { terminated: Some(terminated), ..Default::default() }
}

/// `volumeMounts` and `user`, which `ContainerStatus` does not declare.
fn mounts_and_user(facts: &Facts<'_>, container: &ContainerSpec, run: Option<&Instance>) -> Rest {
    let mounts = container.fields.volume_mounts.iter().map(|mount| {
        let mut status = json!({"name": mount.name, "mountPath": mount.mount_path});
        if mount.read_only {
            let is_wanted = matches!(mount.recursive_read_only.as_str(), "Enabled" | "IfPossible");
            let mode =
                if is_wanted && facts.has_recursive_read_only { "Enabled" } else { "Disabled" };
            status["readOnly"] = true.into();
            status["recursiveReadOnly"] = mode.into();
        }
        status
    });
    let user = run.and_then(|run| run.user.as_ref()).map(|user| {
        let mut linux = json!({"uid": user.uid, "gid": user.gid});
        if !user.supplemental_groups.is_empty() {
            linux["supplementalGroups"] = json!(user.supplemental_groups);
        }
        json!({"linux": linux})
    });
    let fields = json!({"volumeMounts": some_items::<Value>(mounts.collect()), "user": user});
    json::parse::<ContainerStatus>(&fields.to_string()).unwrap_or_default().rest
}
