//! The life of a container that does not exist, as the annotations of its pod describe it.
//!
//! ```text
//!   waiting ──► running ──► terminated
//!                ▲   │ it exits and its pod restarts it, or its image changes
//!                └ back-off
//! ```
//!
//! Each state follows from the reported one, so a restarted process goes on where the last one was. Times are seconds.

use jiff::Timestamp;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::core::{
    Container, ContainerState, ContainerStateRunning, ContainerStateTerminated,
    ContainerStateWaiting, ContainerStatus, Pod,
};
use kstore_kubernetes_types::meta::Time;

use crate::HollowOptions;

/// The exit code of a container that is killed.
const KILLED: i32 = 137;

/// What the containers of a pod do, and when.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Script<'a> {
    pub(crate) now: i64,
    pub(crate) admitted: i64,
    pub(crate) deadline: Option<i64>,
    uid: &'a str,
    starts: i64,
    /// How long they run, and their exit code.
    exit: Option<(i64, i32)>,
    restarts: bool,
    becomes_ready: bool,
    /// When the pod's deletion or its deadline ends them.
    killed: Option<i64>,
}

impl<'a> Script<'a> {
    pub(crate) fn of(pod: &'a Pod, node: &HollowOptions, now: i64) -> Self {
        let number = |name| pod.annotation(name).and_then(|text| text.parse::<i32>().ok());
        let seconds = |name| i64::from(number(name).unwrap_or(0).max(0));
        let started = pod.status.as_ref().and_then(|status| status.start_time.as_ref());
        let admitted = started.map_or(now, |time| time.0.as_second());
        let completes =
            node.completes_jobs && pod.controller().is_some_and(|owner| owner.kind == "Job");
        let code = number("hollow.kstore.io/exit-code").or(completes.then_some(0));
        let runs = seconds("hollow.kstore.io/run-seconds").max(i64::from(completes));
        let spec = pod.spec.as_ref();
        let deadline = spec
            .and_then(|spec| spec.active_deadline_seconds)
            .map(|most| admitted.saturating_add(most));
        let stopped = pod.metadata.deletion_timestamp.as_ref().map(|end| {
            let grace = pod.metadata.deletion_grace_period_seconds.unwrap_or(0);
            match seconds("hollow.kstore.io/stop-seconds").min(grace) {
                0 => now,
                taken => end.0.as_second().saturating_sub(grace - taken),
            }
        });
        Self {
            now,
            admitted,
            deadline,
            uid: pod.uid(),
            starts: admitted + seconds("hollow.kstore.io/start-seconds"),
            exit: code.map(|code| (runs, code)),
            restarts: match spec.and_then(|spec| spec.restart_policy.as_deref()) {
                _ if pod.is_deleting() => false,
                Some("Never") => false,
                Some("OnFailure") => code != Some(0),
                _ => true,
            },
            becomes_ready: pod.annotation("hollow.kstore.io/ready") != Some("false"),
            killed: stopped.into_iter().chain(deadline).min(),
        }
    }

    pub(crate) fn is_killed(&self) -> bool {
        self.killed.is_some_and(|killed| killed <= self.now)
    }

    /// The script of a container that succeeds at once: an init container, or a sidecar whose pod has ended.
    pub(crate) fn completing(&self) -> Self {
        Self { exit: Some((0, 0)), restarts: false, ..*self }
    }

    /// The script of a container that does not exit by itself: a sidecar.
    pub(crate) fn lasting(&self) -> Self {
        Self { exit: None, ..*self }
    }

    /// The status of a container by now, and when it will change next.
    pub(crate) fn advance(
        &self,
        container: &Container,
        before: Option<&ContainerStatus>,
    ) -> (ContainerStatus, Option<i64>) {
        let image = container.image.clone().unwrap_or_default();
        let mut status = before.cloned().unwrap_or_default();
        let mut state = status.state.take().unwrap_or_default();
        if state.running.is_some() && status.image != image {
            state = self.back_off(&mut status, self.terminated(&state, KILLED));
        }
        let due =
            if state.terminated.is_none() { self.step(&mut state, &mut status) } else { None };
        let runs = state.running.is_some();
        let status = ContainerStatus {
            name: container.name.clone(),
            image_id: format!("hollow://{image}"),
            image,
            container_id: Some(format!(
                "hollow://{}/{}/{}",
                self.uid, container.name, status.restart_count
            )),
            ready: runs && self.becomes_ready,
            started: Some(runs),
            state: Some(state),
            resources: container.resources.clone(),
            ..status
        };
        (status, due)
    }

    /// Starts a container and ends it, as far as the time has come.
    fn step(&self, state: &mut ContainerState, status: &mut ContainerStatus) -> Option<i64> {
        let mut due = None;
        if state.running.is_none() && !self.is_killed() {
            let crashed = status
                .last_state
                .as_ref()
                .and_then(|last| last.terminated.as_ref()?.finished_at.as_ref());
            let starts = crashed.map_or(self.starts, |time| {
                time.0.as_second() + back_off_seconds(status.restart_count)
            });
            if starts <= self.now {
                status.restart_count =
                    status.restart_count.saturating_add(i32::from(crashed.is_some()));
                let running = ContainerStateRunning {
                    started_at: Some(time(self.now)),
                    ..Default::default()
                };
                *state = ContainerState { running: Some(running), ..ContainerState::default() };
            } else {
                state.waiting.get_or_insert_with(|| waiting("ContainerCreating"));
                due = Some(starts);
            }
        }
        let started = state.running.as_ref().and_then(|running| running.started_at.as_ref());
        let exit =
            started.zip(self.exit).map(|(time, (runs, code))| (time.0.as_second() + runs, code));
        match exit.filter(|(at, _)| *at <= self.now) {
            Some((_, code)) if !self.restarts => *state = self.terminated(state, code),
            _ if self.is_killed() => *state = self.terminated(state, KILLED),
            Some((_, code)) => *state = self.back_off(status, self.terminated(state, code)),
            None => return [due, exit.map(|(at, _)| at), self.killed].into_iter().flatten().min(),
        }
        None
    }

    fn back_off(&self, status: &mut ContainerStatus, ended: ContainerState) -> ContainerState {
        status.last_state = Some(Box::new(ended));
        ContainerState { waiting: Some(waiting("CrashLoopBackOff")), ..ContainerState::default() }
    }

    fn terminated(&self, before: &ContainerState, exit_code: i32) -> ContainerState {
        let terminated = ContainerStateTerminated {
            exit_code,
            reason: Some(if exit_code == 0 { "Completed" } else { "Error" }.to_owned()),
            started_at: before.running.as_ref().and_then(|running| running.started_at.clone()),
            finished_at: Some(time(self.now)),
            ..ContainerStateTerminated::default()
        };
        ContainerState { terminated: Some(terminated), ..ContainerState::default() }
    }
}

/// As a kubelet: the first restart at once, then after 10 s, doubled up to five minutes.
fn back_off_seconds(restarts: i32) -> i64 {
    if restarts <= 0 { 0 } else { (5 << restarts.min(6)).min(300) }
}

fn waiting(reason: &str) -> Box<ContainerStateWaiting> {
    Box::new(ContainerStateWaiting { reason: Some(reason.to_owned()), ..Default::default() })
}

pub(crate) fn time(second: i64) -> Time {
    Time(Timestamp::from_second(second).unwrap_or_default())
}
