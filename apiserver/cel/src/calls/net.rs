//! Addresses and networks.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use kstore_objects::schema::json::quote;

use super::url::{Url, is_url};
use crate::value::{Failure, Found, Text, Value};

/// A network, or an address and how much of it names the network.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Cidr {
    address: IpAddr,
    pub(crate) length: u8,
}

impl fmt::Display for Cidr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.address, self.length)
    }
}

impl Cidr {
    /// The bits that name the network.
    fn network(self, address: IpAddr) -> u128 {
        let (bits, width) = match address {
            IpAddr::V4(address) => (u128::from(address.to_bits()), 32),
            IpAddr::V6(address) => (address.to_bits(), 128),
        };
        bits.checked_shr(width - u32::from(self.length)).unwrap_or(0)
    }

    fn contains(self, address: IpAddr) -> bool {
        address.is_ipv4() == self.address.is_ipv4()
            && self.network(address) == self.network(self.address)
    }

    fn masked(self) -> Self {
        let network = self.network(self.address);
        let address = match self.address {
            IpAddr::V4(_) => {
                let bits = network.checked_shl(32 - u32::from(self.length)).unwrap_or(0);
                Ipv4Addr::from_bits(u32::try_from(bits).unwrap_or_default()).into()
            }
            IpAddr::V6(_) => {
                let bits = network.checked_shl(128 - u32::from(self.length)).unwrap_or(0);
                Ipv6Addr::from_bits(bits).into()
            }
        };
        Self { address, ..self }
    }
}

fn mapped(address: &IpAddr) -> bool {
    matches!(address, IpAddr::V6(address) if address.to_ipv4_mapped().is_some())
}

fn address(text: &str) -> Result<IpAddr, Failure> {
    let parsed = text.split_once('%').map_or(text, |(address, _)| address).parse::<IpAddr>();
    let own = quote(text);
    let why = match parsed {
        Ok(_) if text.contains('%') => format!("IP address {own} with zone value is not allowed"),
        Ok(address) if mapped(&address) => {
            format!("IPv4-mapped IPv6 address {own} is not allowed")
        }
        Ok(address) => return Ok(address),
        Err(_) => format!(
            "IP Address {own} parse error during conversion from string: ParseAddr({own}): {}",
            fault(text)
        ),
    };
    Err(Failure::new(why))
}

/// Why a text is no address, in Go's words; most of those for IPv6 are not told apart.
fn fault(text: &str) -> String {
    let separator = text.find(['.', ':', '%']).map(|at| &text[at..=at]);
    if separator == Some("%") {
        return "missing IPv6 address".to_owned();
    }
    if separator == Some(":") && text.bytes().take_while(u8::is_ascii_hexdigit).count() > 4 {
        return format!("each group must have 4 or less digits (at {})", quote(text));
    }
    if separator != Some(".") {
        return "unable to parse IP".to_owned();
    }
    let (mut number, mut digits, mut dots) = (0, 0, 0);
    for (at, sign) in text.char_indices() {
        let rest = quote(&text[at..]);
        if let Some(digit) = sign.to_digit(10) {
            if digits == 1 && number == 0 {
                return "IPv4 field has octet with leading zero".to_owned();
            }
            (number, digits) = (number * 10 + digit, digits + 1);
            if number > 255 {
                return "IPv4 field has value >255".to_owned();
            }
        } else if sign != '.' {
            return format!("unexpected character (at {rest})");
        } else if digits == 0 || at + 1 == text.len() {
            return format!("IPv4 field must have at least one digit (at {rest})");
        } else if dots == 3 {
            return "IPv4 address too long".to_owned();
        } else {
            (number, digits, dots) = (0, 0, dots + 1);
        }
    }
    "IPv4 address too short".to_owned()
}

fn network(text: &str) -> Result<Cidr, Failure> {
    const WHILE: &str = "network address parse error during conversion from string";
    let own = quote(text);
    let wrong =
        |why: &str| Failure::new(format!("{WHILE}: {WHILE}: netip.ParsePrefix({own}): {why}"));
    let (ip, length) = text.rsplit_once('/').ok_or_else(|| wrong("no '/'"))?;
    let address: IpAddr =
        ip.parse().map_err(|_| wrong(&format!("ParseAddr({}): {}", quote(ip), fault(ip))))?;
    let is_number = length.bytes().all(|byte| byte.is_ascii_digit())
        && (length == "0" || !length.starts_with('0'));
    let number = length.parse::<u8>().ok().filter(|_| is_number);
    let number =
        number.ok_or_else(|| wrong(&format!("bad bits after slash: {}", quote(length))))?;
    if number > if address.is_ipv4() { 32 } else { 128 } {
        return Err(wrong("prefix length out of range"));
    }
    if mapped(&address) {
        let why = format!("{WHILE}: IPv4-mapped IPv6 address {own} is not allowed");
        return Err(Failure::new(why));
    }
    Ok(Cidr { address, length: number })
}

/// Functions that read texts.
pub(super) fn read<'a>(name: &str, text: &Text<'a>, rest: &[Value<'a>]) -> Option<Found<'a>> {
    if !rest.is_empty() {
        return None;
    }
    Some(match name {
        "ip" => address(text).map(Value::Ip),
        "isIP" => Ok(Value::Bool(address(text).is_ok())),
        "ip.isCanonical" => address(text).map(|own| Value::Bool(own.to_string() == **text)),
        "cidr" => network(text).map(Value::Cidr),
        "isCIDR" => Ok(Value::Bool(network(text).is_ok())),
        "url" => Url::parse(text).map(|url| Value::Url(url.into())),
        "isURL" => Ok(Value::Bool(is_url(text))),
        _ => return None,
    })
}

pub(super) fn call<'a>(name: &str, args: &[Value<'a>]) -> Found<'a> {
    let is_link_local = |address: &IpAddr| match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    let is_link_local_multicast = |address: &IpAddr| match address {
        IpAddr::V4(address) => address.octets()[..3] == [224, 0, 0],
        IpAddr::V6(address) => address.segments()[0] & 0xff0f == 0xff02,
    };
    Ok(match (name, args) {
        ("family", [Value::Ip(address)]) => Value::Int(if address.is_ipv4() { 4 } else { 6 }),
        ("isUnspecified", [Value::Ip(address)]) => Value::Bool(address.is_unspecified()),
        ("isLoopback", [Value::Ip(address)]) => Value::Bool(address.is_loopback()),
        ("isLinkLocalUnicast", [Value::Ip(address)]) => Value::Bool(is_link_local(address)),
        ("isLinkLocalMulticast", [Value::Ip(address)]) => {
            Value::Bool(is_link_local_multicast(address))
        }
        ("isGlobalUnicast", [Value::Ip(address)]) => {
            let is_broadcast = *address == IpAddr::V4(Ipv4Addr::BROADCAST);
            let is_special = address.is_unspecified() || address.is_loopback() || is_broadcast;
            Value::Bool(!is_special && !address.is_multicast() && !is_link_local(address))
        }
        ("ip", [Value::Cidr(network)]) => Value::Ip(network.address),
        ("prefixLength", [Value::Cidr(network)]) => Value::Int(network.length.into()),
        ("masked", [Value::Cidr(network)]) => Value::Cidr(network.masked()),
        ("containsIP", [Value::Cidr(network), Value::Ip(address)]) => {
            Value::Bool(network.contains(*address))
        }
        ("containsIP", [Value::Cidr(network), Value::Text(text)]) => {
            // What is no address is told as something that no network can be asked for.
            let address = address(text).map_err(|_| Failure::no_overload())?;
            Value::Bool(network.contains(address))
        }
        ("containsCIDR", [Value::Cidr(own), other]) => {
            let other = match other {
                Value::Cidr(other) => *other,
                Value::Text(text) => network(text)?,
                _ => return Err(Failure::no_overload()),
            };
            Value::Bool(own.length <= other.length && own.contains(other.address))
        }
        _ => return Err(Failure::no_overload()),
    })
}
