//! New pods: no controller makes more than were asked for, and a StatefulSet makes them in order.

use super::{Check, History, Write};
use crate::objects::{Object, count};

pub(super) struct Replicas;

impl Check for Replicas {
    fn check(&mut self, write: &Write<'_>, history: &History) {
        let pod = write.object;
        if pod.kind() != "Pod" || write.before.is_some() {
            return;
        }
        let Some(owner) = write.objects.owner_of(pod) else { return };
        let mut active = write.objects.owned_by(owner, "Pod");
        active.retain(|pod| pod.is_active());
        let (invariant, most) = match owner.kind() {
            "StatefulSet" => return check_order(write, owner, history),
            "Job" => ("a job keeps to its parallelism", owner.number("spec.parallelism")),
            "DaemonSet" => {
                active.retain(|other| other.at("spec.affinity") == pod.at("spec.affinity"));
                ("a DaemonSet has one pod for a node", 1)
            }
            _ => ("a ReplicaSet keeps to its replicas", history.most_replicas(owner)),
        };
        let active = count(active);
        write.limit(
            invariant,
            active - most,
            history.blind_writes_below(owner),
            format_args!("{owner} has {active} active pods, not {most}"),
        );
    }
}

/// A predecessor that has only just stopped being ready is excused: the controller may not know yet.
fn check_order(write: &Write<'_>, set: &Object, history: &History) {
    if set.text("spec.podManagementPolicy") != "OrderedReady" {
        return;
    }
    let pod = write.object;
    let ordinal = pod.name().rsplit('-').next().and_then(|digits| digits.parse().ok()).unwrap_or(0);
    let unready: Vec<String> = (0..ordinal)
        .map(|lower: u32| format!("{}-{lower}", set.name()))
        .filter(|name| {
            !write.objects.named("Pod", pod.namespace(), name).is_some_and(Object::is_ready)
        })
        .collect();
    let just_lost = |name: &&String| history.losses_beside(pod).any(|loss| loss.name == **name);
    write.limit(
        "a StatefulSet starts its pods in order",
        count(&unready),
        count(unready.iter().filter(just_lost)),
        format_args!("{pod} did not wait for {}", unready.join(", ")),
    );
}
