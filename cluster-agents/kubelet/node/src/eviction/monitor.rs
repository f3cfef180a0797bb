//! Follows the signals over time: which thresholds are crossed since when, and which conditions hold. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Pressure, Signal};
use crate::NodeOptions;
use crate::stats::NodeStats;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Severity {
    Hard,
    Soft,
}

/// A threshold that calls for an eviction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Shortage {
    pub signal: Signal,
    pub severity: Severity,
    pub threshold: u64,
    pub available: u64,
}

/// Times count from any fixed origin.
#[derive(Debug, Default)]
pub(super) struct Monitor {
    crossed_since: BTreeMap<(Signal, Severity), Duration>,
    /// These last until the minimum reclaim is free, too.
    shortages: Vec<Shortage>,
    pressure_seen: BTreeMap<Pressure, Duration>,
}

impl Monitor {
    /// Takes new figures, and returns the most urgent shortage.
    pub(super) fn observe(
        &mut self,
        options: &NodeOptions,
        node: &NodeStats,
        now: Duration,
    ) -> Option<Shortage> {
        let crossed_before = std::mem::take(&mut self.crossed_since);
        let short_before = std::mem::take(&mut self.shortages);
        self.pressure_seen
            .retain(|_, seen| now - *seen < options.eviction_pressure_transition_period);
        let hard = options.eviction_hard.iter().map(|entry| (Severity::Hard, entry));
        let soft = options.eviction_soft.iter().map(|entry| (Severity::Soft, entry));
        for (severity, (&signal, threshold)) in hard.chain(soft) {
            let Some((available, capacity)) = signal.observe(node) else { continue };
            let (key, threshold) = ((signal, severity), threshold.of(capacity));
            let was_short = short_before.iter().any(|it| (it.signal, it.severity) == key);
            let reclaim = options.eviction_minimum_reclaim.get(&signal).filter(|_| was_short);
            if available >= threshold.saturating_add(reclaim.map_or(0, |it| it.of(capacity))) {
                continue;
            }
            let since = crossed_before.get(&key).copied().unwrap_or(now);
            self.crossed_since.insert(key, since);
            self.pressure_seen.insert(signal.pressure(), now);
            let grace = options.eviction_soft_grace_period.get(&signal);
            if severity == Severity::Hard || grace.is_some_and(|grace| now - since >= *grace) {
                self.shortages.push(Shortage { signal, severity, threshold, available });
            }
        }
        self.shortages.iter().min().copied()
    }

    pub(super) fn pressure(&self) -> BTreeSet<Pressure> {
        self.pressure_seen.keys().copied().collect()
    }
}
