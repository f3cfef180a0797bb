//! The next status of a job: its counters, its uncounted pods and its conditions.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kstore_agent_machinery::action::Note;
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::batch::{Job, JobCondition, JobStatus};
use kstore_kubernetes_types::core::Pod;
use kstore_kubernetes_types::meta::Time;
use kstore_planted::{Bug, is_planted};

use super::census::{Census, JobPod, State, Tracking};
use super::failure_policy::Consequence;
use super::verdict::{Ending, Verdict};
use super::{NAME, PODS_AT_ONCE, count, is_indexed, is_suspended};
use crate::batch::true_condition;

const SUSPENDED: &str = "Suspended";

/// A status, and what follows once it is stored.
pub(super) struct Update<'a> {
    pub(super) status: JobStatus,
    pub(super) events: Vec<Note>,
    /// Pods that no longer need their finalizer.
    pub(super) released: Vec<&'a Pod>,
}

impl<'a> Update<'a> {
    pub(super) fn of(census: &Census<'a>, verdict: Option<&Verdict>, now: Timestamp) -> Self {
        let job = census.job;
        let mut update =
            Self { status: job.status.clone(), events: Vec::new(), released: Vec::new() };
        update.count_released_pods(census);
        update.list_finished_pods(census, verdict.map(|verdict| verdict.ending));
        update.report_progress(census);
        if !is_suspended(job) {
            update.status.start_time.get_or_insert(Time(now));
        }
        match verdict {
            Some(verdict) => update.conclude(job, verdict, now),
            None if job.is_deleting() => {}
            None => update.follow_suspension(job, now),
        }
        update
    }

    /// Moves pods whose finalizer is gone from `uncountedTerminatedPods` to the counters.
    fn count_released_pods(&mut self, census: &Census<'_>) {
        let tracked: BTreeSet<&str> = census.tracked().map(|it| it.pod.uid()).collect();
        let JobStatus { succeeded, failed, uncounted_terminated_pods, .. } = &mut self.status;
        let uncounted = uncounted_terminated_pods.get_or_insert_default();
        for (uids, counter) in
            [(&mut uncounted.succeeded, succeeded), (&mut uncounted.failed, failed)]
        {
            let released = uids.extract_if(.., |uid| {
                !tracked.contains(uid.as_str()) || is_planted(Bug::JobCountsTwice)
            });
            *counter = counter.saturating_add(count(released));
        }
    }

    fn list_finished_pods(&mut self, census: &Census<'a>, ending: Option<Ending>) {
        let job = census.job;
        let releases_all = ending.is_some() || job.is_deleting();
        let mut done: Vec<_> =
            census.tracked().filter(|it| releases_all || is_done(census, it)).collect();
        // Pods that are listed already come first, so that the lists stay bounded.
        done.sort_by_key(|it| it.tracking != Tracking::Listed);
        done.truncate(PODS_AT_ONCE);
        self.released = done.iter().map(|it| it.pod).collect();

        let uncounted = self.status.uncounted_terminated_pods.get_or_insert_default();
        let fails_with_job = |pod| {
            ending == Some(Ending::Failure) && Consequence::of(job, pod) != Consequence::Ignore
        };
        for it in done.into_iter().filter(|it| census.is_open(it)) {
            let uids = match it.state {
                State::Succeeded if !is_indexed(job) => &mut uncounted.succeeded,
                State::Failed(_) if it.is_counted_failure() => &mut uncounted.failed,
                State::Active | State::Stopping if fails_with_job(it.pod) => &mut uncounted.failed,
                _ => continue,
            };
            uids.push(it.pod.uid().to_owned());
        }
    }

    fn report_progress(&mut self, census: &Census<'_>) {
        let status = &mut self.status;
        let deleted = census.pods.iter().filter(|it| it.pod.is_deleting());
        status.active = count(census.active());
        status.ready = Some(count(census.active().filter(|it| pods::is_ready(it.pod))));
        status.terminating = Some(count(deleted.filter(|it| !pods::is_finished(it.pod))));
        if is_indexed(census.job) {
            let per_index = census.job.spec.backoff_limit_per_index;
            status.succeeded = census.completed_indexes.count();
            status.completed_indexes = census.completed_indexes.to_string();
            status.failed_indexes = per_index.map(|_| census.failed_indexes.to_string());
        }
    }

    fn follow_suspension(&mut self, job: &Job, now: Timestamp) {
        let was_suspended = true_condition(job, SUSPENDED).is_some();
        let (status, event, message) = match (was_suspended, is_suspended(job)) {
            (false, true) => ("True", "Suspended", "Job suspended"),
            (true, false) => ("False", "Resumed", "Job resumed"),
            _ => return,
        };
        self.set_condition(SUSPENDED, status, &format!("Job{event}"), message, now);
        self.status.start_time = was_suspended.then_some(Time(now));
        self.events.push(Note::normal(job, NAME, event, message));
    }

    /// Records the verdict at once, and finishes the job when all pods have stopped and are counted.
    fn conclude(&mut self, job: &Job, verdict: &Verdict, now: Timestamp) {
        let Verdict { ending, reason, message } = verdict;
        self.set_condition(ending.interim_condition(), "True", reason, message, now);
        if self.status.active > 0 || self.status.terminating > Some(0) || !self.released.is_empty()
        {
            return;
        }
        self.set_condition(ending.final_condition(), "True", reason, message, now);
        if job.spec.completions != Some(0) {
            // A job can end while it is suspended, and the server then demands a start time.
            self.status.start_time.get_or_insert(Time(now));
        }
        if *ending == Ending::Failure {
            self.events.push(Note::warning(job, NAME, reason, message));
            return;
        }
        // The clock of an earlier leader may have been ahead.
        self.status.completion_time = Some(Time(now)).max(self.status.start_time.clone());
        if job.spec.completions.is_some_and(|completions| self.status.succeeded > completions) {
            let message = "Too many succeeded pods running after completion count reached";
            self.events.push(Note::warning(job, NAME, "TooManySucceededPods", message));
        }
        self.events.push(Note::normal(job, NAME, "Completed", "Job completed"));
    }

    fn set_condition(
        &mut self,
        type_: &str,
        status: &str,
        reason: &str,
        message: &str,
        now: Timestamp,
    ) {
        let new = JobCondition {
            type_: type_.to_owned(),
            status: status.to_owned(),
            last_probe_time: Some(Time(now)),
            last_transition_time: Some(Time(now)),
            reason: reason.to_owned(),
            message: message.to_owned(),
            ..JobCondition::default()
        };
        match self.status.conditions.iter_mut().find(|known| known.type_ == type_) {
            Some(known) if known.status == status => {}
            Some(known) => *known = new,
            None => self.status.conditions.push(new),
        }
    }
}

/// Whether a running job has no more use for a tracked pod.
fn is_done(census: &Census<'_>, it: &JobPod<'_>) -> bool {
    let kept = it.index.and_then(|index| census.awaiting_retry.get(&index));
    matches!(it.state, State::Succeeded | State::Failed(_))
        && kept.is_none_or(|kept| kept.uid() != it.pod.uid())
}
