//! Cuts one cluster CIDR into blocks of equal size, and finds free ones round robin so that a released block rests.

use std::collections::BTreeMap;

use kstore_kubernetes_types::cidr::Cidr;

pub(super) struct Pool {
    range: Cidr,
    first_block: Cidr,
    /// Where the next search begins; `None` while the pool is known to be full.
    cursor: Option<Cidr>,
    /// Blocks and wider ranges with the number of their holders: users may give nodes ranges of any size that overlap.
    occupied: BTreeMap<Cidr, usize>,
}

impl Pool {
    pub(super) fn new(range: Cidr, prefix: u32) -> Result<Self, String> {
        let first_block =
            Cidr::new(range.first(), prefix).filter(|block| range.contains(*block)).ok_or_else(
                || format!("a node CIDR of size /{prefix} does not fit into {range}"),
            )?;
        Ok(Self { range, first_block, cursor: Some(first_block), occupied: BTreeMap::new() })
    }

    /// A range that is narrower than a block occupies the whole block.
    fn widened(&self, range: Cidr) -> Cidr {
        Cidr::new(range.first(), range.prefix().min(self.first_block.prefix())).unwrap_or(range)
    }

    pub(super) fn occupy(&mut self, range: Cidr) {
        *self.occupied.entry(self.widened(range)).or_default() += 1;
    }

    pub(super) fn release(&mut self, range: Cidr) {
        let range = self.widened(range);
        if let Some(holders @ 2..) = self.occupied.remove(&range) {
            self.occupied.insert(range, holders - 1);
        } else {
            self.cursor.get_or_insert(self.first_block);
        }
    }

    pub(super) fn next_free(&mut self) -> Option<Cidr> {
        let free = self.free_from(self.cursor?).or_else(|| self.free_from(self.first_block));
        self.cursor = free.map(|block| block.following().unwrap_or(self.first_block));
        free
    }

    /// Takes one step for each occupied range, however many blocks that covers.
    fn free_from(&self, mut block: Cidr) -> Option<Cidr> {
        while self.range.contains(block) {
            let mut around =
                (0..=block.prefix()).rev().filter_map(|prefix| Cidr::new(block.first(), prefix));
            let Some(taken) = around.find(|range| self.occupied.contains_key(range)) else {
                return Some(block);
            };
            block = Cidr::new(taken.following()?.first(), block.prefix())?;
        }
        None
    }
}
