//! Keeps the status of a cron job in line with its jobs, and deletes the finished ones beyond its history limits.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, reference};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::batch::{CronJob, CronJobStatus, Job};
use kstore_kubernetes_types::meta::Time;

use super::{NAME, SCHEDULED_AT, active_job, delete_job, update_status};
use crate::batch::{COMPLETE, FAILED, final_condition, true_condition};

/// The actions that bring the status up to date; none if it is.
pub(super) fn catch_up(world: &World, cron: &CronJob) -> Vec<Action> {
    let mut status = CronJobStatus { active: Vec::new(), ..cron.status.clone() };
    let (mut checks, mut events) = (Vec::new(), Vec::new());
    let expired = expired(world, cron);
    for entry in &cron.status.active {
        let job = active_job(cron, entry);
        let name = &job.key.name;
        match job.resolve(world).map(final_condition) {
            Some(None) => status.active.push(entry.clone()),
            // Upstream reports only the deletion of a job that is not kept at all.
            Some(Some(_)) if expired.iter().any(|old| old.uid() == job.uid) => {}
            Some(Some(end)) => {
                let message = format!("Saw completed job: {name}, condition: {}", end.type_);
                events.push(Action::event(cron, NAME, "SawCompletedJob", message));
            }
            None => {
                checks.push(job.require_gone());
                let message = format!("Active job went missing: {name}");
                events.push(Action::event(cron, NAME, "MissingJob", message));
            }
        }
    }
    for job in unlisted(world, cron).filter(|job| !job.is_deleting()) {
        let time = job.annotation(SCHEDULED_AT).and_then(|text| text.parse().ok());
        if let Some(time) = time.filter(|time| Some(Time(*time)) > cron.status.last_schedule_time) {
            record_start(&mut status, job, time);
        }
    }
    let successes = finished(world, cron, COMPLETE).map(|job| job.status.completion_time.clone());
    status.last_successful_time = successes.fold(status.last_successful_time, Ord::max);
    if status == cron.status {
        return Vec::new();
    }
    [checks, vec![update_status(cron, status)], events].concat()
}

pub(super) fn record_start(status: &mut CronJobStatus, job: &Job, scheduled: Timestamp) {
    status.active.push(reference(job));
    status.last_schedule_time = status.last_schedule_time.take().max(Some(Time(scheduled)));
}

/// Warns of running jobs that somebody else has created, and deletes old jobs.
pub(super) fn clean_up(world: &World, cron: &CronJob) -> Vec<Action> {
    let warnings = unlisted(world, cron).map(|job| {
        let message =
            format!("Saw a job that the controller did not create or forgot: {}", job.name());
        Action::warning(cron, NAME, "UnexpectedJob", message)
    });
    let expired = expired(world, cron).into_iter().filter(|job| !job.is_deleting());
    warnings.chain(expired.map(|job| delete_job(cron, job))).collect()
}

/// The unfinished jobs of a cron job that `status.active` lacks.
fn unlisted<'a>(world: &'a World, cron: &'a CronJob) -> impl Iterator<Item = &'a Job> {
    let active: BTreeSet<_> = cron.status.active.iter().map(|entry| &entry.uid).collect();
    let jobs = world.tables.jobs.owned_by(cron).map(|job| &**job);
    jobs.filter(move |job| final_condition(job).is_none() && !active.contains(&job.metadata.uid))
}

fn finished<'a>(
    world: &'a World,
    cron: &CronJob,
    condition: &str,
) -> impl Iterator<Item = &'a Job> {
    let jobs = world.tables.jobs.owned_by(cron).map(|job| &**job);
    jobs.filter(move |job| true_condition(job, condition).is_some())
}

/// The oldest finished jobs, beyond the history limits.
fn expired<'a>(world: &'a World, cron: &CronJob) -> Vec<&'a Job> {
    let beyond = |condition, limit: Option<i32>| {
        let kept = limit.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX);
        let mut jobs: Vec<&Job> = finished(world, cron, condition).collect();
        jobs.sort_by_key(|job| {
            job.status.start_time.as_ref().map_or(Timestamp::MAX, |time| time.0)
        });
        jobs.truncate(jobs.len().saturating_sub(kept));
        jobs
    };
    let successful = beyond(COMPLETE, cron.spec.successful_jobs_history_limit);
    [successful, beyond(FAILED, cron.spec.failed_jobs_history_limit)].concat()
}
