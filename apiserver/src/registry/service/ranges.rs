//! The ranges from which services get cluster IPs, and the order in which free values are looked for.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::ops::Range;
use std::str::FromStr;

/// After so many candidates a range counts as full. It covers all node ports.
const TRIES: usize = 4096;

/// `IPv4` or `IPv6`.
pub(super) fn family_of(address: IpAddr) -> &'static str {
    if address.is_ipv4() { "IPv4" } else { "IPv6" }
}

/// An IPv4 range, and in a dual-stack cluster an IPv6 range after it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ServiceNetwork(Vec<ServiceRange>);

impl ServiceNetwork {
    /// The cluster IP of the `kubernetes` service.
    pub(crate) fn first_address(&self) -> IpAddr {
        self.0[0].address(1)
    }

    pub(crate) fn cidrs(&self) -> Vec<String> {
        self.0.iter().map(ServiceRange::to_string).collect()
    }

    pub(super) fn range(&self, family: &str) -> Option<ServiceRange> {
        self.0.iter().copied().find(|range| family_of(range.base) == family)
    }

    pub(super) fn is_dual_stack(&self) -> bool {
        self.0.len() == 2
    }

    pub(super) fn contains(&self, address: IpAddr) -> bool {
        self.range(family_of(address)).is_some_and(|range| {
            number(address) >> range.host_bits == number(range.base) >> range.host_bits
        })
    }
}

impl FromStr for ServiceNetwork {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let ranges: Option<Vec<_>> = text.split(',').map(ServiceRange::parse).collect();
        let ranges = ranges.unwrap_or_default();
        let families: Vec<_> = ranges.iter().map(|range| family_of(range.base)).collect();
        match families[..] {
            ["IPv4"] | ["IPv4", "IPv6"] => Ok(Self(ranges)),
            _ => Err(format!(
                "\"{text}\" is not a range of addresses such as 10.96.0.0/12 or 10.96.0.0/12,fd00::/108"
            )),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ServiceRange {
    base: IpAddr,
    host_bits: u32,
}

impl ServiceRange {
    fn parse(text: &str) -> Option<Self> {
        let (address, prefix) = text.trim().split_once('/')?;
        match (address.parse().ok()?, prefix.parse::<u32>().ok()?) {
            (IpAddr::V4(address), prefix @ 8..=30) => {
                let base = address & Ipv4Addr::from(u32::MAX << (32 - prefix));
                Some(Self { base: base.into(), host_bits: 32 - prefix })
            }
            (IpAddr::V6(address), prefix @ 8..=126) => {
                let base = address & Ipv6Addr::from(u128::MAX << (128 - prefix));
                Some(Self { base: base.into(), host_bits: 128 - prefix })
            }
            _ => None,
        }
    }

    fn address(self, offset: u32) -> IpAddr {
        match self.base {
            IpAddr::V4(base) => (base | Ipv4Addr::from(offset)).into(),
            IpAddr::V6(base) => (base | Ipv6Addr::from(u128::from(offset))).into(),
        }
    }

    /// Addresses to try. The first two and the last are never among them.
    pub(super) fn candidates(self, random: u64) -> impl Iterator<Item = IpAddr> {
        let size = 1_u32 << self.host_bits.min(31);
        let chosen_by_hand = if size > 16 { (size / 16).clamp(16, 256) } else { 0 };
        candidates(2..size - 1, chosen_by_hand, random).map(move |offset| self.address(offset))
    }
}

impl fmt::Display for ServiceRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bits = if self.base.is_ipv4() { Ipv4Addr::BITS } else { Ipv6Addr::BITS };
        write!(f, "{}/{}", self.base, bits - self.host_bits)
    }
}

fn number(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

/// Numbers to try, from a random one on. The lowest, which people choose by hand, come last (KEP-3070, KEP-3668).
pub(super) fn candidates(
    all: Range<u32>,
    chosen_by_hand: u32,
    random: u64,
) -> impl Iterator<Item = u32> {
    let low = all.start + chosen_by_hand;
    let first = low + u32::try_from(random % u64::from(all.end - low)).unwrap_or(0);
    (first..all.end).chain((all.start..first).rev()).take(TRIES)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_read_and_bounded() {
        let network: ServiceNetwork = "10.96.0.7/12,fd00::/64".parse().unwrap();
        assert_eq!(network.cidrs(), ["10.96.0.0/12", "fd00::/64"]);
        assert_eq!(network.first_address().to_string(), "10.96.0.1");
        let contains = |address: &str| network.contains(address.parse().unwrap());
        assert!(contains("10.111.255.255") && contains("fd00::1:2:3:4"));
        assert!(!contains("10.112.0.0") && !contains("fd01::1"));
        for wrong in ["10.96.0.0", "10.96.0.0/40", "x/8", "", "fd00::/64", "10.0.0.0/8,11.0.0.0/8"]
        {
            assert!(wrong.parse::<ServiceNetwork>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn every_number_is_tried_once_and_the_low_ones_last() {
        assert_eq!(candidates(2..8, 2, 6).collect::<Vec<_>>(), [6, 7, 5, 4, 3, 2]);
        for (range, count) in [("10.0.0.0/30", 1), ("10.0.0.0/27", 29), ("fd00::/8", TRIES)] {
            assert_eq!(ServiceRange::parse(range).unwrap().candidates(u64::MAX).count(), count);
        }
    }
}
