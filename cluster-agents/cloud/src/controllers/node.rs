//! Initialises nodes that register with the uninitialized taint, and keeps the addresses of all nodes current.

use std::net::IpAddr;
use std::time::Duration;

use kstore_agent_machinery::Controller;
use kstore_agent_machinery::action::{Action, Note, Part, PatchKind, Target};
use kstore_agent_machinery::objects::nodes;
use kstore_agent_machinery::rest::Failure;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::core::{Node, NodeAddress};
use serde_json::json;

use super::polling::{self, Question};
use crate::CloudOptions;
use crate::provider::{Call, InstanceMetadata, Instances, Provider, node_addresses, provided_ips};

pub(super) const NAME: &str = "cloud-node-controller";
const UNINITIALIZED: &str = "node.cloudprovider.kubernetes.io/uninitialized";

// Each is a deprecated label and its successor.
const ZONE: [&str; 2] = ["failure-domain.beta.kubernetes.io/zone", "topology.kubernetes.io/zone"];
const REGION: [&str; 2] =
    ["failure-domain.beta.kubernetes.io/region", "topology.kubernetes.io/region"];
const TYPE: [&str; 2] = ["beta.kubernetes.io/instance-type", "node.kubernetes.io/instance-type"];

pub(super) fn controller(provider: &Provider, options: &CloudOptions) -> Option<Controller> {
    polling::controller(NAME, provider, Metadata { period: options.node_status_period })
}

struct Metadata {
    period: Duration,
}

impl Question for Metadata {
    type Reply = InstanceMetadata;

    fn period(&self, node: &Node) -> Option<Duration> {
        Some(if is_uninitialized(node) { Duration::from_secs(1) } else { self.period })
    }

    fn ask<'a>(instances: &'a dyn Instances, node: &'a Node) -> Call<'a, InstanceMetadata> {
        Box::pin(async move {
            let metadata = instances.metadata(node).await?;
            Ok(InstanceMetadata {
                addresses: wanted_addresses(node, &metadata.addresses)?,
                ..metadata
            })
        })
    }

    fn on_reply(node: &Node, metadata: InstanceMetadata) -> Vec<Action> {
        let mut actions =
            Vec::from_iter(is_uninitialized(node).then(|| initialize(node, &metadata)));
        if !metadata.addresses.is_empty() && metadata.addresses != node_addresses(node) {
            // A strategic patch would merge addresses of the same type into one.
            let body = json!({"metadata": {"uid": node.uid()}, "status": {"addresses": metadata.addresses}});
            actions.push(Action::Patch {
                target: Target::of(node),
                part: Part::Status,
                kind: PatchKind::Merge,
                body,
            });
        }
        actions
    }

    fn without_asking(node: &Node) -> Option<Action> {
        let mut patch = json!(null);
        for [beta, stable] in [ZONE, REGION, TYPE] {
            if let Some(value) = node.label(beta).filter(|value| node.label(stable) != Some(value))
            {
                patch["metadata"]["labels"][stable] = json!(value);
            }
        }
        (!patch.is_null()).then(|| Action::patch(node, Part::Whole, patch))
    }
}

fn is_uninitialized(node: &Node) -> bool {
    nodes::taints(node).iter().any(|taint| taint.key == UNINITIALIZED)
}

/// One update sets the labels and removes the taint, so that no pod is scheduled to a node without its zone.
fn initialize(node: &Node, metadata: &InstanceMetadata) -> Action {
    let mut updated = node.clone();
    let spec = updated.spec.get_or_insert_default();
    spec.provider_id.get_or_insert_with(|| metadata.provider_id.clone());
    spec.taints.get_or_insert_default().retain(|taint| taint.key != UNINITIALIZED);
    let labels = updated.metadata.labels.get_or_insert_default();
    for (keys, value) in
        [(ZONE, &metadata.zone), (REGION, &metadata.region), (TYPE, &metadata.instance_type)]
    {
        labels
            .extend(value.iter().flat_map(|value| keys.map(|key| (key.to_owned(), value.clone()))));
    }
    for (key, value) in metadata.additional_labels.iter().filter(|(key, _)| !is_reserved(key)) {
        labels.entry(key.clone()).or_insert_with(|| value.clone());
    }
    Action::replace(&updated).on_success(Note::normal(
        node,
        NAME,
        "Synced",
        "Node synced successfully",
    ))
}

fn is_reserved(label: &str) -> bool {
    [".kubernetes.io/", ".k8s.io/"].iter().any(|domain| format!(".{label}").contains(domain))
}

/// The cloud's addresses, of which those that the kubelet chose come first and displace others of their type. The node
/// keeps its host name unless the cloud has one.
fn wanted_addresses(node: &Node, offered: &[NodeAddress]) -> Result<Vec<NodeAddress>, Failure> {
    let mut wanted = Vec::new();
    for text in provided_ips(node) {
        let ip = text.parse::<IpAddr>();
        let is_chosen = |known: &&NodeAddress| ip.is_ok() && known.address.parse() == ip;
        if !offered.iter().any(|known| is_chosen(&known)) {
            return Err(Failure::other(format!("the cloud does not know the node IP {text:?}")));
        }
        wanted.extend(offered.iter().filter(is_chosen));
    }
    let chosen_types = Vec::from_iter(wanted.iter().map(|address| &address.type_));
    wanted.extend(offered.iter().filter(|address| !chosen_types.contains(&&address.type_)));
    let is_hostname = |address: &&NodeAddress| address.type_ == "Hostname";
    if !wanted.is_empty() && !wanted.iter().any(is_hostname) {
        wanted.extend(node_addresses(node).iter().filter(is_hostname));
    }
    Ok(wanted.into_iter().cloned().collect())
}
