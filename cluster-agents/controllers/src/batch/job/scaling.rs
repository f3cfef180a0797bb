//! Which pods a job deletes and creates to have as many active ones as it should.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use jiff::Timestamp;
use kstore_agent_machinery::objects::{adoption, pods};
use kstore_kubernetes_types::core::Pod;
use kstore_planted::{Bug, is_planted};

use super::back_off::{self, BackOff};
use super::census::{Census, JobPod, State, Tracking, restarts};
use super::{PODS_AT_ONCE, count, is_indexed, is_suspended, template};

#[derive(Default)]
pub(super) struct Scaling<'a> {
    pub(super) delete: Vec<&'a Pod>,
    pub(super) create: Vec<Pod>,
    /// When a back-off ends that holds up a pod.
    pub(super) retry_at: Option<Timestamp>,
}

impl<'a> Scaling<'a> {
    /// For a job with a verdict: deletes active pods as they lose their finalizer.
    pub(super) fn stop(census: &Census<'a>, released: &[&'a Pod]) -> Self {
        let earlier = census.active().filter(|it| it.tracking == Tracking::Released);
        let now = released.iter().copied().filter(|pod| pods::is_active(pod));
        let delete = earlier.map(|it| it.pod).chain(now).take(PODS_AT_ONCE).collect();
        Self { delete, ..Self::default() }
    }

    /// For a running or suspended job.
    pub(super) fn plan(census: &Census<'a>, back_off: &BackOff, now: Timestamp) -> Self {
        let (job, wanted) = (census.job, wanted(census));
        let delete = surplus(census, wanted);
        let lacking = wanted.saturating_sub(occupying(census).count()).min(PODS_AT_ONCE);
        if lacking == 0 || !delete.is_empty() {
            Self { delete, ..Self::default() }
        } else if job.spec.backoff_limit_per_index.is_none() && back_off.until > Some(now) {
            Self { retry_at: back_off.until, ..Self::default() }
        } else if is_indexed(job) {
            Self::start_indexes(census, lacking, now)
        } else {
            Self {
                create: vec![
                    template::pod(job);
                    adoption::copies_at_once(&job.spec.template, lacking)
                ],
                ..Self::default()
            }
        }
    }

    /// Starts the lowest pending indexes. One that is in its own back-off keeps its place.
    fn start_indexes(census: &Census<'_>, lacking: usize, now: Timestamp) -> Self {
        let ended = census.completed_indexes.union(&census.failed_indexes);
        let taken = ended.with(occupying(census).filter_map(|it| it.index));
        let copies = adoption::copies_at_once(&census.job.spec.template, lacking);
        let mut scaling = Self::default();
        for index in taken.missing(census.job.spec.completions.unwrap_or(0)).take(lacking) {
            let failed = census.awaiting_retry.get(&index).copied();
            match failed.and_then(back_off::of_index).filter(|time| *time > now) {
                Some(time) => scaling.retry_at = Some(scaling.retry_at.unwrap_or(time).min(time)),
                None if scaling.create.len() == copies => break,
                None => scaling.create.push(template::indexed_pod(census.job, index, failed)),
            }
        }
        scaling
    }

    pub(super) fn is_empty(&self) -> bool {
        self.delete.is_empty() && self.create.is_empty()
    }
}

fn wanted(census: &Census<'_>) -> usize {
    let parallelism = census.job.spec.parallelism.unwrap_or(1);
    let wanted = match census.job.spec.completions {
        _ if is_suspended(census.job) => 0,
        _ if is_planted(Bug::JobOvershoots) => parallelism,
        Some(completions) => completions.saturating_sub(census.succeeded()).min(parallelism),
        // In a work queue, one success means that the queue is empty: the other pods may finish.
        None if census.succeeded() > 0 => count(census.active()),
        None => parallelism,
    };
    usize::try_from(wanted).unwrap_or(0)
}

/// The pods that are not to be replaced yet.
fn occupying<'a>(census: &'a Census<'a>) -> impl Iterator<Item = &'a JobPod<'a>> {
    census.pods.iter().filter(|it| matches!(it.state, State::Active | State::Stopping))
}

/// The active pods beyond the best `wanted`, and those of an indexed job without an index of their own.
fn surplus<'a>(census: &Census<'a>, wanted: usize) -> Vec<&'a Pod> {
    let mut active: Vec<_> = census.active().collect();
    active.sort_by_cached_key(|it| Reverse(worth(it)));
    let mut indexes = BTreeSet::new();
    let (useful, useless): (Vec<_>, Vec<_>) = active.into_iter().partition(|it| {
        !is_indexed(census.job) || it.index.is_some_and(|index| indexes.insert(index))
    });
    let surplus = useless.into_iter().chain(useful.into_iter().skip(wanted));
    surplus.map(|it| it.pod).take(PODS_AT_ONCE).collect()
}

/// Higher for a pod that has come further. One without finalizer was about to be deleted already.
fn worth(it: &JobPod<'_>) -> impl Ord + use<> {
    let pod = it.pod;
    (
        it.tracking != Tracking::Released,
        pods::node(pod).is_some(),
        ["Unknown", "Running"].iter().position(|phase| *phase == pods::phase(pod)),
        pods::is_ready(pod),
        pods::ready_since(pod).map(Reverse),
        Reverse(restarts(pod).max().unwrap_or(0)),
        Reverse((pods::created(pod), it.index)),
    )
}
