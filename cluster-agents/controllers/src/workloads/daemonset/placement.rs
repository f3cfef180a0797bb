//! On which nodes a daemon set runs, and how a pod is tied to its node.

use std::collections::BTreeMap;

use kstore_agent_machinery::objects::{nodes, pods};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::core::{
    Node, NodeSelector, NodeSelectorRequirement, NodeSelectorTerm, Pod, PodSpec, PodTemplateSpec,
    Toleration,
};

const NAME_FIELD: &str = "metadata.name";

/// The taints below `node.kubernetes.io/` that every daemon tolerates.
const TOLERATED: [(&str, &str); 6] = [
    ("not-ready", "NoExecute"),
    ("unreachable", "NoExecute"),
    ("disk-pressure", "NoSchedule"),
    ("memory-pressure", "NoSchedule"),
    ("pid-pressure", "NoSchedule"),
    ("unschedulable", "NoSchedule"),
];
const TOLERATED_ON_HOST_NETWORK: (&str, &str) = ("network-unavailable", "NoSchedule");

/// What a node is to a daemon set.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Placement {
    /// It should have a pod.
    Wanted,
    /// It keeps its pod, but a `NoSchedule` taint bars a new one.
    Closed,
    /// It must have no pod.
    Excluded,
    /// A pod names it, but there is no such node.
    Missing,
}

/// The placement of one pod spec on all nodes.
pub(super) struct Placements {
    /// With the tolerations of daemons.
    spec: PodSpec,
    /// The nodes that are wanted or closed.
    pub(super) eligible: BTreeMap<String, Placement>,
}

impl Placements {
    pub(super) fn new(world: &World, template: &PodTemplateSpec) -> Self {
        let spec = with_tolerations(template.spec.clone().unwrap_or_default());
        let all = world.tables.nodes.all();
        let eligible = all
            .filter_map(|node| Some((node.name().to_owned(), eligibility(&spec, node)?)))
            .collect();
        Self { spec, eligible }
    }

    /// Looks at one node again; whether its placement has changed.
    pub(super) fn update(&mut self, world: &World, name: &str) -> bool {
        let new = world.tables.nodes.named("", name).and_then(|node| eligibility(&self.spec, node));
        let old = self.eligible.remove(name);
        self.eligible.extend(new.map(|placement| (name.to_owned(), placement)));
        old != new
    }

    /// The spec of a pod that the scheduler can bind to this node only.
    pub(super) fn spec_for(&self, node: &str) -> PodSpec {
        let by_name = NodeSelectorRequirement {
            key: NAME_FIELD.to_owned(),
            operator: "In".to_owned(),
            values: Some(vec![node.to_owned()]),
            ..Default::default()
        };
        let term = NodeSelectorTerm { match_fields: Some(vec![by_name]), ..Default::default() };
        let mut spec = self.spec.clone();
        let affinity = spec.affinity.get_or_insert_default().node_affinity.get_or_insert_default();
        affinity.required_during_scheduling_ignored_during_execution =
            Some(NodeSelector { node_selector_terms: vec![term], ..Default::default() });
        spec
    }
}

/// The node that a pod is bound to or is meant for.
pub(super) fn target_node(pod: &Pod) -> Option<&str> {
    pods::node(pod).or_else(|| {
        let affinity = pod.spec.as_ref()?.affinity.as_ref()?.node_affinity.as_ref()?;
        let required = affinity.required_during_scheduling_ignored_during_execution.as_ref()?;
        let mut fields =
            required.node_selector_terms.iter().flat_map(|term| &term.match_fields).flatten();
        let by_name = fields.find(|field| field.key == NAME_FIELD && field.operator == "In")?;
        by_name.values.as_ref()?.first().map(String::as_str)
    })
}

fn eligibility(spec: &PodSpec, node: &Node) -> Option<Placement> {
    let tolerations = spec.tolerations.as_deref().unwrap_or_default();
    let is_barred = |effect: &str| {
        nodes::taints(node)
            .iter()
            .any(|taint| taint.effect == effect && !nodes::is_tolerated(taint, tolerations))
    };
    let names_another = spec.node_name.as_ref().is_some_and(|name| name != node.name());
    if names_another || !nodes::is_selected(spec, node) || is_barred("NoExecute") {
        return None;
    }
    Some(if is_barred("NoSchedule") { Placement::Closed } else { Placement::Wanted })
}

fn with_tolerations(mut spec: PodSpec) -> PodSpec {
    let of_network = (spec.host_network == Some(true)).then_some(TOLERATED_ON_HOST_NETWORK);
    let tolerations = spec.tolerations.get_or_insert_default();
    for (key, effect) in TOLERATED.into_iter().chain(of_network) {
        let forever = Toleration {
            key: Some(format!("node.kubernetes.io/{key}")),
            operator: Some("Exists".to_owned()),
            effect: Some(effect.to_owned()),
            ..Toleration::default()
        };
        for own in tolerations.iter_mut() {
            if (&own.key, &own.operator, &own.effect)
                == (&forever.key, &forever.operator, &forever.effect)
            {
                own.toleration_seconds = None;
            }
        }
        if !tolerations.contains(&forever) {
            tolerations.push(forever);
        }
    }
    spec
}
