//! The pods of a job, classified, and the totals that follow from them and from the job's status.

use std::collections::{BTreeMap, BTreeSet};

use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::batch::Job;
use kstore_kubernetes_types::core::Pod;

use super::failure_policy::Consequence;
use super::indexes::Indexes;
use super::template::{COMPLETION_INDEX, IndexFailures};
use super::{FINALIZER, count, is_indexed};

#[derive(Debug, PartialEq, Eq)]
pub(super) enum State {
    Active,
    /// It is being deleted, and the job waits for its final phase before it replaces it.
    Stopping,
    Succeeded,
    /// It has failed, or it is being deleted and the job does not wait for that.
    Failed(Consequence),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tracking {
    /// It has the finalizer, and the job's status does not reflect it yet.
    Open,
    /// It has been put into `uncountedTerminatedPods` and still has the finalizer.
    Listed,
    /// It has no finalizer.
    Released,
}

pub(super) struct JobPod<'a> {
    pub(super) pod: &'a Pod,
    pub(super) state: State,
    pub(super) tracking: Tracking,
    /// Its completion index, if that is one of the job's.
    pub(super) index: Option<i32>,
}

impl<'a> JobPod<'a> {
    fn of(job: &Job, pod: &'a Pod, listed: &BTreeSet<&str>) -> Self {
        let awaits_phase = job.spec.pod_replacement_policy.as_deref() == Some("Failed")
            || job.spec.pod_failure_policy.is_some();
        let state = match pods::phase(pod) {
            _ if pods::is_active(pod) => State::Active,
            "Succeeded" => State::Succeeded,
            phase if phase != "Failed" && awaits_phase => State::Stopping,
            _ => State::Failed(Consequence::of(job, pod)),
        };
        let tracking = match (pod.has_finalizer(FINALIZER), listed.contains(pod.uid())) {
            (true, false) => Tracking::Open,
            (true, true) => Tracking::Listed,
            (false, _) => Tracking::Released,
        };
        let index = pod.annotation(COMPLETION_INDEX).and_then(|text| text.parse().ok());
        let valid = 0..job.spec.completions.filter(|_| is_indexed(job)).unwrap_or(0);
        Self { pod, state, tracking, index: index.filter(|index| valid.contains(index)) }
    }

    pub(super) fn is_counted_failure(&self) -> bool {
        matches!(&self.state, State::Failed(consequence) if *consequence != Consequence::Ignore)
    }

    fn fails_its_index(&self, limit: i32) -> bool {
        self.state == State::Failed(Consequence::FailIndex)
            || self.is_counted_failure() && IndexFailures::before(self.pod).counted >= limit
    }
}

pub(super) struct Census<'a> {
    pub(super) job: &'a Job,
    pub(super) pods: Vec<JobPod<'a>>,
    pub(super) completed_indexes: Indexes,
    pub(super) failed_indexes: Indexes,
    /// With `backoffLimitPerIndex`, the last failed pod of each index that waits for another attempt. It keeps its
    /// finalizer until then, because its annotations hold the failure count of the index.
    pub(super) awaiting_retry: BTreeMap<i32, &'a Pod>,
}

impl<'a> Census<'a> {
    pub(super) fn take(job: &'a Job, pods: Vec<&'a Pod>, listed_before: &BTreeSet<String>) -> Self {
        let (status, completions) = (&job.status, job.spec.completions.unwrap_or(0));
        let uncounted = status.uncounted_terminated_pods.iter();
        let listed = uncounted.flat_map(|uids| uids.succeeded.iter().chain(&uids.failed));
        let listed = listed.chain(listed_before).map(String::as_str).collect();
        let failed_indexes = status.failed_indexes.as_deref().unwrap_or_default();
        let mut census = Self {
            job,
            pods: pods.into_iter().map(|pod| JobPod::of(job, pod, &listed)).collect(),
            completed_indexes: Indexes::parse(&status.completed_indexes, completions),
            failed_indexes: Indexes::parse(failed_indexes, completions),
            awaiting_retry: BTreeMap::new(),
        };
        let completed = census.undecided().filter(|(_, pod)| pod.state == State::Succeeded);
        census.completed_indexes = census.completed_indexes.with(completed.map(|(index, _)| index));
        if let Some(limit) = job.spec.backoff_limit_per_index {
            let failed = census.undecided().filter(|(_, pod)| pod.fails_its_index(limit));
            census.failed_indexes = census.failed_indexes.with(failed.map(|(index, _)| index));
            census.awaiting_retry = census.last_failures();
        }
        census
    }

    fn last_failures(&self) -> BTreeMap<i32, &'a Pod> {
        let mut last = BTreeMap::new();
        let attempt = |pod| IndexFailures::before(pod).total();
        for (index, it) in self.undecided().filter(|(_, it)| matches!(it.state, State::Failed(_))) {
            let known = last.entry(index).or_insert(it.pod);
            if attempt(it.pod) > attempt(*known) {
                *known = it.pod;
            }
        }
        for index in self.active().filter_map(|pod| pod.index) {
            last.remove(&index);
        }
        last
    }

    /// The open pods of indexes that have neither completed nor failed.
    fn undecided(&self) -> impl Iterator<Item = (i32, &JobPod<'a>)> {
        self.open().filter_map(|pod| Some((pod.index?, pod))).filter(|(index, _)| {
            !self.completed_indexes.contains(*index) && !self.failed_indexes.contains(*index)
        })
    }

    /// Whether the result of a pod has yet to be counted. An indexed job ignores pods without a valid index.
    pub(super) fn is_open(&self, pod: &JobPod<'_>) -> bool {
        pod.tracking == Tracking::Open && (pod.index.is_some() || !is_indexed(self.job))
    }

    pub(super) fn open(&self) -> impl Iterator<Item = &JobPod<'a>> {
        self.pods.iter().filter(|pod| self.is_open(pod))
    }

    pub(super) fn tracked(&self) -> impl Iterator<Item = &JobPod<'a>> {
        self.pods.iter().filter(|pod| pod.tracking != Tracking::Released)
    }

    pub(super) fn active(&self) -> impl Iterator<Item = &JobPod<'a>> {
        self.pods.iter().filter(|pod| pod.state == State::Active)
    }

    /// All successes, at whichever stage of being counted.
    pub(super) fn succeeded(&self) -> i32 {
        if is_indexed(self.job) {
            return self.completed_indexes.count();
        }
        let status = &self.job.status;
        let listed = status.uncounted_terminated_pods.iter().flat_map(|uids| &uids.succeeded);
        let open = self.open().filter(|pod| pod.state == State::Succeeded);
        status.succeeded.saturating_add(count(listed)).saturating_add(count(open))
    }

    /// All failures that are not ignored, at whichever stage of being counted.
    pub(super) fn failed(&self) -> i32 {
        let status = &self.job.status;
        let listed = status.uncounted_terminated_pods.iter().flat_map(|uids| &uids.failed);
        let open = self.open().filter(|pod| pod.is_counted_failure());
        status.failed.saturating_add(count(listed)).saturating_add(count(open))
    }
}

/// The restart counts of all containers of a pod.
pub(super) fn restarts(pod: &Pod) -> impl Iterator<Item = i32> {
    let lists =
        pod.status.iter().flat_map(|it| [&it.init_container_statuses, &it.container_statuses]);
    lists.flatten().flatten().map(|container| container.restart_count)
}
