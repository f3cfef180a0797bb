//! Evictions: none leaves fewer ready pods than a budget asks for.
//!
//! Pods that were lately lost in another way are excused: the budget's status may still count them.

use super::{Check, History, Write};
use crate::objects::{Object, count};

pub(super) struct Budgets;

impl Check for Budgets {
    fn check(&mut self, write: &Write<'_>, history: &History) {
        let pod = write.object;
        if !write.is_eviction() || !write.ends(Object::is_ready) {
            return;
        }
        let budget = write.objects.named("PodDisruptionBudget", pod.namespace(), pod.app());
        let Some(budget) = budget.filter(|budget| budget.created < write.origin.sent) else {
            return;
        };
        let ready = count(write.objects.ready_pods_selected_by(budget));
        let least = budget.number("spec.minAvailable");
        write.limit(
            "no eviction breaks a budget",
            least - ready,
            count(history.losses_beside(pod).filter(|loss| !loss.is_eviction)),
            format_args!("without {pod} there are {ready} ready pods, not {least}"),
        );
    }
}
