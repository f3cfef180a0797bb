//! The cronjob controller: creates a job whenever the schedule is due.
//!
//! A job is named after its scheduled minute, so creating it twice fails. The decision after the creation finds the job
//! and records it in the status; a controller that was killed in between does just the same.

mod history;
mod timetable;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use kstore_agent_machinery::action::{
    Action, Decision, Deletion, ERROR, Next, Note, Propagation, Step,
};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::rest::FailureKind;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched, controller_reference};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::batch::{CronJob, CronJobStatus, Job};
use kstore_kubernetes_types::core::ObjectReference;
use kstore_kubernetes_types::meta::ObjectMeta;
use kstore_objects::schedule;

use super::JobReference;
use timetable::Timetable;

const NAME: &str = "cronjob-controller";
const SCHEDULED_AT: &str = "batch.kubernetes.io/cronjob-scheduled-timestamp";

/// More missed runs than this are worth a warning.
const MISSED_MOST: i64 = 100;

pub(super) fn controller() -> Controller {
    Controller::new(NAME, keys, decide).watching(&[Kind::CronJob, Kind::Job])
}

fn keys(_: &World, change: &Change, out: &mut Keys) {
    out.extend(change.sides().filter_map(|object| match object {
        Object::Job(job) => {
            let owner = job.controller().filter(|owner| owner.kind == "CronJob")?;
            Some(Key::new(job.namespace(), &owner.name))
        }
        cron => Some(Key::of(cron.meta())),
    }));
}

fn decide(world: &World, key: &Key, now: Timestamp) -> Decision {
    let Some(cron) = world.tables.cron_jobs.find(key) else { return Decision::nothing() };
    let updates = history::catch_up(world, cron);
    if !updates.is_empty() {
        return Decision::all(updates);
    }
    let mut plan = Plan { world, cron, actions: Vec::new() };
    let is_paused = cron.is_deleting() || cron.spec.suspend == Some(true);
    let upcoming = if is_paused { None } else { plan.follow_schedule(now.as_second()) };
    let mut decision = Decision::all(plan.actions);
    // Even if no job can be created: old jobs may be what exhausts a quota.
    decision.steps.extend(history::clean_up(world, cron).into_iter().map(Step::Finally));
    decision.then(upcoming.map_or(Next::Idle, |time| Next::at(time, now)))
}

/// Collects what the schedule of a cron job calls for.
struct Plan<'a> {
    world: &'a World,
    cron: &'a CronJob,
    actions: Vec<Action>,
}

impl Plan<'_> {
    /// Starts the run that is due, if any, and returns the time of the next one.
    fn follow_schedule(&mut self, now: i64) -> Option<Timestamp> {
        let CronJob { spec, status, .. } = self.cron;
        let timetable = self.timetable()?;
        let last_run = status.last_schedule_time.as_ref().map(|time| time.0);
        let last_run = last_run.or(pods::created(self.cron))?.as_second();
        let Some(upcoming) = timetable.upcoming(last_run, now) else {
            let why = "time difference between two schedules is less than 1 second";
            self.warn("InvalidSchedule", format!("invalid schedule: {} : {why}", spec.schedule));
            return None;
        };
        let too_late = now.saturating_sub(spec.starting_deadline_seconds.unwrap_or(i64::MAX));
        if let Some(due) = timetable.due(last_run.max(too_late), now) {
            if due.missed > MISSED_MOST {
                let advice = "Set or decrease .spec.startingDeadlineSeconds or check clock skew";
                self.warn("TooManyMissedTimes", format!("too many missed start times. {advice}"));
            }
            self.run(Timestamp::from_second(due.time).ok()?, &timetable.zone);
        }
        Timestamp::from_second(upcoming).ok()
    }

    /// The server refuses what is warned of here, but older releases have stored it.
    fn timetable(&mut self) -> Option<Timetable> {
        let spec = &self.cron.spec;
        let text = &spec.schedule;
        if text.contains("TZ") {
            let message = format!(
                "CRON_TZ or TZ used in schedule {text:?} is not officially supported, see \
                 https://kubernetes.io/docs/concepts/workloads/controllers/cron-jobs/ for more details"
            );
            self.warn("UnsupportedSchedule", message);
        }
        let schedule = schedule::read(text).inspect_err(|why| {
            self.warn("UnparseableSchedule", format!("unparseable schedule: {text:?} : {why}"));
        });
        let schedule = schedule.ok()?;
        let name = schedule.zone.or(spec.time_zone.as_deref()).unwrap_or_default();
        let Some(zone) = timetable::zone(name) else {
            self.warn(
                "UnknownTimeZone",
                format!("invalid timeZone: {name:?}: unknown time zone {name}"),
            );
            return None;
        };
        Some(Timetable { rule: schedule.rule, zone })
    }

    fn run(&mut self, scheduled: Timestamp, zone: &TimeZone) {
        let cron = self.cron;
        let (job, mut status) = (new_job(cron, scheduled, zone), cron.status.clone());
        if let Some(existing) = self.world.tables.jobs.find(&job.key()) {
            let is_listed = status.active.iter().any(|entry| entry.uid == existing.metadata.uid);
            if existing.is_controlled_by(cron.uid()) && !is_listed {
                history::record_start(&mut status, existing, scheduled);
                self.actions.push(update_status(cron, status));
            }
            return;
        }
        match cron.spec.concurrency_policy.as_deref() {
            Some("Forbid") if !status.active.is_empty() => {
                let message = "Not starting job because prior execution is running and \
                               concurrency policy is Forbid";
                self.actions.push(Action::event(cron, NAME, "JobAlreadyActive", message));
                return;
            }
            Some("Replace") => {
                let running = status
                    .active
                    .drain(..)
                    .filter_map(|entry| active_job(cron, &entry).resolve(self.world));
                self.actions.extend(running.map(|job| delete_job(cron, job)));
            }
            _ => {}
        }
        // Even if it changes nothing, the update proves that the cached cron job is current.
        self.actions.extend([update_status(cron, status), create_job(cron, &job)]);
    }

    fn warn(&mut self, reason: &str, message: String) {
        self.actions.push(Action::warning(self.cron, NAME, reason, message));
    }
}

fn new_job(cron: &CronJob, scheduled: Timestamp, zone: &TimeZone) -> Job {
    let template = cron.spec.job_template.clone();
    let local = scheduled.display_with_offset(zone.to_offset(scheduled)).to_string();
    let mut annotations = template.metadata.annotations.unwrap_or_default();
    annotations.insert(SCHEDULED_AT.to_owned(), local.replace("+00:00", "Z"));
    let metadata = ObjectMeta {
        name: Some(format!("{}-{}", cron.name(), scheduled.as_second() / 60)),
        namespace: cron.metadata.namespace.clone(),
        labels: template.metadata.labels,
        annotations: Some(annotations),
        owner_references: Some(vec![controller_reference(cron)]),
        ..ObjectMeta::default()
    };
    Job { metadata, spec: template.spec, ..Job::default() }
}

/// The job that an entry of `status.active` names. Other namespaces are out of a cron job's reach.
fn active_job<'a>(cron: &CronJob, entry: &'a ObjectReference) -> JobReference<'a> {
    let key = Key::new(cron.namespace(), entry.name.as_deref().unwrap_or_default());
    JobReference { key, uid: entry.uid.as_deref().unwrap_or_default() }
}

fn update_status(cron: &CronJob, status: CronJobStatus) -> Action {
    Action::replace_status(&CronJob { status, ..cron.clone() })
}

fn create_job(cron: &CronJob, job: &Job) -> Action {
    let (success, failure) =
        (format!("Created job {}", job.name()), format!("Error creating job: {ERROR}"));
    Action::create(job)
        .on_success(Note::normal(cron, NAME, "SuccessfulCreate", success))
        .ignoring(FailureKind::AlreadyExists)
        .on_failure(Note::warning(cron, NAME, "FailedCreate", failure))
}

fn delete_job(cron: &CronJob, job: &Job) -> Action {
    let deletion = Deletion { propagation: Some(Propagation::Background), ..Deletion::default() };
    let success = format!("Deleted job {}", job.name());
    Action::delete_with(job, deletion)
        .on_success(Note::normal(cron, NAME, "SuccessfulDelete", success))
        .on_failure(Note::warning(cron, NAME, "FailedDelete", format!("Deleted job: {ERROR}")))
}
