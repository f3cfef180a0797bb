//! New pods of a job, and the annotations in which they carry their index and its failures.

use kstore_agent_machinery::objects::adoption;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::batch::Job;
use kstore_kubernetes_types::core::{Container, Pod};
use kstore_kubernetes_types::json::parse;
use serde_json::json;

use super::FINALIZER;
use super::failure_policy::Consequence;

pub(super) const COMPLETION_INDEX: &str = "batch.kubernetes.io/job-completion-index";
const FAILURE_COUNT: &str = "batch.kubernetes.io/job-index-failure-count";
const IGNORED_FAILURE_COUNT: &str = "batch.kubernetes.io/job-index-ignored-failure-count";
const INDEX_VARIABLE: &str = "JOB_COMPLETION_INDEX";

/// The server cuts a longer `generateName` off.
const PREFIX_MOST: usize = 58;

/// How often an index has failed.
#[derive(Clone, Copy, Default)]
pub(super) struct IndexFailures {
    pub(super) counted: i32,
    ignored: i32,
}

impl IndexFailures {
    /// The failures of the pods that this one replaces.
    pub(super) fn before(pod: &Pod) -> Self {
        let read = |key| pod.annotation(key).and_then(|text| text.parse().ok()).unwrap_or(0).max(0);
        Self { counted: read(FAILURE_COUNT), ignored: read(IGNORED_FAILURE_COUNT) }
    }

    fn including(job: &Job, failed: &Pod) -> Self {
        let Self { counted, ignored } = Self::before(failed);
        match Consequence::of(job, failed) {
            Consequence::Ignore => Self { counted, ignored: ignored.saturating_add(1) },
            _ => Self { counted: counted.saturating_add(1), ignored },
        }
    }

    pub(super) fn total(self) -> i32 {
        self.counted.saturating_add(self.ignored)
    }
}

pub(super) fn pod(job: &Job) -> Pod {
    let mut pod = adoption::pod_from_template(job, &job.spec.template);
    if !pod.has_finalizer(FINALIZER) {
        pod.metadata.finalizers.get_or_insert_default().push(FINALIZER.to_owned());
    }
    pod
}

pub(super) fn indexed_pod(job: &Job, index: i32, replaced: Option<&Pod>) -> Pod {
    let mut pod = pod(job);
    let meta = &mut pod.metadata;
    let suffix = format!("-{index}-");
    meta.generate_name = Some(format!("{:.*}{suffix}", PREFIX_MOST - suffix.len(), job.name()));
    meta.labels.get_or_insert_default().insert(COMPLETION_INDEX.to_owned(), index.to_string());

    let annotations = meta.annotations.get_or_insert_default();
    annotations.insert(COMPLETION_INDEX.to_owned(), index.to_string());
    if job.spec.backoff_limit_per_index.is_some() {
        let failures = replaced.map(|pod| IndexFailures::including(job, pod)).unwrap_or_default();
        annotations.insert(FAILURE_COUNT.to_owned(), failures.counted.to_string());
        if failures.ignored > 0 {
            annotations.insert(IGNORED_FAILURE_COUNT.to_owned(), failures.ignored.to_string());
        }
    }

    let spec = pod.spec.get_or_insert_default();
    spec.hostname = Some(format!("{}-{index}", job.name()));
    for container in spec.init_containers.iter_mut().flatten().chain(&mut spec.containers) {
        add_index_variable(container);
    }
    pod
}

/// Goes through JSON: `Container` leaves `env` as text, which keeps all cached pods small.
fn add_index_variable(container: &mut Container) {
    let mut tree = json!(container);
    let mut variables = tree["env"].as_array().cloned().unwrap_or_default();
    if variables.iter().any(|variable| variable["name"] == INDEX_VARIABLE) {
        return;
    }
    let label = json!({"fieldPath": format!("metadata.labels['{COMPLETION_INDEX}']")});
    variables.push(json!({"name": INDEX_VARIABLE, "valueFrom": {"fieldRef": label}}));
    tree["env"] = variables.into();
    *container = parse(&tree.to_string()).expect("only `env` differs from a container");
}
