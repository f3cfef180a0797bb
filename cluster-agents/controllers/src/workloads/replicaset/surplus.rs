//! Which pods are deleted when a set has too many.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::core::Pod;

use super::kinds::Replicated;

const DELETION_COST: &str = "controller.kubernetes.io/pod-deletion-cost";

/// Compared field by field; the least useful pod is deleted first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Usefulness<'a> {
    is_scheduled: bool,
    phase: Option<usize>,
    is_ready: bool,
    deletion_cost: i32,
    relatives_on_node: Reverse<Option<usize>>,
    ready_for: Option<u32>,
    restarts: Reverse<(i32, i32)>,
    age: Option<u32>,
    uid: &'a str,
}

pub(super) fn deletion_order<'a, S: Replicated>(
    world: &World,
    set: &S,
    active: &[&'a Pod],
    now: Timestamp,
) -> Vec<&'a Pod> {
    let relatives = relatives_by_node(world, set);
    // Ages count by their logarithm, so that pods of about the same age go in the random order of their uids.
    let age = |since: Option<Timestamp>| now.duration_since(since?).as_nanos().checked_ilog2();
    let mut order = active.to_vec();
    order.sort_by_cached_key(|&pod| Usefulness {
        is_scheduled: pods::node(pod).is_some(),
        phase: ["Unknown", "Running"].iter().position(|phase| *phase == pods::phase(pod)),
        is_ready: pods::is_ready(pod),
        deletion_cost: pod
            .annotation(DELETION_COST)
            .and_then(|cost| cost.parse().ok())
            .unwrap_or(0),
        relatives_on_node: Reverse(relatives.get(&pods::node(pod)).copied()),
        ready_for: age(pods::ready_since(pod)),
        restarts: Reverse(restarts(pod)),
        age: age(pods::created(pod)),
        uid: pod.uid(),
    });
    order
}

/// For each node, the active pods of all sets that have the same controller as this one.
fn relatives_by_node<'a, S: Replicated>(
    world: &'a World,
    set: &S,
) -> BTreeMap<Option<&'a str>, usize> {
    let mut counts = BTreeMap::new();
    let Some(owner) = set.controller() else { return counts };
    for sibling in S::table(world).controlled(set.namespace(), &owner.uid) {
        for pod in world.tables.pods.owned_by(&**sibling).filter(|pod| pods::is_active(pod)) {
            *counts.entry(pods::node(pod)).or_default() += 1;
        }
    }
    counts
}

/// The most restarts of a container, and of a sidecar.
fn restarts(pod: &Pod) -> (i32, i32) {
    let (Some(spec), Some(status)) = (&pod.spec, &pod.status) else { return (0, 0) };
    let sidecars = spec.init_containers.iter().flatten().filter(|init| pods::is_sidecar(init));
    let names: BTreeSet<&String> = sidecars.map(|sidecar| &sidecar.name).collect();
    let sidecars =
        status.init_container_statuses.iter().flatten().filter(|init| names.contains(&init.name));
    let containers = status.container_statuses.iter().flatten();
    (
        containers.map(|status| status.restart_count).max().unwrap_or(0),
        sidecars.map(|status| status.restart_count).max().unwrap_or(0),
    )
}
