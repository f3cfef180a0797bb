//! Answers about every node, kept from one pod to the next, so that labels and taints are compared
//! when a node changes and not when a pod is scheduled.

use std::collections::BTreeMap;
use std::ops::Index;
use std::sync::Arc;

use super::{NodeId, NodeInfo, Snapshot};

/// How many columns a cache holds. With one more it starts afresh.
const COLUMNS_MOST: usize = 128;

/// A value for each node. Clones share the values.
#[derive(Clone, Debug, Default)]
pub(crate) struct Column<T> {
    values: Arc<[T]>,
    generation: u64,
}

impl<T: Copy> Column<T> {
    /// Computes the values of the nodes that have changed since the last call.
    fn refresh(&mut self, snapshot: &Snapshot, mut compute: impl FnMut(&NodeInfo) -> T) {
        if self.generation == snapshot.generation {
            return;
        }
        let values = snapshot.nodes().iter().map(|node| {
            if node.generation > self.generation { compute(node) } else { self[node.id] }
        });
        *self = Self { values: values.collect(), generation: snapshot.generation };
    }
}

impl<T> Index<NodeId> for Column<T> {
    type Output = T;

    fn index(&self, node: NodeId) -> &T {
        &self.values[node.0]
    }
}

fn cached<'a, T: Default>(cache: &'a mut BTreeMap<String, T>, question: &str) -> &'a mut T {
    if cache.len() >= COLUMNS_MOST && !cache.contains_key(question) {
        cache.clear();
    }
    cache.entry(question.to_owned()).or_default()
}

/// Columns by the question that they answer.
#[derive(Debug, Default)]
pub(crate) struct Columns<T>(BTreeMap<String, Column<T>>);

impl<T: Copy + Default> Columns<T> {
    /// `compute` may depend on the node object, not on its pods, and on what `question` spells out.
    pub(crate) fn answer(
        &mut self,
        snapshot: &Snapshot,
        question: &str,
        compute: impl FnMut(&NodeInfo) -> T,
    ) -> Column<T> {
        let column = cached(&mut self.0, question);
        column.refresh(snapshot, compute);
        column.clone()
    }
}

/// A node that has a topology key.
#[derive(Clone, Copy, Debug)]
struct Member {
    domain: u32,
    /// Whether the pods on it count for its domain.
    is_eligible: bool,
}

/// The values of a topology key, as numbers.
#[derive(Debug, Default)]
struct Topology {
    numbers: BTreeMap<String, u32>,
    domains: Column<Option<Member>>,
    /// The domains that have an eligible node.
    inhabited: Arc<[bool]>,
}

/// Divisions of the nodes into topology domains.
#[derive(Debug, Default)]
pub(crate) struct Topologies(BTreeMap<String, Topology>);

impl Topologies {
    /// Zeroed counts for the domains of `key`. `question` spells out what `is_eligible` depends on.
    pub(crate) fn counts(
        &mut self,
        snapshot: &Snapshot,
        key: &str,
        question: &str,
        is_eligible: impl Fn(&NodeInfo) -> bool,
    ) -> DomainCounts {
        let topology = cached(&mut self.0, &[key, question].join(" "));
        if topology.numbers.len() > 2 * snapshot.nodes().len() {
            // Most numbers are those of nodes that have gone.
            *topology = Topology::default();
        }
        let Topology { numbers, domains, inhabited } = topology;
        if domains.generation != snapshot.generation {
            domains.refresh(snapshot, |node| {
                let next = u32::try_from(numbers.len()).ok()?;
                let domain = *numbers.entry(node.label(key)?.clone()).or_insert(next);
                Some(Member { domain, is_eligible: is_eligible(node) })
            });
            let mut found = vec![false; numbers.len()];
            for member in domains.values.iter().flatten() {
                found[member.domain as usize] |= member.is_eligible;
            }
            *inhabited = found.into();
        }
        let counts = vec![0; numbers.len()];
        DomainCounts { domains: domains.clone(), inhabited: inhabited.clone(), counts }
    }
}

/// A count for each domain of a topology, read and changed by way of the nodes in it.
#[derive(Debug)]
pub(crate) struct DomainCounts {
    domains: Column<Option<Member>>,
    inhabited: Arc<[bool]>,
    counts: Vec<i64>,
}

impl DomainCounts {
    /// The count of the node's domain, if it is in one.
    pub(crate) fn at(&self, node: NodeId) -> Option<i64> {
        self.domains[node].map(|member| self.counts[member.domain as usize])
    }

    /// Adds `factor` times the counts of eligible nodes to their domains; returns the sum of that.
    pub(crate) fn add(&mut self, counts: &[(NodeId, i64)], factor: i64) -> i64 {
        let mut added = 0;
        for &(node, count) in counts {
            if let Some(Member { domain, is_eligible: true }) = self.domains[node] {
                self.counts[domain as usize] += count * factor;
                added += count * factor;
            }
        }
        added
    }

    /// The counts of the domains that have eligible nodes.
    pub(crate) fn all(&self) -> impl Iterator<Item = i64> {
        self.counts.iter().zip(&*self.inhabited).filter_map(|(count, is)| is.then_some(*count))
    }

    /// Over how many domains `nodes` are spread. Those in none count as one more.
    pub(crate) fn distinct(&self, nodes: impl Iterator<Item = NodeId>) -> usize {
        let mut seen = vec![false; self.counts.len() + 1];
        let domains =
            nodes.map(|node| self.domains[node].map_or(0, |member| member.domain as usize + 1));
        domains.filter(|domain| !std::mem::replace(&mut seen[*domain], true)).count()
    }
}
