//! Asks the runtime about one pod. Details are fetched only of what has changed its state.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kstore_cri::v1::{self, ContainerState, PodSandboxState};
use kstore_cri::{Error, annotations, labels, timestamp};
use kstore_kubernetes_types::json;

use super::{Instance, Observed, Sandbox, State, annotation};
use crate::context::Context;
use crate::files;
use crate::spec::seconds;

const MESSAGE_BYTES: u64 = 4096;
const LOG_TAIL_LINES: usize = 80;
const LOG_TAIL_BYTES: usize = 2048;

pub(crate) async fn observe(
    context: &Context,
    uid: &str,
    before: &Observed,
) -> Result<Observed, Error> {
    let runtime = &context.runtime;
    let mut observed = Observed::default();
    let filter = v1::PodSandboxFilter { label_selector: labels::of_pod(uid), ..Default::default() };
    for listed in runtime.list_pod_sandboxes(filter).await? {
        let known = before.sandboxes.iter().find(|known| known.id == listed.id && known.is_ready);
        let is_ready = listed.state() == PodSandboxState::SandboxReady;
        let ips = match known {
            Some(known) => known.ips.clone(),
            None if is_ready => addresses(runtime.pod_sandbox_status(&listed.id).await?),
            None => Vec::new(),
        };
        observed.sandboxes.push(Sandbox {
            attempt: listed.metadata.map_or(0, |metadata| metadata.attempt),
            is_ready,
            created: timestamp(listed.created_at).unwrap_or_default(),
            ips,
            first_host_id: number(&listed.annotations, annotation::FIRST_HOST_ID),
            runtime_handler: listed.runtime_handler,
            id: listed.id,
        });
    }
    observed.sandboxes.sort_by_key(|sandbox| Reverse((sandbox.attempt, sandbox.created)));

    let filter = v1::ContainerFilter { label_selector: labels::of_pod(uid), ..Default::default() };
    for listed in runtime.list_containers(filter).await? {
        let name = listed.metadata.as_ref().map_or("", |metadata| &metadata.name);
        let known = before.of(name).iter().find(|known| known.id == listed.id);
        let instance = match known.filter(|known| known.state == state(listed.state())) {
            Some(known) => Arc::clone(known),
            None => Arc::new(inspect(context, uid, &listed).await?),
        };
        observed.instances.entry(name.to_owned()).or_default().push(instance);
    }
    for instances in observed.instances.values_mut() {
        instances.sort_by_key(|instance| Reverse((instance.attempt, instance.serial)));
    }
    Ok(observed)
}

pub(super) fn number(annotations: &BTreeMap<String, String>, key: &str) -> Option<u32> {
    annotations.get(key)?.parse().ok()
}

fn addresses(status: v1::PodSandboxStatus) -> Vec<String> {
    let network = status.network.unwrap_or_default();
    let further = network.additional_ips.into_iter().map(|further| further.ip);
    [network.ip].into_iter().chain(further).filter(|ip| !ip.is_empty()).collect()
}

fn state(state: ContainerState) -> State {
    match state {
        ContainerState::ContainerCreated => State::Created,
        ContainerState::ContainerRunning => State::Running,
        ContainerState::ContainerExited => State::Exited,
        ContainerState::ContainerUnknown => State::Unknown,
    }
}

/// A start that was cancelled later, when the task existed, may have executed the program, and so counts as a failed run.
fn is_interrupted(status: &v1::ContainerStatus) -> bool {
    status.message.starts_with("failed to create containerd task")
        && status.message.trim_end_matches(": unknown").ends_with(": context canceled")
}

async fn inspect(context: &Context, uid: &str, listed: &v1::Container) -> Result<Instance, Error> {
    let status = context.runtime.container_status(&listed.id).await?;
    let state = if is_interrupted(&status) { State::Interrupted } else { state(status.state()) };
    let mut messages = vec![status.message.clone()];
    if state == State::Exited {
        messages.push(termination_message(&context.options.pod_dir(uid), &status).await);
    }
    messages.retain(|message| !message.is_empty());
    let (metadata, notes) = (status.metadata.unwrap_or_default(), &status.annotations);
    Ok(Instance {
        id: status.id,
        name: metadata.name,
        sandbox_id: listed.pod_sandbox_id.clone(),
        attempt: number(notes, annotations::RESTART_COUNT).unwrap_or(metadata.attempt),
        serial: metadata.attempt,
        state,
        started: timestamp(status.started_at),
        finished: timestamp(status.finished_at),
        exit_code: status.exit_code,
        reason: status.reason,
        message: messages.join(": "),
        image: status.image.unwrap_or_default().image,
        image_ref: status.image_ref,
        user: status.user.and_then(|user| user.linux),
        log_path: status.log_path.into(),
        hash: notes.get(annotations::CONTAINER_HASH).cloned().unwrap_or_default(),
        size: notes.get(annotation::SIZE).and_then(|text| json::parse(text).ok()),
        back_off: seconds(number(notes, annotation::BACK_OFF).unwrap_or(0).into()),
        round: number(notes, annotation::ROUND).unwrap_or(0),
    })
}

/// Only the kubelet's own file is read, never a volume that is mounted at the same place.
async fn termination_message(pod_dir: &Path, status: &v1::ContainerStatus) -> String {
    let note = |key| status.annotations.get(key).map_or("", String::as_str);
    let path = note(annotations::TERMINATION_MESSAGE_PATH);
    let mounts = status.mounts.iter().rev().filter(|mount| mount.container_path == path);
    let mut sources = mounts.map(|mount| PathBuf::from(&mount.host_path));
    let file = sources.find(|source| source.starts_with(pod_dir.join("containers")));
    let falls_back = note(annotations::TERMINATION_MESSAGE_POLICY) == "FallbackToLogsOnError";
    let log = (falls_back && status.exit_code != 0).then(|| PathBuf::from(&status.log_path));
    let message = files::blocking(move || {
        let written =
            file.and_then(|file| files::tail(&file, MESSAGE_BYTES).ok()).unwrap_or_default();
        match log.filter(|_| written.is_empty()) {
            Some(log) => kstore_kubelet_server::logs::tail(&log, LOG_TAIL_LINES, LOG_TAIL_BYTES),
            None => Ok(written),
        }
    });
    String::from_utf8_lossy(&message.await.unwrap_or_default()).into_owned()
}
