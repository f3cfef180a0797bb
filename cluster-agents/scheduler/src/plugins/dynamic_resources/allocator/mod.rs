//! Chooses devices of one node for a pod's claims.
//!
//! ```text
//!   slices, allocations ─► inventory ─► candidates of each request ─► search ─► result
//!                                              ▲ selectors
//! ```
//!
//! The search is depth first and tries pools, slices and devices in upstream's order, so both find the same
//! allocation. The problem is NP-hard and users write its input, so all work for one pod draws on one budget.

mod candidates;
mod capacity;
mod inventory;
mod result;
mod search;
mod selectors;
#[cfg(test)]
mod tests;

use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::Node;
use kstore_kubernetes_types::resource::{AllocationResult, ResourceClaim};

use super::reservations::Reservations;
use crate::plugin::Rejection;
use candidates::Candidates;
use inventory::Inventory;
pub(super) use inventory::SLICES_BY_NODE;
use selectors::Selectors;

/// The most devices that the API lets a claim have.
pub(super) const CLAIM_DEVICES_MOST: usize = 32;

/// Steps of the search and units of CEL's cost for one pod on all nodes; then the attempt ends with an error.
const BUDGET: u64 = 10_000_000;

/// Why an attempt to schedule a pod is given up for all nodes.
#[derive(Clone)]
enum Fault {
    OverBudget,
    Invalid(String),
}

/// The work that has been done for a pod.
#[derive(Default)]
struct Effort(u64);

impl Effort {
    fn add(&mut self, work: u64) -> Result<(), Fault> {
        self.0 = self.0.saturating_add(work);
        if self.0 > BUDGET { Err(Fault::OverBudget) } else { Ok(()) }
    }
}

/// The allocator of one scheduling cycle.
#[derive(Default)]
pub(super) struct Allocator {
    selectors: Selectors,
    effort: Effort,
    fault: Option<Fault>,
}

/// The devices for some claims on a node.
#[derive(Default)]
pub(super) struct Solution {
    /// One for each claim.
    pub(super) allocations: Vec<AllocationResult>,
    /// The higher, the earlier its subrequests stand in their lists.
    pub(super) score: i64,
}

impl Allocator {
    pub(super) fn allocate(
        &mut self,
        world: &World,
        reservations: &Reservations,
        claims: &[&ResourceClaim],
        node: &Node,
    ) -> Result<Solution, Rejection> {
        if claims.is_empty() {
            return Ok(Solution::default());
        }
        let inventory = Inventory::of(world, reservations, node);
        let outcome = match self.fault.take() {
            Some(fault) => Err(fault),
            None => self.solve(world, &inventory, claims, node),
        };
        self.fault = outcome.as_ref().err().cloned();
        let error =
            |why| Rejection::error(format!("running \"DynamicResources\" filter plugin: {why}"));
        match outcome {
            Ok(Some(solution)) => Ok(solution),
            Ok(None) if inventory.has_invalid_pool() => {
                Err(Rejection::unresolvable("invalid resource pools were encountered"))
            }
            Ok(None) => Err(Rejection::unresolvable("cannot allocate all claims")),
            Err(Fault::Invalid(why)) => Err(error(why)),
            Err(Fault::OverBudget) => {
                let name = node.name();
                Err(error(format!("node {name}: timed out trying to allocate devices")))
            }
        }
    }

    fn solve(
        &mut self,
        world: &World,
        inventory: &Inventory<'_>,
        claims: &[&ResourceClaim],
        node: &Node,
    ) -> Result<Option<Solution>, Fault> {
        let mut requests = Vec::new();
        for claim in claims {
            let mut fewest = 0_usize;
            for request in claim.spec.devices.requests.iter().flatten() {
                let alternatives = Candidates::of_request(self, world, inventory, claim, request)?;
                fewest = fewest
                    .saturating_add(alternatives.iter().map(|it| it.count).min().unwrap_or(0));
                requests.push(alternatives);
            }
            if fewest > CLAIM_DEVICES_MOST {
                return Err(Fault::Invalid(format!(
                    "claim {}: number of requested devices {fewest} exceeds the claim limit of \
                     {CLAIM_DEVICES_MOST}",
                    claim.key()
                )));
            }
        }
        let picks = search::run(self, inventory, requests)?;
        Ok(picks.map(|picks| result::solution(claims, &picks, node)))
    }
}
