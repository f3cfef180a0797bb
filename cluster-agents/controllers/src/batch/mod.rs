//! Controllers of work that ends: jobs, cron jobs, and the deletion of finished jobs.

mod cronjob;
mod job;
mod ttl;

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::action::Action;
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::{Key, Kind, Watched};
use kstore_kubernetes_types::batch::{Job, JobCondition};

use crate::catalogue::Entry;

pub(crate) const CONTROLLERS: &[Entry] = &[
    Entry::new("job-controller", |_| Ok(job::controllers())).alias("job").account("job-controller"),
    Entry::new("cronjob-controller", |_| Ok(vec![cronjob::controller()]))
        .alias("cronjob")
        .account("cronjob-controller"),
    Entry::new("ttl-after-finished-controller", |_| Ok(vec![ttl::controller()]))
        .alias("ttl-after-finished")
        .account("ttl-after-finished-controller"),
];

const COMPLETE: &str = "Complete";
const FAILED: &str = "Failed";

fn true_condition<'a>(job: &'a Job, type_: &str) -> Option<&'a JobCondition> {
    job.status.conditions.iter().find(|it| it.type_ == type_ && it.status == "True")
}

/// The condition `Complete` or `Failed` of a finished job.
fn final_condition(job: &Job) -> Option<&JobCondition> {
    true_condition(job, COMPLETE).or_else(|| true_condition(job, FAILED))
}

/// Adds seconds that a user has chosen; `None` beyond the range of times.
fn plus_seconds(time: Timestamp, seconds: i64) -> Option<Timestamp> {
    time.checked_add(SignedDuration::from_secs(seconds)).ok()
}

/// A job as a pod or a cron job refers to it.
struct JobReference<'a> {
    key: Key,
    uid: &'a str,
}

impl JobReference<'_> {
    fn resolve<'w>(&self, world: &'w World) -> Option<&'w Job> {
        world.tables.jobs.find(&self.key).map(|job| &**job).filter(|job| job.uid() == self.uid)
    }

    /// Fails if the server has the job: it may be missing from the cache because it is new.
    fn require_gone(&self) -> Action {
        Action::require_gone(Kind::Job, &self.key, Some(self.uid))
    }
}
