//! `NodeAffinity`: a pod's `nodeSelector` and node affinity, and the affinity that a profile adds.

use std::collections::BTreeSet;

use kstore_agent_machinery::objects::nodes;
use kstore_agent_machinery::world::World;
use kstore_kubernetes_types::core::{self, Node, NodeSelector, NodeSelectorTerm};
use kstore_kubernetes_types::json;
use serde::Deserialize;
use serde_json::Value;

use super::Built;
use crate::config;
use crate::plugin::{Cycle, Event, Hint, Plugin, PreFilter, Rejection, normalized};
use crate::snapshot::{Column, Columns, NodeInfo, PodInfo};

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Args {
    added_affinity: core::NodeAffinity,
}

#[derive(Default)]
struct NodeAffinity {
    added: core::NodeAffinity,
    mismatches: Columns<Option<&'static str>>,
    weights: Columns<i64>,
    /// The mismatches of this cycle's pod, unless it names its nodes.
    current: Option<Column<Option<&'static str>>>,
}

pub(super) fn build(args: &Value) -> Built {
    let Args { added_affinity } = config::parse(args)?;
    Ok(Box::new(NodeAffinity { added: added_affinity, ..NodeAffinity::default() }))
}

fn affinity(pod: &PodInfo) -> Option<&core::NodeAffinity> {
    pod.spec().affinity.as_ref()?.node_affinity.as_ref()
}

fn required(affinity: Option<&core::NodeAffinity>) -> Option<&NodeSelector> {
    affinity?.required_during_scheduling_ignored_during_execution.as_ref()
}

/// All that `nodes::is_selected` reads of a pod; empty if it admits every node.
pub(super) fn question(pod: &PodInfo) -> String {
    let selector = pod.spec().node_selector.iter().map(|selector| json::text(selector));
    selector.chain(required(affinity(pod)).map(|terms| json::text(terms))).collect()
}

fn mismatch(added: &core::NodeAffinity, node: &Node, pod: &PodInfo) -> Option<&'static str> {
    if required(Some(added)).is_some_and(|selector| !nodes::meets_selector(selector, node)) {
        return Some("node(s) didn't match scheduler-enforced node affinity");
    }
    (!nodes::is_selected(pod.spec(), node))
        .then_some("node(s) didn't match Pod's node affinity/selector")
}

/// The only nodes that a pod can run on, if each of its terms names some, as those of daemons do.
fn named_nodes(pod: &PodInfo) -> Option<BTreeSet<String>> {
    let named = |term: &NodeSelectorTerm| {
        let fields = term.match_fields.iter().flatten();
        fields
            .filter(|field| field.key == "metadata.name" && field.operator == "In")
            .map(|field| field.values.iter().flatten().cloned().collect::<BTreeSet<_>>())
            .reduce(|all, more| &all & &more)
    };
    let terms = &required(affinity(pod))?.node_selector_terms;
    let sets: Option<Vec<_>> = terms.iter().map(named).collect();
    Some(sets?.into_iter().flatten().collect())
}

impl Plugin for NodeAffinity {
    fn hint<'a>(&'a self, _world: &'a World, event: Event<'a>) -> Hint<'a> {
        Hint::when_node_begins(event, |node, pod| mismatch(&self.added, node, pod).is_none())
    }

    fn pre_filter(&mut self, cycle: &Cycle<'_>) -> PreFilter {
        self.current = None;
        match named_nodes(cycle.pod) {
            Some(names) if names.is_empty() => {
                return PreFilter::Reject(Rejection::unresolvable("pod affinity terms conflict"));
            }
            Some(names) => return PreFilter::Only(names),
            None => {}
        }
        let question = question(cycle.pod);
        if question.is_empty() && required(Some(&self.added)).is_none() {
            return PreFilter::Skip;
        }
        let compute = |node: &NodeInfo| mismatch(&self.added, &node.node, cycle.pod);
        self.current = Some(self.mismatches.answer(cycle.snapshot, &question, compute));
        PreFilter::Filter
    }

    fn filter(&mut self, cycle: &Cycle<'_>, node: &NodeInfo) -> Result<(), Rejection> {
        let reason = match &self.current {
            Some(mismatches) => mismatches[node.id],
            None => mismatch(&self.added, &node.node, cycle.pod),
        };
        reason.map_or(Ok(()), |reason| Err(Rejection::unresolvable(reason)))
    }

    fn score(&mut self, cycle: &Cycle<'_>, feasible: &[&NodeInfo]) -> Vec<i64> {
        let both = affinity(cycle.pod).into_iter().chain([&self.added]);
        let lists = both.flat_map(|one| &one.preferred_during_scheduling_ignored_during_execution);
        let terms: Vec<_> = lists.flatten().collect();
        if terms.is_empty() {
            return Vec::new();
        }
        let question: String = terms.iter().map(|term| json::text(*term)).collect();
        let weights = self.weights.answer(cycle.snapshot, &question, |node| {
            let met = terms.iter().filter(|term| nodes::meets_term(&term.preference, &node.node));
            met.map(|term| i64::from(term.weight)).sum()
        });
        normalized(feasible.iter().map(|node| weights[node.id]).collect())
    }
}
