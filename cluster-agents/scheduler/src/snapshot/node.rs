//! A node with the pods on it and the sum of their requests.

use std::sync::Arc;

use kstore_agent_machinery::objects::nodes;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::{ContainerImage, Node};

use super::PodInfo;
use super::resources::Resources;

/// The position of a node in the snapshot. It may change between two cycles.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct NodeId(pub(super) usize);

#[derive(Clone, Debug, Default)]
pub(crate) struct NodeInfo {
    pub(crate) id: NodeId,
    /// The generation of the snapshot in which the node took this position or last changed.
    pub(super) generation: u64,
    pub(crate) node: Arc<Node>,
    pub(crate) is_unschedulable: bool,
    pub(crate) is_tainted: bool,
    pub(crate) allocatable: Resources,
    pub(crate) requested: Resources,
    /// The pods that are bound to it and have not finished, and those that are assumed to be.
    pub(crate) pods: Vec<Arc<PodInfo>>,
    /// Pending pods for which room is being made here.
    pub(crate) nominated: Vec<Arc<PodInfo>>,
}

impl NodeInfo {
    pub(crate) fn name(&self) -> &str {
        self.node.name()
    }

    pub(crate) fn label(&self, key: &str) -> Option<&String> {
        self.node.metadata.labels.as_ref()?.get(key)
    }

    pub(super) fn set_node(&mut self, node: Arc<Node>) {
        self.is_unschedulable = is_unschedulable(&node);
        self.is_tainted = !nodes::taints(&node).is_empty();
        self.allocatable = allocatable(&node);
        self.node = node;
    }

    pub(crate) fn add_pod(&mut self, pod: Arc<PodInfo>) {
        self.requested.add(&pod.requests);
        self.pods.push(pod);
    }

    pub(crate) fn remove_pod(&mut self, pod: &Arc<PodInfo>) {
        let Some(at) = self.pods.iter().rposition(|other| Arc::ptr_eq(other, pod)) else { return };
        self.pods.swap_remove(at);
        if self.requested.is_saturated() {
            self.requested = Resources::default();
            self.pods.iter().for_each(|pod| self.requested.add(&pod.requests));
        } else {
            self.requested.subtract(&pod.requests);
        }
    }
}

pub(crate) fn is_unschedulable(node: &Node) -> bool {
    node.spec.as_ref().is_some_and(|spec| spec.unschedulable == Some(true))
}

pub(crate) fn allocatable(node: &Node) -> Resources {
    Resources::of(node.status.as_ref().and_then(|status| status.allocatable.as_ref()))
}

pub(crate) fn images(node: &Node) -> &[ContainerImage] {
    node.status.as_ref().and_then(|status| status.images.as_deref()).unwrap_or_default()
}

pub(crate) fn declared_features(node: &Node) -> &[String] {
    node.status.as_ref().and_then(|status| status.declared_features.as_deref()).unwrap_or_default()
}

/// Whether two versions of a node differ in nothing that plugins read, as after a heartbeat.
pub(crate) fn offers_the_same(old: &Node, new: &Node) -> bool {
    old.metadata.labels == new.metadata.labels
        && old.spec == new.spec
        && allocatable(old) == allocatable(new)
        && images(old) == images(new)
        && declared_features(old) == declared_features(new)
}
