//! Resizing in place, as far as it is a question of room. A worker only ever sees resources that are allocated.
//!
//! Allocations are not stored: a restarted kubelet reads them from the pod's status and decides the rest again.

use kstore_agent_machinery::objects::quantity::Amounts;
use kstore_kubernetes_types::core::{Pod, ResourceRequirements};
use serde_json::{Map, Value, json};

use super::admission::{Shortage, shortage};
use crate::checkpoints::Verdict;
use crate::context::Context;
use crate::pods::Assignment;
use crate::spec::Spec;
use crate::status::container_statuses;

/// Why the resources of `wanted` cannot be allocated now, if so.
pub(super) fn decide(
    context: &Context,
    present: &Assignment,
    wanted: &Spec,
    allocatable: &Amounts,
) -> Option<Box<Verdict>> {
    if wanted.sizes() == present.spec.sizes() {
        return None;
    }
    let events = context.events(wanted);
    let verdict = if let Some(Shortage { resource, requested, capacity, .. }) =
        shortage(&wanted.pod, allocatable, &[])
    {
        Verdict::new(
            "Infeasible",
            format!(
                "Node didn't have enough capacity: {resource}, requested: {requested}, capacity: {capacity}"
            ),
        )
    } else if let Some(shortage) = shortage(&wanted.pod, allocatable, &context.pods.active()) {
        Verdict::new("Deferred", shortage.to_string())
    } else {
        events.normal("ResizeStarted", message("started", wanted, None));
        context.pods.freed.notify_one();
        return None;
    };
    if present.pending_resize.as_ref().is_none_or(|before| before.reason != verdict.reason) {
        let text = message(&verdict.reason, wanted, Some(&verdict.message));
        events.warning(&format!("Resize{}", verdict.reason), text);
    }
    Some(verdict.into())
}

/// The pod with the resources that its status reports.
pub(super) fn as_reported(pod: &Pod) -> Pod {
    let Some(status) = &pod.status else { return pod.clone() };
    let of_pod = pod.spec.as_ref().and_then(|spec| spec.resources.as_ref());
    replace(pod, of_pod.map(|wanted| status.resources.as_ref().unwrap_or(wanted)), &|name| {
        container_statuses(status).find(|one| one.name == name)?.resources.clone()
    })
}

/// The pod with the resources that are allocated to it.
pub(super) fn without_resize(pod: &Pod, allocated: &Spec) -> Pod {
    replace(pod, allocated.base().resources.as_ref(), &|name| {
        Some(allocated.container(name)?.base.resources.clone().unwrap_or_default())
    })
}

fn replace(
    pod: &Pod,
    of_pod: Option<&ResourceRequirements>,
    of_container: &dyn Fn(&str) -> Option<ResourceRequirements>,
) -> Pod {
    let mut pod = pod.clone();
    let spec = pod.spec.get_or_insert_default();
    spec.resources = of_pod.cloned();
    for container in spec.init_containers.iter_mut().flatten().chain(&mut spec.containers) {
        container.resources = of_container(&container.name).or(container.resources.take());
    }
    pod
}

/// The text of an event about a resize.
pub(crate) fn message(what: &str, spec: &Spec, error: Option<&str>) -> String {
    let base = spec.base();
    let mut summary = Map::new();
    for (name, list) in
        [("initContainers", base.init_containers.as_ref()), ("containers", Some(&base.containers))]
    {
        let Some(list) = list else { continue };
        let entries = list.iter().map(|one| json!({"name": one.name, "resources": one.resources}));
        summary.insert(name.to_owned(), entries.collect());
    }
    summary.insert("generation".to_owned(), spec.pod.metadata.generation.into());
    summary.extend(error.map(|error| ("error".to_owned(), error.into())));
    format!("Pod resize {what}: {}", Value::from(summary))
}
