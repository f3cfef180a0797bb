//! What the scheduler writes: conditions, nominations, deletions of victims, and events.

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Note, Part, Step, reference};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::rest::FailureKind;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::{Pod, PodCondition};
use kstore_kubernetes_types::meta::Time;
use serde_json::json;

use crate::preemption;
use crate::snapshot::PodInfo;

/// The reasons of a `PodScheduled` that is false.
pub(crate) const UNSCHEDULABLE: &str = "Unschedulable";
pub(crate) const SCHEDULER_ERROR: &str = "SchedulerError";

/// The bytes that the message of an event may have.
const NOTE_MOST: usize = 1024;

/// A condition for a patch, unless the pod has it already.
fn condition(
    pod: &Pod,
    [type_, status, reason, message]: [&str; 4],
    now: Timestamp,
) -> Option<PodCondition> {
    let old = pods::condition(pod, type_).filter(|old| old.status == status);
    let since = old.and_then(|old| old.last_transition_time.clone());
    let new = PodCondition {
        type_: type_.to_owned(),
        status: status.to_owned(),
        reason: Some(reason.to_owned()),
        message: Some(message.to_owned()),
        observed_generation: pod.metadata.generation,
        last_transition_time: Some(since.unwrap_or(Time(now))),
        ..old.cloned().unwrap_or_default()
    };
    (old != Some(&new)).then_some(new)
}

/// Says in a pod's status why it has no node, unless it says so already. The write is guarded, so
/// that it cannot hit a pod that has been bound meanwhile.
pub(crate) fn unscheduled(
    pod: &PodInfo,
    reason: &str,
    message: &str,
    nomination: Option<&str>,
    now: Timestamp,
) -> Option<Action> {
    let mut body = json!({"metadata": {"resourceVersion": pod.pod.metadata.resource_version}});
    if let Some(condition) = condition(&pod.pod, ["PodScheduled", "False", reason, message], now) {
        body["status"]["conditions"] = json!([condition]);
    }
    if pod.written_nomination() != nomination {
        body["status"]["nominatedNodeName"] = json!(nomination);
    }
    body.get("status").is_some().then(|| Action::patch(&*pod.pod, Part::Status, body))
}

/// Sets or clears `nominatedNodeName`, unless it is so already.
pub(crate) fn nomination(pod: &PodInfo, node: Option<&str>) -> Option<Action> {
    (pod.written_nomination() != node).then(|| {
        let body = json!({"status": {"nominatedNodeName": node}});
        Action::patch(&*pod.pod, Part::Status, body).ignoring(FailureKind::NotFound)
    })
}

pub(crate) fn failed_scheduling(pod: &PodInfo, message: &str) -> Action {
    let mut message = message.to_owned();
    if message.len() > NOTE_MOST {
        message.replace_range(message.floor_char_boundary(NOTE_MOST - " ...".len()).., " ...");
    }
    let note = Note::warning(&*pod.pod, pod.scheduler_name(), "FailedScheduling", message);
    Note { action: Some("Scheduling"), ..note }.into()
}

pub(crate) fn scheduled(pod: &PodInfo, node: &str) -> Note {
    let message = format!("Successfully assigned {}/{} to {node}", pod.namespace(), pod.pod.name());
    let note = Note::normal(&*pod.pod, pod.scheduler_name(), "Scheduled", message);
    Note { action: Some("Binding"), ..note }
}

pub(crate) fn preempted(victim: &PodInfo, by: &PodInfo, node: &str) -> Note {
    let message = format!("Preempted by pod {} on node {node}", by.pod.uid());
    let note = Note::normal(&*victim.pod, by.scheduler_name(), "Preempted", message);
    Note { action: Some("Preempting"), related: Some(reference(&*by.pod)), ..note }
}

/// Marks victims as the targets of a disruption, then deletes them.
pub(crate) fn deletions(
    victims: &[&PodInfo],
    by: &PodInfo,
    node: &str,
    now: Timestamp,
) -> [Step; 2] {
    let why = format!("{}: preempting to accommodate a higher priority pod", by.scheduler_name());
    let marks = victims.iter().filter_map(|victim| {
        let target =
            condition(&victim.pod, ["DisruptionTarget", "True", preemption::REASON, &why], now)?;
        let body = json!({"status": {"conditions": [target]}});
        Some(Action::patch(&*victim.pod, Part::Status, body).ignoring(FailureKind::NotFound))
    });
    let delete =
        |victim: &&PodInfo| Action::delete(&*victim.pod).on_success(preempted(victim, by, node));
    [Step::Each(marks.collect()), Step::Each(victims.iter().map(delete).collect())]
}
