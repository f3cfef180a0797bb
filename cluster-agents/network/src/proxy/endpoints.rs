//! Chooses the endpoints of a Service port: by readiness, by node, and by topology hints.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use kstore_kubernetes_types::core::ServicePort;
use kstore_kubernetes_types::discovery::{Endpoint, EndpointHints, EndpointSlice, HintTarget};

use crate::cluster::{NodeInfo, port_number};
use crate::netfilter::{Family, Protocol};

/// The endpoints of one Service port in one family, as one node uses them. The lists are sorted.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Endpoints {
    /// For new connections under the traffic policy `Cluster`.
    pub(super) cluster: Vec<SocketAddr>,
    /// For new connections under the traffic policy `Local`.
    pub(super) local: Vec<SocketAddr>,
    /// Those that existing UDP flows may keep.
    pub(super) serving: Vec<SocketAddr>,
    /// Those that may be on this node, and so may be sent their own connections.
    pub(super) hairpin: Vec<SocketAddr>,
}

type Candidate<'a> = (SocketAddr, &'a Endpoint);

impl Endpoints {
    pub(super) fn choose(
        slices: &[&EndpointSlice],
        port: &ServicePort,
        family: Family,
        node: &NodeInfo,
    ) -> Self {
        let mut all: Vec<Candidate<'_>> =
            slices.iter().flat_map(|slice| candidates(slice, port)).collect();
        all.retain(|(address, _)| Family::of(address.ip()) == family);
        let those = |test: &dyn Fn(&Endpoint) -> bool| addresses(&all, test);
        let cluster = hinted(&all, Some(&node.name), |hints| hints.for_nodes.as_deref())
            .or_else(|| hinted(&all, node.zone.as_deref(), |hints| hints.for_zones.as_deref()))
            .or_else(|| those(&is_ready))
            .or_else(|| those(&is_draining));
        let local = those(&|endpoint| is_on(endpoint, node) && is_ready(endpoint))
            .or_else(|| those(&|endpoint| is_on(endpoint, node) && is_draining(endpoint)));
        let serving = those(&|endpoint| is_ready(endpoint) || is_draining(endpoint));
        let hairpin = those(&|endpoint| is_on(endpoint, node) || endpoint.node_name.is_none());
        Self {
            cluster: cluster.unwrap_or_default(),
            local: local.unwrap_or_default(),
            serving: serving.unwrap_or_default(),
            hairpin: hairpin.unwrap_or_default(),
        }
    }

    /// A server of the node itself.
    pub(super) fn on_node(address: Option<SocketAddr>) -> Self {
        let all = Vec::from_iter(address);
        Self { cluster: all.clone(), local: all.clone(), serving: all, hairpin: Vec::new() }
    }
}

/// How many ready endpoints are on a node, in the family that has the most.
pub(super) fn count_local(slices: &[&EndpointSlice], node: &NodeInfo) -> usize {
    let endpoints = slices.iter().flat_map(|slice| slice.endpoints.iter().flatten());
    let local = endpoints.filter(|endpoint| is_on(endpoint, node) && is_ready(endpoint));
    let (ipv4, ipv6): (BTreeSet<_>, BTreeSet<_>) = local.filter_map(ip).partition(IpAddr::is_ipv4);
    ipv4.len().max(ipv6.len())
}

fn candidates<'a>(
    slice: &'a EndpointSlice,
    wanted: &ServicePort,
) -> impl Iterator<Item = Candidate<'a>> {
    let port = slice.ports.iter().flatten().find(|port| {
        port.name.as_deref().unwrap_or_default() == wanted.name.as_deref().unwrap_or_default()
            && Protocol::parse(port.protocol.as_deref())
                == Protocol::parse(wanted.protocol.as_deref())
    });
    let number = port.and_then(|port| port_number(port.port?));
    let endpoints = slice.endpoints.iter().flatten();
    endpoints.filter_map(move |endpoint| Some((SocketAddr::new(ip(endpoint)?, number?), endpoint)))
}

/// The distinct addresses of the candidates that pass a test; `None` if there are none.
fn addresses(all: &[Candidate<'_>], test: &dyn Fn(&Endpoint) -> bool) -> Option<Vec<SocketAddr>> {
    let passing = all.iter().filter(|(_, endpoint)| test(endpoint));
    let addresses: BTreeSet<SocketAddr> = passing.map(|(address, _)| *address).collect();
    (!addresses.is_empty()).then(|| Vec::from_iter(addresses))
}

/// The ready endpoints that are hinted for a node or a zone. Hints count only if every ready endpoint has some.
fn hinted(
    all: &[Candidate<'_>],
    place: Option<&str>,
    targets: fn(&EndpointHints) -> Option<&[HintTarget]>,
) -> Option<Vec<SocketAddr>> {
    let place = place?;
    let is_for_place = |endpoint: &Endpoint| {
        let targets = targets(endpoint.hints.as_ref()?).filter(|targets| !targets.is_empty())?;
        Some(targets.iter().any(|target| target.name == place))
    };
    if all.iter().any(|(_, endpoint)| is_ready(endpoint) && is_for_place(endpoint).is_none()) {
        return None;
    }
    addresses(all, &|endpoint| is_ready(endpoint) && is_for_place(endpoint) == Some(true))
}

fn ip(endpoint: &Endpoint) -> Option<IpAddr> {
    endpoint.addresses.first()?.parse().ok()
}

fn is_on(endpoint: &Endpoint, node: &NodeInfo) -> bool {
    endpoint.node_name.as_ref() == Some(&node.name)
}

fn is_ready(endpoint: &Endpoint) -> bool {
    endpoint.conditions.as_ref().is_none_or(|conditions| conditions.ready != Some(false))
}

/// Terminating but still serving: used when no endpoint is ready.
fn is_draining(endpoint: &Endpoint) -> bool {
    endpoint.conditions.as_ref().is_some_and(|conditions| {
        conditions.terminating == Some(true) && conditions.serving != Some(false)
    })
}
