//! Extenders: HTTP services that filter and score nodes, judge preemptions, or bind.
//!
//! The loop never waits for one. An attempt that needs them ends with a task; its reply is the
//! `Advice` for the next attempt, which filters again, since other pods have been placed meanwhile.

mod calls;
mod settings;

use std::collections::{BTreeMap, BTreeSet};

use kstore_agent_machinery::action::Task;
use kstore_agent_machinery::world::kinds::Watched as _;

use crate::plugin::{Cycle, Rejection};
use crate::preemption::Candidate;
use crate::snapshot::{NodeId, NodeInfo, PodInfo, Snapshot};
pub(crate) use settings::Extender;

/// What extenders have said about one pod. Nodes are named.
#[derive(Clone, Default)]
pub(crate) struct Advice {
    pub(crate) nodes: Option<Box<NodeAdvice>>,
    pub(crate) victims: Option<BTreeMap<String, Victims>>,
}

#[derive(Clone, Default)]
pub(crate) struct NodeAdvice {
    /// The nodes that all have accepted.
    scores: BTreeMap<String, i32>,
    rejections: BTreeMap<String, Rejection>,
}

#[derive(Clone)]
pub(crate) struct Victims {
    uids: BTreeSet<String>,
    violations: u64,
}

impl Advice {
    /// The feasible nodes that extenders accept; `None` if they have to be asked first, or again
    /// because all that they accepted have filled up.
    pub(crate) fn narrow(
        &self,
        snapshot: &Snapshot,
        feasible: &[NodeId],
        rejected: &mut Vec<(NodeId, Rejection)>,
    ) -> Option<Vec<NodeId>> {
        let advice = self.nodes.as_ref()?;
        let mut accepted = Vec::new();
        for &id in feasible {
            let name = snapshot.node(id).name();
            accepted.extend(advice.scores.contains_key(name).then_some(id));
            rejected.extend(advice.rejections.get(name).map(|why| (id, why.clone())));
        }
        (!accepted.is_empty() || advice.scores.is_empty()).then_some(accepted)
    }

    pub(crate) fn score(&self, node: &NodeInfo) -> i64 {
        let score = self.nodes.as_ref().and_then(|advice| advice.scores.get(node.name()));
        score.copied().map_or(0, i64::from)
    }

    /// The candidates as extenders want them, if they were asked.
    pub(crate) fn amend(&self, snapshot: &Snapshot, own: Vec<Candidate>) -> Vec<Candidate> {
        let Some(advised) = &self.victims else { return own };
        let all = advised.iter().filter_map(|(node, Victims { uids, violations })| {
            let node = snapshot.named(node)?;
            let victims = node.pods.iter().filter(|pod| uids.contains(pod.pod.uid())).cloned();
            Some(Candidate { node: node.id, victims: victims.collect(), violations: *violations })
        });
        all.filter(|candidate| !candidate.victims.is_empty()).collect()
    }
}

/// The extenders that are interested in one pod.
#[derive(Clone)]
pub(crate) struct Panel(Vec<Extender>);

impl Panel {
    pub(crate) fn new(all: &[Extender], pod: &PodInfo) -> Self {
        Self(all.iter().filter(|extender| extender.is_interested(pod)).cloned().collect())
    }

    pub(crate) fn judges_nodes(&self) -> bool {
        let mut all = self.0.iter().map(|extender| &extender.settings);
        all.any(|one| !one.filter_verb.is_empty() || !one.prioritize_verb.is_empty())
    }

    pub(crate) fn judges_victims(&self) -> bool {
        self.0.iter().any(|extender| !extender.settings.preempt_verb.is_empty())
    }

    pub(crate) fn binder(self) -> Option<Extender> {
        self.0.into_iter().find(Extender::binds)
    }

    pub(crate) fn about_nodes(self, cycle: &Cycle<'_>, feasible: &[NodeId]) -> Task {
        let nodes: Vec<_> =
            feasible.iter().map(|id| cycle.snapshot.node(*id).node.clone()).collect();
        let input = (self, cycle.pod.pod.clone(), nodes);
        Task::new("ask extenders about nodes", input, |_, (panel, pod, nodes)| async move {
            let nodes = calls::judge_nodes(&panel.0, &pod, nodes).await?;
            Ok(Advice { nodes: Some(Box::new(nodes)), victims: None })
        })
    }

    /// The reply keeps what `earlier` says about nodes.
    pub(crate) fn about_victims(
        self,
        cycle: &Cycle<'_>,
        candidates: &[Candidate],
        earlier: Advice,
    ) -> Task {
        let (mut proposal, mut known) = (BTreeMap::new(), BTreeMap::new());
        for Candidate { node, victims, violations } in candidates {
            let node = cycle.snapshot.node(*node);
            let uids = victims.iter().map(|victim| victim.pod.uid().to_owned()).collect();
            proposal.insert(node.name().to_owned(), Victims { uids, violations: *violations });
            known.extend(node.pods.iter().map(|one| (one.pod.uid().to_owned(), one.pod.clone())));
        }
        let input = (self, cycle.pod.pod.clone(), proposal, known, earlier);
        Task::new("ask extenders about victims", input, |_, input| async move {
            let (panel, pod, proposal, known, earlier) = input;
            let victims = calls::judge_victims(&panel.0, &pod, proposal, &known).await?;
            Ok(Advice { victims: Some(victims), ..earlier })
        })
    }

    /// The binding of a pod, if an extender makes it.
    pub(crate) fn binding(self, pod: &PodInfo, node: &str) -> Option<Task> {
        let input = (self.binder()?, pod.pod.clone(), node.to_owned());
        Some(Task::new("bind by an extender", input, |server, (extender, pod, node)| async move {
            calls::bind(&extender, &server, &pod, &node).await
        }))
    }
}
