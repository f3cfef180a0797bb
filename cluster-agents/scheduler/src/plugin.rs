//! The extension points of the scheduling framework.
//!
//! ```text
//!   pre_enqueue ─► pre_filter ─► filter ─┬─► score ─► reserve ─► permit ─► pre_bind ─► bind ─► post_bind
//!                                        └─► post_filter, preemption   └── any failure ──► unreserve
//! ```
//!
//! From `pre_filter` to `reserve`, one pod is handled without interruption. So a plugin keeps what
//! upstream calls the cycle state in its own fields, and sets it anew in `pre_filter`. After
//! `reserve` other pods have their turn: what is needed later is kept by the pod's key, until
//! `post_bind` or `unreserve`.
//!
//! Invariant: each call of `reserve` is followed by one of `post_bind` or one of `unreserve`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::action::Step;
use kstore_agent_machinery::world::kinds::{Key, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_kubernetes_types::core::Node;

pub(crate) use crate::rejection::Rejection;
use crate::snapshot::{NodeId, NodeInfo, PodInfo, Snapshot};

/// The score of the best node.
pub(crate) const MAX_SCORE: i64 = 100;

/// What a plugin may read while a pod is scheduled.
#[derive(Clone, Copy)]
pub(crate) struct Cycle<'a> {
    pub(crate) world: &'a World,
    pub(crate) snapshot: &'a Snapshot,
    pub(crate) pod: &'a PodInfo,
    pub(crate) now: Timestamp,
}

/// What a plugin knows about a pod before it has seen any node.
pub(crate) enum PreFilter {
    /// Every node would pass: `filter`, `add_pod` and `remove_pod` are not called.
    Skip,
    /// Nodes have to be filtered.
    Filter,
    /// Only the nodes of these names are worth filtering.
    Only(BTreeSet<String>),
    /// No node would pass.
    Reject(Rejection),
}

impl PreFilter {
    pub(crate) fn skip_if(holds: bool) -> Self {
        if holds { Self::Skip } else { Self::Filter }
    }
}

/// What a plugin does for a pod that fits nowhere.
#[derive(Default)]
pub(crate) struct PostFilter {
    /// Appended to the message of `FailedScheduling`.
    pub(crate) message: Option<String>,
    pub(crate) steps: Vec<Step>,
}

/// Whether a pod that has a node reserved may be bound.
pub(crate) enum Readiness {
    Ready,
    /// The plugin is asked again when these steps are done. If one fails, the pod is unreserved.
    Write(Vec<Step>),
    /// The plugin is asked again when its `hint` names the pod, or after this time.
    Wait(Duration),
    /// The pod is unreserved, and scheduled again after its back-off.
    Failed(String),
}

/// A change that may help a waiting pod.
#[derive(Clone, Copy)]
pub(crate) enum Event<'a> {
    /// A node came or went, or its labels, spec, allocatable, images or features changed.
    Node { old: Option<&'a Node>, new: Option<&'a NodeInfo> },
    /// A pod came to a node, left it (or its reservation or nomination there), began to terminate,
    /// or has other labels or requests.
    Pod { old: Option<&'a PodInfo>, new: Option<&'a PodInfo> },
    /// An object of any other kind changed.
    Object(&'a Change),
}

/// Which of the pods that a plugin holds back are to be tried again.
pub(crate) enum Hint<'a> {
    Nobody,
    Everybody,
    Those(Box<dyn Fn(&PodInfo) -> bool + 'a>),
    Named(Vec<Key>),
}

impl<'a> Hint<'a> {
    pub(crate) fn those(is_helped: impl Fn(&PodInfo) -> bool + 'a) -> Self {
        Self::Those(Box::new(is_helped))
    }

    /// The pods that a new or changed node `admits`, and did not before.
    pub(crate) fn when_node_begins(
        event: Event<'a>,
        admits: impl Fn(&Node, &PodInfo) -> bool + 'a,
    ) -> Self {
        let Event::Node { old, new: Some(new) } = event else { return Self::Nobody };
        Self::those(move |pod| admits(&new.node, pod) && !old.is_some_and(|old| admits(old, pod)))
    }
}

/// A scheduler plugin. Its name, weight, kinds and indexes are in its row of `plugins::REGISTRY`.
pub(crate) trait Plugin: Send {
    /// Sees every change of the world, before `hint`.
    fn observe(&mut self, _world: &World, _change: &Change) {}

    /// The queueing hint for pods that this plugin gated, rejected or told to wait. A pod whose own
    /// spec, labels or resource claims change is tried again anyway.
    fn hint<'a>(&'a self, _world: &'a World, _event: Event<'a>) -> Hint<'a> {
        Hint::Nobody
    }

    /// Whether the pod may be tried. One that may not gets neither a condition nor an event.
    fn pre_enqueue(&self, _cycle: &Cycle<'_>) -> bool {
        true
    }

    /// Begins a cycle. It is not called if an earlier plugin has rejected the pod as unresolvable.
    fn pre_filter(&mut self, _cycle: &Cycle<'_>) -> PreFilter {
        PreFilter::Skip
    }

    /// From now on, `filter` is to suppose that `other` runs on `node`: it is nominated for it, or
    /// preemption spares it. Each supposition is taken back before another node is filtered.
    fn add_pod(&mut self, _cycle: &Cycle<'_>, _other: &PodInfo, _node: &NodeInfo) {}

    /// The opposite of `add_pod`.
    fn remove_pod(&mut self, _cycle: &Cycle<'_>, _other: &PodInfo, _node: &NodeInfo) {}

    /// Whether the pod can run on `node`, which may have other pods here than in the snapshot.
    fn filter(&mut self, _cycle: &Cycle<'_>, _node: &NodeInfo) -> Result<(), Rejection> {
        Ok(())
    }

    /// Moves the nodes that fail `filter` to `rejected`. It is a method so that `filter` is inlined.
    fn filter_all(
        &mut self,
        cycle: &Cycle<'_>,
        nodes: &mut Vec<NodeId>,
        rejected: &mut Vec<(NodeId, Rejection)>,
    ) {
        nodes.retain(|&id| {
            let outcome = self.filter(cycle, cycle.snapshot.node(id));
            outcome.map_err(|rejection| rejected.push((id, rejection))).is_ok()
        });
    }

    /// No node has passed. It runs before preemption, even if `pre_filter` was not reached.
    fn post_filter(&mut self, _cycle: &Cycle<'_>) -> PostFilter {
        PostFilter::default()
    }

    /// PreScore, Score and NormalizeScore: a score up to `MAX_SCORE` for each of `nodes`, or
    /// nothing if they are all alike.
    fn score(&mut self, _cycle: &Cycle<'_>, _nodes: &[&NodeInfo]) -> Vec<i64> {
        Vec::new()
    }

    /// `node` was chosen. This and all that follows is also called after `PreFilter::Skip`.
    fn reserve(&mut self, _cycle: &Cycle<'_>, _node: &NodeInfo) -> Result<(), String> {
        Ok(())
    }

    /// Takes back what `reserve` did, if it did anything. Other pods get an `Event::Pod`.
    fn unreserve(&mut self, _world: &World, _pod: &PodInfo) {}

    /// Asked until the answer is `Ready`, before any plugin's `pre_bind`.
    fn permit(&mut self, _cycle: &Cycle<'_>, _node: &NodeInfo) -> Readiness {
        Readiness::Ready
    }

    /// Asked until the answer is `Ready`, one plugin after the other.
    fn pre_bind(&mut self, _cycle: &Cycle<'_>, _node: &NodeInfo) -> Readiness {
        Readiness::Ready
    }

    /// The pod is bound to the node that was reserved.
    fn post_bind(&mut self, _world: &World, _pod: &PodInfo) {}
}

type Side<'a, K> = Option<&'a Arc<K>>;

/// An object as it was and as it is, if the change is one of this kind.
pub(crate) fn sides<K: Watched>(change: &Change) -> Option<(Side<'_, K>, Side<'_, K>)> {
    let Change::Object { old, new } = change else { return None };
    let [old, new] = [old, new].map(|side| side.as_ref()?.downcast());
    old.or(new).map(|_| (old, new))
}

/// Scales scores so that the highest is `MAX_SCORE`.
pub(crate) fn normalized(mut scores: Vec<i64>) -> Vec<i64> {
    if let Some(highest) = scores.iter().copied().max().filter(|highest| *highest > 0) {
        scores.iter_mut().for_each(|score| *score = *score * MAX_SCORE / highest);
    }
    scores
}

/// The whole part of a score that upstream computes in floating point.
#[expect(clippy::cast_possible_truncation, reason = "the fraction is meant to go")]
pub(crate) fn truncated(score: f64) -> i64 {
    score as i64
}
