//! Deletes tracked UDP flows that lead to the wrong place.
//!
//! The kernel translates only the first packet of a flow, and a UDP flow lasts while its client keeps sending. Such a
//! client would never leave an endpoint that has gone, nor reach a Service that is younger than the flow.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};

use super::netlink::{NLA_F_NESTED, Request, Socket, find, fixed};

// From linux/netfilter/nfnetlink_conntrack.h.
const IPCTNL_MSG_CT_GET: u16 = 0x0101;
const IPCTNL_MSG_CT_DELETE: u16 = 0x0102;
const CTA_TUPLE_ORIG: u16 = 1;
const CTA_TUPLE_REPLY: u16 = 2;
const CTA_ZONE: u16 = 18;
const CTA_TUPLE_IP: u16 = 1;
const CTA_TUPLE_PROTO: u16 = 2;
const CTA_PROTO_NUM: u16 = 1;
const SOURCE: Side = Side { ipv4: 1, ipv6: 3, port: 2 };
const DESTINATION: Side = Side { ipv4: 2, ipv6: 4, port: 3 };

const ALL_FAMILIES: u8 = 0;
const UDP: u8 = 17;

/// For addresses of Services, the endpoints that flows may keep.
pub(crate) type ValidEndpoints = BTreeMap<SocketAddr, BTreeSet<SocketAddr>>;

/// The attribute types of one side of a tuple.
struct Side {
    ipv4: u16,
    ipv6: u16,
    port: u16,
}

impl Side {
    fn read(&self, tuple: &[u8]) -> Option<SocketAddr> {
        let ipv4 = fixed::<4>(tuple, &[CTA_TUPLE_IP, self.ipv4]).map(IpAddr::from);
        let ip =
            ipv4.or_else(|| fixed::<16>(tuple, &[CTA_TUPLE_IP, self.ipv6]).map(IpAddr::from))?;
        Some(SocketAddr::new(ip, u16::from_be_bytes(fixed(tuple, &[CTA_TUPLE_PROTO, self.port])?)))
    }
}

/// Deletes the UDP flows to the addresses in `valid` that are answered by anything but their endpoints. Blocks.
pub(crate) fn delete_stale_flows(valid: &ValidEndpoints) -> io::Result<()> {
    let mut socket = Socket::open()?;
    // At most as many as the kernel tracks.
    let mut deletions = Vec::new();
    socket.ask(&Request::dump(IPCTNL_MSG_CT_GET, ALL_FAMILIES), &mut |family, flow| {
        deletions.extend(deletion_if_stale(family, flow, valid));
    })?;
    deletions.iter().try_for_each(|deletion| socket.ask(deletion, &mut |_, _| {}))
}

fn deletion_if_stale(family: u8, flow: &[u8], valid: &ValidEndpoints) -> Option<Request> {
    let original = find(flow, &[CTA_TUPLE_ORIG])?;
    let endpoints = valid.get(&DESTINATION.read(original)?)?;
    let is_udp = fixed(original, &[CTA_TUPLE_PROTO, CTA_PROTO_NUM]) == Some([UDP]);
    if !is_udp || endpoints.contains(&SOURCE.read(find(flow, &[CTA_TUPLE_REPLY])?)?) {
        return None;
    }
    let deletion =
        Request::single(IPCTNL_MSG_CT_DELETE, family).with(CTA_TUPLE_ORIG | NLA_F_NESTED, original);
    Some(match find(flow, &[CTA_ZONE]) {
        Some(zone) => deletion.with(CTA_ZONE, zone),
        None => deletion,
    })
}
