//! Everything that is known of one pod, and the questions that both the planner and the status ask of it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;

use super::Step;
use crate::checkpoints::Checkpoint;
use crate::probes::Health;
use crate::runtime::{Instance, Observed, Sandbox};
use crate::spec::{ContainerSpec, RESTART_ALL, Role, Size, Spec};

/// A container that has run for this long starts over with its back-off.
const BACK_OFF_RESET: Duration = Duration::from_secs(600);

#[derive(Debug)]
pub(crate) struct Situation {
    pub(crate) spec: Arc<Spec>,
    pub(crate) observed: Observed,
    /// The results of probes, by container id.
    pub(crate) health: BTreeMap<String, Health>,
    pub(crate) checkpoint: Checkpoint,
    pub(crate) progress: Progress,
    pub(crate) goal: Goal,
    pub(crate) now: Timestamp,
}

/// What is to become of a pod. It only ever moves forward.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Goal {
    Run,
    /// Stop it and release its resources, but keep its containers and logs.
    Terminate,
    /// Leave nothing of it.
    Purge,
}

/// Steps whose effects the runtime does not show. All are idempotent, so a restarted kubelet simply repeats them.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// The spec for which volumes were set up.
    pub(crate) prepared: Option<Arc<Spec>>,
    /// The sizes for which the pod's cgroup was set.
    pub(crate) cgroup_sizes: Option<Vec<Size>>,
    /// A sandbox that has died holds its address until it is stopped.
    pub(crate) stopped_sandboxes: BTreeSet<String>,
    pub(crate) is_released: bool,
    pub(crate) is_purged: bool,
}

impl Situation {
    /// Notes that a step has succeeded. `spec` is the one that it was planned for.
    pub(crate) fn note_done(&mut self, step: &Step, spec: &Arc<Spec>) {
        let progress = &mut self.progress;
        match step {
            Step::Prepare => progress.prepared = Some(Arc::clone(spec)),
            Step::RunSandbox { .. } => progress.cgroup_sizes = Some(spec.sizes()),
            Step::Resize(running) => {
                progress.cgroup_sizes = Some(spec.sizes());
                let sizes = running.iter().filter_map(|(name, id)| {
                    Some((id.clone(), spec.container(name)?.size.clone()))
                });
                self.checkpoint.sizes.extend(sizes);
            }
            Step::StopSandbox(id) => drop(progress.stopped_sandboxes.insert(id.clone())),
            Step::Release => progress.is_released = true,
            Step::Purge => progress.is_purged = true,
            Step::Start(_) | Step::RemoveContainer(_) | Step::RemoveSandbox(_) => {}
        }
    }

    /// The sandbox in which containers can be started.
    pub(crate) fn sandbox(&self) -> Option<&Sandbox> {
        let newest = self.observed.sandboxes.first()?;
        let has_network = self.spec.has_host_network() || !newest.ips.is_empty();
        (newest.is_ready && has_network).then_some(newest)
    }

    pub(crate) fn health_of(&self, instance: &Instance) -> Health {
        self.health.get(&instance.id).copied().unwrap_or_default()
    }

    /// The round in which containers have to run. An exit that matches a `RestartAllContainers` rule ends a round.
    pub(crate) fn round(&self) -> u32 {
        let rounds = self.spec.containers.iter().filter_map(|container| {
            let last = self.observed.latest(container.name())?;
            let ends_it =
                last.has_ended() && container.rule_for(last.exit_code) == Some(RESTART_ALL);
            Some(last.round.saturating_add(ends_it.into()))
        });
        rounds.max().unwrap_or(0)
    }

    /// Whether a container has ended, and neither policy nor rule starts it again in this round.
    pub(crate) fn is_done(&self, container: &ContainerSpec, round: u32) -> bool {
        let last = self.observed.latest(container.name());
        let Some(last) = last.filter(|last| last.has_ended()) else { return false };
        match (container.role, self.spec.restart_policy(container)) {
            (Role::Ephemeral, _) => true,
            _ if last.round < round || self.checkpoint.restarting.contains(&last.id) => false,
            (Role::Init, _) if last.has_succeeded() => true,
            _ if container.rule_for(last.exit_code).is_some() => false,
            (_, "Never") => true,
            (_, "OnFailure") => last.has_succeeded(),
            _ => false,
        }
    }

    pub(crate) fn has_succeeded(&self, container: &ContainerSpec) -> bool {
        self.observed.latest(container.name()).is_some_and(|last| last.has_succeeded())
    }

    /// Whether the pod has run to its end by itself.
    pub(crate) fn is_finished(&self) -> bool {
        let (spec, round) = (&self.spec, self.round());
        let has_failed = |init| self.is_done(init, round) && !self.has_succeeded(init);
        let runs_once =
            spec.with_role(Role::Regular).all(|one| spec.restart_policy(one) == "Never");
        let has_begun =
            spec.containers.iter().any(|one| self.observed.latest(one.name()).is_some());
        spec.with_role(Role::Regular).all(|container| self.is_done(container, round))
            || spec.with_role(Role::Init).any(|init| has_failed(init))
            || runs_once && has_begun && self.sandbox().is_none()
    }

    /// Whether no process of the pod is left.
    pub(crate) fn is_stopped(&self) -> bool {
        let mut sandboxes = self.observed.sandboxes.iter();
        !self.observed.all().any(|instance| instance.is_alive())
            && sandboxes.all(|sandbox| self.is_sandbox_stopped(sandbox))
    }

    pub(super) fn is_sandbox_stopped(&self, sandbox: &Sandbox) -> bool {
        !sandbox.is_ready && self.progress.stopped_sandboxes.contains(&sandbox.id)
    }

    /// The actual size of a running container, if it should have another.
    pub(crate) fn outdated_size(&self, container: &ContainerSpec) -> Option<&Size> {
        let running = self.observed.running(container.name())?;
        let actual = self.checkpoint.sizes.get(&running.id).or(running.size.as_ref())?;
        (*actual != container.size && container.role != Role::Ephemeral).then_some(actual)
    }

    pub(crate) fn is_resizing(&self) -> bool {
        let cgroup = self.progress.cgroup_sizes.as_ref();
        cgroup.is_some_and(|sizes| *sizes != self.spec.sizes())
            || self.spec.containers.iter().any(|one| self.outdated_size(one).is_some())
    }

    /// How long after its last exit a container has to wait. A new image or size deserves a try at once.
    pub(super) fn back_off(&self, container: &ContainerSpec) -> Duration {
        let Some(last) = self.observed.latest(container.name()) else { return Duration::ZERO };
        let lasted = last.started.zip(last.finished).map(|(from, to)| between(from, to));
        let is_changed = last.hash != container.hash || last.size.as_ref() != Some(&container.size);
        if is_changed || lasted > Some(BACK_OFF_RESET) { Duration::ZERO } else { last.back_off }
    }
}

/// The time from one moment to another; zero if that is earlier.
pub(crate) fn between(from: Timestamp, to: Timestamp) -> Duration {
    to.duration_since(from).try_into().unwrap_or_default()
}
