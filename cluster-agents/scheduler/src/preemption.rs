//! `DefaultPreemption`: finds pods of lower priority whose deletion lets a pod fit.
//!
//! On a copy of a node all of them are taken away. Then each is put back if the pod still fits:
//! first those that a disruption budget protects, and the more important before the less.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use kstore_agent_machinery::objects::{labels, lookup, pods};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Kind, Watched as _};
use kstore_kubernetes_types::meta::LabelSelector;
use kstore_kubernetes_types::policy::PodDisruptionBudget as Budget;
use kstore_planted::{Bug, is_planted};
use serde::Deserialize;
use serde_json::Value;

use crate::attempt::Filters;
use crate::config::{self, require};
use crate::plugin::Cycle;
use crate::rejection::{self, Code, Rejection};
use crate::snapshot::{NodeId, NodeInfo, PodInfo};

pub(crate) const NAME: &str = "DefaultPreemption";

/// The reason in a victim's condition `DisruptionTarget`.
pub(crate) const REASON: &str = "PreemptionByScheduler";

pub(crate) static BUDGETS: Index<Budget> = Index {
    name: "budgets by selector",
    kind: Kind::PodDisruptionBudget,
    entries: |budget| match selector(budget) {
        Some(some) => lookup::selector_entries(budget.namespace(), some.match_labels.as_ref()),
        None => Vec::new(),
    },
};

/// Preemption takes an empty selector to select nothing.
fn selector(budget: &Budget) -> Option<&LabelSelector> {
    budget.spec.as_ref()?.selector.as_ref().filter(|selector| !labels::is_empty(selector))
}

/// A node on which the pod fits once the victims have gone.
pub(crate) struct Candidate {
    pub(crate) node: NodeId,
    pub(crate) victims: Vec<Arc<PodInfo>>,
    /// How many of them a disruption budget protects.
    pub(crate) violations: u64,
}

impl Candidate {
    pub(crate) fn harm(&self) -> Harm {
        Harm::of(&self.victims, self.violations)
    }
}

/// The candidate that does the least is chosen. Earlier fields weigh more.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Harm {
    violations: u64,
    highest_priority: Option<i32>,
    /// Counted from the lowest possible one, so that one more victim never lowers the sum.
    priorities: u64,
    victims: usize,
    /// The earliest start among the victims of the highest priority.
    age: Option<Reverse<Timestamp>>,
}

impl Harm {
    fn of(victims: &[Arc<PodInfo>], violations: u64) -> Self {
        let (highest_priority, age) =
            victims.iter().map(|pod| (pod.priority, Reverse(pod.started))).max().unzip();
        let priorities = victims.iter().map(|pod| u64::from(pod.priority.abs_diff(i32::MIN))).sum();
        Self { violations, highest_priority, priorities, victims: victims.len(), age }
    }

    /// No preemption on a node does less than that of its least important pod.
    fn least_on(node: &NodeInfo, by: &PodInfo) -> Option<Self> {
        let lower = node.pods.iter().filter(|pod| pod.priority < by.priority);
        lower.map(|pod| Self::of(std::slice::from_ref(pod), 0)).min()
    }
}

/// Which candidates a search has to return.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wanted {
    All,
    /// Nodes that cannot beat an earlier one count as candidates without a dry run.
    Best,
}

pub(crate) enum Finding {
    NotEligible(&'static str),
    /// With the reasons of the nodes.
    Useless(String),
    Candidates(Vec<Candidate>),
}

#[derive(Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Preemption {
    min_candidate_nodes_percentage: usize,
    min_candidate_nodes_absolute: usize,
}

impl Default for Preemption {
    fn default() -> Self {
        Self { min_candidate_nodes_percentage: 10, min_candidate_nodes_absolute: 100 }
    }
}

impl Preemption {
    pub(crate) fn new(args: &Value) -> Result<Self, String> {
        let args: Self = config::parse(args)?;
        let percentage = args.min_candidate_nodes_percentage;
        require(percentage <= 100, "minCandidateNodesPercentage must be from 0 to 100")?;
        require(args.enough(100) > 0, "preemption must look for at least one candidate")?;
        Ok(args)
    }

    fn enough(&self, nodes: usize) -> usize {
        (nodes * self.min_candidate_nodes_percentage / 100).max(self.min_candidate_nodes_absolute)
    }

    /// Tries rejected nodes until there are enough candidates and one of them violates no budget.
    /// It moves `cursor` on, so that the next pod begins with other nodes.
    pub(crate) fn search(
        &self,
        filters: &mut Filters<'_>,
        rejected: &[(NodeId, Rejection)],
        wanted: Wanted,
        cursor: &mut usize,
    ) -> Finding {
        let cycle = filters.cycle;
        let curable =
            rejected.iter().filter(|(_, rejection)| rejection.code == Code::Unschedulable);
        let curable: Vec<NodeId> = curable.map(|(node, _)| *node).collect();
        if let Some(why) = ineligibility(&cycle, &curable) {
            return Finding::NotEligible(why);
        }
        let mut budgets = Budgets { world: cycle.world, by_group: BTreeMap::new() };
        let (mut candidates, mut failures) = (Vec::new(), Vec::new());
        let mut least: Option<Harm> = None;
        for (tried, node) in curable.iter().map(|id| cycle.snapshot.node(*id)).enumerate() {
            let has_enough = tried - failures.len() >= self.enough(curable.len());
            if has_enough && least.is_some_and(|least| least.violations == 0) {
                break;
            }
            *cursor = cursor.wrapping_add(1);
            if wanted == Wanted::Best && least.is_some() && least <= Harm::least_on(node, cycle.pod)
            {
                continue;
            }
            match dry_run(filters, &mut budgets, node) {
                Ok(candidate) => {
                    least = least.into_iter().chain([candidate.harm()]).min();
                    candidates.push(candidate);
                }
                Err(rejection) => failures.push(rejection),
            }
        }
        if !candidates.is_empty() {
            return Finding::Candidates(candidates);
        }
        let otherwise = Some("Preemption is not helpful for scheduling");
        Finding::Useless(rejection::summary(
            cycle.snapshot.nodes().len(),
            failures.iter(),
            otherwise,
        ))
    }
}

fn ineligibility(cycle: &Cycle<'_>, curable: &[NodeId]) -> Option<&'static str> {
    if cycle.pod.spec().preemption_policy.as_deref() == Some("Never") {
        return Some("not eligible due to preemptionPolicy=Never.");
    }
    let node = cycle.snapshot.named(cycle.snapshot.nomination(&cycle.pod.key)?)?;
    (curable.contains(&node.id) && awaits_victims(cycle.pod, node))
        .then_some("not eligible due to a terminating pod on the nominated node.")
}

/// Whether preempted pods of lower priority are still terminating on a node.
pub(crate) fn awaits_victims(pod: &PodInfo, node: &NodeInfo) -> bool {
    let leaving =
        node.pods.iter().filter(|one| one.priority < pod.priority && one.pod.is_deleting());
    leaving
        .filter_map(|one| pods::condition(&one.pod, "DisruptionTarget"))
        .any(|target| target.status == "True" && target.reason.as_deref() == Some(REASON))
}

fn dry_run<'a>(
    filters: &mut Filters<'_>,
    budgets: &mut Budgets<'a>,
    node: &'a NodeInfo,
) -> Result<Candidate, Rejection> {
    let no_victims = Rejection::unresolvable("No preemption victims found for incoming pod");
    let priority = filters.cycle.pod.priority + i32::from(is_planted(Bug::EqualsPreempted));
    let mut lower: Vec<_> = node.pods.iter().filter(|pod| pod.priority < priority).collect();
    if lower.is_empty() {
        return Err(no_victims);
    }
    let mut copy = node.clone();
    lower.iter().rev().for_each(|pod| filters.remove_pod(&mut copy, pod));
    if let Err(rejection) = filters.check(&copy) {
        lower.iter().for_each(|pod| filters.add_pod(&mut copy, pod));
        return Err(rejection);
    }
    lower.sort_by_key(|&pod| (Reverse(pod.priority), pod.started, &pod.key));
    let (protected, others) = budgets.partition(lower);
    let mut candidate = Candidate { node: node.id, victims: Vec::new(), violations: 0 };
    for (at, &pod) in protected.iter().chain(&others).enumerate() {
        filters.add_pod(&mut copy, pod);
        if filters.check(&copy).is_err() {
            filters.remove_pod(&mut copy, pod);
            candidate.victims.push(pod.clone());
            candidate.violations += u64::from(at < protected.len());
        }
    }
    candidate.victims.iter().for_each(|pod| filters.add_pod(&mut copy, pod));
    if candidate.victims.is_empty() { Err(no_victims) } else { Ok(candidate) }
}

type Pods<'a> = Vec<&'a Arc<PodInfo>>;

/// The disruption budgets of pods, looked up once for all with the same labels.
struct Budgets<'a> {
    world: &'a World,
    by_group: BTreeMap<&'a str, Vec<&'a Arc<Budget>>>,
}

impl<'a> Budgets<'a> {
    /// The pods that would exceed a budget if all were deleted in this order, and the others.
    fn partition(&mut self, pods: Pods<'a>) -> (Pods<'a>, Pods<'a>) {
        if self.world.tables.disruption_budgets.is_empty() {
            return (Vec::new(), pods);
        }
        let mut spent: BTreeMap<&str, i32> = BTreeMap::new();
        pods.into_iter().partition(|&pod| {
            let mut exceeds = false;
            for &budget in self.of(pod) {
                let status = budget.status.as_ref();
                let disrupted = status.and_then(|status| status.disrupted_pods.as_ref());
                if !disrupted.is_some_and(|counted| counted.contains_key(pod.pod.name())) {
                    let spent = spent.entry(budget.uid()).or_default();
                    *spent += 1;
                    exceeds |= *spent > status.map_or(0, |status| status.disruptions_allowed);
                }
            }
            exceeds
        })
    }

    fn of(&mut self, pod: &'a PodInfo) -> &[&'a Arc<Budget>] {
        let selects = |selector| pod.labels().is_some() && labels::select(selector, pod.labels());
        self.by_group.entry(&pod.group).or_insert_with(|| {
            let near = self.world.may_select(&BUDGETS, &pod.pod.metadata);
            near.filter(|&budget| selector(budget).is_some_and(selects)).collect()
        })
    }
}
