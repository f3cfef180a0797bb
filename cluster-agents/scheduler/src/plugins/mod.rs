//! The plugins of upstream's default profile, in its order and with its weights.

mod basic;
mod default_selector;
pub(crate) mod dynamic_resources;
mod image_locality;
mod node_affinity;
mod pod_affinity;
mod resource_scores;
mod resources_fit;
mod storage;
mod taint_toleration;
mod topology_spread;

use kstore_agent_machinery::world::index::AnyIndex;
use kstore_agent_machinery::world::kinds::Kind;
use serde_json::Value;

use crate::plugin::Plugin;
use crate::preemption;

/// A plugin, or what is wrong with its arguments.
pub(crate) type Built = Result<Box<dyn Plugin>, String>;

/// A plugin that profiles can name.
pub(crate) struct Row {
    pub(crate) name: &'static str,
    /// Makes it from the `args` of its `pluginConfig`: an object, without `apiVersion` and `kind`.
    pub(crate) build: fn(&Value) -> Built,
    pub(crate) weight: u32,
    /// What it reads besides pods and nodes.
    pub(crate) kinds: &'static [Kind],
    pub(crate) indexes: &'static [&'static dyn AnyIndex],
    /// It reserves things, so all profiles use one instance, with the arguments of the first.
    pub(crate) is_shared: bool,
}

const fn row(name: &'static str, build: fn(&Value) -> Built) -> Row {
    Row { name, build, weight: 1, kinds: &[], indexes: &[], is_shared: false }
}

fn plain<P: Plugin + Default + 'static>(_args: &Value) -> Built {
    Ok(Box::<P>::default())
}

pub(crate) static REGISTRY: &[Row] = &[
    row("SchedulingGates", plain::<basic::SchedulingGates>),
    row("PrioritySort", plain::<basic::BuiltIn>),
    row("NodeUnschedulable", plain::<basic::NodeUnschedulable>),
    // A pod that names its node never enters the queue.
    row("NodeName", plain::<basic::BuiltIn>),
    Row { weight: 3, ..row("TaintToleration", plain::<taint_toleration::TaintToleration>) },
    Row { weight: 2, ..row("NodeAffinity", node_affinity::build) },
    row("NodePorts", plain::<basic::NodePorts>),
    Row {
        indexes: &[&dynamic_resources::extended::CLASSES_BY_RESOURCE],
        ..row("NodeResourcesFit", resources_fit::build)
    },
    storage::restrictions::ROW,
    storage::limits::ROW,
    storage::binding::ROW,
    storage::zone::ROW,
    Row {
        weight: 2,
        kinds: &[Kind::ReplicationController, Kind::ReplicaSet, Kind::StatefulSet],
        indexes: &[&default_selector::SERVICES],
        ..row("PodTopologySpread", topology_spread::build)
    },
    Row { weight: 2, kinds: &[Kind::Namespace], ..row("InterPodAffinity", pod_affinity::build) },
    dynamic_resources::ROW,
    Row { indexes: &[&preemption::BUDGETS], ..row(preemption::NAME, plain::<basic::BuiltIn>) },
    row("NodeResourcesBalancedAllocation", resource_scores::build_balanced),
    row("ImageLocality", plain::<image_locality::ImageLocality>),
    row("DefaultBinder", plain::<basic::BuiltIn>),
    row("NodeDeclaredFeatures", plain::<basic::NodeDeclaredFeatures>),
];
