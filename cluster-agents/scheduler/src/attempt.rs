//! One scheduling cycle: the search for feasible nodes, and the choice among them.
//!
//! Nodes are filtered in stretches, plugin by plugin, until there are enough. An attempt changes
//! nothing but the cycle state of plugins and where the next search begins.

use std::collections::BTreeSet;
use std::sync::Arc;

use kstore_agent_machinery::action::{Step, Task};

use crate::extender::{Advice, Panel};
use crate::plugin::{Cycle, PreFilter, Rejection};
use crate::plugins::dynamic_resources;
use crate::preemption::{Candidate, Finding, Wanted};
use crate::profile::{Instance, PluginId, Profile};
use crate::rejection::{self, Code};
use crate::snapshot::{NodeId, NodeInfo, PodInfo};

/// The search does not stop before this many nodes are feasible.
const SAMPLE_LEAST: usize = 100;

/// Nodes that are filtered together, at least.
const STRETCH_LEAST: usize = 32;

/// How an attempt ends.
pub(crate) enum Verdict {
    Node(NodeId),
    Unschedulable(Refusal),
    /// Extenders are to be asked; the next attempt has their advice.
    Consult(Task),
    Error(String),
}

/// Why a pod fits nowhere, and what is to be done about it.
#[derive(Default)]
pub(crate) struct Refusal {
    pub(crate) message: String,
    /// The plugins whose hints are to wake the pod. If there are none, every change does.
    pub(crate) rejectors: BTreeSet<PluginId>,
    pub(crate) nomination: Nomination,
    pub(crate) steps: Vec<Step>,
}

#[derive(Default)]
pub(crate) enum Nomination {
    #[default]
    Clear,
    Keep,
    Preempt(Candidate),
}

/// What has been found out about the nodes that are not feasible.
#[derive(Default)]
struct Diagnosis {
    /// The plugin after which no `pre_filter` ran.
    ended_by: Option<PluginId>,
    rejected: Vec<(NodeId, Rejection)>,
    rejectors: BTreeSet<PluginId>,
    /// A rejection of all nodes at once, by `pre_filter`.
    overall: Option<Rejection>,
    /// The names of the plugins that have narrowed the search to some nodes.
    narrowers: Vec<&'static str>,
}

/// The plugins that filter nodes for this pod.
pub(crate) struct Filters<'a> {
    pub(crate) cycle: Cycle<'a>,
    plugins: &'a mut [Instance],
    active: Vec<PluginId>,
}

impl Filters<'_> {
    /// Supposes that a pod runs on a copy of a node. It has to be taken back by `remove_pod`.
    pub(crate) fn add_pod(&mut self, node: &mut NodeInfo, pod: &Arc<PodInfo>) {
        node.add_pod(pod.clone());
        self.active.iter().for_each(|id| self.plugins[*id].plugin.add_pod(&self.cycle, pod, node));
    }

    /// The opposite of `add_pod`.
    pub(crate) fn remove_pod(&mut self, node: &mut NodeInfo, pod: &Arc<PodInfo>) {
        node.remove_pod(pod);
        for id in &self.active {
            self.plugins[*id].plugin.remove_pod(&self.cycle, pod, node);
        }
    }

    /// Whether the pod fits, both if the pods that are nominated for the node come and if not.
    pub(crate) fn check(&mut self, node: &NodeInfo) -> Result<(), Rejection> {
        let outcome = self.check_with_nominated(node).and_then(|()| self.check_as_it_is(node));
        outcome.map_err(|(_, rejection)| rejection)
    }

    fn check_as_it_is(&mut self, node: &NodeInfo) -> Result<(), (PluginId, Rejection)> {
        self.active.iter().try_for_each(|&id| {
            self.plugins[id].plugin.filter(&self.cycle, node).map_err(|rejection| (id, rejection))
        })
    }

    /// Passes at once unless pods of at least this one's priority are nominated for the node.
    fn check_with_nominated(&mut self, node: &NodeInfo) -> Result<(), (PluginId, Rejection)> {
        let pod = self.cycle.pod;
        let nominated = node.nominated.iter();
        let rivals =
            nominated.filter(|other| other.priority >= pod.priority && other.key != pod.key);
        if rivals.clone().next().is_none() {
            return Ok(());
        }
        let mut copy = node.clone();
        rivals.clone().for_each(|rival| self.add_pod(&mut copy, rival));
        let outcome = self.check_as_it_is(&copy);
        rivals.for_each(|rival| self.remove_pod(&mut copy, rival));
        outcome
    }

    fn retain_feasible(&mut self, nodes: &mut Vec<NodeId>, diagnosis: &mut Diagnosis) {
        for &id in &self.active {
            let before = nodes.len();
            self.plugins[id].plugin.filter_all(&self.cycle, nodes, &mut diagnosis.rejected);
            diagnosis.rejectors.extend((nodes.len() < before).then_some(id));
        }
        let snapshot = self.cycle.snapshot;
        if snapshot.has_nominations() {
            nodes.retain(|&node| {
                let Err((id, why)) = self.check_with_nominated(snapshot.node(node)) else {
                    return true;
                };
                diagnosis.rejectors.insert(id);
                diagnosis.rejected.push((node, why));
                false
            });
        }
    }
}

pub(crate) struct Attempt<'a> {
    filters: Filters<'a>,
    profile: &'a Profile,
    panel: Panel,
    advice: Advice,
    diagnosis: Diagnosis,
}

/// How many feasible nodes are enough.
pub(crate) fn sample_size(percentage: usize, nodes: usize) -> usize {
    let adaptive = 50_usize.saturating_sub(nodes / 125).max(5);
    (nodes * if percentage == 0 { adaptive } else { percentage } / 100).max(SAMPLE_LEAST)
}

impl<'a> Attempt<'a> {
    pub(crate) fn new(
        cycle: Cycle<'a>,
        plugins: &'a mut [Instance],
        profile: &'a Profile,
        panel: Panel,
        advice: Advice,
    ) -> Self {
        let filters = Filters { cycle, plugins, active: Vec::new() };
        Self { filters, profile, panel, advice, diagnosis: Diagnosis::default() }
    }

    /// `cursor` says where in the order of the nodes the search begins, and is moved on.
    pub(crate) fn run(mut self, cursor: &mut usize) -> Verdict {
        let cycle @ Cycle { snapshot, pod, .. } = self.filters.cycle;
        if snapshot.nodes().is_empty() {
            let message = "no nodes available to schedule pods".to_owned();
            return Verdict::Unschedulable(Refusal { message, ..Refusal::default() });
        }
        let narrowed = self.pre_filter();
        let nodes = narrowed.as_deref().unwrap_or(snapshot.order());
        if let Some(rejection) = &self.diagnosis.overall {
            self.diagnosis.rejected = nodes.iter().map(|node| (*node, rejection.clone())).collect();
            return self.refuse(cursor);
        }
        let nominated = snapshot.nomination(&pod.key).and_then(|name| snapshot.named(name));
        let nominated = nominated.filter(|node| nodes.contains(&node.id));
        let nominated =
            nominated.filter(|node| self.filters.check(node).is_ok()).map(|node| node.id);
        if let Some(node) = nominated.filter(|_| !self.panel.judges_nodes()) {
            return Verdict::Node(node);
        }
        // Nodes that are known from an earlier attempt may be outside of a new sample.
        let needs_all = nominated.is_some() || self.advice.nodes.is_some();
        let percentage = if needs_all { 100 } else { self.profile.percentage };
        let mut feasible = self.search(nodes, sample_size(percentage, nodes.len()), cursor);
        if self.panel.judges_nodes() && !feasible.is_empty() {
            let Some(accepted) =
                self.advice.narrow(snapshot, &feasible, &mut self.diagnosis.rejected)
            else {
                return Verdict::Consult(self.panel.about_nodes(&cycle, &feasible));
            };
            // Nobody knows which changes matter to an extender.
            self.diagnosis.rejectors.clear();
            feasible = accepted;
        }
        match nominated.filter(|node| feasible.contains(node)).or_else(|| self.best(&feasible)) {
            Some(node) => self.error().unwrap_or(Verdict::Node(node)),
            None => self.refuse(cursor),
        }
    }

    /// Begins the cycle of each plugin; returns the nodes that they have narrowed the search to.
    fn pre_filter(&mut self) -> Option<Vec<NodeId>> {
        let (Filters { cycle, plugins, active }, diagnosis) =
            (&mut self.filters, &mut self.diagnosis);
        for &id in &self.profile.passive {
            plugins[id].plugin.pre_filter(cycle);
        }
        let mut only: Option<BTreeSet<String>> = None;
        for &id in &self.profile.filter {
            match plugins[id].plugin.pre_filter(cycle) {
                PreFilter::Skip => continue,
                PreFilter::Filter => {}
                PreFilter::Only(names) => {
                    let both = only.map(|only| &only & &names).unwrap_or(names);
                    diagnosis.narrow(id, plugins[id].row.name, &both);
                    only = Some(both);
                }
                PreFilter::Reject(mut rejection) => {
                    if rejection.code == Code::Error {
                        let (name, why) = (plugins[id].row.name, rejection.message());
                        rejection.reasons =
                            format!("running PreFilter plugin {name:?}: {why}").into();
                    }
                    diagnosis.rejectors.insert(id);
                    diagnosis.overall = Some(rejection);
                }
            }
            if diagnosis.overall.as_ref().is_some_and(|all| all.code != Code::Unschedulable) {
                diagnosis.ended_by = Some(id);
                return Some(Vec::new());
            }
            active.push(id);
        }
        Some(only?.iter().filter_map(|name| Some(cycle.snapshot.named(name)?.id)).collect())
    }

    fn search(&mut self, nodes: &[NodeId], enough: usize, cursor: &mut usize) -> Vec<NodeId> {
        let (last, first) = nodes.split_at(*cursor % nodes.len().max(1));
        let (mut feasible, mut stretch) = (Vec::new(), Vec::new());
        for mut rest in [first, last] {
            while feasible.len() < enough && !rest.is_empty() {
                let length = (enough - feasible.len()).max(STRETCH_LEAST).min(rest.len());
                stretch.extend_from_slice(&rest[..length]);
                rest = &rest[length..];
                *cursor = cursor.wrapping_add(length);
                self.filters.retain_feasible(&mut stretch, &mut self.diagnosis);
                feasible.append(&mut stretch);
            }
        }
        feasible
    }

    /// The first of the nodes with the highest sum of weighted scores.
    fn best(&mut self, feasible: &[NodeId]) -> Option<NodeId> {
        if feasible.len() <= 1 {
            return feasible.first().copied();
        }
        let Filters { cycle, plugins, .. } = &mut self.filters;
        let nodes: Vec<&NodeInfo> = feasible.iter().map(|id| cycle.snapshot.node(*id)).collect();
        let mut totals: Vec<i64> = nodes.iter().map(|node| self.advice.score(node)).collect();
        for &(id, weight) in &self.profile.score {
            for (total, score) in totals.iter_mut().zip(plugins[id].plugin.score(cycle, &nodes)) {
                *total += score * weight;
            }
        }
        feasible.iter().zip(totals).min_by_key(|(_, total)| -total).map(|(id, _)| *id)
    }

    fn error(&self) -> Option<Verdict> {
        let mut all = self.diagnosis.overall.iter().chain(self.diagnosis.rejections());
        all.find(|one| one.code == Code::Error).map(|error| Verdict::Error(error.message()))
    }

    /// Whether the pod was rejected before the `pre_filter` of `DynamicResources`. Upstream's plugin then fails
    /// to find its cycle state, which ends `PostFilter` and shows in the message.
    fn ended_before_devices(&self) -> bool {
        let from_last =
            self.profile.filter.iter().skip_while(|id| Some(**id) != self.diagnosis.ended_by);
        from_last
            .skip(1)
            .any(|&id| self.filters.plugins[id].row.name == dynamic_resources::ROW.name)
    }

    /// No node is feasible: runs `post_filter` and preemption.
    fn refuse(mut self, cursor: &mut usize) -> Verdict {
        if let Some(error) = self.error() {
            return error;
        }
        let cycle = self.filters.cycle;
        if self.ended_before_devices() {
            let message = self.diagnosis.message(cycle.snapshot.nodes().len()) + " not found";
            let rejectors = self.diagnosis.rejectors;
            return Verdict::Unschedulable(Refusal {
                message,
                rejectors,
                nomination: Nomination::Keep,
                steps: Vec::new(),
            });
        }
        let (mut remarks, mut steps) = (Vec::new(), Vec::new());
        for &id in &self.profile.post_filter {
            let outcome = self.filters.plugins[id].plugin.post_filter(&cycle);
            remarks.extend(outcome.message);
            steps.extend(outcome.steps);
        }
        let wanted = if self.panel.judges_victims() { Wanted::All } else { Wanted::Best };
        let finding = self.profile.preemption.as_ref().map(|preemption| {
            preemption.search(&mut self.filters, &self.diagnosis.rejected, wanted, cursor)
        });
        let (nomination, why_not) = match finding {
            None => (Nomination::Keep, None),
            Some(Finding::NotEligible(why)) => (Nomination::Keep, Some(why.to_owned())),
            Some(Finding::Useless(why)) => (Nomination::Clear, Some(why)),
            Some(Finding::Candidates(all))
                if self.panel.judges_victims() && self.advice.victims.is_none() =>
            {
                return Verdict::Consult(self.panel.about_victims(&cycle, &all, self.advice));
            }
            Some(Finding::Candidates(all)) => {
                match self.advice.amend(cycle.snapshot, all).into_iter().min_by_key(Candidate::harm)
                {
                    Some(best) => (Nomination::Preempt(best), None),
                    None => (Nomination::Keep, Some("no candidate node for preemption".to_owned())),
                }
            }
        };
        remarks.extend(why_not.map(|why| format!("preemption: {why}")));
        let mut message = self.diagnosis.message(cycle.snapshot.nodes().len());
        if !remarks.is_empty() && !matches!(nomination, Nomination::Preempt(_)) {
            message = format!("{message} {}", remarks.join(", "));
        }
        let rejectors = self.diagnosis.rejectors;
        Verdict::Unschedulable(Refusal { message, rejectors, nomination, steps })
    }
}

impl Diagnosis {
    fn rejections(&self) -> impl Iterator<Item = &Rejection> {
        self.rejected.iter().map(|(_, rejection)| rejection)
    }

    /// A plugin has narrowed the search, so that these nodes are `left`.
    fn narrow(&mut self, id: PluginId, name: &'static str, left: &BTreeSet<String>) {
        self.rejectors.insert(id);
        self.narrowers.push(name);
        self.narrowers.sort_unstable();
        if left.is_empty() {
            self.overall = Some(Rejection::unresolvable(match self.narrowers[..] {
                [name] => format!("node(s) didn't satisfy plugin {name}"),
                _ => self.outside_of_search() + " simultaneously",
            }));
        }
    }

    fn outside_of_search(&self) -> String {
        format!("node(s) didn't satisfy plugin(s) [{}]", self.narrowers.join(" "))
    }

    fn message(&self, nodes: usize) -> String {
        if let Some(overall) = &self.overall {
            return rejection::unavailable(nodes, &overall.message());
        }
        let outside = (!self.narrowers.is_empty()).then(|| self.outside_of_search());
        rejection::summary(nodes, self.rejections(), outside.as_deref())
    }
}
