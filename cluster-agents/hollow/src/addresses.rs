//! The addresses of pods in one network.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::ops::RangeInclusive;

pub(crate) struct Pool {
    /// Neither the network's own address nor its last one.
    usable: RangeInclusive<u32>,
    by_uid: BTreeMap<String, u32>,
    taken: BTreeSet<u32>,
    /// No address below this one is free.
    lowest: u32,
}

impl Pool {
    pub(crate) fn new((address, bits): (Ipv4Addr, u8)) -> Self {
        let hosts = u32::MAX >> bits.min(30);
        let first = (u32::from(address) & !hosts) + 1;
        Self {
            usable: first..=first + (hosts - 2),
            by_uid: BTreeMap::new(),
            taken: BTreeSet::new(),
            lowest: first,
        }
    }

    /// A pod has an address from before this process began.
    pub(crate) fn keep(&mut self, uid: &str, address: Ipv4Addr) {
        let address = u32::from(address);
        if self.usable.contains(&address)
            && !self.by_uid.contains_key(uid)
            && self.taken.insert(address)
        {
            self.by_uid.insert(uid.to_owned(), address);
        }
    }

    /// The address of a pod: the lowest free one if it has none. When the network is full, pods share its last address.
    pub(crate) fn give(&mut self, uid: &str) -> Ipv4Addr {
        let address = self.by_uid.entry(uid.to_owned()).or_insert_with(|| {
            let last = *self.usable.end();
            self.lowest =
                (self.lowest..last).find(|address| !self.taken.contains(address)).unwrap_or(last);
            self.taken.insert(self.lowest);
            self.lowest
        });
        Ipv4Addr::from(*address)
    }

    pub(crate) fn free(&mut self, uid: &str) {
        if let Some(address) = self.by_uid.remove(uid) {
            self.taken.remove(&address);
            self.lowest = self.lowest.min(address);
        }
    }
}
