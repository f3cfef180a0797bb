//! Whether a cron job makes sense.

use kstore_objects::field::{FieldErrors, Path};
use kstore_objects::object::{self, Object};
use kstore_objects::schedule;
use serde_json::Value;

use super::jobs;
use crate::fields::{choose, labels};
use crate::workload::validation::check_not_negative;

/// The most characters of a name: its jobs' names have eleven more.
const NAME: usize = 52;

/// Checks a cron job by itself.
pub(super) fn validate(job: &Object, errors: &mut FieldErrors) {
    let nothing = Object::new();
    let spec = object::map(job, &["spec"]).unwrap_or(&nothing);
    let path = Path::new("spec");
    let text = object::text(spec, &["schedule"]);
    if text.is_empty() {
        errors.required(&path.child("schedule"), "");
    } else if let Err(why) = schedule::read(text) {
        errors.invalid(&path.child("schedule"), text, why);
    }
    check_not_negative(spec, &["startingDeadlineSeconds"], &path, errors);
    choose(spec, "concurrencyPolicy", &["Allow", "Forbid", "Replace"], &path, errors);
    let template = object::map(spec, &["jobTemplate", "spec"]).unwrap_or(&nothing);
    let at = path.child("jobTemplate.spec");
    jobs::check_spec(template, &at, errors);
    if let Some(selector) = object::map(template, &["selector"]) {
        let detail = "`selector` will be auto-generated";
        errors.invalid(&at.child("selector"), labels::shown(selector), detail);
    }
    if object::flag(template, &["manualSelector"]) {
        errors.not_supported(&at.child("manualSelector"), true, &["nil", "false"]);
    }
    let limits = ["successfulJobsHistoryLimit", "failedJobsHistoryLimit"];
    check_not_negative(spec, &limits, &path, errors);
}

/// Checks what old cron jobs may have and new ones may not.
pub(super) fn validate_create(job: &Object, errors: &mut FieldErrors) {
    check_no_zone(job, errors);
    check_zone(job, errors);
    let name = object::name(job);
    if name.len() > NAME {
        let detail = format!("must be no more than {NAME} characters");
        errors.invalid(&Path::new("metadata.name"), name, detail);
    }
}

/// Checks a change of a cron job.
pub(super) fn validate_update(new: &Object, old: &Object, errors: &mut FieldErrors) {
    let schedule = |job| object::text(job, &["spec", "schedule"]);
    if !schedule(old).contains("TZ") {
        check_no_zone(new, errors);
    } else if schedule(new).contains("TZ") && zone(new).is_some() {
        let detail = "cannot use both timeZone field and TZ or CRON_TZ in schedule";
        errors.invalid(&Path::new("spec.schedule"), schedule(new), detail);
    }
    if zone(new) != zone(old) {
        check_zone(new, errors);
    }
}

fn zone(job: &Object) -> Option<&str> {
    object::at(job, &["spec", "timeZone"]).and_then(Value::as_str)
}

fn check_no_zone(job: &Object, errors: &mut FieldErrors) {
    let schedule = object::text(job, &["spec", "schedule"]);
    if schedule.contains("TZ") {
        let detail = "cannot use TZ or CRON_TZ in schedule, use timeZone field instead";
        errors.invalid(&Path::new("spec.schedule"), schedule, detail);
    }
}

fn check_zone(job: &Object, errors: &mut FieldErrors) {
    let Some(zone) = zone(job) else { return };
    let path = Path::new("spec.timeZone");
    if zone.is_empty() {
        return errors.invalid(&path, zone, "timeZone must be nil or non-empty string");
    }
    if zone.eq_ignore_ascii_case("local") {
        let detail = "timeZone must be an explicit time zone as defined in \
                      https://www.iana.org/time-zones";
        errors.invalid(&path, zone, detail);
    }
    if zone != "Local" && !schedule::is_zone(zone) {
        errors.invalid(&path, zone, format!("unknown time zone {zone}"));
    }
}
