//! The end state: what must be true of each object some time after the last fault. No fault excuses anything here.

use super::placement::fits;
use crate::objects::{Object, Objects, count, list, text};

/// What is wrong, as the rest of a sentence about the object.
type Verdict = Result<(), String>;

pub(super) fn check(object: &Object, objects: &Objects) -> Verdict {
    require(!object.is_deleting(), "is still being deleted")?;
    require(
        object.owner().is_none() || objects.owner_of(object).is_some(),
        "has outlived its owner",
    )?;
    let namespace = object.namespace();
    require(
        namespace.is_empty() || objects.named("Namespace", "", namespace).is_some(),
        "has outlived its namespace",
    )?;
    match object.kind() {
        "Pod" => pod(object, objects),
        "Node" => node(object),
        "Deployment" | "ReplicaSet" | "StatefulSet" => replicated(object, objects),
        "DaemonSet" => daemon_set(object, objects),
        "Job" => job(object, objects),
        "PodDisruptionBudget" => budget(object, objects),
        "Service" if !object.at("spec.selector").is_null() => service(object, objects),
        "Namespace" => require(
            objects.named("ServiceAccount", object.name(), "default").is_some(),
            "has no service account",
        ),
        _ => Ok(()),
    }
}

fn require(holds: bool, otherwise: &str) -> Verdict {
    if holds { Ok(()) } else { Err(otherwise.to_owned()) }
}

fn require_number(object: &Object, path: &str, truth: i64) -> Verdict {
    let said = object.number(path);
    require(said == truth, &format!("has {path} {said}, but there are {truth}"))
}

fn pod(pod: &Object, objects: &Objects) -> Verdict {
    let Some(node) = pod.node() else {
        let has_room = objects.of_kind("Node").any(|node| fits(pod, node, objects));
        return require(!has_room, "is not scheduled although a node has room");
    };
    require(objects.named("Node", "", node).is_some(), "has outlived its node")?;
    if pod.has_ended() {
        return require(
            pod.list("metadata.finalizers").is_empty(),
            "has ended and keeps a finalizer",
        );
    }
    require(pod.condition("PodScheduled").is_some(), "has a node but says that it has none")?;
    require(pod.is_ready(), "is not ready")
}

fn node(node: &Object) -> Verdict {
    require(node.is_ready(), "is not ready")?;
    let cordons = usize::from(node.at("spec.unschedulable") == true);
    require(node.list("spec.taints").len() == cordons, "has the wrong taints")
}

fn active_pods<'a>(owner: &Object, objects: &'a Objects) -> Vec<&'a Object> {
    objects.pods_of(owner).into_iter().filter(|pod| pod.is_active()).collect()
}

/// A workload cannot go on while the cluster is full. That it is full is checked with the pod.
fn waits_for_room(pods: &[&Object]) -> bool {
    pods.iter().any(|pod| pod.node().is_none())
}

fn require_rolled_out(owner: &Object, pods: &[&Object]) -> Verdict {
    require_number(owner, "status.observedGeneration", owner.number("metadata.generation"))?;
    let image = &owner.at("spec.template.spec.containers")[0]["image"];
    require(
        pods.iter().all(|pod| pod.at("spec.containers")[0]["image"] == *image),
        "has pods of an old template",
    )
}

fn replicated(owner: &Object, objects: &Objects) -> Verdict {
    let pods = active_pods(owner, objects);
    require_number(owner, "status.readyReplicas", count(pods.iter().filter(|pod| pod.is_ready())))?;
    if waits_for_room(&pods) && owner.kind() != "ReplicaSet" {
        return Ok(());
    }
    require_number(owner, "spec.replicas", count(&pods))?;
    require_number(owner, "status.replicas", count(&pods))?;
    require_number(owner, "status.availableReplicas", owner.number("status.readyReplicas"))?;
    require_rolled_out(owner, &pods)
}

fn daemon_set(set: &Object, objects: &Objects) -> Verdict {
    let mut pods = active_pods(set, objects);
    let covered = sorted(pods.iter().map(|pod| pod.node().unwrap_or_default()));
    require(
        covered == sorted(objects.of_kind("Node").map(Object::name)),
        &format!("has pods on {covered:?}"),
    )?;
    require_number(set, "status.numberReady", count(&pods))?;
    // As on upstream, an orphan of an earlier set counts as updated if its template generation happens to be this one's.
    let generation = &set.at("metadata.annotations")["deprecated.daemonset.template.generation"];
    pods.retain(|pod| {
        pod.created > set.created || pod.at("metadata.labels.pod-template-generation") != generation
    });
    require_rolled_out(set, &pods)
}

fn job(job: &Object, objects: &Objects) -> Verdict {
    let is_finished = job.condition("Complete").or(job.condition("Failed")).is_some();
    require(is_finished || waits_for_room(&active_pods(job, objects)), "has not finished")
}

fn budget(budget: &Object, objects: &Objects) -> Verdict {
    let ready = count(objects.ready_pods_selected_by(budget));
    require_number(budget, "status.currentHealthy", ready)?;
    require_number(
        budget,
        "status.disruptionsAllowed",
        (ready - budget.number("spec.minAvailable")).max(0),
    )
}

fn service(service: &Object, objects: &Objects) -> Verdict {
    let ready = sorted(objects.ready_pods_selected_by(service).into_iter().map(Object::uid));
    let slices = objects.owned_by(service, "EndpointSlice");
    let endpoints = slices.iter().flat_map(|slice| slice.list("endpoints"));
    let in_slices = sorted(endpoints.map(|endpoint| text(&endpoint["targetRef"]["uid"])));
    require(in_slices == ready, "has EndpointSlices that differ from its ready pods")?;
    let endpoints = objects
        .named("Endpoints", service.namespace(), service.name())
        .ok_or("has no Endpoints")?;
    let addresses = endpoints.list("subsets").iter().flat_map(|subset| list(&subset["addresses"]));
    let in_endpoints = sorted(addresses.map(|address| text(&address["targetRef"]["uid"])));
    require(in_endpoints == ready, "has Endpoints that differ from its ready pods")
}

fn sorted<'a>(names: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut names: Vec<&str> = names.collect();
    names.sort_unstable();
    names
}
