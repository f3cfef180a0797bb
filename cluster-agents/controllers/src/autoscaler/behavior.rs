//! Keeps an autoscaler from flapping and from rushing: tolerance, stabilization windows and scaling policies.

use std::cmp::Ordering;
use std::ops::RangeInclusive;
use std::time::Duration;

use jiff::Timestamp;
use kstore_kubernetes_types::autoscaling::{AutoscalerSpec, ScalingRules};
use kstore_objects::schema::quantity::Quantity;

use super::{plus, replicas};

/// The longest period that the server allows a policy to have.
const PERIOD_MOST: Duration = Duration::from_secs(1800);

/// The reason and the message of a condition.
pub(super) type Why = (&'static str, &'static str);

const READY: Why = ("ReadyForNewScale", "recommended size matches current size");
const UP_STABILIZED: Why = (
    "ScaleUpStabilized",
    "recent recommendations were lower than current one, applying the lowest recent recommendation",
);
const DOWN_STABILIZED: Why = (
    "ScaleDownStabilized",
    "recent recommendations were higher than current one, applying the highest recent recommendation",
);
const WITHIN_RANGE: Why =
    ("DesiredWithinRange", "the desired count is within the acceptable range");
const TOO_MANY: Why =
    ("TooManyReplicas", "the desired replica count is more than the maximum replica count");
const TOO_FEW: Why =
    ("TooFewReplicas", "the desired replica count is less than the minimum replica count");
const UP_LIMIT: Why =
    ("ScaleUpLimit", "the desired replica count is increasing faster than the maximum scale rate");
const DOWN_LIMIT: Why = (
    "ScaleDownLimit",
    "the desired replica count is decreasing faster than the maximum scale rate",
);

/// The ratios of a metric to its target that change nothing.
pub(super) fn tolerated(spec: &AutoscalerSpec, default: f64) -> RangeInclusive<f64> {
    let of = |rules: &ScalingRules| {
        Some(Quantity::parse(&rules.tolerance.as_ref()?.0).ok()?.approximate())
    };
    let down = spec.behavior.as_ref().and_then(|it| of(&it.scale_down)).unwrap_or(default);
    let up = spec.behavior.as_ref().and_then(|it| of(&it.scale_up)).unwrap_or(default);
    1.0 - down..=1.0 + up
}

#[derive(Clone, Copy)]
enum Direction {
    Up,
    Down,
}

/// Numbers of replicas with their times.
#[derive(Default)]
struct Log(Vec<(Timestamp, i32)>);

impl Log {
    fn add(&mut self, number: i32, kept: Duration, now: Timestamp) {
        self.0.retain(|(time, _)| now < plus(*time, kept));
        self.0.push((now, number));
    }

    fn within(&self, window: Duration, now: Timestamp) -> impl Iterator<Item = i32> {
        self.0.iter().filter(move |(time, _)| now < plus(*time, window)).map(|(_, number)| *number)
    }
}

/// What an autoscaler has recently recommended and done.
#[derive(Default)]
pub(super) struct History {
    recommendations: Log,
    changes: Log,
}

impl History {
    /// Takes the replicas that are first seen for a recommendation, so that a restart does not cut a window short.
    pub(super) fn begin(&mut self, current: i32, now: Timestamp) {
        if self.recommendations.0.is_empty() {
            self.recommendations.0.push((now, current));
        }
    }

    pub(super) fn record_change(&mut self, change: i32, now: Timestamp) {
        self.changes.add(change, PERIOD_MOST, now);
    }

    /// Records a recommendation, and moves from `current` only as far as all recent ones agree.
    pub(super) fn stabilize(
        &mut self,
        spec: &AutoscalerSpec,
        default_window: Duration,
        current: i32,
        recommended: i32,
        now: Timestamp,
    ) -> (i32, Why) {
        let behavior = spec.behavior.as_ref();
        let up = behavior.and_then(|it| it.scale_up.stabilization_window_seconds);
        let down = behavior.and_then(|it| it.scale_down.stabilization_window_seconds);
        let (up, down) = (up.map_or(Duration::ZERO, seconds), down.map_or(default_window, seconds));
        let lowest = self.recommendations.within(up, now).fold(recommended, i32::min);
        let highest = self.recommendations.within(down, now).fold(recommended, i32::max);
        self.recommendations.add(recommended, up.max(down), now);
        let stable = if behavior.is_some() { current.clamp(lowest, highest) } else { highest };
        match stable.cmp(&recommended) {
            Ordering::Less => (stable, UP_STABILIZED),
            Ordering::Equal => (stable, READY),
            Ordering::Greater => (stable, DOWN_STABILIZED),
        }
    }

    /// Cuts `desired` down to the autoscaler's bounds and rates.
    pub(super) fn limit(
        &self,
        spec: &AutoscalerSpec,
        current: i32,
        desired: i32,
        now: Timestamp,
    ) -> (i32, Why) {
        let (lowest, highest) = match &spec.behavior {
            None => (0, current.saturating_mul(2).max(4)),
            Some(behavior) => (
                self.reach(&behavior.scale_down, Direction::Down, current, now),
                self.reach(&behavior.scale_up, Direction::Up, current, now),
            ),
        };
        let (min, max) = (spec.min_replicas.unwrap_or(1), spec.max_replicas);
        if desired > highest.min(max) {
            if highest < max { (highest, UP_LIMIT) } else { (max, TOO_MANY) }
        } else if desired < lowest.max(min) {
            if lowest > min { (lowest, DOWN_LIMIT) } else { (min, TOO_FEW) }
        } else {
            (desired, WITHIN_RANGE)
        }
    }

    /// How far the policies of one direction allow to go now.
    fn reach(
        &self,
        rules: &ScalingRules,
        direction: Direction,
        current: i32,
        now: Timestamp,
    ) -> i32 {
        let reaches = rules.policies.iter().map(|policy| {
            let changes = self.changes.within(seconds(policy.period_seconds), now);
            let at_start = f64::from(current) - changes.map(f64::from).sum::<f64>();
            let moved = |by: f64| match policy.type_.as_str() {
                "Percent" => at_start * (1.0 + by / 100.0),
                _ => at_start + by,
            };
            match direction {
                Direction::Up => replicas(moved(f64::from(policy.value)).ceil()).max(current),
                Direction::Down => replicas(moved(-f64::from(policy.value))).min(current),
            }
        });
        let selected = match rules.select_policy.as_deref() {
            Some("Disabled") => None,
            Some("Min") => reaches.min_by_key(|reach| reach.abs_diff(current)),
            _ => reaches.max_by_key(|reach| reach.abs_diff(current)),
        };
        selected.unwrap_or(current)
    }
}

fn seconds(count: i32) -> Duration {
    Duration::from_secs(u64::try_from(count).unwrap_or(0))
}
