//! The kernel's packet filter: nftables tables that are changed by differences, and connection tracking.

pub(crate) mod conntrack;
mod netlink;
mod ruleset;
mod syntax;
mod table;

pub(crate) use ruleset::{Item, Ruleset};
pub(crate) use syntax::{Family, Protocol, identifier};
pub(crate) use table::{Sent, Table, delete_table};
