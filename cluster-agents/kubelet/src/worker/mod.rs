//! A pod's worker: observe, plan, act, report, and wait for whatever happens next.
//!
//! Steps, stops and probes are tasks of their own, so the status stays current during a long pull or grace period.
//!
//! Invariant: the planner sees an observation that was made after the last step or stop had ended.
//! Invariant: the checkpoint is saved before what it describes is begun.

mod report;
mod retries;
mod start;
mod steps;
mod stop;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::PodStatus;
use tokio::sync::{Notify, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep};
use tracing::debug;

use crate::checkpoints::{Checkpoint, Verdict};
use crate::context::Context;
use crate::plan::{Goal, Plan, Progress, Situation, Step, Stop, between, plan};
use crate::pods::{Assignment, PodHandle};
use crate::probes::{Health, Kind, Prober};
use crate::runtime::observe::observe;
use crate::runtime::{Observed, runtime_id};
use crate::spec::{Role, Spec, seconds};
use crate::status::{self, container_statuses};
use retries::{Retries, StepError};
use steps::Executor;

/// A worker looks at the runtime this often even if nothing wakes it.
const RESYNC: Duration = Duration::from_secs(300);
const OBSERVE_AGAIN: Duration = Duration::from_secs(1);

/// The ages at which a container that is expected to exit is looked at without waiting for the relist.
const YOUNG: std::ops::Range<Duration> = Duration::from_millis(50)..Duration::from_millis(800);

/// A task of the worker that has ended.
enum Ended {
    Step(Result<(), StepError>),
    Stop(String),
    Prober,
}

struct Worker {
    context: Arc<Context>,
    handle: Arc<PodHandle>,
    situation: Situation,
    saved: Checkpoint,
    status: Arc<PodStatus>,
    /// The runtime may have changed since it was observed.
    is_stale: bool,
    tasks: JoinSet<Ended>,
    /// The step under way, and the spec that it was planned for.
    step: Option<(Step, Arc<Spec>)>,
    retries: Retries,
    /// By container id: when its grace period ends, and the task that stops it.
    stops: BTreeMap<String, (Instant, Option<AbortHandle>)>,
    /// By container id. Dropping a receiver ends its prober.
    probers: BTreeMap<String, watch::Receiver<Health>>,
    health_changed: Arc<Notify>,
}

/// Looks after a pod until its source has removed it and nothing is left of it on the node.
pub(crate) async fn run(context: Arc<Context>, handle: Arc<PodHandle>) {
    let worker = Worker::new(Arc::clone(&context), Arc::clone(&handle)).await;
    tokio::select! {
        () = worker.run() => {}
        () = status::writer::run(&context, &handle) => {}
    }
}

impl Worker {
    async fn new(context: Arc<Context>, handle: Arc<PodHandle>) -> Box<Self> {
        let Assignment { spec, published, .. } = handle.assignment.borrow().clone();
        let checkpoint = context.checkpoints.load(spec.uid()).await;
        let published = published.and_then(|pod| pod.status.clone()).filter(|_| !spec.is_static());
        let known = checkpoint.status.as_deref().cloned().or(published).unwrap_or_default();
        let status = handle.report.borrow().status.clone().unwrap_or(Arc::new(known));
        Box::new(Self {
            saved: checkpoint.clone(),
            situation: Situation {
                spec,
                observed: Observed::default(),
                health: BTreeMap::new(),
                checkpoint,
                progress: Progress::default(),
                goal: Goal::Run,
                now: context.clock.now(),
            },
            context,
            handle,
            status,
            is_stale: true,
            tasks: JoinSet::new(),
            step: None,
            retries: Retries::default(),
            stops: BTreeMap::new(),
            probers: BTreeMap::new(),
            health_changed: Arc::default(),
        })
    }

    async fn run(mut self: Box<Self>) {
        let mut assignments = self.handle.assignment.subscribe();
        loop {
            let pause = Box::pin(self.sync()).await;
            if self.handle.is_removed() && self.situation.progress.is_purged && self.step.is_none()
            {
                self.situation.checkpoint = Checkpoint::default();
                return self.save().await;
            }
            tokio::select! {
                biased;
                Some(ended) = self.tasks.join_next() => match ended {
                    Ok(ended) => self.settle(ended),
                    Err(error) => crate::pass_panic_on(error),
                },
                () = self.handle.runtime_changed.notified() => self.is_stale = true,
                () = self.health_changed.notified() => {}
                _ = assignments.changed() => {}
                () = sleep(pause) => self.is_stale = true,
            }
        }
    }

    /// Returns how long the worker may sleep.
    async fn sync(&mut self) -> Duration {
        if self.is_stale
            && let Err(error) = self.observe().await
        {
            debug!(pod = %self.situation.spec, %error, "cannot observe a pod");
            return OBSERVE_AGAIN;
        }
        let assignment = self.handle.assignment.borrow().clone();
        if !Arc::ptr_eq(&self.situation.spec, &assignment.spec) {
            self.situation.spec = Arc::clone(&assignment.spec);
            self.retries.hurry();
        }
        self.situation.now = self.context.clock.now();
        self.update_goal(&assignment);
        self.update_probers();
        let plan = plan(&self.situation);
        self.update_status(&assignment, &plan);
        self.update_checkpoint(&plan);
        self.save().await;
        self.report();
        plan.stops.iter().for_each(|stop| self.begin_stop(stop));
        let retry = self.begin_step(&plan);
        self.pause(&plan).min(retry.unwrap_or(RESYNC))
    }

    async fn observe(&mut self) -> Result<(), kstore_cri::Error> {
        let situation = &mut self.situation;
        let mut observed =
            observe(&self.context, situation.spec.uid(), &situation.observed).await?;
        // A container does not count as started before its postStart hook has returned.
        if let Some((Step::Start(start), _)) = &self.step
            && let Some(instances) = observed.instances.get_mut(start.container.name())
        {
            instances.retain(|instance| instance.attempt < start.attempt);
        }
        observed.recall(&self.status);
        let sandboxes = &observed.sandboxes;
        situation.progress.stopped_sandboxes.retain(|id| sandboxes.iter().any(|one| one.id == *id));
        self.stops.retain(|id, _| observed.all().any(|run| run.id == *id && run.is_alive()));
        (situation.observed, self.is_stale) = (observed, false);
        Ok(())
    }

    /// How long until `activeDeadlineSeconds` are over.
    fn deadline_in(&self) -> Option<Duration> {
        let allowed = seconds(self.situation.spec.base().active_deadline_seconds?);
        let active = between(self.status.start_time.as_ref()?.0, self.situation.now);
        (self.situation.goal == Goal::Run).then(|| allowed.saturating_sub(active))
    }

    fn update_goal(&mut self, assignment: &Assignment) {
        let is_overdue = self.deadline_in() == Some(Duration::ZERO);
        let (spec, situation) = (&assignment.spec, &mut self.situation);
        let is_recorded =
            !spec.is_static() && assignment.published.as_deref().is_some_and(pods::is_finished);
        let is_finished =
            is_recorded || status::is_terminal(&self.status) || situation.is_finished();
        let verdict = &mut situation.checkpoint.verdict;
        if !is_finished && assignment.eviction.is_some() {
            verdict.clone_from(&assignment.eviction);
        } else if !is_finished && is_overdue && verdict.is_none() {
            let message = "Pod was active on the node longer than the specified deadline";
            self.context.events(spec).normal("DeadlineExceeded", message);
            *verdict = Some(Box::new(Verdict::new("DeadlineExceeded", message)));
        }
        // Containers know their exit codes: they stay until the API has those.
        let is_unwanted =
            spec.pod.is_deleting() || self.status.reason.as_deref() == Some("Evicted");
        let goal = if assignment.is_removed || is_recorded && is_unwanted {
            Goal::Purge
        } else if is_finished || verdict.is_some() || spec.pod.is_deleting() {
            Goal::Terminate
        } else {
            Goal::Run
        };
        situation.goal = situation.goal.max(goal);
    }

    fn update_probers(&mut self) {
        let (mut before, executor) = (std::mem::take(&mut self.probers), self.executor());
        for container in &self.situation.spec.containers {
            let Some(run) = self.situation.observed.running(container.name()) else { continue };
            let results = before.remove(&run.id).unwrap_or_else(|| {
                let known =
                    container_statuses(&self.status).find(|one| runtime_id(one) == Some(&run.id));
                let (health, results) = watch::channel(Health {
                    is_started: Kind::Startup.of(container).is_none()
                        || known.is_some_and(|known| known.started == Some(true)),
                    is_ready: Kind::Readiness.of(container).is_none()
                        || known.is_some_and(|known| known.ready),
                    failed: None,
                });
                let target = executor.target(container, &run.id);
                let (started, changed) =
                    (run.started.unwrap_or_default(), Arc::clone(&self.health_changed));
                let prober = Prober { target, started, health, changed };
                self.tasks.spawn(prober.run().map(|()| Ended::Prober).boxed());
                results
            });
            self.probers.insert(run.id.clone(), results);
        }
        self.situation.health =
            self.probers.iter().map(|(id, results)| (id.clone(), *results.borrow())).collect();
    }

    fn update_checkpoint(&mut self, plan: &Plan) {
        let Situation { checkpoint, observed, spec, .. } = &mut self.situation;
        for stop in plan.stops.iter().filter(|stop| stop.restarts) {
            if !checkpoint.restarting.contains(&stop.instance.id) {
                checkpoint.restarting.push(stop.instance.id.clone());
            }
        }
        // Containers of upstream's kubelet do not say their size.
        for container in &spec.containers {
            if let Some(run) = observed.running(container.name()).filter(|run| run.size.is_none()) {
                checkpoint.sizes.entry(run.id.clone()).or_insert_with(|| container.size.clone());
            }
        }
        let exists = |id: &String| observed.all().any(|instance| instance.id == *id);
        checkpoint.restarting.retain(exists);
        checkpoint.sizes.retain(|id, _| exists(id));
        // A static pod gets a new chance with each start of the kubelet.
        let is_kept = spec.is_static() && !status::is_terminal(&self.status);
        checkpoint.status = is_kept.then(|| Box::new(PodStatus::clone(&self.status)));
    }

    async fn save(&mut self) {
        let Situation { checkpoint, spec, .. } = &self.situation;
        if *checkpoint != self.saved {
            self.context.checkpoints.save(spec.uid(), checkpoint).await;
            self.saved.clone_from(checkpoint);
        }
    }

    fn executor(&self) -> Executor {
        let spec = Arc::clone(&self.situation.spec);
        Executor { context: Arc::clone(&self.context), handle: Arc::clone(&self.handle), spec }
    }

    /// A stop is repeated, without its hook, if it has failed or if the grace period was shortened.
    fn begin_stop(&mut self, stop: &Stop) {
        let (id, executor) = (stop.instance.id.clone(), self.executor());
        let mut deadline = Instant::now() + stop.grace;
        let task = match self.stops.get(&id) {
            None => executor.stop(stop.clone(), deadline).boxed(),
            Some((planned, Some(_))) if *planned <= deadline => return,
            Some((planned, task)) => {
                deadline = deadline.min(*planned);
                task.iter().for_each(AbortHandle::abort);
                executor.stop_again(stop.clone(), deadline).boxed()
            }
        };
        let ended = Ended::Stop(id.clone());
        self.stops.insert(id, (deadline, Some(self.tasks.spawn(task.map(|()| ended).boxed()))));
    }

    /// Begins the first step that is due; if none is, returns when one will be.
    fn begin_step(&mut self, plan: &Plan) -> Option<Duration> {
        if self.step.is_some() {
            return None;
        }
        let waits = plan.steps.iter().map(|step| (self.retries.wait(step), step));
        let (wait, step) = waits.min_by_key(|(wait, _)| *wait)?;
        if !wait.is_zero() {
            return Some(wait);
        }
        self.step = Some((step.clone(), Arc::clone(&self.situation.spec)));
        self.tasks.spawn(self.executor().perform(step.clone()).map(Ended::Step).boxed());
        None
    }

    fn settle(&mut self, ended: Ended) {
        match ended {
            Ended::Prober => return,
            Ended::Stop(id) => drop(self.stops.entry(id).and_modify(|(_, task)| *task = None)),
            Ended::Step(result) => {
                let Some((step, spec)) = self.step.take() else { return };
                if result.is_ok() {
                    self.situation.note_done(&step, &spec);
                }
                self.retries.note(&spec, &step, result);
            }
        }
        self.is_stale = true;
    }

    fn pause(&self, plan: &Plan) -> Duration {
        let Situation { spec, observed, now, .. } = &self.situation;
        let exiting = spec
            .containers
            .iter()
            .filter(|one| one.role == Role::Init || spec.restart_policy(one) != "Always");
        let starts =
            exiting.filter_map(|one| observed.running(one.name())?.started).filter(|at| at <= now);
        let polls =
            starts.map(|at| between(at, *now).max(YOUNG.start)).filter(|age| YOUNG.contains(age));
        let back_offs = plan.back_offs.values().map(|one| one.left).filter(|left| !left.is_zero());
        polls.chain(back_offs).chain(self.deadline_in()).min().unwrap_or(RESYNC)
    }
}
