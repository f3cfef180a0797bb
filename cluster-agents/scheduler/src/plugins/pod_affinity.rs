//! `InterPodAffinity`: the terms of the incoming pod about others, and theirs about it.

use std::collections::BTreeMap;

use kstore_agent_machinery::world::World;
use kstore_kubernetes_types::core::Namespace;
use serde::Deserialize;
use serde_json::Value;

use super::Built;
use crate::config::{self, require};
use crate::plugin::{
    Cycle, Event, Hint, MAX_SCORE, Plugin, PreFilter, Rejection, sides, truncated,
};
use crate::snapshot::{DomainCounts, NodeId, NodeInfo, PodInfo, Role, Term, Topologies};

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Args {
    hard_pod_affinity_weight: Option<u8>,
    ignore_preferred_terms_of_existing_pods: bool,
}

/// Counts by topology key and domain.
#[derive(Default)]
struct Tally {
    topologies: Topologies,
    positions: BTreeMap<String, usize>,
    keys: Vec<DomainCounts>,
    total: i64,
}

impl Tally {
    fn clear(&mut self) {
        self.positions.clear();
        self.keys.clear();
        self.total = 0;
    }

    fn add(&mut self, cycle: &Cycle<'_>, term: &Term, counts: &[(NodeId, i64)], factor: i64) {
        let key = cycle.snapshot.topology_key(&term.spec.topology_key);
        let at = self.positions.get(key).copied().unwrap_or(self.keys.len());
        if at == self.keys.len() {
            self.positions.insert(key.to_owned(), at);
            self.keys.push(self.topologies.counts(cycle.snapshot, key, "", |_| true));
        }
        self.total += self.keys[at].add(counts, factor);
    }

    /// Adds the pods on nodes for which `counts` holds. It holds for none that `term` does not match.
    fn add_pods(
        &mut self,
        cycle: &Cycle<'_>,
        term: &Term,
        factor: i64,
        counts: impl Fn(&PodInfo) -> bool,
    ) {
        // The key is to be known even if no pod matches.
        self.add(cycle, term, &[], factor);
        let Some(selector) = &term.spec.label_selector else { return };
        let listed = term.spec.namespaces.as_deref();
        let namespaces = listed.filter(|_| term.spec.namespace_selector.is_none());
        for group in cycle.snapshot.pod_groups(selector, namespaces) {
            if counts(&group.example) {
                self.add(cycle, term, &group.counts, factor);
            }
        }
    }

    /// The sum over all domains that the node is in.
    fn at(&self, node: NodeId) -> i64 {
        self.keys.iter().filter_map(|counts| counts.at(node)).sum()
    }
}

#[derive(Default)]
struct InterPodAffinity {
    args: Args,
    /// Pods that match all required affinity terms of the incoming pod.
    wanted: Tally,
    /// The incoming pod is such a pod itself, so it may be the first of them.
    wants_itself: bool,
    /// Pods that match one of its required anti-affinity terms.
    avoided: Tally,
    /// Pods with a required anti-affinity term that matches it.
    avoiding: Tally,
    weights: Tally,
}

pub(super) fn build(args: &Value) -> Built {
    let args: Args = config::parse(args)?;
    let weight = args.hard_pod_affinity_weight;
    require(weight <= Some(100), "hardPodAffinityWeight must be from 0 to 100")?;
    Ok(Box::new(InterPodAffinity { args, ..InterPodAffinity::default() }))
}

fn terms(pod: &PodInfo, role: Role) -> impl Iterator<Item = &Term> {
    pod.terms.iter().filter(move |term| term.role == role)
}

fn wants(world: &World, pod: &PodInfo, other: &PodInfo) -> bool {
    let mut terms = terms(pod, Role::RequiredAffinity).peekable();
    terms.peek().is_some() && terms.all(|term| term.matches(world, other))
}

/// The required anti-affinity terms of `pod` that match `other`.
fn against<'a>(world: &World, pod: &'a PodInfo, other: &PodInfo) -> impl Iterator<Item = &'a Term> {
    terms(pod, Role::RequiredAntiAffinity).filter(|term| term.matches(world, other))
}

/// Whether it may help `pod` that another one changed from `old` to `new`.
fn helps(world: &World, pod: &PodInfo, old: Option<&PodInfo>, new: Option<&PodInfo>) -> bool {
    let is_wanted = |other: Option<&PodInfo>| other.is_some_and(|other| wants(world, pod, other));
    let no_longer = |term: &Term| !new.is_some_and(|new| term.matches(world, new));
    let by_affinity = match (is_wanted(old), is_wanted(new)) {
        (false, true) => true,
        (true, false) => wants(world, pod, pod),
        _ => false,
    };
    by_affinity
        || old.is_some_and(|old| {
            against(world, pod, old).any(no_longer)
                || new.is_none() && against(world, old, pod).next().is_some()
        })
}

impl InterPodAffinity {
    fn suppose(&mut self, cycle: &Cycle<'_>, other: &PodInfo, node: NodeId, factor: i64) {
        let (Cycle { world, pod, .. }, one) = (*cycle, &[(node, 1)]);
        if wants(world, pod, other) {
            for counts in &mut self.wanted.keys {
                self.wanted.total += counts.add(one, factor);
            }
        }
        against(world, pod, other).for_each(|term| self.avoided.add(cycle, term, one, factor));
        against(world, other, pod).for_each(|term| self.avoiding.add(cycle, term, one, factor));
    }

    fn tally_weights(&mut self, cycle: &Cycle<'_>) {
        self.weights.clear();
        for term in &cycle.pod.terms {
            if let Role::Preferred(weight) = term.role {
                self.weights.add_pods(cycle, term, weight, |pod| term.matches(cycle.world, pod));
            }
        }
        if self.args.ignore_preferred_terms_of_existing_pods && self.weights.keys.is_empty() {
            return;
        }
        for group in cycle.snapshot.term_groups(cycle.pod) {
            let weight = match group.example.role {
                Role::Preferred(weight) => weight,
                Role::RequiredAffinity => self.args.hard_pod_affinity_weight.map_or(1, i64::from),
                Role::RequiredAntiAffinity => continue,
            };
            if group.example.matches(cycle.world, cycle.pod) {
                self.weights.add(cycle, &group.example, &group.counts, weight);
            }
        }
    }
}

impl Plugin for InterPodAffinity {
    fn hint<'a>(&'a self, world: &'a World, event: Event<'a>) -> Hint<'a> {
        match event {
            Event::Pod { old, new } => Hint::those(move |pod| helps(world, pod, old, new)),
            Event::Node { old: Some(old), new: Some(new) }
                if old.metadata.labels == new.node.metadata.labels =>
            {
                Hint::Nobody
            }
            Event::Node { .. } => Hint::Everybody,
            Event::Object(change) if sides::<Namespace>(change).is_some() => Hint::those(|pod| {
                pod.terms.iter().any(|term| term.spec.namespace_selector.is_some())
            }),
            Event::Object(_) => Hint::Nobody,
        }
    }

    fn pre_filter(&mut self, cycle: &Cycle<'_>) -> PreFilter {
        let Cycle { world, snapshot, pod, .. } = *cycle;
        self.wanted.clear();
        self.avoided.clear();
        self.avoiding.clear();
        self.wants_itself = wants(world, pod, pod);
        for term in terms(pod, Role::RequiredAffinity) {
            // Terms with the same key would count the same pods.
            if !self.wanted.positions.contains_key(snapshot.topology_key(&term.spec.topology_key)) {
                self.wanted.add_pods(cycle, term, 1, |other| wants(world, pod, other));
            }
        }
        for term in terms(pod, Role::RequiredAntiAffinity) {
            self.avoided.add_pods(cycle, term, 1, |other| term.matches(world, other));
        }
        for group in snapshot.term_groups(pod) {
            let term = &group.example;
            if term.role == Role::RequiredAntiAffinity && term.matches(world, pod) {
                self.avoiding.add(cycle, term, &group.counts, 1);
            }
        }
        let tallies = [&self.wanted, &self.avoided, &self.avoiding];
        PreFilter::skip_if(tallies.iter().all(|tally| tally.keys.is_empty()))
    }

    fn add_pod(&mut self, cycle: &Cycle<'_>, other: &PodInfo, node: &NodeInfo) {
        self.suppose(cycle, other, node.id, 1);
    }

    fn remove_pod(&mut self, cycle: &Cycle<'_>, other: &PodInfo, node: &NodeInfo) {
        self.suppose(cycle, other, node.id, -1);
    }

    #[inline]
    fn filter(&mut self, _cycle: &Cycle<'_>, node: &NodeInfo) -> Result<(), Rejection> {
        let is_first = self.wants_itself && self.wanted.total == 0;
        let mut wanted = self.wanted.keys.iter().map(|counts| counts.at(node.id));
        if !wanted.all(|count| count.is_some_and(|count| count > 0 || is_first)) {
            return Err(Rejection::unresolvable("node(s) didn't match pod affinity rules"));
        }
        if self.avoided.at(node.id) > 0 {
            return Err(Rejection::unschedulable("node(s) didn't match pod anti-affinity rules"));
        }
        if self.avoiding.at(node.id) > 0 {
            let reason = "node(s) didn't satisfy existing pods anti-affinity rules";
            return Err(Rejection::unschedulable(reason));
        }
        Ok(())
    }

    fn score(&mut self, cycle: &Cycle<'_>, nodes: &[&NodeInfo]) -> Vec<i64> {
        self.tally_weights(cycle);
        if self.weights.keys.is_empty() {
            return Vec::new();
        }
        let sums: Vec<i64> = nodes.iter().map(|node| self.weights.at(node.id)).collect();
        let lowest = sums.iter().copied().min().unwrap_or(0);
        let range = (sums.iter().copied().max().unwrap_or(0) - lowest).max(1) as f64;
        let shares = sums.into_iter().map(|sum| (sum - lowest) as f64 / range);
        shares.map(|share| truncated(MAX_SCORE as f64 * share)).collect()
    }
}
