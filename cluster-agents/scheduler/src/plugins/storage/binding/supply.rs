//! What a node can offer to an unbound claim: a free volume that it can reach, or a new one.
//!
//! Local volumes and storage capacities exist for each node, so they are indexed by a label that they require of it.

use std::sync::Arc;

use kstore_agent_machinery::objects::quantity;
use kstore_agent_machinery::objects::volumes::{self, Terms};
use kstore_agent_machinery::objects::{labels, nodes};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Kind, Watched};
use kstore_kubernetes_types::core::{
    Node, NodeSelector, NodeSelectorTerm, PersistentVolume, PersistentVolumeClaim,
};
use kstore_kubernetes_types::storage::{
    CSIStorageCapacity, StorageClass, TopologySelectorLabelRequirement,
};

pub(super) const NO_VOLUME: &str = "node(s) didn't find available persistent volumes to bind";
const NO_SPACE: &str = "node(s) did not have enough free storage";

pub(super) static FREE_VOLUMES: Index<PersistentVolume> = Index {
    name: "free volumes by class and topology",
    kind: Kind::PersistentVolume,
    entries: |volume| {
        let class = Terms::of_volume(volume).class;
        match affinity(volume) {
            _ if !volumes::is_free(volume) => Vec::new(),
            Some(selector) => selector
                .node_selector_terms
                .iter()
                .flat_map(|term| term_entries(class, term))
                .collect(),
            None => vec![class.to_owned()],
        }
    },
};

pub(super) static CAPACITIES: Index<CSIStorageCapacity> = Index {
    name: "capacities by class and topology",
    kind: Kind::CSIStorageCapacity,
    entries: |capacity| {
        let labels = capacity.node_topology.as_ref().and_then(|it| it.match_labels.as_ref());
        entries(&capacity.storage_class_name, labels).take(1).collect()
    },
};

/// An entry for each label, and at last one for whatever requires none.
fn entries(class: &str, labels: Option<&labels::Labels>) -> impl Iterator<Item = String> {
    labels
        .into_iter()
        .flatten()
        .map(move |(key, value)| [class, key, value].join(" "))
        .chain([class.to_owned()])
}

fn term_entries(class: &str, term: &NodeSelectorTerm) -> Vec<String> {
    match term.match_expressions.iter().flatten().find(|it| it.operator == "In") {
        Some(label) => label
            .values
            .iter()
            .flatten()
            .map(|value| [class, &label.key, value].join(" "))
            .collect(),
        None => vec![class.to_owned()],
    }
}

/// The objects of a class that may be for a node.
fn near<'a, K: Watched>(
    world: &'a World,
    index: &'a Index<K>,
    class: &'a str,
    node: &'a Node,
) -> impl Iterator<Item = &'a Arc<K>> {
    entries(class, node.metadata.labels.as_ref()).flat_map(|entry| world.indexed(index, &entry))
}

fn affinity(volume: &PersistentVolume) -> Option<&NodeSelector> {
    volume.spec.as_ref()?.node_affinity.as_ref()?.required.as_ref()
}

pub(super) fn is_reachable(volume: &PersistentVolume, node: &Node) -> bool {
    affinity(volume).is_none_or(|selector| nodes::meets_selector(selector, node))
}

/// The smallest free volume that suits a claim on a node.
pub(super) fn free_volume<'a>(
    world: &'a World,
    claim: &'a PersistentVolumeClaim,
    node: &'a Node,
    is_taken: impl Fn(&str) -> bool,
) -> Option<&'a Arc<PersistentVolume>> {
    near(world, &FREE_VOLUMES, Terms::of_claim(claim).class, node)
        .filter(|volume| {
            !is_taken(volume.name()) && is_reachable(volume, node) && volumes::suits(volume, claim)
        })
        .min_by_key(|volume| Terms::of_volume(volume).size)
}

/// Fails with the reason why no volume can be provisioned for a claim on a node.
pub(super) fn check_provisioning(
    world: &World,
    claim: &PersistentVolumeClaim,
    node: &Node,
) -> Result<(), &'static str> {
    let request = Terms::of_claim(claim);
    let class = world.tables.storage_classes.named("", request.class).ok_or(NO_VOLUME)?;
    if class.provisioner == "kubernetes.io/no-provisioner" || !allows(class, node) {
        return Err(NO_VOLUME);
    }
    let driver = world.tables.csi_drivers.named("", &class.provisioner);
    if driver.is_none_or(|driver| driver.spec.storage_capacity != Some(true)) {
        return Ok(());
    }
    let has_room = near(world, &CAPACITIES, request.class, node).any(|capacity| {
        let largest = capacity.maximum_volume_size.as_ref().or(capacity.capacity.as_ref());
        let topology = capacity.node_topology.as_ref();
        largest.and_then(|size| quantity::parse(&size.0)) >= Some(request.size)
            && topology.is_some_and(|it| labels::select(it, node.metadata.labels.as_ref()))
    });
    if has_room { Ok(()) } else { Err(NO_SPACE) }
}

fn allows(class: &StorageClass, node: &Node) -> bool {
    let is_met = |label: &TopologySelectorLabelRequirement| {
        label.values.iter().any(|value| node.label(&label.key) == Some(value))
    };
    let topologies = class.allowed_topologies.as_deref().unwrap_or_default();
    let mut terms = topologies.iter().flat_map(|term| &term.match_label_expressions);
    topologies.is_empty() || terms.any(|labels| labels.iter().all(is_met))
}
