//! Scheduling: a pod is bound once, to a node with room for it, and preempted only for a more important one.

use serde_json::Value;

use super::{Check, History, Write};
use crate::objects::{Object, Objects, text};
use crate::process::Role;
use crate::workload::HIGHEST_PRIORITY;

pub(super) struct Placement;

impl Check for Placement {
    fn check(&mut self, write: &Write<'_>, history: &History) {
        let pod = write.object;
        if pod.kind() != "Pod" {
            return;
        }
        if let Some(node) = write.before.and_then(Object::node) {
            let stays = pod.node() == Some(node) && !write.origin.path.ends_with("/binding");
            write.require(
                "a pod is bound once",
                stays,
                format_args!("{pod} was on {node} already"),
            );
        } else if let Some(node) = pod.node().and_then(|name| write.objects.named("Node", "", name))
        {
            check_capacity(write, node, history);
        }
        if write.is_by(Role::Scheduler) && write.deletes() {
            write.require(
                "only lower priorities are preempted",
                pod.number("spec.priority") < HIGHEST_PRIORITY,
                format_args!("{pod} has the highest"),
            );
        }
    }
}

/// A lost answer is no excuse, as it would be for upstream: our scheduler keeps the room of such a binding.
fn check_capacity(write: &Write<'_>, node: &Object, history: &History) {
    let pod = write.object;
    let excess = (-free_cpu(node, write.objects)).min(requested_cpu(pod));
    let blind = pods_on(node, write.objects)
        .filter(|pod| history.was_written_by_deposed(pod, Role::Scheduler));
    write.limit(
        "no node is above its capacity",
        excess,
        blind.map(requested_cpu).sum(),
        format_args!("{node} lacks {excess}m of CPU for {pod}"),
    );
}

fn pods_on<'a>(node: &'a Object, objects: &'a Objects) -> impl Iterator<Item = &'a Object> {
    objects.of_kind("Pod").filter(|pod| pod.node() == Some(node.name()) && !pod.has_ended())
}

fn free_cpu(node: &Object, objects: &Objects) -> i64 {
    millis(node.at("status.allocatable.cpu"))
        - pods_on(node, objects).map(requested_cpu).sum::<i64>()
}

/// Whether a pod has room on a node, if need be by preemption.
pub(super) fn fits(pod: &Object, node: &Object, objects: &Objects) -> bool {
    let priority = |pod: &Object| pod.number("spec.priority");
    let victims = pods_on(node, objects).filter(|other| priority(other) < priority(pod));
    let room = free_cpu(node, objects) + victims.map(requested_cpu).sum::<i64>();
    requested_cpu(pod) <= room && node.at("spec.unschedulable") != true
}

fn requested_cpu(pod: &Object) -> i64 {
    millis(&pod.at("spec.containers")[0]["resources"]["requests"]["cpu"])
}

fn millis(quantity: &Value) -> i64 {
    let quantity = text(quantity);
    let (digits, unit) = quantity.strip_suffix('m').map_or((quantity, 1000), |digits| (digits, 1));
    digits.parse().map_or(0, |number: i64| number * unit)
}
