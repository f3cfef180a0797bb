//! The addresses and ranges of nodes.

use std::net::IpAddr;
use std::sync::Arc;

use jiff::Timestamp;
use kstore_agent_machinery::objects::nodes::taints;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::cidr::Cidr;
use kstore_kubernetes_types::core::Node;
use tracing::debug;

use super::{Mirror, parse_valid};

const ZONE_LABEL: &str = "topology.kubernetes.io/zone";
const SCALE_DOWN_TAINT: &str = "ToBeDeletedByClusterAutoscaler";

/// The default name of this machine's Node.
#[must_use]
pub fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().trim().to_lowercase()
}

/// What matters of a Node for networking.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeInfo {
    pub(crate) name: String,
    pub(crate) created: Option<Timestamp>,
    /// Its addresses of type `InternalIP`, the primary one first.
    pub internal_ips: Vec<IpAddr>,
    pub(crate) external_ips: Vec<IpAddr>,
    /// The ranges of its pods, at most one for each family.
    pub pod_cidrs: Vec<Cidr>,
    pub(crate) zone: Option<String>,
    /// It is about to be removed, so load balancers should drain it.
    pub(crate) is_leaving: bool,
}

impl NodeInfo {
    /// `None` while the node has no internal address.
    pub(crate) fn of(node: Arc<Node>) -> Option<Self> {
        let addresses = node.status.as_ref()?.addresses.as_ref()?;
        let of_type = |type_: &str| -> Vec<IpAddr> {
            let matching = addresses.iter().filter(|address| address.type_ == type_);
            matching.filter_map(|address| address.address.parse().ok()).collect()
        };
        Some(Self {
            name: node.name().to_owned(),
            created: node.metadata.creation_timestamp.as_ref().map(|time| time.0),
            internal_ips: Some(of_type("InternalIP")).filter(|ips| !ips.is_empty())?,
            external_ips: of_type("ExternalIP"),
            pod_cidrs: parse_valid(node.spec.as_ref().and_then(|spec| spec.pod_cidrs.as_deref())),
            zone: node.label(ZONE_LABEL).map(str::to_owned),
            is_leaving: node.is_deleting()
                || taints(&node).iter().any(|taint| taint.key == SCALE_DOWN_TAINT),
        })
    }

    /// Its first internal address in the family of `other`.
    pub(crate) fn address_like(&self, other: IpAddr) -> Option<IpAddr> {
        self.internal_ips.iter().copied().find(|ip| ip.is_ipv4() == other.is_ipv4())
    }
}

/// Follows the Node of this machine.
#[derive(Debug)]
pub struct OwnNode {
    mirror: Mirror<Node, NodeInfo>,
    /// The last known state; it outlasts a deletion of the Node, as the pods do.
    pub info: NodeInfo,
}

impl OwnNode {
    /// Waits until the Node exists and has an internal address.
    pub async fn start(client: &Client, name: &str) -> Self {
        let selector = format!("metadata.name={name}");
        let mut mirror = Mirror::start(client, Some(&selector), NodeInfo::of).await;
        loop {
            if let Some(info) = mirror.values.values().next().cloned() {
                return Self { mirror, info };
            }
            debug!(name, "waiting for the Node and its InternalIP");
            mirror.changed().await;
        }
    }

    /// Waits until `info` has changed. Cancel-safe.
    pub async fn changed(&mut self) {
        self.mirror.changed().await;
        match self.mirror.values.values().next() {
            Some(info) => self.info.clone_from(info),
            None => self.info.is_leaving = true,
        }
    }
}
