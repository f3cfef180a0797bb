//! Work that ends: jobs, and cron jobs, which make a job now and then.
//!
//! A job finds its pods by labels that nobody else has: its uid, which is there before it is prepared.

mod cron_jobs;
mod indexes;
mod job_status;
mod job_updates;
mod jobs;
mod policies;

use kstore_objects::field::Path;
use kstore_objects::object::{self, Object};
use serde_json::Value;

use crate::fields::columns::{
    self, AGE, CONTAINERS, IMAGES, NAME, SELECTOR, age, boolean, count, human_duration, integer,
    name, seconds, since, text,
};
use crate::fields::labels::sorted;
use crate::fields::tree::{each, fill, have};
use crate::pod::defaults::default_template;
use crate::pod::name_warning;
use crate::pod::validation;
use crate::{PLAIN, Row, STATUS, with_old_status, without_status};

pub(super) const CRON_JOBS: Row = Row {
    group: "batch",
    kind: "CronJob",
    resource: "cronjobs",
    singular: "cronjob",
    short_names: &["cj"],
    categories: &["all"],
    subresources: &[STATUS],
    stored_under: "cronjobs",
    columns: &[
        NAME,
        text("Schedule", "When it makes jobs."),
        text("Timezone", "In which time zone that is."),
        boolean("Suspend", "Whether it makes none for now."),
        integer("Active", "How many of its jobs are running."),
        text("Last Schedule", "How long ago it made the last one."),
        AGE,
        CONTAINERS,
        IMAGES,
        SELECTOR,
    ],
    cells: cron_job_cells,
    default: default_cron_job,
    prepare_create: without_status,
    prepare_update: with_old_status,
    has_generation: true,
    validate: cron_jobs::validate,
    validate_create: cron_jobs::validate_create,
    validate_update: cron_jobs::validate_update,
    warnings: |new, old| {
        let mut warnings = warnings(new, old, &["spec", "jobTemplate", "spec"]);
        if old.is_some() && object::text(new, &["spec", "schedule"]).contains("TZ") {
            let more = "see https://kubernetes.io/docs/concepts/workloads/controllers/cron-jobs/ \
                        for more details";
            warnings.push(format!(
                "cannot use TZ or CRON_TZ in spec.spec.schedule, use timeZone instead, {more}"
            ));
        }
        warnings
    },
    ..PLAIN
};

pub(super) const JOBS: Row = Row {
    group: "batch",
    kind: "Job",
    resource: "jobs",
    singular: "job",
    categories: &["all"],
    subresources: &[STATUS],
    stored_under: "jobs",
    columns: &[
        NAME,
        text("Status", "How far it is."),
        text("Completions", "How many pods have succeeded, of how many."),
        text("Duration", "How long it took."),
        AGE,
        CONTAINERS,
        IMAGES,
        SELECTOR,
    ],
    cells: job_cells,
    selectable: &["status.successful"],
    selected: |job, _| count(job, &["status", "succeeded"]).to_string(),
    selected_from: &["status.succeeded"],
    default: default_job,
    prepare_create: |new| {
        without_status(new);
        if !object::flag(new, &["spec", "manualSelector"]) {
            forget_labels_of_template(new);
            select_own(new);
        }
        label_as_template(new);
    },
    prepare_update: with_old_status,
    has_generation: true,
    validate: jobs::validate,
    validate_update: job_updates::validate,
    validate_status_update: job_status::validate,
    warnings: |new, old| warnings(new, old, &["spec"]),
    ..PLAIN
};

/// The labels by which a job knows its pods: of each sort an old one and one with a domain.
const NAME_LABELS: [&str; 2] = ["job-name", "batch.kubernetes.io/job-name"];
/// See [`NAME_LABELS`].
const UID_LABELS: [&str; 2] = ["controller-uid", "batch.kubernetes.io/controller-uid"];

/// Gives the job's pods labels that only they have, and selects them by these.
fn select_own(job: &mut Object) {
    let (name, uid) = (object::name(job).to_owned(), object::uid(job).to_owned());
    let labels = object::map_mut(job, &["spec", "template", "metadata", "labels"]);
    let own =
        NAME_LABELS.map(|key| (key, &name)).into_iter().chain(UID_LABELS.map(|key| (key, &uid)));
    for (key, value) in own {
        object::set_default(labels, &[key], value.as_str());
    }
    *labels = sorted(labels);
    let selected = object::map_mut(job, &["spec", "selector", "matchLabels"]);
    object::set_default(selected, &[UID_LABELS[1]], uid);
}

/// A job that was labelled as its pods are gets their new labels too.
fn forget_labels_of_template(job: &mut Object) {
    let of_pods = object::at(job, &["spec", "template", "metadata", "labels"]);
    if of_pods == object::at(job, &["metadata", "labels"]) {
        object::remove(job, &["metadata", "labels"]);
    }
}

/// A job without labels has those of its pods.
fn label_as_template(job: &mut Object) {
    let is_labelled = object::map(job, &["metadata", "labels"]).is_some_and(|it| !it.is_empty());
    let labels = object::map(job, &["spec", "template", "metadata", "labels"]).cloned();
    if let Some(labels) = labels.filter(|_| !is_labelled) {
        object::set(job, &["metadata", "labels"], labels);
    }
}

fn default_job(job: &mut Object) {
    let spec = object::map_mut(job, &["spec"]);
    default_pods(spec);
    let is_set = |spec: &Object, field: &str| spec.get(field).is_some_and(|it| !it.is_null());
    if !is_set(spec, "completions") && !is_set(spec, "parallelism") {
        object::set(spec, &["completions"], 1);
    }
    object::set_default(spec, &["parallelism"], 1);
    let retries = if is_set(spec, "backoffLimitPerIndex") { i32::MAX } else { 6 };
    object::set_default(spec, &["backoffLimit"], retries);
    object::set_default(spec, &["completionMode"], "NonIndexed");
    object::set_default(spec, &["suspend"], false);
    let replaced = if is_set(spec, "podFailurePolicy") { "Failed" } else { "TerminatingOrFailed" };
    object::set_default(spec, &["podReplacementPolicy"], replaced);
    object::set_default(spec, &["manualSelector"], false);
    label_as_template(job);
    have(job, "status");
}

/// Fills in what the specs of jobs and of templates of jobs have in common.
fn default_pods(spec: &mut Object) {
    default_template(object::map_mut(spec, &["template"]));
    each(spec, &["podFailurePolicy", "rules"], |rule| {
        each(rule, &["onPodConditions"], |pattern| fill(pattern, "status", "True"));
    });
}

fn default_cron_job(job: &mut Object) {
    let spec = object::map_mut(job, &["spec"]);
    fill(spec, "schedule", "");
    fill(spec, "concurrencyPolicy", "Allow");
    object::set_default(spec, &["suspend"], false);
    object::set_default(spec, &["successfulJobsHistoryLimit"], 3);
    object::set_default(spec, &["failedJobsHistoryLimit"], 1);
    have(object::map_mut(spec, &["jobTemplate"]), "metadata");
    default_pods(object::map_mut(spec, &["jobTemplate", "spec"]));
    have(job, "status");
}

fn cron_job_cells(job: &Object, now: i64) -> Vec<Value> {
    let spec = |field: &str| object::text(job, &["spec", field]);
    let pods = object::map(job, &["spec", "jobTemplate", "spec", "template", "spec"]);
    let [names, images] = columns::containers(pods);
    let suspended = match object::at(job, &["spec", "suspend"]).and_then(Value::as_bool) {
        None => "<unset>",
        Some(true) => "True",
        Some(false) => "False",
    };
    let last = match object::text(job, &["status", "lastScheduleTime"]) {
        "" => "<none>".to_owned(),
        time => since(time, now),
    };
    let selector =
        columns::selector(object::map(job, &["spec", "jobTemplate", "spec", "selector"]));
    vec![
        name(job),
        spec("schedule").into(),
        columns::or(spec("timeZone"), "<none>").into(),
        suspended.into(),
        object::list(job, &["status", "active"]).len().into(),
        last.into(),
        age(job, now),
        names,
        images,
        columns::or(&selector, "<none>").into(),
    ]
}

fn job_cells(job: &Object, now: i64) -> Vec<Value> {
    let [names, images] = columns::containers(object::map(job, &["spec", "template", "spec"]));
    let done = count(job, &["status", "succeeded"]);
    let parallelism = count(job, &["spec", "parallelism"]);
    let completions = match object::number(job, &["spec", "completions"]) {
        Some(wanted) => format!("{done}/{wanted}"),
        None if parallelism > 1 => format!("{done}/1 of {parallelism}"),
        None => format!("{done}/1"),
    };
    let time = |field: &str| seconds(object::text(job, &["status", field]));
    let took = time("startTime").map(|began| time("completionTime").unwrap_or(now) - began);
    let selector = columns::selector(object::map(job, &["spec", "selector"]));
    vec![
        name(job),
        progress(job).into(),
        completions.into(),
        took.map_or_else(String::new, human_duration).into(),
        age(job, now),
        names,
        images,
        columns::or(&selector, "<none>").into(),
    ]
}

/// How far a job is, in a word.
fn progress(job: &Object) -> &'static str {
    let is = |condition: &&str| job_status::has_condition(job, condition);
    let ended = ["Complete", "Failed"].into_iter().find(is);
    let under_way = ["Suspended", "FailureTarget", "SuccessCriteriaMet"].into_iter().find(is);
    match ended {
        Some(ended) => ended,
        None if object::is_deleting(job) => "Terminating",
        None => under_way.unwrap_or("Running"),
    }
}

/// The spec of a job is looked at when it is new or changed. `at` says where it is.
fn warnings(new: &Object, old: Option<&Object>, at: &[&str]) -> Vec<String> {
    /// From here on, upstream may lose count of failed indexes.
    const MANY: (i64, i64) = (100_000, 10_000);
    let mut found = match old {
        Some(old) if old.get("spec") == new.get("spec") => return Vec::new(),
        Some(_) => Vec::new(),
        None => name_warning(new, "Pod names and hostnames"),
    };
    let Some(spec) = object::map(new, at) else { return found };
    let number = |field: &str| object::number(spec, &[field]).unwrap_or(0);
    let is_indexed = object::text(spec, &["completionMode"]) == "Indexed";
    if is_indexed && number("completions") > MANY.0 && number("parallelism") > MANY.1 {
        let why = "In Indexed Jobs with a number of completions higher than 10^5 and a \
                   parallelism higher than 10^4, Kubernetes might not be able to track \
                   completedIndexes when a big number of indexes fail";
        found.push(format!("{}: {why}", at.join(".")));
    }
    if let Some(template) = object::map(spec, &["template"]) {
        found.extend(validation::warnings(template, &Path::new(at.join(".")).child("template")));
    }
    found
}
