//! Which pods belong to a job, and the removal of the tracking finalizer from pods that no job will count.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Part, Step, Task};
use kstore_agent_machinery::objects::labels::{self, Labels};
use kstore_agent_machinery::objects::{adoption, lookup};
use kstore_agent_machinery::rest::{self, Failure, FailureKind};
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched, controller_reference};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::batch::Job;
use kstore_kubernetes_types::core::Pod;
use serde_json::{Value, json};

use super::census::Census;
use super::{FINALIZER, is_managed_here};
use crate::batch::{JobReference, final_condition};
use crate::query;

pub(super) static JOBS_BY_SELECTOR: Index<Job> = Index {
    name: "jobs by selector",
    kind: Kind::Job,
    entries: |job| lookup::selector_entries(job.namespace(), match_labels(job)),
};

fn match_labels(job: &Job) -> Option<&Labels> {
    job.spec.selector.as_ref()?.match_labels.as_ref()
}

fn selects(job: &Job, pod: &Pod) -> bool {
    let selector = job.spec.selector.as_ref();
    selector.is_some_and(|selector| labels::select(selector, pod.metadata.labels.as_ref()))
}

fn owning_job(pod: &Pod) -> Option<JobReference<'_>> {
    let owner = pod.controller().filter(|it| it.kind == "Job" && it.api_version == "batch/v1")?;
    Some(JobReference { key: Key::new(pod.namespace(), &owner.name), uid: &owner.uid })
}

/// Names the job that owns a pod, or those that could adopt it.
pub(super) fn concerned_jobs(world: &World, pod: &Pod, out: &mut Keys) {
    out.extend(owning_job(pod).map(|job| job.key));
    if pod.controller().is_none() {
        let jobs = world.may_select(&JOBS_BY_SELECTOR, &pod.metadata);
        out.extend(jobs.filter(|job| selects(job, pod)).map(|job| job.key()));
    }
}

/// Adopts the orphans that a job selects, and gives up the pods that it no longer selects.
pub(super) fn claim(world: &World, job: &Job) -> Vec<Step> {
    let mut steps = adoption::claim(job, world.tables.pods.owned_by(job), |pod| selects(job, pod));
    let adoptions: Vec<Action> = world
        .pods_labelled(job.namespace(), match_labels(job))
        .filter(|pod| pod.controller().is_none() && !pod.is_deleting() && selects(job, pod))
        .map(|pod| adopt(job, pod))
        .collect();
    if !adoptions.is_empty() && !job.is_deleting() {
        steps.extend([Action::require_alive(job).into(), Step::Each(adoptions)]);
    }
    steps
}

/// The owner and the finalizer are added in one write: a pod with only one of them would never be counted.
fn adopt(job: &Job, pod: &Pod) -> Action {
    let metadata = json!({
        "resourceVersion": pod.metadata.resource_version,
        "ownerReferences": [controller_reference(job)],
        "finalizers": [FINALIZER],
    });
    patch_metadata(pod, &metadata)
}

pub(super) fn remove_finalizer(pod: &Pod) -> Action {
    patch_metadata(pod, &without_finalizer())
}

fn without_finalizer() -> Value {
    json!({"$deleteFromPrimitiveList/finalizers": [FINALIZER]})
}

fn patch_metadata(pod: &Pod, metadata: &Value) -> Action {
    Action::patch(pod, Part::Whole, json!({"metadata": metadata})).ignoring(FailureKind::NotFound)
}

/// The reply of [`require_all_pods_cached`].
pub(super) struct AllPodsCached;

/// Fails if the server has a pod of the job that the census lacks.
pub(super) fn require_all_pods_cached(census: &Census<'_>) -> Action {
    let job = census.job;
    let selector = query::selector(job.spec.selector.as_ref()).unwrap_or_default();
    let path = format!("{}?labelSelector={selector}", Pod::resource().path(job.namespace()));
    let cached: BTreeSet<String> = census.pods.iter().map(|it| it.pod.uid().to_owned()).collect();
    let input = (path, job.uid().to_owned(), Arc::new(cached));
    Action::Run(Task::new("list pods", input, |client, (path, job, cached)| async move {
        let pods: Vec<Pod> = rest::list(&client, &path).await?;
        match pods.iter().find(|pod| pod.is_controlled_by(&job) && !cached.contains(pod.uid())) {
            Some(pod) => Err(Failure::conflict(format!("{} is not in the cache yet", pod.name()))),
            None => Ok(AllPodsCached),
        }
    }))
}

/// Removes the finalizer from pods that have no owner, or whose job is gone or finished.
pub(super) fn orphan_controller() -> Controller {
    Controller::new("job_orphan_pod", orphan_keys, decide_orphan).watching(&[Kind::Job, Kind::Pod])
}

fn orphan_keys(world: &World, change: &Change, out: &mut Keys) {
    let has_ended = |job: &Job| {
        matches!(change, Change::Object { new: None, .. }) || final_condition(job).is_some()
    };
    let tracked = |pod: &Arc<Pod>| pod.has_finalizer(FINALIZER).then(|| pod.key());
    match change.either() {
        Some(Object::Pod(pod)) => out.extend(tracked(pod)),
        Some(Object::Job(job)) if has_ended(job) => {
            out.extend(world.tables.pods.owned_by(&**job).filter_map(tracked));
        }
        _ => {}
    }
}

fn decide_orphan(world: &World, key: &Key, _: Timestamp) -> Decision {
    let Some(pod) = world.tables.pods.find(key).filter(|pod| pod.has_finalizer(FINALIZER)) else {
        return Decision::nothing();
    };
    let mut actions = Vec::new();
    if pod.controller().is_some() {
        let Some(owner) = owning_job(pod) else { return Decision::nothing() };
        match owner.resolve(world) {
            None => actions.push(owner.require_gone()),
            Some(job) if is_managed_here(job) && final_condition(job).is_some() => {}
            Some(_) => return Decision::nothing(),
        }
    }
    let mut metadata = without_finalizer();
    // A job may have adopted the pod in the meantime.
    metadata["resourceVersion"] = json!(pod.metadata.resource_version);
    actions.push(patch_metadata(pod, &metadata));
    Decision::all(actions)
}
