//! The node itself: registers, stays ready, renews its lease.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Next, Part};
use kstore_agent_machinery::objects::nodes;
use kstore_agent_machinery::objects::quantity::amounts;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::coordination::{Lease, LeaseSpec};
use kstore_kubernetes_types::core::{
    Node, NodeAddress, NodeCondition, NodeDaemonEndpoints, NodeSpec, NodeStatus, NodeSystemInfo,
    Taint,
};
use kstore_kubernetes_types::meta::{MicroTime, ObjectMeta, OwnerReference, Quantity, Time};
use serde_json::json;

use crate::{HollowOptions, Nodes};

pub(crate) const LEASES: &str = "kube-node-lease";

/// How often the lease is renewed, and how long one renewal holds.
const RENEW: Duration = Duration::from_secs(10);
const LEASE_SECONDS: i32 = 40;

/// How often the conditions carry a new heartbeat even if nothing has changed.
const HEARTBEAT_SECONDS: i64 = 300;

/// Makes a node fail: `silent`, or a word of `FAILURES`.
const FAIL: &str = "hollow.kstore.io/fail";

pub(crate) fn controller(nodes: Nodes) -> Controller {
    Controller::with_state("hollow-node", Registration(nodes))
        .watching(&[Kind::Node, Kind::Lease])
        .writers(32)
}

/// Whether a node acts as if its machine were off.
pub(crate) fn is_silent(node: &Node) -> bool {
    node.annotation(FAIL) == Some("silent")
}

struct Registration(Nodes);

impl Logic for Registration {
    fn started(&mut self, _: &World, _: Timestamp, out: &mut Keys) {
        out.extend(self.0.keys().map(|name| Key::new("", name)));
    }

    fn keys(&mut self, _: &World, change: &Change, out: &mut Keys) {
        match change {
            // A machine that is off does not register again.
            Change::Object { old: Some(Object::Node(node)), new: None } if is_silent(node) => {}
            Change::Object { new: Some(Object::Node(node)), .. }
            | Change::Object { old: Some(Object::Node(node)), .. } => {
                out.insert(node.key());
            }
            _ => {}
        }
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        let Some(options) = self.0.get(&key.name) else { return Decision::nothing() };
        match world.tables.nodes.find(key) {
            None => Decision::one(Action::create(&new_node(options, now))),
            Some(node) if is_silent(node) => Decision::nothing(),
            Some(node) => {
                let (lease, wait) = renew(world, node, now);
                let actions = lease.into_iter().chain(status_write(options, node, now));
                Decision::all(actions.collect()).then(Next::After(wait))
            }
        }
    }
}

/// Renews the lease if it is time to; and how long until it is time again.
fn renew(world: &World, node: &Node, now: Timestamp) -> (Option<Action>, Duration) {
    let name = node.name();
    let Some(lease) = world.tables.leases.named(LEASES, name) else {
        return (Some(Action::create(&new_lease(node, now))), RENEW);
    };
    let renewed = lease.spec.as_ref().and_then(|spec| spec.renew_time.as_ref());
    let age = renewed
        .map_or(RENEW, |time| Duration::try_from(now.duration_since(time.0)).unwrap_or(RENEW));
    // A tenth of a second early is not early: timers are not exact.
    let wait = RENEW.saturating_sub(age);
    if wait > Duration::from_millis(100) {
        return (None, wait);
    }
    let mut renewed = new_lease(node, now);
    renewed.metadata.resource_version.clone_from(&lease.metadata.resource_version);
    (Some(Action::replace(&renewed)), RENEW)
}

fn new_lease(node: &Node, now: Timestamp) -> Lease {
    Lease {
        metadata: ObjectMeta {
            name: Some(node.name().to_owned()),
            namespace: Some(LEASES.to_owned()),
            owner_references: Some(vec![OwnerReference {
                api_version: "v1".to_owned(),
                kind: "Node".to_owned(),
                name: node.name().to_owned(),
                uid: node.uid().to_owned(),
                ..OwnerReference::default()
            }]),
            ..ObjectMeta::default()
        },
        spec: Some(LeaseSpec {
            holder_identity: Some(node.name().to_owned()),
            lease_duration_seconds: Some(LEASE_SECONDS),
            renew_time: Some(MicroTime(now)),
            ..LeaseSpec::default()
        }),
        ..Lease::default()
    }
}

fn new_node(options: &HollowOptions, now: Timestamp) -> Node {
    let mut labels = options.labels.clone();
    let usual = [
        ("kubernetes.io/hostname", options.name.as_str()),
        ("kubernetes.io/os", "linux"),
        ("kubernetes.io/arch", ARCHITECTURE),
        ("beta.kubernetes.io/os", "linux"),
        ("beta.kubernetes.io/arch", ARCHITECTURE),
        ("kstore.io/hollow", "true"),
    ];
    for (name, value) in usual {
        labels.entry(name.to_owned()).or_insert_with(|| value.to_owned());
    }
    let words = "This node runs no containers: it only reports its pods as if they ran.";
    let annotations = [
        ("kstore.io/hollow", words),
        ("volumes.kubernetes.io/controller-managed-attach-detach", "true"),
    ];
    let uninitialized = Taint {
        key: "node.cloudprovider.kubernetes.io/uninitialized".to_owned(),
        value: Some("true".to_owned()),
        effect: "NoSchedule".to_owned(),
        ..Taint::default()
    };
    Node {
        metadata: ObjectMeta {
            name: Some(options.name.clone()),
            labels: Some(labels),
            annotations: Some(
                annotations.map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
            ),
            ..ObjectMeta::default()
        },
        spec: Some(NodeSpec {
            taints: options.external_cloud.then(|| vec![uninitialized]),
            ..NodeSpec::default()
        }),
        status: Some(NodeStatus { conditions: Some(conditions(None, now)), ..facts(options) }),
        ..Node::default()
    }
}

/// What upstream calls the processors that we run on.
const ARCHITECTURE: &str = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };

/// What does not change while the node lives.
fn facts(options: &HollowOptions) -> NodeStatus {
    let quantity = |text: String| Quantity(text);
    let room = BTreeMap::from([
        ("cpu".to_owned(), quantity(options.cpus.to_string())),
        ("memory".to_owned(), quantity(options.memory.clone())),
        ("ephemeral-storage".to_owned(), quantity("1Ti".to_owned())),
        ("pods".to_owned(), quantity(options.pods.to_string())),
    ]);
    let address = |type_: &str, address: String| NodeAddress {
        type_: type_.to_owned(),
        address,
        ..NodeAddress::default()
    };
    NodeStatus {
        capacity: Some(room.clone()),
        allocatable: Some(room),
        addresses: Some(vec![
            address("InternalIP", options.address.to_string()),
            address("Hostname", options.name.clone()),
        ]),
        daemon_endpoints: Some(NodeDaemonEndpoints::default()),
        node_info: Some(NodeSystemInfo {
            architecture: ARCHITECTURE.to_owned(),
            operating_system: "linux".to_owned(),
            os_image: "none (hollow)".to_owned(),
            kernel_version: "none".to_owned(),
            container_runtime_version: "hollow://1".to_owned(),
            kubelet_version: "v1.36.0-hollow".to_owned(),
            ..NodeSystemInfo::default()
        }),
        ..NodeStatus::default()
    }
}

/// Type, status, reason and message of a condition.
type Report = (&'static str, &'static str, &'static str, &'static str);

const CONDITIONS: [Report; 4] = [
    (
        "MemoryPressure",
        "False",
        "KubeletHasSufficientMemory",
        "kubelet has sufficient memory available",
    ),
    ("DiskPressure", "False", "KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
    ("PIDPressure", "False", "KubeletHasSufficientPID", "kubelet has sufficient PID available"),
    ("Ready", "True", "KubeletReady", "kubelet is posting ready status"),
];

/// What a condition says instead, by the value of the annotation.
const FAILURES: [(&str, Report); 3] = [
    ("not-ready", ("Ready", "False", "KubeletNotReady", "container runtime is down")),
    (
        "memory-pressure",
        (
            "MemoryPressure",
            "True",
            "KubeletHasInsufficientMemory",
            "kubelet has insufficient memory available",
        ),
    ),
    (
        "disk-pressure",
        ("DiskPressure", "True", "KubeletHasDiskPressure", "kubelet has disk pressure"),
    ),
];

fn conditions(node: Option<&Node>, now: Timestamp) -> Vec<NodeCondition> {
    let asked = node.and_then(|node| node.annotation(FAIL));
    let failure = FAILURES.iter().find(|(word, _)| asked == Some(word)).map(|failure| failure.1);
    let condition = |healthy: Report| {
        let (name, status, reason, message) =
            failure.filter(|failed| failed.0 == healthy.0).unwrap_or(healthy);
        let same = node
            .and_then(|node| nodes::condition(node, name))
            .filter(|known| known.status == status);
        NodeCondition {
            type_: name.to_owned(),
            status: status.to_owned(),
            reason: Some(reason.to_owned()),
            message: Some(message.to_owned()),
            last_heartbeat_time: Some(Time(now)),
            last_transition_time: same
                .and_then(|known| known.last_transition_time.clone())
                .or(Some(Time(now))),
            ..NodeCondition::default()
        }
    };
    CONDITIONS.map(condition).into()
}

/// Writes the status when it is not what it should be, or when the last heartbeat is old.
fn status_write(options: &HollowOptions, node: &Node, now: Timestamp) -> Option<Action> {
    let (known, mut status) = (node.status.as_ref()?, facts(options));
    // Extended resources are added to the capacity by others, and made allocatable by the node.
    let mut room = known.capacity.clone().unwrap_or_default();
    room.extend(status.capacity.clone().unwrap_or_default());
    status.addresses.take_if(|_| options.external_cloud);
    let conditions = conditions(Some(node), now);
    let is_reported = |wanted: &NodeCondition| {
        nodes::condition(node, &wanted.type_).is_some_and(|known| {
            let beat = known.last_heartbeat_time.as_ref().map_or(0, |time| time.0.as_second());
            known.status == wanted.status && now.as_second() - beat < HEARTBEAT_SECONDS
        })
    };
    // As amounts: a server may write 10000 as 10k.
    let allocatable = nodes::allocatable(node);
    let has_room =
        amounts(Some(&room)).iter().all(|(name, amount)| allocatable.get(name) == Some(amount));
    let has_addresses = status
        .addresses
        .iter()
        .flatten()
        .all(|own| known.addresses.iter().flatten().any(|known| known == own));
    if has_room && has_addresses && conditions.iter().all(is_reported) {
        return None;
    }
    let status = NodeStatus { conditions: Some(conditions), allocatable: Some(room), ..status };
    let guard = json!({"resourceVersion": node.metadata.resource_version});
    Some(Action::patch(node, Part::Status, json!({"metadata": guard, "status": status})))
}
