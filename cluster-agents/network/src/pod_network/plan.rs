//! Decides how this node reaches the pods of the others. No IO.
//!
//! A tunnel needs no exchange between nodes: the MAC address of a node's VXLAN device follows from the node's address,
//! and its IP addresses are the first of the node's pod CIDRs, which no pod gets.

use std::collections::BTreeMap;
use std::net::IpAddr;

use kstore_kubernetes_types::cidr::Cidr;

use super::{Backend, Options};
use crate::cluster::NodeInfo;

/// How the pods of a range are reached; each variant has the address of their node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Path {
    Direct(IpAddr),
    Tunnel(IpAddr),
}

/// The interface that has the node's primary address.
#[derive(Debug)]
pub(super) struct Uplink {
    pub(super) address: IpAddr,
    pub(super) mtu: u32,
    /// The subnets of the node's internal addresses.
    pub(super) subnets: Vec<Cidr>,
}

#[derive(Debug)]
pub(super) struct Plan {
    /// This node's end of tunnels.
    pub(super) address: IpAddr,
    pub(super) pod_cidrs: Vec<Cidr>,
    /// The MTU of pods and of the VXLAN device.
    pub(super) mtu: u32,
    pub(super) paths: BTreeMap<Cidr, Path>,
}

impl Plan {
    pub(super) fn new(
        own: &NodeInfo,
        nodes: &[&NodeInfo],
        uplink: &Uplink,
        options: &Options,
    ) -> Self {
        let mut paths = BTreeMap::new();
        // Where ranges overlap, the older node keeps its own.
        let mut by_age = nodes.to_vec();
        by_age.sort_by_key(|node| node.created);
        for peer in by_age {
            for cidr in peer.pod_cidrs.iter().filter(|cidr| is_routable(**cidr, own, options)) {
                if !overlaps(&paths, *cidr) {
                    paths.extend(
                        path(peer, *cidr, uplink, options.backend).map(|path| (*cidr, path)),
                    );
                }
            }
        }
        // Hollow nodes report the address of the machine that simulates them.
        paths.retain(|_, (Path::Direct(node) | Path::Tunnel(node))| {
            !node.is_loopback() && !own.internal_ips.contains(node)
        });
        let vxlan_headers = match options.backend {
            Backend::Routes => 0,
            _ if uplink.address.is_ipv4() => 50,
            _ => 70,
        };
        let mtu = uplink.mtu.min(u16::MAX.into()).saturating_sub(vxlan_headers);
        Self { address: uplink.address, pod_cidrs: own.pod_cidrs.clone(), mtu, paths }
    }

    /// The addresses of the nodes at the other ends of tunnels.
    pub(super) fn tunnel_peers(&self) -> impl Iterator<Item = IpAddr> {
        self.paths.values().filter_map(|path| match path {
            Path::Tunnel(node) => Some(*node),
            Path::Direct(_) => None,
        })
    }
}

/// A node may register with any range, but must not attract the traffic of this node or its pods.
fn is_routable(cidr: Cidr, own: &NodeInfo, options: &Options) -> bool {
    let allowed = &options.cluster_cidrs;
    let mut taken =
        own.internal_ips.iter().map(|ip| Cidr::host(*ip)).chain(own.pod_cidrs.iter().copied());
    (allowed.is_empty() || allowed.iter().any(|range| range.contains(cidr)))
        && own.pod_cidrs.iter().any(|own| own.first().is_ipv4() == cidr.first().is_ipv4())
        && !taken.any(|taken| taken.contains(cidr) || cidr.contains(taken))
}

/// The ranges in `paths` are disjoint, so only the two next to `cidr` can overlap it.
fn overlaps(paths: &BTreeMap<Cidr, Path>, cidr: Cidr) -> bool {
    paths.range(..cidr).next_back().is_some_and(|(before, _)| before.contains(cidr))
        || paths.range(cidr..).next().is_some_and(|(after, _)| cidr.contains(*after))
}

fn path(peer: &NodeInfo, cidr: Cidr, uplink: &Uplink, backend: Backend) -> Option<Path> {
    let gateway = peer.address_like(cidr.first());
    let tunnel = peer.address_like(uplink.address).map(Path::Tunnel);
    let is_adjacent =
        |ip: &IpAddr| uplink.subnets.iter().any(|subnet| subnet.contains(Cidr::host(*ip)));
    match backend {
        Backend::Routes => gateway.map(Path::Direct),
        Backend::Vxlan => tunnel,
        Backend::Auto => gateway.filter(is_adjacent).map(Path::Direct).or(tunnel),
    }
}

/// The MAC address of a node's VXLAN device: locally administered, and then the node's address modulo a prime of 40 bits.
pub(super) fn tunnel_mac(node: IpAddr) -> Vec<u8> {
    const PRIME: u128 = 679_535_557_021;
    let bits = match node {
        IpAddr::V4(ip) => ip.to_bits().into(),
        IpAddr::V6(ip) => ip.to_bits(),
    };
    [&[0x0a], &(bits % PRIME).to_be_bytes()[11..]].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(ip: &str, pod_cidr: &str) -> NodeInfo {
        let (internal_ips, pod_cidrs) =
            (vec![ip.parse().unwrap()], vec![pod_cidr.parse().unwrap()]);
        NodeInfo { internal_ips, pod_cidrs, ..NodeInfo::default() }
    }

    fn path_to(peer: &NodeInfo, options: &Options) -> Option<Path> {
        let own = node("192.0.2.1", "10.244.0.0/24");
        let subnets = vec!["192.0.2.0/24".parse().unwrap()];
        let uplink = Uplink { address: own.internal_ips[0], mtu: 1500, subnets };
        Plan::new(&own, &[&own, peer], &uplink, options).paths.into_values().next()
    }

    #[test]
    fn nodes_of_the_same_subnet_need_no_tunnel_unless_it_is_asked_for() {
        let (near, far) =
            (node("192.0.2.2", "10.244.1.0/24"), node("198.51.100.2", "10.244.2.0/24"));
        assert!(matches!(path_to(&near, &Options::default()), Some(Path::Direct(_))));
        assert!(matches!(path_to(&far, &Options::default()), Some(Path::Tunnel(_))));
        let vxlan = Options { backend: Backend::Vxlan, ..Options::default() };
        assert!(matches!(path_to(&near, &vxlan), Some(Path::Tunnel(_))));
    }

    #[test]
    fn a_node_cannot_attract_foreign_ranges() {
        for range in ["0.0.0.0/1", "192.0.2.0/25", "10.244.0.128/25"] {
            assert_eq!(path_to(&node("192.0.2.2", range), &Options::default()), None);
        }
        let bounded =
            Options { cluster_cidrs: vec!["10.244.0.0/16".parse().unwrap()], ..Options::default() };
        assert_eq!(path_to(&node("192.0.2.2", "203.0.113.0/24"), &bounded), None);
    }
}
