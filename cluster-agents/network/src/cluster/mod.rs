//! What the proxy, the pod network and the DNS server read from the API.

mod mirror;
mod node;
pub mod node_dns;
mod services;

use std::str::FromStr;

pub(crate) use mirror::Mirror;
pub use node::{NodeInfo, OwnNode, host_name};
pub use services::{ServiceView, ServiceWatch};

/// The addresses or ranges of a list field, without those that cannot be parsed.
#[must_use]
pub fn parse_valid<T: FromStr>(texts: Option<&[String]>) -> Vec<T> {
    texts.into_iter().flatten().filter_map(|text| text.trim().parse().ok()).collect()
}

/// Sets a flag that takes a comma-separated list.
///
/// # Errors
/// When an item cannot be parsed.
pub fn list_flag<T: FromStr<Err: ToString>>(option: &mut Vec<T>, text: &str) -> Result<(), String> {
    let items = text.split_terminator(',').map(|item| item.trim().parse());
    *option = items.collect::<Result<_, T::Err>>().map_err(|why| why.to_string())?;
    Ok(())
}

/// A port number of the API, if it is one.
#[must_use]
pub fn port_number(number: i32) -> Option<u16> {
    u16::try_from(number).ok().filter(|port| *port != 0)
}
