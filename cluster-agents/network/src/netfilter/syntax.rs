//! Families, protocols, ranges and names as `nft` spells them.

use std::fmt;
use std::net::IpAddr;

use kstore_kubernetes_types::cidr::Cidr;

/// An IP family; displayed as `ip` or `ip6`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Family {
    V4,
    V6,
}

impl Family {
    pub(crate) const BOTH: [Self; 2] = [Self::V4, Self::V6];

    pub(crate) const fn of(address: IpAddr) -> Self {
        if address.is_ipv4() { Self::V4 } else { Self::V6 }
    }

    pub(crate) const fn address_type(self) -> &'static str {
        match self {
            Self::V4 => "ipv4_addr",
            Self::V6 => "ipv6_addr",
        }
    }

    /// Those of `ranges` that are of this family, as a set literal without overlaps; `None` if there are none.
    pub(crate) fn ranges(self, ranges: &[Cidr]) -> Option<String> {
        let mut ranges = ranges.to_vec();
        ranges.retain(|range| Self::of(range.first()) == self);
        ranges.sort();
        ranges.dedup_by(|later, earlier| earlier.contains(*later));
        let texts: Vec<String> = ranges.iter().map(Cidr::to_string).collect();
        (!texts.is_empty()).then(|| format!("{{ {} }}", texts.join(", ")))
    }
}

impl fmt::Display for Family {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::V4 => "ip",
            Self::V6 => "ip6",
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Protocol {
    Tcp,
    Udp,
    Sctp,
}

impl Protocol {
    /// Reads a `protocol` field of the API.
    pub(crate) fn parse(field: Option<&str>) -> Option<Self> {
        match field {
            None | Some("TCP") => Some(Self::Tcp),
            Some("UDP") => Some(Self::Udp),
            Some("SCTP") => Some(Self::Sctp),
            Some(_) => None,
        }
    }
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
            Self::Sctp => "sctp",
        })
    }
}

/// Any text as a part of the name of a chain or a set. Names may have 255 characters.
pub(crate) fn identifier(text: &str) -> String {
    const LONGEST: usize = 127;
    let safe = |c: char| if c.is_ascii_alphanumeric() || "-./".contains(c) { c } else { '_' };
    text.chars().take(LONGEST).map(safe).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_cannot_carry_a_command() {
        assert_eq!(identifier("a/b; flush ruleset\n#"), "a/b__flush_ruleset__");
    }

    #[test]
    fn ranges_within_others_are_left_out() {
        let ranges = ["10.1.0.0/16", "10.0.0.0/8", "10.2.0.0/16"].map(|text| text.parse().unwrap());
        assert_eq!(Family::V4.ranges(&ranges).unwrap(), "{ 10.0.0.0/8 }");
        assert_eq!(Family::V6.ranges(&ranges), None);
    }
}
