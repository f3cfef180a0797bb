//! What the kubelet says about its Node. Pure.
//!
//! Invariant: a report is written as the API server stores it, so applying it to a Node that has it changes nothing.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kstore_agent_machinery::action::Mood;
use kstore_agent_machinery::objects::nodes;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_cri::v1::RuntimeHandler;
use kstore_kubernetes_types::core::{
    Node, NodeAddress, NodeCondition, NodeSpec, NodeStatus, Taint,
};
use kstore_kubernetes_types::json;
use kstore_kubernetes_types::meta::Time;
use serde_json::{Value, json};

use super::RuntimeState;
use crate::eviction::Pressure;
use crate::resources::Policy;

/// The reason and message of each pressure condition while it is false, and while it is true.
const PRESSURES: [(Pressure, [(&str, &str); 2]); 3] = [
    (
        Pressure::Memory,
        [
            ("KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
            ("KubeletHasInsufficientMemory", "kubelet has insufficient memory available"),
        ],
    ),
    (
        Pressure::Disk,
        [
            ("KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
            ("KubeletHasDiskPressure", "kubelet has disk pressure"),
        ],
    ),
    (
        Pressure::Pid,
        [
            ("KubeletHasSufficientPID", "kubelet has sufficient PID available"),
            ("KubeletHasInsufficientPID", "kubelet has insufficient PID available"),
        ],
    ),
];

/// What is known about the node at one moment.
pub(super) struct Report<'a> {
    pub policy: Policy<'a>,
    pub runtime: RuntimeState,
    pub pressure: BTreeSet<Pressure>,
    /// `None` leaves the list as it is: an empty one would let volumes be detached.
    pub volumes_in_use: Option<Vec<String>>,
    pub now: Timestamp,
}

impl Report<'_> {
    /// The Node to register.
    pub(super) fn new_node(&self) -> Node {
        let options = self.policy.options;
        let mut taints = options.taints.clone();
        taints.extend(options.external_cloud.then(|| Taint {
            key: "node.cloudprovider.kubernetes.io/uninitialized".to_owned(),
            value: Some("true".to_owned()),
            effect: "NoSchedule".to_owned(),
            ..Taint::default()
        }));
        let spec = NodeSpec {
            provider_id: options.provider_id.clone(),
            taints: non_empty(taints),
            ..NodeSpec::default()
        };
        let mut node = Node { spec: Some(spec), ..Node::default() };
        node.metadata.name = Some(options.name.clone());
        node.metadata.labels = Some(options.labels.clone());
        self.with_heartbeat(self.applied_to(&node))
    }

    /// The Node with this report in it. Its heartbeats, and whatever others have written, stay.
    pub(super) fn applied_to(&self, node: &Node) -> Node {
        let mut node = node.clone();
        self.label(&mut node);
        let status = node.status.get_or_insert_default();
        self.set_resources(status);
        self.set_addresses(status);
        self.set_versions_and_features(status);
        for condition in self.conditions() {
            self.set_condition(status.conditions.get_or_insert_default(), condition);
        }
        if let Some(mut volumes) = self.volumes_in_use.clone() {
            volumes.sort();
            status.volumes_in_use = non_empty(volumes);
        }
        status.images = non_empty(self.runtime.images.to_vec());
        node
    }

    pub(super) fn with_heartbeat(&self, mut node: Node) -> Node {
        let own = self.conditions();
        for condition in node.status.iter_mut().flat_map(|it| it.conditions.iter_mut().flatten()) {
            if own.iter().any(|own| own.type_ == condition.type_) {
                condition.last_heartbeat_time = Some(Time(self.now));
            }
        }
        node
    }

    fn label(&self, node: &mut Node) {
        let (options, info) = (self.policy.options, &self.policy.machine.info);
        let labels = node.metadata.labels.get_or_insert_default();
        labels.entry("kubernetes.io/hostname".into()).or_insert_with(|| options.name.clone());
        for domain in ["kubernetes.io", "beta.kubernetes.io"] {
            labels.insert(format!("{domain}/os"), info.operating_system.clone());
            labels.insert(format!("{domain}/arch"), info.architecture.clone());
        }
        let attach = "volumes.kubernetes.io/controller-managed-attach-detach";
        node.metadata.annotations.get_or_insert_default().insert(attach.into(), "true".into());
    }

    /// Others add extended resources to the capacity, and the kubelet makes them allocatable.
    fn set_resources(&self, status: &mut NodeStatus) {
        let capacity = status.capacity.get_or_insert_default();
        capacity.retain(|name, _| !name.starts_with("hugepages-"));
        capacity.extend(self.policy.capacity());
        status.allocatable.insert(capacity.clone()).extend(self.policy.allocatable());
    }

    fn set_addresses(&self, status: &mut NodeStatus) {
        let options = self.policy.options;
        let endpoints = status.daemon_endpoints.get_or_insert_default();
        endpoints.kubelet_endpoint.get_or_insert_default().port = options.port.into();
        if options.external_cloud && status.addresses.is_some() {
            return;
        }
        let address = |type_: &str, address| NodeAddress {
            type_: type_.to_owned(),
            address,
            ..NodeAddress::default()
        };
        let internal = options.node_ips.iter().map(|ip| address("InternalIP", ip.to_string()));
        status.addresses =
            Some(internal.chain([address("Hostname", options.name.clone())]).collect());
    }

    fn set_versions_and_features(&self, status: &mut NodeStatus) {
        let RuntimeState { version, status: runtime, .. } = &self.runtime;
        let (name, number) =
            (&version.runtime_name, version.runtime_version.trim_start_matches('v'));
        let info = status.node_info.insert(self.policy.machine.info.clone());
        info.container_runtime_version = format!("{name}://{number}");
        status.declared_features = non_empty(self.policy.options.declared_features.clone());
        // No agent reads these two, so `NodeStatus` does not declare them.
        let mut rest = status.rest.value();
        rest["runtimeHandlers"] =
            non_empty(runtime.runtime_handlers.iter().map(handler).collect()).into();
        let groups_policy = runtime.features.map(|features| features.supplemental_groups_policy);
        rest["features"] = groups_policy.map(|it| json!({"supplementalGroupsPolicy": it})).into();
        status.rest = json::parse::<NodeStatus>(&rest.to_string()).unwrap_or_default().rest;
    }

    fn conditions(&self) -> Vec<NodeCondition> {
        let pressures = PRESSURES.map(|(pressure, texts)| {
            let holds = self.pressure.contains(&pressure);
            let (reason, message) = texts[usize::from(holds)];
            condition(pressure.condition(), holds, reason, message)
        });
        let ready = match self.runtime.errors().as_slice() {
            [] => condition("Ready", true, "KubeletReady", "kubelet is posting ready status"),
            [one] => condition("Ready", false, "KubeletNotReady", one),
            all => condition("Ready", false, "KubeletNotReady", &format!("[{}]", all.join(", "))),
        };
        pressures.into_iter().chain([ready]).collect()
    }

    fn set_condition(&self, conditions: &mut Vec<NodeCondition>, mut new: NodeCondition) {
        new.last_transition_time = Some(Time(self.now));
        match conditions.iter_mut().find(|old| old.type_ == new.type_) {
            Some(old) if old.status == new.status => {
                (old.reason, old.message) = (new.reason, new.message)
            }
            Some(old) => *old = new,
            None => conditions.push(new),
        }
    }
}

fn condition(type_: &str, holds: bool, reason: &str, message: &str) -> NodeCondition {
    NodeCondition {
        type_: type_.to_owned(),
        status: if holds { "True" } else { "False" }.to_owned(),
        reason: Some(reason.to_owned()),
        message: Some(message.to_owned()),
        ..NodeCondition::default()
    }
}

fn handler(handler: &RuntimeHandler) -> Value {
    let features = handler.features.unwrap_or_default();
    json!({"name": handler.name, "features": {
        "recursiveReadOnlyMounts": features.recursive_read_only_mounts,
        "userNamespaces": features.user_namespaces,
    }})
}

fn non_empty<T>(items: Vec<T>) -> Option<Vec<T>> {
    (!items.is_empty()).then_some(items)
}

/// The type, reason and message of the events that the step from `old` to `new` deserves.
pub(super) fn events(old: &Node, new: &Node) -> Vec<(Mood, String, String)> {
    let name = new.name();
    let conditions = new.status.iter().flat_map(|status| status.conditions.iter().flatten());
    let changed = conditions.filter(|new| {
        nodes::condition(old, &new.type_)
            .map_or(new.type_ != "Ready", |old| old.status != new.status)
    });
    let states = changed.filter_map(|it| it.reason.as_deref()?.strip_prefix("Kubelet"));
    let is_cordoned =
        |node: &Node| node.spec.as_ref().and_then(|it| it.unschedulable) == Some(true);
    let cordon = match (is_cordoned(old), is_cordoned(new)) {
        (false, true) => Some("NotSchedulable"),
        (true, false) => Some("Schedulable"),
        _ => None,
    };
    let event = |state| {
        (Mood::Normal, format!("Node{state}"), format!("Node {name} status is now: Node{state}"))
    };
    let mut events: Vec<_> = states.chain(cordon).map(event).collect();
    let boot = |node: &Node| Some(node.status.as_ref()?.node_info.as_ref()?.boot_id.clone());
    if let (Some(old), Some(new)) = (boot(old), boot(new))
        && !old.is_empty()
        && old != new
    {
        let message = format!("Node {name} has been rebooted, boot id: {new}");
        events.push((Mood::Warning, "Rebooted".to_owned(), message));
    }
    events
}
