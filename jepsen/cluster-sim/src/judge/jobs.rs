//! Jobs: each pod is counted once, and as many succeed as were asked for.

use std::collections::{BTreeMap, BTreeSet};

use super::{Check, History, Write};
use crate::objects::{Object, count, text};

const INDEX: &str = "batch.kubernetes.io/job-completion-index";

#[derive(Default)]
pub(super) struct Jobs {
    by_uid: BTreeMap<String, Tally>,
}

/// What really became of a job's pods.
#[derive(Default)]
struct Tally {
    created: i64,
    succeeded: i64,
    /// Of those that succeeded, the ones that were being deleted: they may have been replaced already.
    succeeded_terminating: i64,
    indexes: BTreeSet<String>,
    /// Pods that were created late or after a blind write, and may be too many.
    doubtful: i64,
}

impl Check for Jobs {
    fn check(&mut self, write: &Write<'_>, history: &History) {
        let job = write.objects.root_of(write.object);
        if job.kind() != "Job" {
            return;
        }
        let tally = self.by_uid.entry(job.uid().to_owned()).or_default();
        match write.object.kind() {
            "Job" => tally.check_status(write),
            "Pod" if write.before.is_none() => {
                tally.created += 1;
                tally.doubtful += i64::from(write.is_late() || history.blind_writes_below(job) > 0);
            }
            "Pod" if write.begins(|pod| pod.text("status.phase") == "Succeeded") => {
                tally.count_success(write, job);
            }
            _ => {}
        }
    }
}

impl Tally {
    fn count_success(&mut self, write: &Write<'_>, job: &Object) {
        let pod = write.object;
        self.succeeded += 1;
        self.succeeded_terminating += i64::from(pod.is_deleting());
        self.indexes.insert(text(&pod.at("metadata.annotations")[INDEX]).to_owned());
        let (done, asked) =
            (self.succeeded - self.succeeded_terminating, job.number("spec.completions"));
        write.limit(
            "a job completes no more often than asked",
            done - asked,
            self.doubtful,
            format_args!("{done} pods of {job} have succeeded, not {asked}"),
        );
    }

    fn check_status(&self, write: &Write<'_>) {
        let job = write.object;
        let done = if job.text("spec.completionMode") == "Indexed" {
            count(&self.indexes)
        } else {
            self.succeeded
        };
        let (succeeded, failed) = (job.number("status.succeeded"), job.number("status.failed"));
        write.require(
            "a job counts each pod once",
            succeeded <= done && succeeded + failed <= self.created,
            format_args!(
                "{job} counts {succeeded} and {failed} failed; {done} of {} succeeded",
                self.created
            ),
        );
        if write.begins(|job| job.condition("Complete").is_some()) {
            write.require(
                "a job completes no less often than asked",
                succeeded >= job.number("spec.completions"),
                format_args!("{job} is complete after {succeeded} pods"),
            );
        }
    }
}
