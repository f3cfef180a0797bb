//! Network interfaces by rtnetlink: reads the uplink, and keeps the VXLAN device.

use std::collections::BTreeSet;
use std::net::IpAddr;

use futures_util::TryStreamExt as _;
use kstore_kubernetes_types::cidr::Cidr;
use rtnetlink::packet_route::address::{
    AddressAttribute, AddressHeaderFlags, AddressMessage, AddressScope,
};
use rtnetlink::packet_route::link::{LinkAttribute, LinkFlags, LinkMessage};
use rtnetlink::{Error, Handle, LinkVxlan};
use rustix::io::Errno;

use super::plan::{Plan, Uplink, tunnel_mac};
use super::{VXLAN_DEVICE, VXLAN_PORT};

const VXLAN_ID: u32 = 1;

/// An address of an interface.
struct Address {
    link: u32,
    ip: IpAddr,
    subnet: Cidr,
}

impl Address {
    fn read(message: &AddressMessage) -> Option<Self> {
        // On a point-to-point link `Address` is that of the other end.
        let (mut local, mut address) = (None, None);
        for attribute in &message.attributes {
            match attribute {
                AddressAttribute::Local(ip) => local = Some(*ip),
                AddressAttribute::Address(ip) => address = Some(*ip),
                _ => {}
            }
        }
        let ip = local.or(address).filter(|_| message.header.scope != AddressScope::Link)?;
        Some(Self {
            link: message.header.index,
            ip,
            subnet: Cidr::new(ip, message.header.prefix_len.into())?,
        })
    }
}

async fn addresses(netlink: &Handle) -> Result<Vec<Address>, Error> {
    let messages: Vec<AddressMessage> = netlink.address().get().execute().try_collect().await?;
    Ok(messages.iter().filter_map(Address::read).collect())
}

/// `None` if no interface has the first of the node's internal addresses.
pub(super) async fn uplink(
    netlink: &Handle,
    internal_ips: &[IpAddr],
) -> Result<Option<Uplink>, Error> {
    let mut own = addresses(netlink).await?;
    own.retain(|address| internal_ips.contains(&address.ip));
    let Some(primary) = own.iter().find(|address| Some(&address.ip) == internal_ips.first()) else {
        return Ok(None);
    };
    let link = netlink.link().get().match_index(primary.link).execute().try_next().await?;
    let mtu = link.iter().flat_map(|link| &link.attributes).find_map(|attribute| match attribute {
        LinkAttribute::Mtu(mtu) => Some(*mtu),
        _ => None,
    });
    // Links without neighbour discovery, such as WireGuard's, ignore the gateway of a route.
    let has_gateways = link.is_some_and(|link| !link.header.flags.contains(LinkFlags::Noarp));
    let subnets = own.iter().filter(|_| has_gateways).map(|address| address.subnet).collect();
    Ok(mtu.map(|mtu| Uplink { address: primary.ip, mtu, subnets }))
}

async fn find(netlink: &Handle, name: &str) -> Result<Option<LinkMessage>, Error> {
    match netlink.link().get().match_name(name.to_owned()).execute().try_next().await {
        Err(Error::NetlinkError(error)) if -error.raw_code() == Errno::NODEV.raw_os_error() => {
            Ok(None)
        }
        found => found,
    }
}

/// Deletes an interface if it exists.
pub(super) async fn delete(netlink: &Handle, name: &str) -> Result<(), Error> {
    match find(netlink, name).await? {
        Some(link) => netlink.link().del(link.header.index).execute().await,
        None => Ok(()),
    }
}

/// Returns the index of the VXLAN device, which exists only while the plan has tunnels. One that differs is made anew.
pub(super) async fn ensure_vxlan(netlink: &Handle, plan: &Plan) -> Result<Option<u32>, Error> {
    let is_needed = plan.tunnel_peers().next().is_some();
    if let Some(link) = find(netlink, VXLAN_DEVICE).await? {
        if is_needed && is_as_planned(&link, &addresses(netlink).await?, plan) {
            return Ok(Some(link.header.index));
        }
        netlink.link().del(link.header.index).execute().await?;
    }
    if is_needed { create_vxlan(netlink, plan).await.map(Some) } else { Ok(None) }
}

fn is_as_planned(link: &LinkMessage, addresses: &[Address], plan: &Plan) -> bool {
    let own = addresses.iter().filter(|address| address.link == link.header.index);
    let ips: BTreeSet<IpAddr> = own.map(|address| address.ip).collect();
    link.header.flags.contains(LinkFlags::Up)
        && link.attributes.contains(&LinkAttribute::Mtu(plan.mtu))
        && link.attributes.contains(&LinkAttribute::Address(tunnel_mac(plan.address)))
        && ips == plan.pod_cidrs.iter().map(|cidr| cidr.first()).collect()
}

async fn create_vxlan(netlink: &Handle, plan: &Plan) -> Result<u32, Error> {
    let device = LinkVxlan::new(VXLAN_DEVICE, VXLAN_ID).port(VXLAN_PORT).learning(false);
    let device = match plan.address {
        IpAddr::V4(ip) => device.local(ip),
        IpAddr::V6(ip) => device.local6(ip),
    };
    let device = device.address(tunnel_mac(plan.address)).mtu(plan.mtu).up().build();
    netlink.link().add(device).execute().await?;
    let index = find(netlink, VXLAN_DEVICE).await?.ok_or(Error::RequestFailed)?.header.index;
    for ip in plan.pod_cidrs.iter().map(|cidr| cidr.first()) {
        let mut request = netlink.address().add(index, ip, if ip.is_ipv4() { 32 } else { 128 });
        let message = request.message_mut();
        message.header.flags = AddressHeaderFlags::Nodad;
        message.attributes.retain(|attribute| !matches!(attribute, AddressAttribute::Broadcast(_)));
        request.execute().await?;
    }
    Ok(index)
}
