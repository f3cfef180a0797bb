//! The canonical form of the subsets of an Endpoints object: each port once, and ports with equal addresses together.

use std::collections::{BTreeMap, BTreeSet};

use kstore_kubernetes_types::core::{EndpointAddress, EndpointPort, EndpointSubset};

/// Pairs of a port and an address. Subsets with more are left as they are, since the work grows with that product.
const PAIRS_MOST: usize = 100_000;

/// Subsets are also left as they are if the canonical form has more than these, since each may copy an address.
const SUBSETS_MOST: usize = 100;

/// A port of endpoints, in a form that can be sorted.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Port<'a> {
    pub(super) name: &'a str,
    pub(super) number: i32,
    pub(super) protocol: &'a str,
    pub(super) app_protocol: Option<&'a str>,
}

pub(super) type Ports<'a> = BTreeSet<Port<'a>>;

impl<'a> Port<'a> {
    pub(super) fn new(
        name: &'a Option<String>,
        number: i32,
        protocol: &'a Option<String>,
        app_protocol: &'a Option<String>,
    ) -> Self {
        Self {
            name: name.as_deref().unwrap_or_default(),
            number,
            protocol: protocol.as_deref().unwrap_or("TCP"),
            app_protocol: app_protocol.as_deref(),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Readiness {
    NotReady,
    Ready,
}

pub(super) fn ports(subset: &EndpointSubset) -> Ports<'_> {
    let ports = subset.ports.iter().flatten();
    ports.map(|port| Port::new(&port.name, port.port, &port.protocol, &port.app_protocol)).collect()
}

/// The addresses of a subset, ready ones first.
pub(super) fn addresses(
    subset: &EndpointSubset,
) -> impl Iterator<Item = (&EndpointAddress, Readiness)> {
    let ready = subset.addresses.iter().flatten().map(|address| (address, Readiness::Ready));
    ready.chain(
        subset.not_ready_addresses.iter().flatten().map(|address| (address, Readiness::NotReady)),
    )
}

pub(super) fn list(
    subset: &mut EndpointSubset,
    readiness: Readiness,
) -> &mut Option<Vec<EndpointAddress>> {
    match readiness {
        Readiness::Ready => &mut subset.addresses,
        Readiness::NotReady => &mut subset.not_ready_addresses,
    }
}

/// A subset without addresses.
pub(super) fn with_ports(ports: &Ports<'_>) -> EndpointSubset {
    let spelled = ports.iter().map(|port| EndpointPort {
        name: (!port.name.is_empty()).then(|| port.name.to_owned()),
        port: port.number,
        protocol: Some(port.protocol.to_owned()),
        app_protocol: port.app_protocol.map(str::to_owned),
        ..EndpointPort::default()
    });
    EndpointSubset {
        ports: (!ports.is_empty()).then(|| spelled.collect()),
        ..EndpointSubset::default()
    }
}

/// Addresses by IP and the uid of their target.
type Members<'a> = BTreeMap<(&'a str, Option<&'a str>), Readiness>;

/// The same endpoints in canonical form. An address that is listed both ways for a port is not ready.
pub(super) fn repack(subsets: &[EndpointSubset]) -> Vec<EndpointSubset> {
    let pairs = subsets.iter().map(|subset| ports(subset).len() * addresses(subset).count());
    if pairs.sum::<usize>() > PAIRS_MOST {
        return subsets.to_vec();
    }
    let mut originals = BTreeMap::new();
    let mut by_port: BTreeMap<Option<Port<'_>>, Members<'_>> = BTreeMap::new();
    for subset in subsets {
        let ports = ports(subset);
        for (address, readiness) in addresses(subset) {
            let id = (
                address.ip.as_str(),
                address.target_ref.as_ref().and_then(|target| target.uid.as_deref()),
            );
            originals.entry(id).or_insert(address);
            for port in ports.iter().copied().map(Some).chain(ports.is_empty().then_some(None)) {
                let known = by_port.entry(port).or_default().entry(id).or_insert(readiness);
                *known = readiness.min(*known);
            }
        }
    }
    let mut by_members: BTreeMap<Members<'_>, Ports<'_>> = BTreeMap::new();
    for (port, members) in by_port {
        by_members.entry(members).or_default().extend(port);
    }
    if by_members.len() > SUBSETS_MOST {
        return subsets.to_vec();
    }
    let mut groups = Vec::from_iter(by_members);
    groups.sort_by(|(_, one), (_, other)| one.cmp(other));
    let packed = groups.into_iter().map(|(members, ports)| {
        let mut subset = with_ports(&ports);
        for (id, readiness) in members {
            list(&mut subset, readiness).get_or_insert_default().push(originals[&id].clone());
        }
        subset
    });
    packed.collect()
}
