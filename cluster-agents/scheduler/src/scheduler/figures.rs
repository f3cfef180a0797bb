//! The scheduler's own metrics, under upstream's names.

use std::collections::BTreeMap;

use kstore_agent_machinery::metrics::{Metrics, Number};

use crate::attempt::Verdict;
use crate::profile::Framework;

pub(super) struct Figures {
    /// For each profile: scheduled, unschedulable, error.
    attempts: BTreeMap<String, [Number; 3]>,
    pub(super) active: Number,
    pub(super) unschedulable: Number,
}

impl Figures {
    pub(super) fn new(metrics: &Metrics, framework: &Framework) -> Self {
        let attempts = framework.profiles.keys().map(|profile| {
            let counters = ["scheduled", "unschedulable", "error"].map(|result| {
                let labels = [("profile", profile.as_str()), ("result", result)];
                metrics.number("scheduler_schedule_attempts_total", &labels)
            });
            (profile.clone(), counters)
        });
        let [active, unschedulable] = ["active", "unschedulable"]
            .map(|queue| metrics.number("scheduler_pending_pods", &[("queue", queue)]));
        Self { attempts: attempts.collect(), active, unschedulable }
    }

    pub(super) fn count(&self, profile: &str, verdict: &Verdict) {
        let Some([scheduled, unschedulable, error]) = self.attempts.get(profile) else { return };
        match verdict {
            Verdict::Node(_) => scheduled.increment(),
            Verdict::Unschedulable(_) => unschedulable.increment(),
            Verdict::Error(_) => error.increment(),
            Verdict::Consult(_) => {}
        }
    }
}
