//! Asks the cloud about nodes that are not ready: deletes those whose machine is gone, and taints those that are shut down.

use std::time::Duration;

use kstore_agent_machinery::Controller;
use kstore_agent_machinery::action::{Action, ERROR, Note};
use kstore_agent_machinery::objects::nodes;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::core::{Node, Taint};

use super::polling::{self, Question};
use crate::CloudOptions;
use crate::provider::{Call, InstanceState, Instances, Provider};

pub(super) const NAME: &str = "cloud-node-lifecycle-controller";
const SHUTDOWN: &str = "node.cloudprovider.kubernetes.io/shutdown";

pub(super) fn controller(provider: &Provider, options: &CloudOptions) -> Option<Controller> {
    polling::controller(NAME, provider, State { period: options.node_monitor_period })
}

struct State {
    period: Duration,
}

impl Question for State {
    type Reply = InstanceState;

    fn period(&self, node: &Node) -> Option<Duration> {
        (!is_ready(node)).then_some(self.period)
    }

    fn ask<'a>(instances: &'a dyn Instances, node: &'a Node) -> Call<'a, InstanceState> {
        instances.state(node)
    }

    fn on_reply(node: &Node, state: InstanceState) -> Vec<Action> {
        match state {
            InstanceState::Deleted if !node.is_deleting() => delete(node),
            InstanceState::Shutdown if !nodes::taints(node).iter().any(is_shutdown) => {
                let (key, effect) = (SHUTDOWN.to_owned(), "NoSchedule".to_owned());
                vec![edit_taints(node, |taints| {
                    taints.push(Taint { key, effect, ..Taint::default() })
                })]
            }
            _ => Vec::new(),
        }
    }

    fn without_asking(node: &Node) -> Option<Action> {
        (is_ready(node) && nodes::taints(node).iter().any(is_shutdown))
            .then(|| edit_taints(node, |taints| taints.retain(|taint| !is_shutdown(taint))))
    }
}

fn is_ready(node: &Node) -> bool {
    nodes::condition(node, "Ready").is_some_and(|ready| ready.status == "True")
}

fn is_shutdown(taint: &Taint) -> bool {
    taint.key == SHUTDOWN && taint.effect == "NoSchedule"
}

fn edit_taints(node: &Node, edit: impl FnOnce(&mut Vec<Taint>)) -> Action {
    let mut updated = node.clone();
    edit(updated.spec.get_or_insert_default().taints.get_or_insert_default());
    Action::replace(&updated)
}

fn delete(node: &Node) -> Vec<Action> {
    let name = node.name();
    let deleting = format!("Deleting node {name} because it does not exist in the cloud provider");
    let failed = format!("Failed deleting node {name}: {ERROR}");
    vec![
        Action::event(node, NAME, "DeletingNode", deleting),
        Action::delete(node).on_failure(Note::warning(node, NAME, "DeletingNodeFailed", failed)),
    ]
}
