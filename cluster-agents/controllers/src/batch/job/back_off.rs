//! The delay before failed pods are replaced: 10 s, doubled with each further failure up to 10 minutes.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::core::Pod;

use super::census::{Census, State};
use super::template::IndexFailures;
use crate::batch::plus_seconds;

const FIRST_SECONDS: i64 = 10;
const MOST_SECONDS: i64 = 600;

/// The back-off of a whole job. As upstream's, it starts afresh when the controller restarts.
#[derive(Default)]
pub(super) struct BackOff {
    failures_since_success: i32,
    pub(super) until: Option<Timestamp>,
    /// UIDs of the open pods that are already reflected here.
    observed: BTreeSet<String>,
}

impl BackOff {
    pub(super) fn observe(&mut self, census: &Census<'_>) {
        let ended =
            || census.open().filter(|it| matches!(it.state, State::Succeeded | State::Failed(_)));
        let mut news: Vec<(Timestamp, bool)> = ended()
            .filter(|it| !self.observed.contains(it.pod.uid()))
            .map(|it| (finish_time(it.pod), it.state == State::Succeeded))
            .collect();
        news.sort();
        for (time, has_succeeded) in news {
            if has_succeeded {
                (self.failures_since_success, self.until) = (0, None);
            } else {
                self.until = retry_time(time, self.failures_since_success);
                self.failures_since_success = self.failures_since_success.saturating_add(1);
            }
        }
        self.observed = ended().map(|it| it.pod.uid().to_owned()).collect();
    }
}

/// When the index of a failed pod is tried again, in a job with `backoffLimitPerIndex`.
pub(super) fn of_index(failed: &Pod) -> Option<Timestamp> {
    retry_time(finish_time(failed), IndexFailures::before(failed).total())
}

fn retry_time(failure: Timestamp, earlier_failures: i32) -> Option<Timestamp> {
    plus_seconds(failure, (FIRST_SECONDS << earlier_failures.min(16)).min(MOST_SECONDS))
}

/// When a pod ended, by the best evidence that it has.
fn finish_time(pod: &Pod) -> Timestamp {
    let unready = || {
        let ready = pods::condition(pod, "Ready").filter(|ready| ready.status == "False")?;
        Some(ready.last_transition_time.as_ref()?.0)
    };
    let deleted = || {
        let grace = pod.metadata.deletion_grace_period_seconds.unwrap_or(0);
        plus_seconds(pod.metadata.deletion_timestamp.as_ref()?.0, grace.saturating_neg())
    };
    last_exit(pod).or_else(unready).or_else(deleted).or(pods::created(pod)).unwrap_or_default()
}

/// `None` unless all containers have terminated.
fn last_exit(pod: &Pod) -> Option<Timestamp> {
    let status = pod.status.as_ref()?;
    let containers = status.container_statuses.iter().chain(&status.init_container_statuses);
    containers.flatten().try_fold(None, |last, container| {
        let exit = container.state.as_ref()?.terminated.as_ref()?.finished_at.as_ref()?;
        Some(Some(exit.0).max(last))
    })?
}
