//! What the selectors, blocks and ports of a policy match. What cannot be read matches nothing.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::sync::Arc;

use kstore_agent_machinery::objects::labels::{Labels, select};
use kstore_agent_machinery::world::kinds::Key;
use kstore_kubernetes_types::cidr::Cidr;
use kstore_kubernetes_types::meta::IntOrString;

use super::objects::{IpBlock, NamedPort, NetworkPolicy, Peer, PodInfo, Port, Rule};
use crate::cluster::{NodeInfo, node_dns, port_number};
use crate::netfilter::Protocol;

/// All that policies are evaluated against.
pub(super) struct Cluster<'a> {
    pub(super) node: &'a NodeInfo,
    pub(super) policies: &'a BTreeMap<Key, Arc<NetworkPolicy>>,
    pub(super) namespaces: &'a BTreeMap<Key, Labels>,
    pub(super) pods: &'a BTreeMap<Key, PodInfo>,
}

/// The entries of one namespace.
pub(super) fn within<'a, V>(
    all: &'a BTreeMap<Key, V>,
    namespace: &str,
) -> impl Iterator<Item = (&'a Key, &'a V)> {
    all.range(Key::new(namespace, "")..).take_while(move |(key, _)| key.namespace == namespace)
}

impl Cluster<'_> {
    /// The pods that a peer of a policy in the namespace `home` selects.
    pub(super) fn pods_of(&self, peer: &Peer, home: &str) -> Vec<&PodInfo> {
        let namespaces = self.namespaces_of(peer, home).into_iter();
        let pods = namespaces.flat_map(|namespace| within(self.pods, namespace));
        pods.map(|(_, pod)| pod).filter(|pod| peer.selects(pod)).collect()
    }

    fn namespaces_of<'a>(&'a self, peer: &Peer, home: &'a str) -> Vec<&'a str> {
        let Some(selector) = &peer.namespace_selector else {
            return Vec::from_iter(peer.pod_selector.as_ref().map(|_| home));
        };
        let selected = self.namespaces.iter().filter(|(_, labels)| select(selector, Some(labels)));
        selected.map(|(key, _)| key.name.as_str()).collect()
    }

    /// The protocols in which an egress rule allows queries to the node's DNS server.
    pub(super) fn dns_protocols(&self, rule: &Rule, home: &str) -> Vec<Protocol> {
        let server = PodInfo::of_node_dns();
        let is_server = |peer: &Peer| match peer.ip_block.as_ref().and_then(Block::parse) {
            Some(block) => {
                let as_pod = self.node.pod_cidrs.iter().map(|cidr| cidr.first());
                as_pod.chain(self.node.internal_ips.iter().copied()).any(|ip| block.contains(ip))
            }
            None => {
                peer.selects(&server)
                    && self.namespaces_of(peer, home).contains(&node_dns::NAMESPACE)
            }
        };
        if !rule.to.is_empty() && !rule.to.iter().any(is_server) {
            return Vec::new();
        }
        let is_open = |port: &&NamedPort| {
            rule.ports.is_empty()
                || rule.ports.iter().any(|open| open.names(port) || open.covers(port))
        };
        server.ports.iter().filter(is_open).map(|port| port.protocol).collect()
    }
}

impl Peer {
    fn selects(&self, pod: &PodInfo) -> bool {
        self.pod_selector.as_ref().is_none_or(|selector| select(selector, Some(&pod.labels)))
    }
}

/// A parsed `ipBlock`.
pub(super) struct Block {
    pub(super) range: Cidr,
    pub(super) except: Vec<Cidr>,
}

impl Block {
    pub(super) fn parse(block: &IpBlock) -> Option<Self> {
        let except = block.except.iter().map(|text| text.parse().ok()).collect::<Option<_>>()?;
        Some(Self { range: block.cidr.parse().ok()?, except })
    }

    fn contains(&self, ip: IpAddr) -> bool {
        let host = Cidr::host(ip);
        self.range.contains(host) && !self.except.iter().any(|hole| hole.contains(host))
    }
}

impl Port {
    /// `None` for a named port.
    pub(super) fn numbers(&self) -> Option<(Protocol, RangeInclusive<u16>)> {
        let range = match self.port {
            None => 0..=u16::MAX,
            Some(IntOrString::Int(first)) => {
                port_number(first)?..=port_number(self.end_port.unwrap_or(first))?
            }
            Some(IntOrString::String(_)) => return None,
        };
        Protocol::parse(self.protocol.as_deref()).zip((!range.is_empty()).then_some(range))
    }

    pub(super) fn names(&self, port: &NamedPort) -> bool {
        matches!(&self.port, Some(IntOrString::String(name)) if *name == port.name)
            && Protocol::parse(self.protocol.as_deref()) == Some(port.protocol)
    }

    fn covers(&self, port: &NamedPort) -> bool {
        self.numbers().is_some_and(|(protocol, range)| {
            protocol == port.protocol && range.contains(&port.number)
        })
    }
}
