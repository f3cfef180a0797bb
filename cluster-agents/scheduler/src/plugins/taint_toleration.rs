//! `TaintToleration`: keeps pods from nodes whose taints they do not tolerate.

use kstore_agent_machinery::objects::nodes;
use kstore_agent_machinery::world::World;
use kstore_kubernetes_types::core::{Node, Taint};

use crate::plugin::{Cycle, Event, Hint, MAX_SCORE, Plugin, PreFilter, Rejection, normalized};
use crate::snapshot::{NodeInfo, PodInfo};

const SOFT: &str = "PreferNoSchedule";

#[derive(Default)]
pub(super) struct TaintToleration;

fn untolerated<'a>(node: &'a Node, pod: &PodInfo) -> impl Iterator<Item = &'a Taint> {
    nodes::taints(node).iter().filter(|taint| !nodes::is_tolerated(taint, pod.tolerations()))
}

/// Whether the pod tolerates all taints that forbid scheduling.
pub(super) fn admits(node: &Node, pod: &PodInfo) -> bool {
    untolerated(node, pod).all(|taint| taint.effect == SOFT)
}

impl Plugin for TaintToleration {
    fn hint<'a>(&'a self, _world: &'a World, event: Event<'a>) -> Hint<'a> {
        Hint::when_node_begins(event, admits)
    }

    fn pre_filter(&mut self, _cycle: &Cycle<'_>) -> PreFilter {
        PreFilter::Filter
    }

    fn filter(&mut self, cycle: &Cycle<'_>, node: &NodeInfo) -> Result<(), Rejection> {
        if node.is_tainted && !admits(&node.node, cycle.pod) {
            return Err(Rejection::unresolvable("node(s) had untolerated taint(s)"));
        }
        Ok(())
    }

    fn score(&mut self, cycle: &Cycle<'_>, nodes: &[&NodeInfo]) -> Vec<i64> {
        if !nodes.iter().any(|node| node.is_tainted) {
            return Vec::new();
        }
        let counts = nodes.iter().map(|node| {
            untolerated(&node.node, cycle.pod).map(|taint| i64::from(taint.effect == SOFT)).sum()
        });
        normalized(counts.collect()).into_iter().map(|score| MAX_SCORE - score).collect()
    }
}
