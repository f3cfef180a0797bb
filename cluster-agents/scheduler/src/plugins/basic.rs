//! The plugins that have neither arguments nor scores.

use kstore_agent_machinery::objects::nodes;
use kstore_agent_machinery::world::World;
use kstore_kubernetes_types::core::Taint;

use crate::plugin::{Cycle, Event, Hint, Plugin, PreFilter, Rejection};
use crate::snapshot::{NodeInfo, PodInfo, node};

/// Stands for a plugin whose work the framework does itself, so that configurations can name it.
#[derive(Default)]
pub(super) struct BuiltIn;

impl Plugin for BuiltIn {}

#[derive(Default)]
pub(super) struct SchedulingGates;

impl Plugin for SchedulingGates {
    fn pre_enqueue(&self, cycle: &Cycle<'_>) -> bool {
        cycle.pod.spec().scheduling_gates.as_ref().is_none_or(Vec::is_empty)
    }
}

#[derive(Default)]
pub(super) struct NodeUnschedulable;

impl Plugin for NodeUnschedulable {
    fn hint<'a>(&'a self, _world: &'a World, event: Event<'a>) -> Hint<'a> {
        Hint::when_node_begins(event, |node, _| !node::is_unschedulable(node))
    }

    fn pre_filter(&mut self, cycle: &Cycle<'_>) -> PreFilter {
        let cordon = Taint {
            key: "node.kubernetes.io/unschedulable".to_owned(),
            effect: "NoSchedule".to_owned(),
            ..Taint::default()
        };
        PreFilter::skip_if(nodes::is_tolerated(&cordon, cycle.pod.tolerations()))
    }

    fn filter(&mut self, _cycle: &Cycle<'_>, node: &NodeInfo) -> Result<(), Rejection> {
        if node.is_unschedulable {
            return Err(Rejection::unresolvable("node(s) were unschedulable"));
        }
        Ok(())
    }
}

#[derive(Default)]
pub(super) struct NodePorts;

fn ports_clash(one: &PodInfo, other: &PodInfo) -> bool {
    one.ports.iter().any(|port| port.clashes(&other.ports))
}

impl Plugin for NodePorts {
    fn hint<'a>(&'a self, _world: &'a World, event: Event<'a>) -> Hint<'a> {
        match event {
            Event::Node { old: None, .. } => Hint::Everybody,
            Event::Pod { old: Some(gone), new: None } if !gone.ports.is_empty() => {
                Hint::those(|pod| ports_clash(pod, gone))
            }
            _ => Hint::Nobody,
        }
    }

    fn pre_filter(&mut self, cycle: &Cycle<'_>) -> PreFilter {
        PreFilter::skip_if(cycle.pod.ports.is_empty())
    }

    fn filter(&mut self, cycle: &Cycle<'_>, node: &NodeInfo) -> Result<(), Rejection> {
        if node.pods.iter().any(|other| ports_clash(other, cycle.pod)) {
            let reason = "node(s) didn't have free ports for the requested pod ports";
            return Err(Rejection::unschedulable(reason));
        }
        Ok(())
    }
}

#[derive(Default)]
pub(super) struct NodeDeclaredFeatures {
    required: Vec<&'static str>,
}

impl Plugin for NodeDeclaredFeatures {
    fn hint<'a>(&'a self, _world: &'a World, event: Event<'a>) -> Hint<'a> {
        match event {
            Event::Node { old, new: Some(new) }
                if old.map(node::declared_features) != Some(node::declared_features(&new.node)) =>
            {
                Hint::Everybody
            }
            _ => Hint::Nobody,
        }
    }

    fn pre_filter(&mut self, cycle: &Cycle<'_>) -> PreFilter {
        self.required.clear();
        let rules = cycle.pod.containers().flat_map(|container| &container.restart_policy_rules);
        if rules.flatten().any(|rule| rule.action == "RestartAllContainers") {
            self.required.push("RestartAllContainersOnContainerExits");
        }
        let spec = cycle.pod.spec();
        if spec.host_network == Some(true) && spec.host_users == Some(false) {
            self.required.push("UserNamespacesHostNetworkSupport");
        }
        PreFilter::skip_if(self.required.is_empty())
    }

    fn filter(&mut self, _cycle: &Cycle<'_>, node: &NodeInfo) -> Result<(), Rejection> {
        let declared = node::declared_features(&node.node);
        if self.required.iter().all(|required| declared.iter().any(|name| name == required)) {
            return Ok(());
        }
        Err(Rejection::unresolvable("node(s) didn't match Pod's required features"))
    }
}
