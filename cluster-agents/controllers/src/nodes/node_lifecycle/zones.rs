//! Counts the ready nodes of each zone, and limits how fast the others get their NoExecute taint.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::core::Node;

use super::NodeLifecycleOptions;
use crate::nodes::{after, readiness};

#[derive(Default)]
pub(super) struct Zones {
    by_name: BTreeMap<[String; 2], Zone>,
    total: Counts,
}

#[derive(Default)]
struct Zone {
    counts: Counts,
    last_eviction: Option<Timestamp>,
}

#[derive(Default, PartialEq, Eq)]
struct Counts {
    ready: u32,
    not_ready: u32,
    excluded: u32,
}

impl Counts {
    fn of(&mut self, node: &Node) -> &mut u32 {
        match readiness(node) {
            _ if node.label("node.kubernetes.io/exclude-disruption").is_some() => {
                &mut self.excluded
            }
            Some("True") => &mut self.ready,
            _ => &mut self.not_ready,
        }
    }

    /// Nodes per second. A zone without any ready node is evacuated at the normal rate.
    fn eviction_rate(&self, options: &NodeLifecycleOptions) -> f64 {
        let size = self.ready + self.not_ready;
        let share = f64::from(self.not_ready) / f64::from(size);
        if self.ready == 0 || self.not_ready <= 2 || share < options.unhealthy_zone_threshold {
            options.eviction_rate
        } else if size > options.large_cluster_size {
            options.secondary_eviction_rate
        } else {
            0.0
        }
    }
}

fn zone_name(node: &Node) -> [String; 2] {
    ["region", "zone"].map(|level| {
        let beta = node.label(&format!("failure-domain.beta.kubernetes.io/{level}"));
        let label = beta.or_else(|| node.label(&format!("topology.kubernetes.io/{level}")));
        label.unwrap_or_default().to_owned()
    })
}

impl Zones {
    fn zone(&mut self, node: &Node) -> &mut Zone {
        self.by_name.entry(zone_name(node)).or_default()
    }

    pub(super) fn add(&mut self, node: &Node) {
        *self.total.of(node) += 1;
        *self.zone(node).counts.of(node) += 1;
    }

    pub(super) fn remove(&mut self, node: &Node) {
        *self.total.of(node) -= 1;
        let counts = &mut self.zone(node).counts;
        *counts.of(node) -= 1;
        if *counts == Counts::default() {
            self.by_name.remove(&zone_name(node));
        }
    }

    /// No node at all is ready. The control plane is then the likely cause, and nothing is evicted.
    pub(super) const fn are_fully_disrupted(&self) -> bool {
        self.total.ready == 0 && self.total.not_ready > 0
    }

    /// Makes the zone of a node wait a whole interval from now, so that its nodes have time to return after a disruption.
    pub(super) fn postpone(&mut self, node: &Node, now: Timestamp) {
        self.zone(node).last_eviction = Some(now);
    }

    /// Takes the zone's next turn for this node, if that turn has come.
    pub(super) fn admit(
        &mut self,
        node: &Node,
        options: &NodeLifecycleOptions,
        now: Timestamp,
    ) -> bool {
        let zone = self.zone(node);
        let Ok(interval) = Duration::try_from_secs_f64(zone.counts.eviction_rate(options).recip())
        else {
            self.postpone(node, now);
            return false;
        };
        let turn = zone.last_eviction.map_or(now, |last| after(last, interval));
        if turn > now {
            return false;
        }
        // Nodes ask once in a monitor period, so the turns of one period can be saved up.
        let oldest = now.checked_sub(options.monitor_period.saturating_sub(interval));
        zone.last_eviction = Some(turn.max(oldest.unwrap_or(now)));
        true
    }
}
