//! Makes the kernel's routes, and the neighbours and forwarding entries of the VXLAN device, those of a plan.

use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::net::IpAddr;

use futures_util::TryStreamExt as _;
use kstore_kubernetes_types::cidr::Cidr;
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::neighbour::{
    NeighbourAddress, NeighbourAttribute, NeighbourFlags, NeighbourMessage, NeighbourState,
};
use rtnetlink::packet_route::route::{RouteAddress, RouteAttribute, RouteMessage, RouteProtocol};
use rtnetlink::{Error, Handle, RouteMessageBuilder};

use super::plan::{Path, tunnel_mac};

/// Tells our routes from all others: `ip route show proto 107`.
const PROTOCOL: RouteProtocol = RouteProtocol::Other(107);

/// One entry of a table of the kernel. The variants are in the order in which they are added.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Entry {
    /// Frames for `mac` are tunnelled to `node`.
    Forwarding { device: u32, mac: Vec<u8>, node: IpAddr },
    /// `gateway` has the address `mac`.
    Neighbour { device: u32, gateway: IpAddr, mac: Vec<u8> },
    /// Without a device the kernel finds that of the gateway.
    Route { device: Option<u32>, pods: Cidr, gateway: IpAddr },
}

/// `vxlan` is the index of the VXLAN device. An entry that the kernel refuses does not hold up the others.
pub(super) async fn sync(
    netlink: &Handle,
    paths: &BTreeMap<Cidr, Path>,
    vxlan: Option<u32>,
) -> Result<(), String> {
    let mut missing = entries(paths, vxlan);
    prune(netlink, &mut missing, vxlan)
        .await
        .map_err(|error| format!("remove stale routes: {error}"))?;
    let mut result = Ok(());
    for entry in missing {
        let added = add(netlink, &entry).await;
        result = result.and(added.map_err(|error| format!("add {entry:?}: {error}")));
    }
    result
}

fn entries(paths: &BTreeMap<Cidr, Path>, vxlan: Option<u32>) -> BTreeSet<Entry> {
    let entries = paths.iter().flat_map(|(&pods, &path)| match (path, vxlan) {
        (Path::Direct(gateway), _) => vec![Entry::Route { device: None, pods, gateway }],
        (Path::Tunnel(node), Some(device)) => vec![
            Entry::Forwarding { device, mac: tunnel_mac(node), node },
            Entry::Neighbour { device, gateway: pods.first(), mac: tunnel_mac(node) },
            Entry::Route { device: vxlan, pods, gateway: pods.first() },
        ],
        (Path::Tunnel(_), None) => Vec::new(),
    });
    entries.collect()
}

/// Deletes those of our entries that are not `wanted`, and takes the others out of `wanted`.
async fn prune(
    netlink: &Handle,
    wanted: &mut BTreeSet<Entry>,
    vxlan: Option<u32>,
) -> Result<(), Error> {
    let all = netlink.route().get(RouteMessage::default()).execute();
    let ours = all.try_filter(|route| ready(route.header.protocol == PROTOCOL));
    for route in ours.try_collect::<Vec<_>>().await? {
        if !read_route(&route, vxlan).is_some_and(|entry| wanted.remove(&entry)) {
            netlink.route().del(route).execute().await?;
        }
    }
    let Some(device) = vxlan else { return Ok(()) };
    for family in [AddressFamily::Unspec, AddressFamily::Bridge] {
        let all = netlink.neighbours().get().set_address_family(family).execute();
        let ours = all.try_filter(|NeighbourMessage { header, .. }| {
            ready(header.ifindex == device && header.state == NeighbourState::Permanent)
        });
        for neighbour in ours.try_collect::<Vec<_>>().await? {
            if read_neighbour(&neighbour).is_some_and(|entry| !wanted.remove(&entry)) {
                netlink.neighbours().del(neighbour).execute().await?;
            }
        }
    }
    Ok(())
}

async fn add(netlink: &Handle, entry: &Entry) -> Result<(), Error> {
    match entry {
        Entry::Forwarding { device, mac, node } => {
            let request = netlink.neighbours().add_bridge(*device, mac).flags(NeighbourFlags::Own);
            request.destination(*node).replace().execute().await
        }
        Entry::Neighbour { device, gateway, mac } => {
            let request = netlink.neighbours().add(*device, *gateway);
            request.link_layer_address(mac).replace().execute().await
        }
        // Not `replace`: a route of somebody else stays, and is reported.
        Entry::Route { device, pods, gateway } => {
            let prefix = u8::try_from(pods.prefix()).expect("a prefix has at most 128 bits");
            let mut route = RouteMessageBuilder::<IpAddr>::new()
                .protocol(PROTOCOL)
                .destination_prefix(pods.first(), prefix)
                .and_then(|route| route.gateway(*gateway))
                .expect("a plan has gateways of the family of their range");
            if let Some(device) = device {
                route = route.output_interface(*device).onlink();
            }
            netlink.route().add(route.build()).execute().await
        }
    }
}

fn read_route(route: &RouteMessage, vxlan: Option<u32>) -> Option<Entry> {
    let ip = |address: &RouteAddress| match address {
        RouteAddress::Inet(ip) => Some(IpAddr::from(*ip)),
        RouteAddress::Inet6(ip) => Some(IpAddr::from(*ip)),
        _ => None,
    };
    let (mut device, mut first, mut gateway) = (None, None, None);
    for attribute in &route.attributes {
        match attribute {
            RouteAttribute::Oif(index) if Some(*index) == vxlan => device = vxlan,
            RouteAttribute::Destination(address) => first = ip(address),
            RouteAttribute::Gateway(address) => gateway = ip(address),
            _ => {}
        }
    }
    let pods = Cidr::new(first?, route.header.destination_prefix_length.into())?;
    Some(Entry::Route { device, pods, gateway: gateway? })
}

fn read_neighbour(neighbour: &NeighbourMessage) -> Option<Entry> {
    let (mut ip, mut mac) = (None, None);
    for attribute in &neighbour.attributes {
        match attribute {
            NeighbourAttribute::Destination(address) => ip = neighbour_ip(address),
            NeighbourAttribute::LinkLayerAddress(address) => mac = Some(address.clone()),
            _ => {}
        }
    }
    let device = neighbour.header.ifindex;
    Some(match neighbour.header.family {
        AddressFamily::Bridge => Entry::Forwarding { device, mac: mac?, node: ip? },
        _ => Entry::Neighbour { device, gateway: ip?, mac: mac? },
    })
}

fn neighbour_ip(address: &NeighbourAddress) -> Option<IpAddr> {
    match address {
        NeighbourAddress::Inet(ip) => Some((*ip).into()),
        NeighbourAddress::Inet6(ip) => Some((*ip).into()),
        NeighbourAddress::Other(bytes) => {
            let ipv4 = <[u8; 4]>::try_from(&bytes[..]).map(IpAddr::from);
            ipv4.or_else(|_| <[u8; 16]>::try_from(&bytes[..]).map(IpAddr::from)).ok()
        }
        _ => None,
    }
}
