//! The scheduler's picture of the nodes and the pods on them, updated change by change.
//!
//! Nodes lie in one vector, with their resources as integers. What depends on their labels is kept
//! in `column`s, what depends on the labels of pods in a `census`.
//!
//! Invariant: the censuses count exactly the pods of `nodes`, by the present ids of those.

mod census;
mod column;
pub(crate) mod node;
mod pod;
pub(crate) mod resources;
mod term;

use std::collections::BTreeMap;
use std::sync::Arc;

use kstore_agent_machinery::world::kinds::{Key, Watched as _};
use kstore_kubernetes_types::core::Node;
use kstore_kubernetes_types::meta::LabelSelector;

use census::{Census, Group, Tag};
pub(crate) use column::{Column, Columns, DomainCounts, Topologies};
pub(crate) use node::{NodeId, NodeInfo};
pub(crate) use pod::PodInfo;
pub(crate) use term::{Role, Term};

#[derive(Debug, Default)]
pub(crate) struct Snapshot {
    /// Shuffled, so that a search reads memory in order and still gets a sample of all zones.
    nodes: Vec<NodeInfo>,
    ids: BTreeMap<String, NodeId>,
    /// The ids of `nodes`, rising.
    order: Vec<NodeId>,
    /// The pods of nodes that are not known yet, or not any more.
    absent: BTreeMap<String, NodeInfo>,
    /// Grows when a node comes, goes or offers something else.
    generation: u64,
    /// The pods on nodes, each with the name of its node.
    placed: BTreeMap<Key, (Arc<PodInfo>, String)>,
    nominations: BTreeMap<Key, String>,
    censuses: Censuses,
    label_keys: LabelKeys,
}

/// How many nodes have a label of each key.
#[derive(Debug, Default)]
struct LabelKeys(BTreeMap<String, usize>);

impl LabelKeys {
    fn add(&mut self, node: &Node) {
        for (key, _) in node.metadata.labels.iter().flatten() {
            *self.0.entry(key.clone()).or_default() += 1;
        }
    }

    fn remove(&mut self, node: &Node) {
        for (key, _) in node.metadata.labels.iter().flatten() {
            if let Some((key, count @ 2..)) = self.0.remove_entry(key) {
                self.0.insert(key, count - 1);
            }
        }
    }
}

#[derive(Debug, Default)]
struct Censuses {
    pods: Census<Arc<PodInfo>>,
    terms: Census<Term>,
}

impl Censuses {
    fn add(&mut self, pod: &Arc<PodInfo>, node: NodeId) {
        self.pods.add(&pod.group, pod, node, |_| {
            Tag::of_labels(pod.labels()).chain([Tag::of(pod.namespace()), Tag::ANY]).collect()
        });
        for term in &pod.terms {
            self.terms.add(&term.group, term, node, |terms| {
                terms.rarest(term.spec.label_selector.iter().flat_map(Tag::required_by))
            });
        }
    }

    fn remove(&mut self, pod: &PodInfo, node: NodeId) {
        self.pods.remove(&pod.group, node);
        pod.terms.iter().for_each(|term| self.terms.remove(&term.group, node));
    }
}

impl Snapshot {
    pub(crate) fn nodes(&self) -> &[NodeInfo] {
        &self.nodes
    }

    pub(crate) fn node(&self, id: NodeId) -> &NodeInfo {
        &self.nodes[id.0]
    }

    pub(crate) fn named(&self, name: &str) -> Option<&NodeInfo> {
        self.ids.get(name).map(|id| self.node(*id))
    }

    /// All nodes, in the order in which they are searched.
    pub(crate) fn order(&self) -> &[NodeId] {
        &self.order
    }

    /// The node that a pod is bound to, or assumed to be.
    pub(crate) fn node_of(&self, pod: &Key) -> Option<&str> {
        self.placed.get(pod).map(|(_, node)| node.as_str())
    }

    /// The same node, if it exists.
    pub(crate) fn host(&self, pod: &Key) -> Option<&NodeInfo> {
        self.named(self.node_of(pod)?)
    }

    pub(crate) fn nomination(&self, pod: &Key) -> Option<&str> {
        self.nominations.get(pod).map(String::as_str)
    }

    pub(crate) fn has_nominations(&self) -> bool {
        !self.nominations.is_empty()
    }

    /// The key itself, or the empty one for all keys that no node has. A pod may name thousands of
    /// those, and each distinct key costs a pass over all nodes.
    pub(crate) fn topology_key<'a>(&self, key: &'a str) -> &'a str {
        if self.label_keys.0.contains_key(key) { key } else { "" }
    }

    /// Groups of pods, among which are all that `selector` matches in `namespaces` (or anywhere).
    pub(crate) fn pod_groups(
        &self,
        selector: &LabelSelector,
        namespaces: Option<&[String]>,
    ) -> Vec<&Group<Arc<PodInfo>>> {
        let namespaces = namespaces.map(|names| names.iter().map(Tag::of).collect());
        let pods = &self.censuses.pods;
        pods.find(pods.rarest(Tag::required_by(selector).chain(namespaces)))
    }

    /// Terms of the pods on nodes, among which are all that match `pod`.
    pub(crate) fn term_groups(&self, pod: &PodInfo) -> Vec<&Group<Term>> {
        self.censuses.terms.find(Tag::of_labels(pod.labels()).chain([Tag::ANY]))
    }

    /// Adds or updates a node; returns whether plugins can tell a difference.
    pub(crate) fn set_node(&mut self, node: Arc<Node>) -> bool {
        let Some(id) = self.ids.get(node.name()) else {
            self.add_node(node);
            return true;
        };
        let info = &mut self.nodes[id.0];
        let differs = !node::offers_the_same(&info.node, &node);
        if differs {
            self.label_keys.remove(&info.node);
            self.label_keys.add(&node);
            self.generation += 1;
            info.generation = self.generation;
        }
        info.set_node(node);
        differs
    }

    /// A hash of its name gives the node a position; the node that had it moves to the end.
    fn add_node(&mut self, node: Arc<Node>) {
        self.label_keys.add(&node);
        let last = NodeId(self.nodes.len());
        let id = NodeId(Tag::of(node.name()).below(last.0 + 1));
        let mut info = self.absent.remove(node.name()).unwrap_or_default();
        info.set_node(node);
        self.nodes.push(info);
        self.order.push(last);
        self.relocate(id, last);
        self.link(id);
    }

    /// The last node takes the position of the one that goes.
    pub(crate) fn remove_node(&mut self, id: NodeId) {
        let name = self.node(id).name().to_owned();
        let last = NodeId(self.nodes.len() - 1);
        self.label_keys.remove(&self.nodes[id.0].node);
        self.unlink(id);
        self.relocate(last, id);
        self.order.pop();
        self.absent.extend(self.nodes.pop().map(|info| (name.clone(), info)));
        self.forget_if_unused(&name);
    }

    /// Swaps a linked node with an unlinked one.
    fn relocate(&mut self, from: NodeId, to: NodeId) {
        if from != to {
            self.unlink(from);
            self.nodes.swap(from.0, to.0);
            self.link(to);
        }
    }

    /// Enters the node at a position into all that refers to positions.
    fn link(&mut self, id: NodeId) {
        self.generation += 1;
        let info = &mut self.nodes[id.0];
        (info.id, info.generation) = (id, self.generation);
        self.ids.insert(info.name().to_owned(), id);
        info.pods.iter().for_each(|pod| self.censuses.add(pod, id));
    }

    fn unlink(&mut self, id: NodeId) {
        self.generation += 1;
        let info = &self.nodes[id.0];
        self.ids.remove(info.name());
        info.pods.iter().for_each(|pod| self.censuses.remove(pod, id));
    }

    /// Puts a pod on a node, in place of the pod of its key, which is returned.
    pub(crate) fn place(&mut self, pod: Arc<PodInfo>, node: &str) -> Option<Arc<PodInfo>> {
        // Counted first, so that a group does not vanish while its only member is replaced.
        if let Some(id) = self.ids.get(node) {
            self.censuses.add(&pod, *id);
        }
        let old = self.remove_pod(&pod.key);
        self.entry(node).add_pod(pod.clone());
        self.placed.insert(pod.key.clone(), (pod, node.to_owned()));
        old.map(|(pod, _)| pod)
    }

    pub(crate) fn remove_pod(&mut self, key: &Key) -> Option<(Arc<PodInfo>, String)> {
        let (pod, node) = self.placed.remove(key)?;
        if let Some(id) = self.ids.get(&node) {
            self.censuses.remove(&pod, *id);
        }
        self.entry(&node).remove_pod(&pod);
        self.forget_if_unused(&node);
        Some((pod, node))
    }

    /// Sets or clears the nomination of a pod; returns the former one.
    pub(crate) fn nominate(&mut self, pod: &Arc<PodInfo>, node: Option<&str>) -> Option<String> {
        let former = self.nominations.remove(&pod.key);
        if let Some(former) = &former {
            self.entry(former).nominated.retain(|other| other.key != pod.key);
            self.forget_if_unused(former);
        }
        if let Some(node) = node {
            self.entry(node).nominated.push(pod.clone());
            self.nominations.insert(pod.key.clone(), node.to_owned());
        }
        former
    }

    fn entry(&mut self, node: &str) -> &mut NodeInfo {
        match self.ids.get(node) {
            Some(id) => &mut self.nodes[id.0],
            None => self.absent.entry(node.to_owned()).or_default(),
        }
    }

    fn forget_if_unused(&mut self, node: &str) {
        let absent = self.absent.get(node);
        if absent.is_some_and(|info| info.pods.is_empty() && info.nominated.is_empty()) {
            self.absent.remove(node);
        }
    }
}
