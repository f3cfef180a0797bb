//! The job controller: runs pods until enough have succeeded or too many have failed.
//!
//! A finished pod is counted exactly once, although it can be deleted at any time and the controller can be killed
//! after any write. Pods are created with a tracking finalizer, and each passes three writes:
//!
//! ```text
//!   its UID is added to            its finalizer        its UID is removed, and
//!   uncountedTerminatedPods   ──►  is removed      ──►  status.succeeded or status.failed grows
//! ```
//!
//! A succeeded pod of an indexed job goes into `completedIndexes` instead, which can be repeated without harm.
//!
//! A decision takes a `census` of the pods, looks for a `verdict`, derives the `status`, and then deletes or creates pods
//! (`scaling`, `template`).
//!
//! Invariant: a decision releases, deletes or creates pods only after its status update has succeeded, which also proves
//! that the cached job was current.

mod back_off;
mod census;
mod failure_policy;
mod indexes;
mod ownership;
mod scaling;
mod status;
mod template;
#[cfg(test)]
mod tests;
mod verdict;

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Next, Outcome, Step};
use kstore_agent_machinery::objects::adoption;
use kstore_agent_machinery::objects::lookup::PODS_BY_LABEL;
use kstore_agent_machinery::world::kinds::{Key, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::batch::Job;
use kstore_kubernetes_types::core::Pod;
use kstore_planted::{Bug, is_planted};

use super::final_condition;
use back_off::BackOff;
use census::Census;
use ownership::{AllPodsCached, JOBS_BY_SELECTOR};
use scaling::Scaling;
use status::Update;
use verdict::Verdict;

const NAME: &str = "job-controller";
const FINALIZER: &str = "batch.kubernetes.io/job-tracking";

/// Pods that one decision creates, deletes or counts; the rest is left to the next one.
const PODS_AT_ONCE: usize = 500;

pub(super) fn controllers() -> Vec<Controller> {
    let jobs = Controller::with_state(NAME, Jobs::default());
    vec![jobs.indexing(&JOBS_BY_SELECTOR).indexing(&PODS_BY_LABEL), ownership::orphan_controller()]
}

fn is_managed_here(job: &Job) -> bool {
    job.spec.managed_by.as_deref().is_none_or(|name| name == "kubernetes.io/job-controller")
}

fn is_indexed(job: &Job) -> bool {
    job.spec.completion_mode.as_deref() == Some("Indexed")
}

fn is_suspended(job: &Job) -> bool {
    job.spec.suspend == Some(true)
}

fn count<T>(items: impl IntoIterator<Item = T>) -> i32 {
    i32::try_from(items.into_iter().count()).unwrap_or(i32::MAX)
}

/// The unfinished jobs that this controller manages.
#[derive(Default)]
struct Jobs(BTreeMap<Key, Memory>);

#[derive(Default)]
struct Memory {
    /// UIDs of cached pods that are or were in `uncountedTerminatedPods`. A lagging cache can show the finalizer on a pod
    /// that has been counted.
    listed: BTreeSet<String>,
    back_off: BackOff,
    /// A write had an unknown outcome, so there may be a pod that the cache lacks.
    may_miss_pods: bool,
}

impl Logic for Jobs {
    fn keys(&mut self, world: &World, change: &Change, out: &mut Keys) {
        match change {
            Change::Object { new: Some(Object::Job(job)), .. }
                if is_managed_here(job) && final_condition(job).is_none() =>
            {
                let listed = &mut self.0.entry(job.key()).or_default().listed;
                if let Some(uncounted) = &job.status.uncounted_terminated_pods {
                    listed.extend(uncounted.succeeded.iter().chain(&uncounted.failed).cloned());
                }
                out.insert(job.key());
            }
            Change::Object { old: Some(Object::Job(job)), .. } => {
                self.0.remove(&job.key());
                out.insert(job.key());
            }
            _ => {
                for pod in change.sides().filter_map(Object::downcast::<Pod>) {
                    ownership::concerned_jobs(world, pod, out);
                }
            }
        }
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        let (Some(job), Some(memory)) = (world.tables.jobs.find(key), self.0.get_mut(key)) else {
            return Decision::nothing();
        };
        let claims = ownership::claim(world, job);
        if !claims.is_empty() {
            return Decision { steps: claims, next: Next::Idle };
        }
        let census = memory.take_census(world, job);
        reconcile(&census, memory, now)
    }

    fn finished(&mut self, _: &World, key: &Key, mut outcome: Outcome, _: &mut Keys) {
        if let Some(memory) = self.0.get_mut(key) {
            memory.may_miss_pods &= outcome.take::<AllPodsCached>().is_none();
            memory.may_miss_pods |= outcome.failure.is_some_and(|failure| failure.is_ambiguous());
        }
    }
}

impl Memory {
    fn take_census<'a>(&mut self, world: &'a World, job: &'a Job) -> Census<'a> {
        let pods: Vec<&Pod> = world.tables.pods.owned_by(job).map(|pod| &**pod).collect();
        let uids: BTreeSet<&str> = pods.iter().map(|pod| pod.uid()).collect();
        self.listed.retain(|uid| uids.contains(uid.as_str()) && !is_planted(Bug::JobCountsTwice));
        let census = Census::take(job, pods, &self.listed);
        self.back_off.observe(&census);
        census
    }
}

fn reconcile(census: &Census<'_>, memory: &Memory, now: Timestamp) -> Decision {
    let job = census.job;
    let verdict = Verdict::reach(census, now);
    let Update { status, events, mut released } = Update::of(census, verdict.as_ref(), now);
    let scaling = match verdict {
        Some(_) => Scaling::stop(census, &released),
        None if job.is_deleting() => Scaling::default(),
        None => {
            let scaling = Scaling::plan(census, &memory.back_off, now);
            // Without the finalizer, a surplus pod does not count as failed when it is deleted.
            released.extend(scaling.delete.iter().filter(|pod| pod.has_finalizer(FINALIZER)));
            scaling
        }
    };
    let deadline = verdict::deadline(job, now).filter(|deadline| *deadline > now);
    let wake = deadline.into_iter().chain(scaling.retry_at).min();
    let next = wake.map_or(Next::Idle, |time| Next::at(time, now));
    if status == job.status && released.is_empty() && scaling.is_empty() {
        return Decision::nothing().then(next);
    }

    let update = Action::replace_status(&Job { status, ..job.clone() });
    let mut steps = vec![
        events.into_iter().fold(update, Action::on_success).into(),
        Step::Each(released.into_iter().map(ownership::remove_finalizer).collect()),
        Step::Each(scaling.delete.iter().map(|pod| adoption::delete_pod(job, NAME, pod)).collect()),
    ];
    if memory.may_miss_pods && !scaling.create.is_empty() {
        steps.push(ownership::require_all_pods_cached(census).into());
    }
    let creations = scaling.create.iter().map(|pod| adoption::create_pod(job, NAME, pod));
    steps.push(Step::Batch(creations.collect()));
    Decision { steps, next }
}
