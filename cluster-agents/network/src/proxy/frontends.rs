//! The addresses under which a Service is reached, and where each of them leads.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use kstore_agent_machinery::world::kinds::{Key, Watched as _};
use kstore_kubernetes_types::cidr::Cidr;
use kstore_kubernetes_types::core::{ServicePort, ServiceSpec};
use tracing::warn;

use super::endpoints::Endpoints;
use crate::cluster::{NodeInfo, ServiceView, node_dns, parse_valid, port_number};
use crate::netfilter::{Family, Protocol};

/// The most that frontends × endpoints of one Service may be; further frontends are left out, with a warning.
const ENTRIES_MOST: usize = 200_000;

/// About how many sets one Service may have for affinity or source ranges: the time to load sets grows quadratically.
const SETS_MOST: usize = 1000;

const DEFAULT_AFFINITY_SECONDS: i32 = 10_800;

/// What clients connect to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Frontend {
    pub(super) address: SocketAddr,
    pub(super) protocol: Protocol,
}

/// If Services claim the same frontend, the earlier kind wins: an external IP cannot take over a cluster IP.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    ClusterIp,
    NodePort,
    LoadBalancer,
    ExternalIp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TrafficPolicy {
    Cluster,
    Local,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Affinity {
    pub(super) seconds: i32,
    /// Each endpoint of each port needs a set; further endpoints get no connections.
    pub(super) endpoints_most: usize,
}

/// What becomes of connections to a frontend.
#[derive(Debug)]
pub(super) struct Route {
    pub(super) frontend: Frontend,
    pub(super) kind: Kind,
    pub(super) service: Key,
    /// The port of the cluster IP, which all frontends of a Service port have in common.
    pub(super) service_port: u16,
    pub(super) policy: TrafficPolicy,
    pub(super) affinity: Option<Affinity>,
    /// The clients that may connect, if not all.
    pub(super) sources: Option<Vec<Cidr>>,
    pub(super) endpoints: Arc<Endpoints>,
}

/// The routes of a Service on a node.
pub(super) fn routes(view: &ServiceView<'_>, node: &NodeInfo) -> Vec<Route> {
    let ports = view.spec.ports.iter().flatten();
    let pairs = ports.flat_map(|port| view.cluster_ips().into_iter().map(move |ip| (port, ip)));
    let mut all = pairs.filter_map(|(port, ip)| routes_of_port(view, node, port, ip)).flatten();
    let routes = all.by_ref().take((ENTRIES_MOST / entries_per_frontend(view)).max(1)).collect();
    if all.next().is_some() {
        warn!(service = %view.service.key(), "too many ports, addresses and endpoints; some are not served");
    }
    routes
}

fn entries_per_frontend(view: &ServiceView<'_>) -> usize {
    let endpoints = view.slices.iter().filter_map(|slice| slice.endpoints.as_ref()).map(Vec::len);
    let ranges = view.spec.load_balancer_source_ranges.as_ref().map_or(0, Vec::len);
    let has_own_set = ranges > 0 || affinity(view.spec).is_some();
    endpoints.sum::<usize>() + ranges + if has_own_set { ENTRIES_MOST / SETS_MOST } else { 1 }
}

fn routes_of_port(
    view: &ServiceView<'_>,
    node: &NodeInfo,
    port: &ServicePort,
    cluster_ip: IpAddr,
) -> Option<impl Iterator<Item = Route>> {
    let (service_port, protocol) =
        (port_number(port.port)?, Protocol::parse(port.protocol.as_deref())?);
    let endpoints = Arc::new(if node_dns::is_served_by_node(view.service) {
        Endpoints::on_node(node.address_like(cluster_ip).map(|ip| (ip, node_dns::PORT).into()))
    } else {
        Endpoints::choose(&view.slices, port, Family::of(cluster_ip), node)
    });
    let addresses = addresses(
        view,
        node,
        (cluster_ip, service_port).into(),
        port.node_port.and_then(port_number),
    );
    Some(addresses.into_iter().map(move |(kind, address)| Route {
        frontend: Frontend { address, protocol },
        kind,
        service: view.service.key(),
        service_port,
        policy: traffic_policy(view.spec, kind),
        affinity: affinity(view.spec),
        sources: match kind {
            Kind::LoadBalancer => allowed_sources(view.spec, node, address.ip()),
            _ => None,
        },
        endpoints: Arc::clone(&endpoints),
    }))
}

/// All addresses of a Service port in the family of its cluster address.
fn addresses(
    view: &ServiceView<'_>,
    node: &NodeInfo,
    cluster: SocketAddr,
    node_port: Option<u16>,
) -> Vec<(Kind, SocketAddr)> {
    let mut all = vec![(Kind::ClusterIp, cluster)];
    let mut add = |kind: Kind, ips: &[IpAddr], port: u16| {
        let usable = ips.iter().filter(|ip| ip.is_ipv4() == cluster.is_ipv4() && !ip.is_loopback());
        all.extend(usable.map(|ip| (kind, SocketAddr::new(*ip, port))));
    };
    if let Some(node_port) = node_port {
        add(Kind::NodePort, &node.internal_ips, node_port);
        add(Kind::NodePort, &node.external_ips, node_port);
    }
    add(Kind::LoadBalancer, &load_balancer_ips(view), cluster.port());
    add(Kind::ExternalIp, &parse_valid(view.spec.external_ips.as_deref()), cluster.port());
    all.sort();
    all.dedup();
    all
}

/// Without those of `ipMode: Proxy`, whose traffic has to pass through the load balancer.
fn load_balancer_ips(view: &ServiceView<'_>) -> Vec<IpAddr> {
    let status = view.service.status.as_ref();
    let ingresses = status.and_then(|status| status.load_balancer.as_ref()?.ingress.as_ref());
    ingresses
        .into_iter()
        .flatten()
        .filter(|ingress| ingress.ip_mode.as_deref() != Some("Proxy"))
        .filter_map(|ingress| ingress.ip.as_ref()?.parse().ok())
        .collect()
}

fn traffic_policy(spec: &ServiceSpec, kind: Kind) -> TrafficPolicy {
    let field = match kind {
        Kind::ClusterIp => &spec.internal_traffic_policy,
        _ => &spec.external_traffic_policy,
    };
    if field.as_deref() == Some("Local") { TrafficPolicy::Local } else { TrafficPolicy::Cluster }
}

fn affinity(spec: &ServiceSpec) -> Option<Affinity> {
    let config = spec.session_affinity_config.as_ref();
    let seconds = config.and_then(|config| config.client_ip.as_ref()?.timeout_seconds);
    (spec.session_affinity.as_deref() == Some("ClientIP")).then(|| Affinity {
        seconds: seconds.unwrap_or(DEFAULT_AFFINITY_SECONDS).max(1),
        endpoints_most: SETS_MOST.div_ceil(spec.ports.as_ref().map_or(0, Vec::len).max(1)),
    })
}

/// As upstream, a family for which no range is listed is open to all.
fn allowed_sources(spec: &ServiceSpec, node: &NodeInfo, balancer: IpAddr) -> Option<Vec<Cidr>> {
    let texts = spec.load_balancer_source_ranges.as_deref()?;
    texts.iter().find(|text| text.contains(':') == balancer.is_ipv6())?;
    let mut ranges: Vec<Cidr> = parse_valid(Some(texts));
    // A node that holds the balancer's address uses it as the source of its own connections.
    let own = node.address_like(balancer).map(Cidr::host);
    if own.is_some_and(|own| ranges.iter().any(|range| range.contains(own))) {
        ranges.push(Cidr::host(balancer));
    }
    Some(ranges)
}
