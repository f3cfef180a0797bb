//! The interface of a cloud, after `k8s.io/cloud-provider`. A provider is made for one cluster, so calls do not name it.
//!
//! Invariant: every call may be repeated, also by another process and after it has half succeeded.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::net::IpAddr;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use kstore_agent_machinery::rest::Failure;
use kstore_kubernetes_types::cidr::Cidr;
use kstore_kubernetes_types::core::{LoadBalancerIngress, Node, NodeAddress, Service};

/// A call to a cloud. The message of a failure is shown in events.
pub type Call<'a, T> = BoxFuture<'a, Result<T, Failure>>;

/// The parts that a cloud supports. The controllers of a missing part do not run.
#[derive(Clone, Debug, Default)]
pub struct Provider {
    /// For services of type LoadBalancer.
    pub load_balancer: Option<Arc<dyn LoadBalancer>>,
    /// For initialising and deleting nodes.
    pub instances: Option<Arc<dyn Instances>>,
    /// For the pod network.
    pub routes: Option<Arc<dyn Routes>>,
    /// For tools; as upstream, no controller calls it.
    pub clusters: Option<Arc<dyn Clusters>>,
}

/// One load balancer for each service, identified by the service's uid.
pub trait LoadBalancer: Debug + Send + Sync {
    /// Creates or updates the load balancer, and returns its addresses.
    fn ensure<'a>(
        &'a self,
        service: &'a Service,
        hosts: &'a [Arc<Node>],
    ) -> Call<'a, Vec<LoadBalancerIngress>>;

    /// Changes only the nodes to which it sends traffic.
    fn update_hosts<'a>(&'a self, service: &'a Service, hosts: &'a [Arc<Node>]) -> Call<'a, ()>;

    /// Deletes whatever exists of it.
    fn ensure_deleted<'a>(&'a self, service: &'a Service) -> Call<'a, ()>;
}

/// The machines behind nodes; upstream's `InstancesV2`, which includes zones.
pub trait Instances: Debug + Send + Sync {
    /// Whether the machine runs. If that is not known, the call must fail.
    fn state<'a>(&'a self, node: &'a Node) -> Call<'a, InstanceState>;

    /// What the cloud knows of the machine.
    fn metadata<'a>(&'a self, node: &'a Node) -> Call<'a, InstanceMetadata>;
}

/// Whether a machine runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InstanceState {
    /// It does.
    Running,
    /// It may be started again.
    Shutdown,
    /// It does not exist.
    Deleted,
}

/// What a cloud knows of a machine.
#[derive(Clone, Debug, Default)]
pub struct InstanceMetadata {
    /// `provider://instance`
    pub provider_id: String,
    /// The machine's model or size.
    pub instance_type: Option<String>,
    /// Its failure domain.
    pub zone: Option<String>,
    /// The group of zones that it is in.
    pub region: Option<String>,
    /// If there are none, the node keeps its own.
    pub addresses: Vec<NodeAddress>,
    /// Further labels; those that the node has and those of Kubernetes' own domains are not set.
    pub additional_labels: BTreeMap<String, String>,
}

/// The routing table that leads pod addresses to their nodes.
pub trait Routes: Debug + Send + Sync {
    /// The routes of this cluster.
    fn list(&self) -> Call<'_, Vec<Route>>;

    /// Routes a range to a node.
    fn create<'a>(&'a self, destination: Cidr, node: &'a Node) -> Call<'a, ()>;

    /// Deletes a listed route.
    fn delete<'a>(&'a self, route: &'a Route) -> Call<'a, ()>;
}

/// One entry of a routing table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    /// A pod CIDR.
    pub destination: Cidr,
    /// Where its packets go.
    pub next_hop: NextHop,
}

/// The target of a route, in the form in which the cloud keeps it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NextHop {
    /// The node of this name.
    Node(String),
    /// The node that has this address.
    Address(IpAddr),
    /// The target no longer exists.
    Blackhole,
}

/// The clusters that run in a cloud.
pub trait Clusters: Debug + Send + Sync {
    /// Their names.
    fn list(&self) -> Call<'_, Vec<String>>;

    /// The host name or address of a cluster's API server.
    fn control_plane<'a>(&'a self, cluster: &'a str) -> Call<'a, String>;
}

/// The addresses in a node's status.
#[must_use]
pub fn node_addresses(node: &Node) -> &[NodeAddress] {
    node.status.as_ref().and_then(|status| status.addresses.as_deref()).unwrap_or_default()
}

/// The addresses that a kubelet was given by `--node-ip`.
pub fn provided_ips(node: &Node) -> impl Iterator<Item = &str> {
    let annotations = node.metadata.annotations.iter();
    let list = annotations.filter_map(|all| all.get("alpha.kubernetes.io/provided-node-ip"));
    // One for each IP family; a longer list makes the second one invalid.
    list.flat_map(|list| list.splitn(2, ',')).map(str::trim)
}

/// The load balancer addresses in a service's status.
#[must_use]
pub fn ingress(service: &Service) -> &[LoadBalancerIngress] {
    service
        .status
        .as_ref()
        .and_then(|status| status.load_balancer.as_ref()?.ingress.as_deref())
        .unwrap_or_default()
}
