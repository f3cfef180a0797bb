//! Backtracking over requests, their alternatives, and combinations of their candidates.

use std::ptr;
use std::rc::Rc;

use kstore_agent_machinery::objects::quantity::Milli;

use super::candidates::{Candidate, Candidates};
use super::inventory::Inventory;
use super::{Allocator, CLAIM_DEVICES_MOST, Fault};

/// Bounds the recursion. A pod that needs more devices gets an error.
const POD_DEVICES_MOST: usize = 512;

struct Search<'a, 'b> {
    allocator: &'b mut Allocator,
    /// The alternatives of each request, claim after claim.
    requests: Vec<Vec<Candidates<'a>>>,
    picks: Vec<Rc<Candidate<'a>>>,
    balances: Vec<Milli>,
}

/// The first devices that satisfy all requests together, in the order of the requests.
pub(super) fn run<'a>(
    allocator: &mut Allocator,
    inventory: &Inventory<'_>,
    requests: Vec<Vec<Candidates<'a>>>,
) -> Result<Option<Vec<Rc<Candidate<'a>>>>, Fault> {
    let mut search =
        Search { allocator, requests, picks: Vec::new(), balances: inventory.balances.clone() };
    Ok(search.satisfy(0)?.then_some(search.picks))
}

impl Search<'_, '_> {
    /// Satisfies a request and all later ones, or leaves everything as it was.
    fn satisfy(&mut self, request: usize) -> Result<bool, Fault> {
        if self.picks.len() > POD_DEVICES_MOST {
            return Err(Fault::Invalid(format!(
                "a pod can have at most {POD_DEVICES_MOST} devices"
            )));
        }
        let Some(alternatives) = self.requests.get(request) else { return Ok(true) };
        for rank in 0..alternatives.len() {
            let Candidates { count, alternative, .. } = &self.requests[request][rank];
            let own = self
                .picks
                .iter()
                .rev()
                .take_while(|pick| ptr::eq(pick.alternative.claim, alternative.claim));
            if *count <= CLAIM_DEVICES_MOST - own.count()
                && self.pick((request, rank), *count, 0)?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Picks the `missing` devices of an alternative among its candidates from `first` on, then satisfies later requests.
    fn pick(
        &mut self,
        (request, rank): (usize, usize),
        missing: usize,
        first: usize,
    ) -> Result<bool, Fault> {
        let Some(further) = missing.checked_sub(1) else { return self.satisfy(request + 1) };
        for at in first.. {
            let candidates = &mut self.requests[request][rank];
            let Some(_last) = candidates.nth(self.allocator, at + further)? else { break };
            let Some(candidate) = candidates.nth(self.allocator, at)? else { break };
            let comparisons = self.picks.len() * (1 + candidate.attributes.len());
            self.allocator.effort.add(1 + comparisons as u64 / 8)?;
            if !self.picks.iter().all(|pick| is_compatible(&candidate, pick)) {
                continue;
            }
            let is_first = self.picks.iter().all(|pick| !ptr::eq(pick.offer, candidate.offer));
            let charges =
                candidate.offer.counters.iter().filter(|_| is_first).chain(&candidate.charges);
            if charges.clone().any(|&(account, amount)| amount > self.balances[account]) {
                continue;
            }
            charges.clone().for_each(|&(account, amount)| self.balances[account] -= amount);
            self.picks.push(Rc::clone(&candidate));
            if self.pick((request, rank), further, at + 1)? {
                return Ok(true);
            }
            self.picks.pop();
            charges.for_each(|&(account, amount)| self.balances[account] += amount);
        }
        Ok(false)
    }
}

/// Whether a device can be allocated beside an earlier pick.
fn is_compatible(new: &Candidate<'_>, pick: &Candidate<'_>) -> bool {
    let claim = new.alternative.claim;
    let is_contested = ptr::eq(new.offer, pick.offer) && !new.offer.is_shareable();
    if !ptr::eq(claim, pick.alternative.claim) {
        return !is_contested || new.alternative.is_admin();
    }
    let pairs = new.attributes.iter().zip(&pick.attributes);
    let mut constraints = claim.spec.devices.constraints.iter().flatten().zip(pairs);
    !is_contested
        && constraints.all(|(constraint, pair)| match pair {
            (Some(own), Some(other)) => (own == other) == constraint.match_attribute.is_some(),
            _ => true,
        })
}
