//! Whether a job has succeeded or failed, and why.

use jiff::Timestamp;
use kstore_agent_machinery::objects::pods;
use kstore_kubernetes_types::batch::Job;

use super::census::{Census, State, restarts};
use super::failure_policy::Consequence;
use super::indexes::Indexes;
use super::is_suspended;
use crate::batch::{COMPLETE, FAILED, plus_seconds, true_condition};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    Success,
    Failure,
}

impl Ending {
    /// The condition that makes the verdict durable while pods are still stopping.
    pub(super) fn interim_condition(self) -> &'static str {
        match self {
            Self::Success => "SuccessCriteriaMet",
            Self::Failure => "FailureTarget",
        }
    }

    pub(super) fn final_condition(self) -> &'static str {
        match self {
            Self::Success => COMPLETE,
            Self::Failure => FAILED,
        }
    }

    fn because(self, reason: &str, message: &str) -> Verdict {
        Verdict { ending: self, reason: reason.to_owned(), message: message.to_owned() }
    }
}

pub(super) struct Verdict {
    pub(super) ending: Ending,
    pub(super) reason: String,
    pub(super) message: String,
}

impl Verdict {
    /// `None` while the job goes on. The order of the checks is their precedence.
    pub(super) fn reach(census: &Census<'_>, now: Timestamp) -> Option<Self> {
        recorded(census.job)
            .or_else(|| by_failure_policy(census))
            .or_else(|| by_limits(census, now))
            .or_else(|| by_success_policy(census))
            .or_else(|| by_completions(census))
    }
}

/// When `activeDeadlineSeconds` run out.
pub(super) fn deadline(job: &Job, now: Timestamp) -> Option<Timestamp> {
    let seconds = job.spec.active_deadline_seconds.filter(|_| !is_suspended(job))?;
    plus_seconds(job.status.start_time.as_ref().map_or(now, |time| time.0), seconds)
}

fn recorded(job: &Job) -> Option<Verdict> {
    [Ending::Success, Ending::Failure].into_iter().find_map(|ending| {
        let condition = true_condition(job, ending.interim_condition())?;
        Some(ending.because(&condition.reason, &condition.message))
    })
}

fn by_failure_policy(census: &Census<'_>) -> Option<Verdict> {
    // Pods that the controller has deleted as surplus are not tracked; their exit codes mean nothing.
    census.tracked().find_map(|pod| match &pod.state {
        State::Failed(Consequence::FailJob { message }) => {
            Some(Ending::Failure.because("PodFailurePolicy", message))
        }
        _ => None,
    })
}

fn by_limits(census: &Census<'_>, now: Timestamp) -> Option<Verdict> {
    let spec = &census.job.spec;
    let failed_indexes = census.failed_indexes.count();
    let ended_indexes = failed_indexes.saturating_add(census.completed_indexes.count());
    let (reason, message) =
        if spec.backoff_limit.is_some_and(|limit| exceeds_backoff_limit(census, limit)) {
            ("BackoffLimitExceeded", "Job has reached the specified backoff limit")
        } else if deadline(census.job, now).is_some_and(|deadline| deadline <= now) {
            ("DeadlineExceeded", "Job was active longer than specified deadline")
        } else if spec.max_failed_indexes.is_some_and(|most| failed_indexes > most) {
            (
                "MaxFailedIndexesExceeded",
                "Job has exceeded the specified maximal number of failed indexes",
            )
        } else if failed_indexes > 0 && Some(ended_indexes) >= spec.completions {
            ("FailedIndexes", "Job has failed indexes")
        } else {
            return None;
        };
    Some(Ending::Failure.because(reason, message))
}

fn exceeds_backoff_limit(census: &Census<'_>, limit: i32) -> bool {
    let template = census.job.spec.template.spec.as_ref();
    let restarts_in_place =
        template.and_then(|it| it.restart_policy.as_deref()) == Some("OnFailure");
    let live = census.pods.iter().filter(|it| matches!(pods::phase(it.pod), "Pending" | "Running"));
    let restarts = live.flat_map(|it| restarts(it.pod));
    census.failed() > limit
        || restarts_in_place && restarts.fold(0, i32::saturating_add) >= limit.max(1)
}

fn by_success_policy(census: &Census<'_>) -> Option<Verdict> {
    let (spec, completed) = (&census.job.spec, &census.completed_indexes);
    let policy = spec.success_policy.as_ref().filter(|_| completed.count() > 0)?;
    let at = policy.rules.iter().position(|rule| {
        let Some(text) = &rule.succeeded_indexes else {
            return rule.succeeded_count.is_some_and(|needed| completed.count() >= needed);
        };
        let named = Indexes::parse(text, spec.completions.unwrap_or(0));
        let needed = rule.succeeded_count.unwrap_or(i32::MAX).min(named.count());
        named.count() > 0 && completed.count_shared(&named) >= needed
    })?;
    Some(Ending::Success.because("SuccessPolicy", &format!("Matched rules at index {at}")))
}

fn by_completions(census: &Census<'_>) -> Option<Verdict> {
    let has_enough = census.succeeded() >= census.job.spec.completions.unwrap_or(1);
    (has_enough && census.active().next().is_none()).then(|| {
        Ending::Success.because("CompletionsReached", "Reached expected number of succeeded pods")
    })
}
