//! Keeps a table of the kernel equal to a [`Ruleset`], through the `nft` program.
//!
//! Invariant: each script is one transaction, so no packet sees half of a change.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::time::Duration;

use rustix::fs::{MemfdFlags, memfd_create};
use tokio::process::Command;
use tracing::warn;

use super::Ruleset;
use super::netlink::{self, Request, Socket};
use super::ruleset::Counts;
use crate::blocking;

/// How long `nft` may take; then it is killed.
const NFT_TIMEOUT: Duration = Duration::from_secs(120);

// From linux/netfilter.h and linux/netfilter/nf_tables.h.
const NFPROTO_INET: u8 = 1;
const NFT_MSG_GETRULE: u16 = 0x0a07;
const NFT_MSG_GETSETELEM: u16 = 0x0a0d;
const NFT_MSG_GETGEN: u16 = 0x0a10;
const NFTA_GEN_ID: u16 = 1;
const NFTA_RULE_TABLE: u16 = 1;
const NFTA_SET_ELEM_LIST_TABLE: u16 = 1;
const NFTA_SET_ELEM_LIST_SET: u16 = 2;
const NFTA_SET_ELEM_LIST_ELEMENTS: u16 = 3;

/// What a commit had to send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sent {
    Nothing,
    Changes,
    Everything,
}

/// A table of the family `inet`.
#[derive(Debug)]
pub(crate) struct Table {
    name: &'static str,
    /// Whether the kernel is believed to hold what the last script said.
    is_loaded: bool,
    /// The kernel's count of transactions, if nobody else has made one since the table was last found intact.
    generation: Option<u32>,
}

impl Table {
    /// Fails if `nft` is missing or not permitted. What the table holds stays until the first commit.
    pub(crate) async fn open(name: &'static str) -> Result<Self, String> {
        nft(format!("add table inet {name}\n")).await?;
        Ok(Self { name, is_loaded: false, generation: None })
    }

    /// Sends the changes of `rules`; all of them if the kernel's table is not known or refuses the changes.
    pub(crate) async fn commit(&mut self, rules: &mut Ruleset) -> Result<Sent, String> {
        let table = format!("inet {}", self.name);
        if self.is_loaded {
            let script = rules.change_script(&table);
            if script.is_empty() {
                return Ok(Sent::Nothing);
            }
            self.generation = self.generation.map(|generation| generation.wrapping_add(1));
            let Err(error) = nft(script).await else { return Ok(Sent::Changes) };
            warn!(table, error, "a change was refused; loading the whole table");
        }
        let result = nft(rules.full_script(&table)).await;
        self.is_loaded = result.is_ok();
        self.generation = None;
        result.map(|()| Sent::Everything)
    }

    /// Has the next commit load everything if somebody has added or removed rules or elements.
    /// `rules` must not have changed since the last commit.
    pub(crate) async fn verify(&mut self, rules: &Ruleset) {
        let generation = blocking("read the nftables generation", generation).await.ok();
        if !self.is_loaded || generation.is_some() && generation == self.generation {
            return;
        }
        let (table, counts) = (self.name, rules.counts());
        // A dump can miscount while the kernel resizes a set.
        let check = move || Ok(has_counts(table, &counts)? || has_counts(table, &counts)?);
        match blocking("count rules and elements", check).await {
            Ok(true) => self.generation = generation,
            Ok(false) => {
                warn!(table, "somebody else has changed the table; loading it again");
                self.is_loaded = false;
            }
            Err(error) => warn!(table, error, "cannot verify the table"),
        }
    }
}

/// Deletes a table if it exists.
pub(crate) async fn delete_table(name: &str) -> Result<(), String> {
    nft(format!("add table inet {name}\ndelete table inet {name}\n")).await
}

async fn nft(script: String) -> Result<(), String> {
    // Not a pipe: if this process were killed while writing, `nft` would commit the first part of the script.
    let input = blocking("write a script for nft", move || {
        let file = File::from(memfd_create("nft", MemfdFlags::CLOEXEC)?);
        file.write_all_at(script.as_bytes(), 0).map(|()| file)
    });
    let input = input.await?;
    let running = Command::new("nft").args(["-f", "-"]).stdin(input).kill_on_drop(true).output();
    let output = tokio::time::timeout(NFT_TIMEOUT, running)
        .await
        .unwrap_or_else(|late| Err(late.into()))
        .map_err(|error| format!("run nft (package nftables): {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    Err(format!("nft: {}: {:.500}", output.status, String::from_utf8_lossy(&output.stderr).trim()))
}

fn generation() -> io::Result<u32> {
    let mut generation = None;
    Socket::open()?.ask(&Request::single(NFT_MSG_GETGEN, NFPROTO_INET), &mut |_, message| {
        generation = netlink::fixed(message, &[NFTA_GEN_ID]).map(u32::from_be_bytes);
    })?;
    generation.ok_or_else(|| io::ErrorKind::InvalidData.into())
}

/// Counts by netlink, since `nft list` needs seconds and over 100 MB for 10,000 Services.
fn has_counts(table: &str, counts: &Counts) -> io::Result<bool> {
    let mut socket = Socket::open()?;
    let mut rules = 0;
    let request = Request::dump(NFT_MSG_GETRULE, NFPROTO_INET).with_text(NFTA_RULE_TABLE, table);
    socket.ask(&request, &mut |_, _| rules += 1)?;
    for (set, expected) in &counts.elements {
        let request = Request::dump(NFT_MSG_GETSETELEM, NFPROTO_INET)
            .with_text(NFTA_SET_ELEM_LIST_TABLE, table)
            .with_text(NFTA_SET_ELEM_LIST_SET, set);
        let mut elements = 0;
        socket.ask(&request, &mut |_, message| {
            let list = netlink::find(message, &[NFTA_SET_ELEM_LIST_ELEMENTS]);
            elements += netlink::attributes(list.unwrap_or_default()).count();
        })?;
        if elements != *expected {
            return Ok(false);
        }
    }
    Ok(rules == counts.rules)
}
