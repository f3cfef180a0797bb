//! A cloud on one machine. It starts no machines: every node that registers is an instance, until an annotation says
//! that it has been shut down or deleted.

mod pool;
mod routes;

use std::sync::Arc;

use futures_util::future::{ok, ready};
use kstore_agent_machinery::rest::Failure;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::core::{Node, NodeAddress};

use crate::CloudOptions;
use crate::provider::{
    Call, Clusters, InstanceMetadata, InstanceState, Instances, Provider, Routes, node_addresses,
    provided_ips,
};

const NAME: &str = "local";

pub(crate) fn provider(options: &CloudOptions, client: Client) -> Provider {
    let machine = Arc::new(Machine {
        cluster: options.cluster_name.clone(),
        zones: options.local.zones.clone(),
    });
    let routes: Arc<dyn Routes> = if options.local.install_routes {
        Arc::new(routes::Kernel)
    } else {
        Arc::new(routes::InMemory::default())
    };
    Provider {
        load_balancer: Some(Arc::new(pool::Pool { client, ranges: options.local.pool.clone() })),
        instances: Some(machine.clone()),
        routes: Some(routes),
        clusters: Some(machine),
    }
}

#[derive(Debug)]
struct Machine {
    cluster: String,
    zones: Vec<String>,
}

impl Machine {
    /// The node's own zone, or one that depends on its name alone. Names that count up take the zones in turn.
    fn zone<'a>(&'a self, node: &'a Node) -> Option<&'a str> {
        let sum: usize = node.name().bytes().map(usize::from).sum();
        let by_name = sum.checked_rem(self.zones.len()).map(|at| self.zones[at].as_str());
        node.label("topology.kubernetes.io/zone").or(by_name)
    }
}

impl Instances for Machine {
    fn state<'a>(&'a self, node: &'a Node) -> Call<'a, InstanceState> {
        Box::pin(ok(match node.annotation("cloud.kstore.io/instance") {
            Some("shutdown") => InstanceState::Shutdown,
            Some("deleted") => InstanceState::Deleted,
            _ => InstanceState::Running,
        }))
    }

    fn metadata<'a>(&'a self, node: &'a Node) -> Call<'a, InstanceMetadata> {
        let label = |key| Some(node.label(key).unwrap_or(NAME).to_owned());
        Box::pin(ok(InstanceMetadata {
            provider_id: format!("{NAME}://{}/{}", self.cluster, node.name()),
            instance_type: label("node.kubernetes.io/instance-type"),
            zone: self.zone(node).map(str::to_owned),
            region: label("topology.kubernetes.io/region"),
            addresses: addresses(node),
            ..InstanceMetadata::default()
        }))
    }
}

/// The kubelet's `--node-ip`, or else what the node has, or else the loopback address.
fn addresses(node: &Node) -> Vec<NodeAddress> {
    let internal = |ip: &str| NodeAddress {
        type_: "InternalIP".to_owned(),
        address: ip.to_owned(),
        ..NodeAddress::default()
    };
    let mut addresses = Vec::from_iter(provided_ips(node).map(internal));
    if addresses.is_empty() {
        addresses.extend_from_slice(node_addresses(node));
    }
    if addresses.iter().all(|address| address.type_ != "InternalIP") {
        addresses.insert(0, internal("127.0.0.1"));
    }
    addresses
}

impl Clusters for Machine {
    fn list(&self) -> Call<'_, Vec<String>> {
        Box::pin(ok(vec![self.cluster.clone()]))
    }

    fn control_plane<'a>(&'a self, cluster: &'a str) -> Call<'a, String> {
        let host = (cluster == self.cluster).then(|| "localhost".to_owned());
        Box::pin(ready(host.ok_or_else(|| Failure::other(format!("no cluster {cluster}")))))
    }
}
