//! `PodTopologySpread`: keeps the numbers of like pods in the domains of a topology close together.

use kstore_agent_machinery::objects::{labels, nodes};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::{Node, TopologySpreadConstraint as Constraint};
use kstore_kubernetes_types::json;
use serde::Deserialize;
use serde_json::Value;

use super::{Built, default_selector, node_affinity, taint_toleration};
use crate::config::{self, require};
use crate::plugin::{Cycle, Event, Hint, MAX_SCORE, Plugin, PreFilter, Rejection, truncated};
use crate::snapshot::{DomainCounts, NodeInfo, PodInfo, Topologies};

const HARD: &str = "DoNotSchedule";
const SOFT: &str = "ScheduleAnyway";

/// Topology keys and `maxSkew` for pods without constraints of their own.
const SYSTEM_DEFAULTS: [(&str, i32); 2] =
    [("kubernetes.io/hostname", 3), ("topology.kubernetes.io/zone", 5)];

#[derive(Default, Deserialize, PartialEq, Eq)]
enum Defaulting {
    #[default]
    System,
    List,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Args {
    default_constraints: Vec<Constraint>,
    defaulting_type: Defaulting,
}

#[derive(Default)]
struct PodTopologySpread {
    args: Args,
    topologies: Topologies,
    limits: Vec<Limit>,
}

pub(super) fn build(args: &Value) -> Built {
    let mut args: Args = config::parse(args)?;
    for constraint in &args.default_constraints {
        let Constraint { max_skew, when_unsatisfiable: action, label_selector, .. } = constraint;
        require(args.defaulting_type == Defaulting::List, "defaultingType must be List")?;
        require(*max_skew > 0, "maxSkew must be positive")?;
        require(action == HARD || action == SOFT, "whenUnsatisfiable is not supported")?;
        require(label_selector.is_none(), "a default constraint must have no labelSelector")?;
    }
    if args.defaulting_type == Defaulting::System {
        args.default_constraints.extend(SYSTEM_DEFAULTS.map(|(key, max_skew)| Constraint {
            max_skew,
            topology_key: key.to_owned(),
            when_unsatisfiable: SOFT.to_owned(),
            ..Constraint::default()
        }));
    }
    Ok(Box::new(PodTopologySpread { args, ..PodTopologySpread::default() }))
}

/// A hard constraint of this cycle's pod, with the pods that it counts.
struct Limit {
    constraint: Constraint,
    counts: DomainCounts,
    /// By how much a domain may exceed the emptiest before the pod is added.
    lead_most: i64,
    /// The two lowest counts, without suppositions.
    lowest: [i64; 2],
    /// What suppositions have added to the domain of the node that is being filtered.
    supposed: i64,
}

impl Limit {
    fn new(constraint: Constraint, counts: DomainCounts, pod: &PodInfo) -> Self {
        let (mut lowest, mut domains) = ([i64::MAX; 2], 0);
        for count in counts.all() {
            domains += 1;
            if count < lowest[1] {
                lowest = [lowest[0].min(count), lowest[0].max(count)];
            }
        }
        if domains < constraint.min_domains.unwrap_or(1) {
            lowest = [0, 0];
        }
        let itself = i64::from(is_counted(&constraint, pod, pod));
        let lead_most = i64::from(constraint.max_skew) - itself;
        Self { constraint, counts, lead_most, lowest, supposed: 0 }
    }

    fn allows(&self, count: i64) -> bool {
        let is_emptiest = count - self.supposed == self.lowest[0];
        let lowest_of_others = self.lowest[usize::from(is_emptiest)];
        count - lowest_of_others.min(count) <= self.lead_most
    }
}

/// Whether a constraint of `pod` counts `other`. An empty selector counts nobody.
fn is_counted(constraint: &Constraint, pod: &PodInfo, other: &PodInfo) -> bool {
    other.namespace() == pod.namespace()
        && !other.pod.is_deleting()
        && constraint.label_selector.as_ref().is_some_and(|selector| {
            !labels::is_empty(selector) && labels::select(selector, other.labels())
        })
}

fn own_constraints(pod: &PodInfo) -> &[Constraint] {
    pod.spec().topology_spread_constraints.as_deref().unwrap_or_default()
}

fn honors_affinity(constraint: &Constraint) -> bool {
    constraint.node_affinity_policy.as_deref() != Some("Ignore")
}

fn honors_taints(constraint: &Constraint) -> bool {
    constraint.node_taints_policy.as_deref() == Some("Honor")
}

fn includes(constraint: &Constraint, node: &Node, pod: &PodInfo) -> bool {
    (!honors_affinity(constraint) || nodes::is_selected(pod.spec(), node))
        && (!honors_taints(constraint) || taint_toleration::admits(node, pod))
}

/// All that a constraint sees of a node: its domain, and whether its pods count.
fn membership<'a>(
    constraint: &Constraint,
    node: Option<&'a Node>,
    pod: &PodInfo,
) -> Option<(&'a String, bool)> {
    let domain = node?.metadata.labels.as_ref()?.get(&constraint.topology_key)?;
    Some((domain, includes(constraint, node?, pod)))
}

impl PodTopologySpread {
    /// The hard or the soft constraints of a pod, with their final selectors.
    fn constraints(&self, world: &World, pod: &PodInfo, action: &str) -> Vec<Constraint> {
        let own = own_constraints(pod);
        let all = if own.is_empty() { &self.args.default_constraints } else { own };
        let mut chosen: Vec<_> =
            all.iter().filter(|one| one.when_unsatisfiable == action).cloned().collect();
        if own.is_empty() && !chosen.is_empty() {
            let Some(selector) = default_selector::of(world, pod) else { return Vec::new() };
            chosen.iter_mut().for_each(|one| one.label_selector = Some(selector.clone()));
            return chosen;
        }
        for constraint in &mut chosen {
            let Some(selector) = &mut constraint.label_selector else { continue };
            let keys = constraint.match_label_keys.iter().flatten();
            let same = keys.filter_map(|key| Some((key.clone(), pod.labels()?.get(key)?.clone())));
            selector.match_labels.get_or_insert_default().extend(same);
        }
        chosen
    }

    /// Those of this cycle's pod. Of the constraints whose key no node has, the first stands for all.
    fn effective_constraints(&self, cycle: &Cycle<'_>, action: &str) -> Vec<Constraint> {
        let mut constraints = self.constraints(cycle.world, cycle.pod, action);
        let mut is_first = true;
        constraints.retain(|one| {
            !cycle.snapshot.topology_key(&one.topology_key).is_empty()
                || std::mem::take(&mut is_first)
        });
        constraints
    }

    /// Counts pods for `constraint`, on the nodes that have the keys of all of `required`.
    fn count(
        &mut self,
        cycle: &Cycle<'_>,
        constraint: &Constraint,
        required: &[Constraint],
    ) -> DomainCounts {
        let Cycle { snapshot, pod, .. } = *cycle;
        let keys = || required.iter().map(|other| other.topology_key.as_str());
        let mut question: String = keys().flat_map(|key| [key, " "]).collect();
        if honors_affinity(constraint) {
            question += &node_affinity::question(pod);
        }
        if honors_taints(constraint) {
            question += &json::text(&pod.tolerations().to_vec());
        }
        let key = &constraint.topology_key;
        let mut counts = self.topologies.counts(snapshot, key, &question, |node| {
            keys().all(|key| node.label(key).is_some()) && includes(constraint, &node.node, pod)
        });
        let Some(selector) = &constraint.label_selector else { return counts };
        for group in snapshot.pod_groups(selector, Some(pod.pod.metadata.namespace.as_slice())) {
            if is_counted(constraint, pod, &group.example) {
                counts.add(&group.counts, 1);
            }
        }
        counts
    }

    fn suppose(&mut self, pod: &PodInfo, other: &PodInfo, node: &NodeInfo, factor: i64) {
        for limit in &mut self.limits {
            if is_counted(&limit.constraint, pod, other) {
                limit.supposed += limit.counts.add(&[(node.id, 1)], factor);
            }
        }
    }

    /// How crowded the domains of each node are; `None` if it lacks a required key. A pod weighs
    /// more in a topology of many domains.
    fn crowding(&mut self, cycle: &Cycle<'_>, nodes: &[&NodeInfo]) -> Vec<Option<i64>> {
        let soft = self.effective_constraints(cycle, SOFT);
        if soft.is_empty() {
            return Vec::new();
        }
        let keys_are_optional = own_constraints(cycle.pod).is_empty()
            && self.args.defaulting_type == Defaulting::System;
        let required = if keys_are_optional { &[][..] } else { &soft };
        let all: Vec<_> = soft.iter().map(|one| self.count(cycle, one, required)).collect();
        let has_keys = |id| keys_are_optional || all.iter().all(|counts| counts.at(id).is_some());
        let ids = || nodes.iter().map(|node| node.id);
        let mut sums = vec![0.0_f64; nodes.len()];
        for (constraint, counts) in soft.iter().zip(&all) {
            let weight = ((counts.distinct(ids().filter(|id| has_keys(*id))) + 2) as f64).ln();
            let tolerance = f64::from(constraint.max_skew) - 1.0;
            for (sum, id) in sums.iter_mut().zip(ids()) {
                *sum += counts.at(id).map_or(0.0, |count| count as f64 * weight + tolerance);
            }
        }
        ids().zip(sums).map(|(id, sum)| has_keys(id).then(|| truncated(sum + 0.5))).collect()
    }
}

/// Whether an event changes what a constraint of `pod` counts.
fn concerns(event: Event<'_>, constraint: &Constraint, pod: &PodInfo) -> bool {
    let counts = |other: &PodInfo| is_counted(constraint, pod, other);
    match event {
        Event::Pod { old, new } => old.is_some_and(counts) != new.is_some_and(counts),
        Event::Node { old, new } => {
            let new = new.map(|new| &*new.node);
            membership(constraint, old, pod) != membership(constraint, new, pod)
        }
        Event::Object(_) => false,
    }
}

impl Plugin for PodTopologySpread {
    fn hint<'a>(&'a self, world: &'a World, event: Event<'a>) -> Hint<'a> {
        if matches!(event, Event::Object(_)) {
            return Hint::Nobody;
        }
        Hint::those(move |pod| {
            self.constraints(world, pod, HARD).iter().any(|one| concerns(event, one, pod))
        })
    }

    fn pre_filter(&mut self, cycle: &Cycle<'_>) -> PreFilter {
        let hard = self.effective_constraints(cycle, HARD);
        self.limits.clear();
        for constraint in &hard {
            let counts = self.count(cycle, constraint, &hard);
            self.limits.push(Limit::new(constraint.clone(), counts, cycle.pod));
        }
        PreFilter::skip_if(hard.is_empty())
    }

    fn add_pod(&mut self, cycle: &Cycle<'_>, other: &PodInfo, node: &NodeInfo) {
        self.suppose(cycle.pod, other, node, 1);
    }

    fn remove_pod(&mut self, cycle: &Cycle<'_>, other: &PodInfo, node: &NodeInfo) {
        self.suppose(cycle.pod, other, node, -1);
    }

    #[inline]
    fn filter(&mut self, _cycle: &Cycle<'_>, node: &NodeInfo) -> Result<(), Rejection> {
        self.limits.iter().try_for_each(|limit| match limit.counts.at(node.id) {
            Some(count) if limit.allows(count) => Ok(()),
            Some(_) => Err(Rejection::unschedulable(
                "node(s) didn't match pod topology spread constraints",
            )),
            None => Err(Rejection::unresolvable(
                "node(s) didn't match pod topology spread constraints (missing required label)",
            )),
        })
    }

    fn score(&mut self, cycle: &Cycle<'_>, nodes: &[&NodeInfo]) -> Vec<i64> {
        let crowding = self.crowding(cycle, nodes);
        let lowest = crowding.iter().flatten().copied().min().unwrap_or(0);
        let highest = crowding.iter().flatten().copied().max().unwrap_or(0);
        let score = |own: i64| {
            (MAX_SCORE * (highest + lowest - own)).checked_div(highest).unwrap_or(MAX_SCORE)
        };
        crowding.into_iter().map(|own| own.map_or(0, score)).collect()
    }
}
