//! Monitors the heartbeats of nodes, and taints nodes by their conditions.
//!
//! ```text
//!   no heartbeat for the grace period ──► conditions Unknown ──► pods not ready
//!   conditions, spec.unschedulable ──► NoSchedule taints, at once
//!   Ready is False or Unknown ──► NoExecute taint, at the rate of the zone ──► taint eviction
//! ```
//!
//! There is no pass over all nodes: a ready node has a timer that each heartbeat moves, and only the others are checked
//! every monitor period.
//!
//! Invariant: a heartbeat counts from when this process saw it, so the clocks of nodes do not matter.

mod writes;
mod zones;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Next, Step};
use kstore_agent_machinery::objects::lookup::PODS_BY_NODE;
use kstore_agent_machinery::objects::{nodes, pods};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::core::Node;

use super::{after, readiness};
use zones::Zones;

const SOURCE: &str = "node-controller";

/// When nodes count as unreachable, and how fast their pods are evicted.
#[derive(Clone, Copy, Debug)]
pub struct NodeLifecycleOptions {
    /// How often nodes that are not ready are checked.
    pub monitor_period: Duration,
    /// How long a node may go without a heartbeat.
    pub grace_period: Duration,
    /// The same for a node that has never posted its status.
    pub startup_grace_period: Duration,
    /// Nodes per second and zone that get a NoExecute taint.
    pub eviction_rate: f64,
    /// The same in a large zone that is unhealthy.
    pub secondary_eviction_rate: f64,
    /// An unhealthy zone of at most this many nodes evicts nothing.
    pub large_cluster_size: u32,
    /// The share of nodes that are not ready from which a zone is unhealthy.
    pub unhealthy_zone_threshold: f64,
}

impl Default for NodeLifecycleOptions {
    fn default() -> Self {
        Self {
            monitor_period: Duration::from_secs(5),
            grace_period: Duration::from_secs(50),
            startup_grace_period: Duration::from_secs(60),
            eviction_rate: 0.1,
            secondary_eviction_rate: 0.01,
            large_cluster_size: 50,
            unhealthy_zone_threshold: 0.55,
        }
    }
}

pub(super) fn controller(options: NodeLifecycleOptions) -> Controller {
    let logic = NodeLifecycle { options, health: BTreeMap::new(), zones: Zones::default() };
    Controller::with_state("node-lifecycle-controller", logic)
        .watching(&[Kind::Node, Kind::Lease])
        .indexing(&PODS_BY_NODE)
        .writers(16)
}

struct NodeLifecycle {
    options: NodeLifecycleOptions,
    health: BTreeMap<Key, Health>,
    zones: Zones,
}

/// What has been observed of one node.
struct Health {
    node: Arc<Node>,
    lease_renewed: Option<Timestamp>,
    /// When the last heartbeat was seen, by our clock.
    heard: Timestamp,
    eviction: Eviction,
}

/// How far a node is on its way to a NoExecute taint.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Eviction {
    NotNeeded,
    /// It waits for its zone, and at least until this time, so that nodes which fail together are counted together.
    Waiting(Timestamp),
    Admitted,
}

impl Logic for NodeLifecycle {
    fn keys(&mut self, _: &World, change: &Change, out: &mut Keys) {
        if let Change::Object { new: Some(Object::Node(node)), .. } = change {
            self.zones.add(node);
        }
        if let Change::Object { old: Some(Object::Node(node)), .. } = change {
            self.zones.remove(node);
        }
        out.extend(match change.either() {
            Some(Object::Node(node)) => Some(node.key()),
            Some(Object::Lease(lease)) => Some(Key::new("", lease.name())),
            _ => None,
        });
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        let (node, reason, text) = match (world.tables.nodes.find(key), self.health.remove(key)) {
            (None, None) => return Decision::nothing(),
            (Some(node), Some(mut health)) if node.uid() == health.node.uid() => {
                health.observe(world, node, now);
                let decision = self.check(world, &mut health, now);
                self.health.insert(key.clone(), health);
                return decision;
            }
            (_, Some(gone)) => (gone.node, "RemovingNode", format!("Removing Node {key} from")),
            (Some(node), None) => {
                self.health.insert(key.clone(), Health::new(node, now));
                (Arc::clone(node), "RegisteredNode", format!("Registered Node {key} in"))
            }
        };
        let message = format!("Node {key} event: {text} Controller");
        Decision::one(Action::event(&*node, SOURCE, reason, message))
            .then(Next::After(Duration::ZERO))
    }
}

impl NodeLifecycle {
    fn check(&mut self, world: &World, health: &mut Health, now: Timestamp) -> Decision {
        let node = &*health.node;
        let ready = readiness(node);
        let grace = ready.map_or(self.options.startup_grace_period, |_| self.options.grace_period);
        let deadline = after(health.heard, grace);
        let is_silent = now >= deadline;
        if is_silent && ready != Some("Unknown") {
            return Decision::one(writes::unknown_conditions(node, now));
        }
        health.eviction = self.advance(health.eviction, node, now);
        let mut actions = Vec::from_iter(writes::taints_and_labels(node, health.eviction, now));
        if is_silent {
            actions.extend(
                world.pods_on_node(node.name()).filter_map(|pod| writes::pod_not_ready(pod, now)),
            );
        }
        let next = match ready {
            Some("True") => Next::at(deadline, now),
            _ => Next::After(self.options.monitor_period),
        };
        Decision {
            steps: Vec::from_iter((!actions.is_empty()).then_some(Step::Each(actions))),
            next,
        }
    }

    fn advance(&mut self, eviction: Eviction, node: &Node, now: Timestamp) -> Eviction {
        if !matches!(readiness(node), Some("False" | "Unknown")) {
            return Eviction::NotNeeded;
        }
        if self.zones.are_fully_disrupted() {
            self.zones.postpone(node, now);
            return Eviction::NotNeeded;
        }
        match eviction {
            _ if nodes::taints(node).iter().any(writes::is_eviction_taint) => Eviction::Admitted,
            Eviction::NotNeeded => Eviction::Waiting(after(now, self.options.monitor_period / 2)),
            Eviction::Waiting(until)
                if now >= until && self.zones.admit(node, &self.options, now) =>
            {
                Eviction::Admitted
            }
            unchanged => unchanged,
        }
    }
}

impl Health {
    fn new(node: &Arc<Node>, now: Timestamp) -> Self {
        let heard = pods::created(&**node).filter(|_| readiness(node).is_none()).unwrap_or(now);
        Self { node: Arc::clone(node), lease_renewed: None, heard, eviction: Eviction::NotNeeded }
    }

    fn observe(&mut self, world: &World, node: &Arc<Node>, now: Timestamp) {
        let lease = world.tables.leases.named("kube-node-lease", node.name());
        let renewed = lease.and_then(|lease| Some(lease.spec.as_ref()?.renew_time.as_ref()?.0));
        let heartbeat =
            |node| nodes::condition(node, "Ready").map(|ready| &ready.last_heartbeat_time);
        // Unknown is written by this controller, never by a kubelet.
        let has_posted =
            readiness(node) != Some("Unknown") && heartbeat(node) != heartbeat(&self.node);
        if has_posted || renewed.is_some() && renewed != self.lease_renewed {
            self.heard = now;
        }
        self.lease_renewed = renewed;
        self.node = Arc::clone(node);
    }
}
