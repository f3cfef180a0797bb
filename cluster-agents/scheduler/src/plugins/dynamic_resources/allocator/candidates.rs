//! The devices that could serve a request, whatever the other requests take.
//!
//! They are found only as far as the search asks for them. As upstream, a selector that would fail on a later device
//! then does no harm.

use std::rc::Rc;

use kstore_agent_machinery::objects::nodes;
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::resource::{
    Device, DeviceAttribute, DeviceClass, DeviceRequest, ExactDeviceRequest, ResourceClaim,
};

use super::inventory::{Charge, Inventory, Offer};
use super::{Allocator, Fault, capacity};
use crate::plugins::dynamic_resources::claims::alternatives;

/// The effort of preparing an alternative or a candidate.
const PREPARING: u64 = 10;

/// A request, or one of its subrequests.
pub(super) struct Alternative<'a> {
    pub(super) claim: &'a ResourceClaim,
    pub(super) parent: &'a DeviceRequest,
    pub(super) request: &'a ExactDeviceRequest,
    pub(super) class: &'a DeviceClass,
    /// `request` or `request/subrequest`.
    pub(super) name: String,
    /// Its position among the subrequests.
    pub(super) rank: i64,
}

impl Alternative<'_> {
    pub(super) fn is_admin(&self) -> bool {
        self.request.admin_access == Some(true)
    }

    /// Whether a constraint or a configuration with these `requests` applies to it.
    pub(super) fn is_among(&self, requests: Option<&[String]>) -> bool {
        let requests = requests.unwrap_or_default();
        requests.is_empty() || requests.contains(&self.name) || requests.contains(&self.parent.name)
    }

    fn tolerates(&self, device: &Device) -> bool {
        let tolerations = self.request.tolerations.as_deref().unwrap_or_default();
        device.taints.iter().flatten().all(|taint| {
            !matches!(taint.effect.as_str(), "NoSchedule" | "NoExecute")
                || nodes::is_tolerated(taint, tolerations)
        })
    }

    fn selects(&self, allocator: &mut Allocator, offer: &Offer<'_>) -> Result<bool, Fault> {
        let Allocator { selectors, effort, .. } = allocator;
        let class = || format!("class {}", self.class.name());
        let claim = || format!("claim {}", self.claim.key());
        Ok(selectors.select(self.class.spec.selectors.as_deref(), offer, effort, class)?
            && selectors.select(self.request.selectors.as_deref(), offer, effort, claim)?)
    }

    /// See [`Candidate::attributes`]; `None` if the device lacks one.
    fn attributes<'a>(&self, offer: &'a Offer<'_>) -> Option<Vec<Option<&'a DeviceAttribute>>> {
        let attributes = self.claim.spec.devices.constraints.iter().flatten().map(|constraint| {
            let name =
                constraint.match_attribute.as_ref().or(constraint.distinct_attribute.as_ref())?;
            if self.is_among(constraint.requests.as_deref()) {
                offer.attribute(name).map(Some)
            } else {
                Some(None)
            }
        });
        attributes.collect()
    }
}

/// A device for an alternative.
pub(super) struct Candidate<'a> {
    pub(super) alternative: Rc<Alternative<'a>>,
    pub(super) offer: &'a Offer<'a>,
    /// What it would consume of a shareable device's capacities.
    pub(super) charges: Vec<Charge>,
    /// For each constraint of the claim the attribute that it compares, if it applies.
    pub(super) attributes: Vec<Option<&'a DeviceAttribute>>,
}

/// The candidates of an alternative.
pub(super) struct Candidates<'a> {
    /// How many devices it needs.
    pub(super) count: usize,
    pub(super) alternative: Rc<Alternative<'a>>,
    inventory: &'a Inventory<'a>,
    unseen: std::slice::Iter<'a, Offer<'a>>,
    found: Vec<Rc<Candidate<'a>>>,
}

impl<'a> Candidates<'a> {
    /// Those of each alternative of a request.
    pub(super) fn of_request(
        allocator: &mut Allocator,
        world: &'a World,
        inventory: &'a Inventory<'a>,
        claim: &'a ResourceClaim,
        parent: &'a DeviceRequest,
    ) -> Result<Vec<Self>, Fault> {
        let mut all = Vec::new();
        for (rank, (name, request)) in (0..).zip(alternatives(parent)) {
            allocator.effort.add(PREPARING)?;
            let Some(class) = world.tables.device_classes.named("", &request.device_class_name)
            else {
                continue;
            };
            let mut candidates = Self {
                count: usize::try_from(request.count.unwrap_or(1)).unwrap_or(usize::MAX),
                alternative: Rc::new(Alternative { claim, parent, request, class, name, rank }),
                inventory,
                unseen: inventory.offers.iter(),
                found: Vec::new(),
            };
            if request.allocation_mode.as_deref() == Some("All") {
                candidates.count = candidates.count_all(allocator)?.max(1);
            }
            all.push(candidates);
        }
        Ok(all)
    }

    /// How many devices match, free or not.
    fn count_all(&self, allocator: &mut Allocator) -> Result<usize, Fault> {
        if let Some((pool, state)) = self.inventory.unusable.first() {
            let (claim, request) = (self.alternative.claim.key(), &self.alternative.name);
            return Err(Fault::Invalid(format!(
                "claim {claim}, request {request}: asks for all devices, but resource pool {pool} \
                 is currently {state}"
            )));
        }
        self.inventory
            .offers
            .iter()
            .map(|offer| Ok(usize::from(self.matching(allocator, offer)?.is_some())))
            .sum()
    }

    /// The charges for a device that is selected and has enough capacity left.
    fn matching(
        &self,
        allocator: &mut Allocator,
        offer: &Offer<'_>,
    ) -> Result<Option<Vec<Charge>>, Fault> {
        if !self.alternative.selects(allocator, offer)? {
            return Ok(None);
        }
        allocator.effort.add(PREPARING)?;
        let Some(portions) = capacity::portions(self.alternative.request, offer.device) else {
            return Ok(None);
        };
        let charges = (offer.first_account..).zip(portions.values().map(capacity::amount));
        let fits =
            charges.clone().all(|(account, amount)| amount <= self.inventory.balances[account]);
        Ok(fits.then(|| charges.filter(|_| offer.is_shareable()).collect()))
    }

    /// The candidate at a position, if there are that many.
    pub(super) fn nth(
        &mut self,
        allocator: &mut Allocator,
        at: usize,
    ) -> Result<Option<Rc<Candidate<'a>>>, Fault> {
        while self.found.len() <= at {
            let Some(offer) = self.unseen.next() else { break };
            if (!offer.is_taken || self.alternative.is_admin())
                && let Some(charges) = self.matching(allocator, offer)?
                && self.alternative.tolerates(offer.device)
                && let Some(attributes) = self.alternative.attributes(offer)
            {
                let alternative = Rc::clone(&self.alternative);
                self.found.push(Rc::new(Candidate { alternative, offer, charges, attributes }));
            }
        }
        Ok(self.found.get(at).cloned())
    }
}
