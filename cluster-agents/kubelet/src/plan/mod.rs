//! The planner: from the situation of a pod to what has to be done next. It is pure and level-triggered.
//!
//! ```text
//!   Run:        Prepare ─► RunSandbox ─► Start (init containers and sidecars in order, then the rest) ⇄ Resize
//!   Terminate:  stops ─► StopSandbox ─► Release
//!   Purge:      the same, then RemoveContainer ─► RemoveSandbox ─► Purge
//! ```
//!
//! Invariant: a container is started only while no instance of it is alive.

mod situation;
mod stops;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::runtime::{Instance, Sandbox, State};
use crate::spec::{ContainerSpec, Role};
pub(crate) use situation::{Goal, Progress, Situation, between};
pub(crate) use stops::Stop;

const BACK_OFF_FIRST: Duration = Duration::from_secs(10);
const BACK_OFF_MOST: Duration = Duration::from_secs(300);

/// Runs of a container that are kept: the latest, and one for `kubectl logs --previous`.
const RUNS_KEPT: usize = 2;

#[derive(Debug, Default)]
pub(crate) struct Plan {
    /// They run side by side, because each may take a whole grace period.
    pub(crate) stops: Vec<Stop>,
    /// They run one at a time, the first first. None depends on another, so one that fails may be passed over.
    pub(crate) steps: Vec<Step>,
    /// Containers in a crash loop, by name.
    pub(crate) back_offs: BTreeMap<String, BackOff>,
}

#[derive(Debug)]
pub(crate) struct BackOff {
    pub(crate) delay: Duration,
    pub(crate) left: Duration,
}

#[derive(Clone, Debug)]
pub(crate) enum Step {
    /// Sets up volumes.
    Prepare,
    RunSandbox {
        attempt: u32,
    },
    Start(Box<Start>),
    /// Sets the pod's cgroup and these running containers (name and id) to their allocated sizes.
    Resize(Vec<(String, String)>),
    StopSandbox(String),
    RemoveContainer(Arc<Instance>),
    RemoveSandbox(String),
    /// Tears down volumes and removes the cgroup.
    Release,
    /// Removes logs and the pod's folder.
    Purge,
}

#[derive(Clone, Debug)]
pub(crate) struct Start {
    pub(crate) container: Arc<ContainerSpec>,
    pub(crate) sandbox: Sandbox,
    pub(crate) attempt: u32,
    pub(crate) serial: u32,
    pub(crate) round: u32,
    pub(crate) next_back_off: Duration,
    /// An instance that was created for this attempt, but not started.
    pub(crate) created: Option<String>,
    /// The instance whose processes an ephemeral container sees.
    pub(crate) target: Option<String>,
}

pub(crate) fn plan(situation: &Situation) -> Plan {
    if situation.goal != Goal::Run {
        let (stops, steps) = (stops::for_termination(situation), wind_down(situation));
        return Plan { stops, steps, ..Plan::default() };
    }
    let round = situation.round();
    let mut plan = Plan { stops: stops::while_running(situation, round), ..Plan::default() };
    let prepared = situation.progress.prepared.as_ref();
    let is_prepared = prepared.is_some_and(|spec| Arc::ptr_eq(spec, &situation.spec));
    match situation.sandbox() {
        Some(sandbox) => {
            plan.steps.extend(resize(situation));
            for container in startable(situation, sandbox, round) {
                plan.start(situation, container, sandbox, round);
            }
        }
        None if situation.is_stopped() => {
            let newest = situation.observed.sandboxes.first();
            let attempt = newest.map_or(0, |sandbox| sandbox.attempt.saturating_add(1));
            plan.steps.push(Step::RunSandbox { attempt });
        }
        None => {}
    }
    if !is_prepared {
        plan.steps = vec![Step::Prepare];
    }
    plan.steps.extend(garbage(situation));
    plan
}

/// The containers that should run now and do not.
fn startable<'a>(
    situation: &'a Situation,
    sandbox: &Sandbox,
    round: u32,
) -> Vec<&'a Arc<ContainerSpec>> {
    let (spec, observed) = (&situation.spec, &situation.observed);
    let is_current = |run: &Instance| run.sandbox_id == sandbox.id && run.round == round;
    let ordered: Vec<_> =
        spec.containers.iter().filter(|one| one.role != Role::Ephemeral).collect();
    let latest: Vec<_> = ordered.iter().map(|one| observed.latest(one.name())).collect();
    if latest.iter().flatten().any(|run| run.is_alive() && !is_current(run)) {
        return Vec::new();
    }
    // Whatever stands before a container that has been started has had its turn.
    let reached =
        latest.iter().rposition(|run| run.is_some_and(|run| is_current(run))).unwrap_or(0);
    let mut due = Vec::new();
    for (index, (container, run)) in ordered.into_iter().zip(latest).enumerate() {
        let run = run.filter(|run| is_current(run));
        let (should_run, lets_next_start) = match container.role {
            Role::Init => {
                let is_done = run.is_some() && situation.is_done(container, round);
                (index >= reached && !is_done, is_done && situation.has_succeeded(container))
            }
            Role::Sidecar => (true, run.is_some_and(|run| situation.health_of(run).is_started)),
            Role::Regular | Role::Ephemeral => (!situation.is_done(container, round), true),
        };
        if should_run {
            due.push(container);
        }
        if index >= reached && !lets_next_start {
            break;
        }
    }
    due.extend(spec.with_role(Role::Ephemeral).filter(|one| !situation.is_done(one, round)));
    due.retain(|container| !observed.runs(container.name()).any(|run| run.is_alive()));
    due
}

impl Plan {
    fn start(
        &mut self,
        situation: &Situation,
        container: &Arc<ContainerSpec>,
        sandbox: &Sandbox,
        round: u32,
    ) {
        let observed = &situation.observed;
        let last = observed.latest(container.name());
        let delay = situation.back_off(container);
        // An exit in the future means that the clock was set back.
        let finished =
            last.and_then(|last| last.finished).filter(|at| between(situation.now, *at) < delay);
        let left =
            finished.map_or(Duration::ZERO, |at| delay.saturating_sub(between(at, situation.now)));
        if !delay.is_zero() {
            self.back_offs.insert(container.name().to_owned(), BackOff { delay, left });
        }
        if !left.is_zero() {
            return;
        }
        // The start does not wait for the removal of abandoned instances: containerd may refuse that until it restarts.
        let all = observed.of(container.name());
        let unstarted =
            all.first().filter(|one| !one.has_ended() && !is_abandoned(one, Some(sandbox)));
        let next = last.map_or(0, |last| last.attempt.saturating_add(1));
        let doubled = (delay * 2).clamp(BACK_OFF_FIRST, BACK_OFF_MOST);
        self.steps.push(Step::Start(Box::new(Start {
            container: Arc::clone(container),
            sandbox: sandbox.clone(),
            attempt: unstarted.map_or(next, |instance| instance.attempt),
            serial: all.iter().map(|one| one.serial.saturating_add(1)).fold(next, u32::max),
            round,
            next_back_off: if last.is_some() { doubled } else { Duration::ZERO },
            created: unstarted.map(|instance| instance.id.clone()),
            target: observed
                .latest(&container.fields.target_container_name)
                .map(|run| run.id.clone()),
        })));
    }
}

/// Whether an instance has never run and never can.
fn is_abandoned(instance: &Instance, sandbox: Option<&Sandbox>) -> bool {
    let is_elsewhere = sandbox.is_none_or(|sandbox| sandbox.id != instance.sandbox_id);
    instance.state == State::Interrupted || instance.state == State::Created && is_elsewhere
}

fn resize(situation: &Situation) -> Option<Step> {
    let mut running = Vec::new();
    for container in &situation.spec.containers {
        let Some(actual) = situation.outdated_size(container) else { continue };
        if container.resize_needs_restart(actual) {
            // The pod's cgroup cannot shrink before this container has stopped.
            return None;
        }
        let instance = situation.observed.running(container.name())?;
        running.push((instance.name.clone(), instance.id.clone()));
    }
    let is_set = situation.progress.cgroup_sizes == Some(situation.spec.sizes());
    (!is_set || !running.is_empty()).then_some(Step::Resize(running))
}

/// Old runs and sandboxes of a pod that goes on.
fn garbage(situation: &Situation) -> Vec<Step> {
    let (observed, current) = (&situation.observed, situation.sandbox());
    let old = observed.instances.keys().flat_map(|name| observed.runs(name).skip(RUNS_KEPT));
    let old = old.filter(|run| run.state == State::Exited);
    let abandoned = observed.all().filter(|instance| is_abandoned(instance, current));
    let mut steps: Vec<_> = abandoned.chain(old).cloned().map(Step::RemoveContainer).collect();
    for sandbox in observed.sandboxes.iter().skip(current.is_some().into()) {
        let inside = || observed.all().filter(|instance| instance.sandbox_id == sandbox.id);
        if situation.is_sandbox_stopped(sandbox) {
            // The newest stays: it knows the attempt.
            if sandbox.id != observed.sandboxes[0].id && inside().next().is_none() {
                steps.push(Step::RemoveSandbox(sandbox.id.clone()));
            }
        } else if !inside().any(|instance| instance.is_alive()) {
            steps.push(Step::StopSandbox(sandbox.id.clone()));
        }
    }
    steps
}

fn wind_down(situation: &Situation) -> Vec<Step> {
    let (observed, progress) = (&situation.observed, &situation.progress);
    if observed.all().any(|instance| instance.is_alive()) {
        return Vec::new();
    }
    if !situation.is_stopped() {
        let left = observed.sandboxes.iter().filter(|one| !situation.is_sandbox_stopped(one));
        return left.map(|sandbox| Step::StopSandbox(sandbox.id.clone())).collect();
    }
    if !progress.is_released {
        return vec![Step::Release];
    }
    if situation.goal != Goal::Purge {
        return Vec::new();
    }
    let containers = observed.all().filter(|instance| instance.state != State::Lost);
    let sandboxes = observed.sandboxes.iter().map(|one| Step::RemoveSandbox(one.id.clone()));
    let files = (!progress.is_purged).then_some(Step::Purge);
    containers.cloned().map(Step::RemoveContainer).chain(sandboxes).chain(files).collect()
}
