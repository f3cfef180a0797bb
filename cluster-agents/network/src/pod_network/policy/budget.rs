//! Bounds what the policies of one namespace may cost in one direction, so that they cannot hold up those of others.

use super::objects::{Peer, Rule};

/// Rules, ports, selectors and blocks with exceptions. Each may cost a set of its own, or a look at all pods.
const TERMS_MOST: usize = 2000;

/// Such a block needs a set of intervals, which loads slowly.
const TERMS_PER_EXCEPTING_BLOCK: usize = 10;

/// Addresses and ranges in sets.
const ELEMENTS_MOST: usize = 100_000;

/// What has been spent. Once that is too much, further rules allow nothing.
#[derive(Default)]
pub(super) struct Budget {
    terms: usize,
    elements: usize,
}

impl Budget {
    pub(super) fn charge_rule(&mut self, rule: &Rule, peers: &[Peer]) {
        self.terms += 1 + rule.ports.len();
        for peer in peers {
            let exceptions = peer.ip_block.as_ref().map(|block| block.except.len());
            self.terms += match exceptions {
                None => 1,
                Some(0) => 0,
                Some(_) => TERMS_PER_EXCEPTING_BLOCK,
            };
            self.elements += 1 + exceptions.unwrap_or(0);
        }
    }

    pub(super) const fn charge_elements(&mut self, count: usize) {
        self.elements += count;
    }

    pub(super) const fn is_exceeded(&self) -> bool {
        self.terms > TERMS_MOST || self.elements > ELEMENTS_MOST
    }
}
