//! Ranges of IP addresses in CIDR notation, as nodes, routes and ServiceCIDRs name them.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

/// A range such as `10.244.0.0/16`. Ranges are ordered by their first address, wider ones first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cidr {
    first: IpAddr,
    prefix: u32,
}

/// `IPv4` or `IPv6`, as the API spells the family of an address.
#[must_use]
pub const fn family(address: IpAddr) -> &'static str {
    if address.is_ipv4() { "IPv4" } else { "IPv6" }
}

const fn width(address: IpAddr) -> u32 {
    if address.is_ipv4() { Ipv4Addr::BITS } else { Ipv6Addr::BITS }
}

fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

/// The address with these bits in the family of `like`.
fn from_bits(like: IpAddr, bits: u128) -> Option<IpAddr> {
    Some(match like {
        IpAddr::V4(_) => Ipv4Addr::from_bits(u32::try_from(bits).ok()?).into(),
        IpAddr::V6(_) => Ipv6Addr::from_bits(bits).into(),
    })
}

fn low_bits(count: u32) -> u128 {
    !u128::MAX.checked_shl(count).unwrap_or(0)
}

impl Cidr {
    /// The range of this prefix length around `address`; `None` if the prefix is too long.
    #[must_use]
    pub fn new(address: IpAddr, prefix: u32) -> Option<Self> {
        let hosts = low_bits(width(address).checked_sub(prefix)?);
        Some(Self { first: from_bits(address, bits(address) & !hosts)?, prefix })
    }

    /// The range of a single address.
    #[must_use]
    pub const fn host(address: IpAddr) -> Self {
        Self { first: address, prefix: width(address) }
    }

    /// The number after the slash.
    #[must_use]
    pub const fn prefix(self) -> u32 {
        self.prefix
    }

    /// The lowest address.
    #[must_use]
    pub const fn first(self) -> IpAddr {
        self.first
    }

    /// The highest address.
    #[must_use]
    pub fn last(self) -> IpAddr {
        let hosts = low_bits(width(self.first) - self.prefix);
        from_bits(self.first, bits(self.first) | hosts).expect("host bits fit the family")
    }

    /// Whether all addresses of `other` are in this range.
    #[must_use]
    pub fn contains(self, other: Self) -> bool {
        self.first <= other.first && other.last() <= self.last()
    }

    /// The adjacent range of the same size; `None` at the end of the address space.
    #[must_use]
    pub fn following(self) -> Option<Self> {
        let first = from_bits(self.first, bits(self.last()).checked_add(1)?)?;
        Some(Self { first, prefix: self.prefix })
    }
}

impl FromStr for Cidr {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        text.split_once('/')
            .and_then(|(address, prefix)| Self::new(address.parse().ok()?, prefix.parse().ok()?))
            .ok_or_else(|| format!("invalid CIDR address: {text}"))
    }
}

impl fmt::Display for Cidr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.first, self.prefix)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cidr(text: &str) -> Cidr {
        text.parse().unwrap()
    }

    #[test]
    fn ranges_stay_within_their_family() {
        assert_eq!(cidr("10.1.2.3/16").following(), Some(cidr("10.2.0.0/16")));
        assert_eq!(cidr("255.0.0.0/8").following(), None);
        assert_eq!(cidr("::/0").following(), None);
        assert!(cidr("::/0").contains(cidr("fd00::1/128")));
        assert!(!cidr("::/0").contains(cidr("10.0.0.0/8")));
        assert!("10.0.0.0/33".parse::<Cidr>().is_err());
    }
}
