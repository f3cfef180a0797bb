//! The devices that a node can reach, and what existing allocations have left of them.
//!
//! Shared counters and consumable capacities are both *accounts*: amounts that allocations draw on.

use std::collections::{BTreeMap, BTreeSet};

use kstore_agent_machinery::objects::devices;
use kstore_agent_machinery::objects::nodes;
use kstore_agent_machinery::objects::quantity::Milli;
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Kind, Watched as _};
use kstore_kubernetes_types::core::{Node, NodeSelector};
use kstore_kubernetes_types::resource::{Device, DeviceAttribute, ResourceSlice};

use super::capacity::amount;
use crate::plugins::dynamic_resources::reservations::Reservations;

/// Slices that are not local to one node are under the empty name.
pub(crate) static SLICES_BY_NODE: Index<ResourceSlice> = Index {
    name: "resource slices by node",
    kind: Kind::ResourceSlice,
    entries: |slice| vec![slice.spec.node_name.clone().unwrap_or_default()],
};

/// The position of an account, and an amount that is drawn on it.
pub(super) type Charge = (usize, Milli);

const INCOMPLETE: &str = "being updated";
const INVALID: &str = "invalid";

#[derive(Default)]
pub(super) struct Inventory<'a> {
    pub(super) offers: Vec<Offer<'a>>,
    /// What is left on each account.
    pub(super) balances: Vec<Milli>,
    /// The pools that cannot be used, each with its state.
    pub(super) unusable: Vec<(String, &'static str)>,
}

/// A device.
pub(super) struct Offer<'a> {
    pub(super) id: String,
    pub(super) slice: &'a ResourceSlice,
    pub(super) device: &'a Device,
    /// A claim has all of it.
    pub(super) is_taken: bool,
    /// What its first allocation draws on shared counters; nothing if it has one.
    pub(super) counters: Vec<Charge>,
    /// The account of its first capacity; those of the others follow.
    pub(super) first_account: usize,
}

impl Offer<'_> {
    pub(super) fn is_shareable(&self) -> bool {
        self.device.allow_multiple_allocations == Some(true)
    }

    /// An attribute by its fully qualified name.
    pub(super) fn attribute(&self, name: &str) -> Option<&DeviceAttribute> {
        let attributes = self.device.attributes.as_ref()?;
        attributes.get(name).or_else(|| {
            attributes.get(name.strip_prefix(&self.slice.spec.driver)?.strip_prefix('/')?)
        })
    }
}

/// The nodes that can reach a device.
pub(super) enum Reach<'a> {
    Node(&'a str),
    Selected(&'a NodeSelector),
    All,
}

impl<'a> Reach<'a> {
    /// Validation lets either the slice or its devices select nodes, and in one way only.
    pub(super) fn of(slice: &'a ResourceSlice, device: &'a Device) -> Self {
        let name = slice.spec.node_name.as_deref().or(device.node_name.as_deref());
        let selector = slice.spec.node_selector.as_ref().or(device.node_selector.as_ref());
        name.map(Self::Node).or(selector.map(Self::Selected)).unwrap_or(Self::All)
    }

    fn includes(&self, node: &Node) -> bool {
        match self {
            Self::Node(name) => *name == node.name(),
            Self::Selected(selector) => nodes::meets_selector(selector, node),
            Self::All => true,
        }
    }
}

fn listed(slice: &ResourceSlice) -> impl Iterator<Item = (&ResourceSlice, &Device)> {
    slice.spec.devices.iter().flatten().map(move |device| (slice, device))
}

/// The accounts of a pool by counter set and counter.
type Counters<'a> = BTreeMap<&'a str, BTreeMap<&'a str, usize>>;

impl<'a> Inventory<'a> {
    pub(super) fn of(world: &'a World, reservations: &Reservations, node: &Node) -> Self {
        let slices =
            [node.name(), ""].into_iter().flat_map(|name| world.indexed(&SLICES_BY_NODE, name));
        let slices = slices.filter(|slice| {
            listed(slice).any(|(slice, device)| Reach::of(slice, device).includes(node))
        });
        let names: BTreeSet<_> =
            slices.map(|slice| (&slice.spec.driver, &slice.spec.pool.name)).collect();
        let mut pools: Vec<_> =
            names.into_iter().map(|(driver, pool)| world.pool_slices(driver, pool)).collect();
        // Devices that a pod would have to wait for come last.
        pools.sort_by_cached_key(|pool| {
            pool.iter()
                .copied()
                .flat_map(listed)
                .any(|(_, device)| device.binding_conditions.is_some())
        });
        let mut inventory = Self::default();
        for pool in pools {
            let Some(ResourceSlice { spec, .. }) = pool.first() else { continue };
            let offers = if usize::try_from(spec.pool.resource_slice_count) == Ok(pool.len()) {
                inventory.open_pool(world, reservations, &pool, node).ok_or(INVALID)
            } else {
                Err(INCOMPLETE)
            };
            match offers {
                Ok(offers) => inventory.offers.extend(offers),
                Err(state) => {
                    inventory.unusable.push((format!("{}/{}", spec.driver, spec.pool.name), state))
                }
            }
        }
        inventory
    }

    pub(super) fn has_invalid_pool(&self) -> bool {
        self.unusable.iter().any(|(_, state)| *state == INVALID)
    }

    /// `None` if a name occurs twice in the pool, or a device consumes a counter that it does not have.
    fn open_pool(
        &mut self,
        world: &World,
        reservations: &Reservations,
        pool: &[&'a ResourceSlice],
        node: &Node,
    ) -> Option<Vec<Offer<'a>>> {
        let accounts = self.open_counters(pool)?;
        let (mut offers, mut names) = (Vec::new(), BTreeSet::new());
        for (slice, device) in pool.iter().copied().flat_map(listed) {
            let mut counters = consumption(device, &accounts)?;
            let is_reachable = Reach::of(slice, device).includes(node);
            if !is_reachable && counters.is_empty() {
                continue;
            }
            names.insert(&device.name).then_some(())?;
            let id = devices::device_id(slice, device);
            let shares = reservations.shares(world, &id);
            if !shares.is_empty() {
                for (account, used) in counters.drain(..) {
                    self.balances[account] -= used;
                }
            }
            let first_account = self.balances.len();
            self.balances.extend(device.capacity.iter().flatten().map(|(name, capacity)| {
                let used =
                    shares.values().filter_map(|it| it.consumed_capacity.as_ref()?.get(name));
                amount(&capacity.value) - used.map(amount).sum::<Milli>()
            }));
            let is_shareable = device.allow_multiple_allocations == Some(true);
            let is_taken = shares.keys().any(|share| share.is_none() || !is_shareable);
            if is_reachable {
                offers.push(Offer { id, slice, device, is_taken, counters, first_account });
            }
        }
        Some(offers)
    }

    fn open_counters(&mut self, pool: &[&'a ResourceSlice]) -> Option<Counters<'a>> {
        let mut sets = Counters::new();
        for set in pool.iter().flat_map(|slice| slice.spec.shared_counters.iter().flatten()) {
            let accounts = set.counters.keys().map(String::as_str).zip(self.balances.len()..);
            self.balances.extend(set.counters.values().map(|counter| amount(&counter.value)));
            if sets.insert(&set.name, accounts.collect()).is_some() {
                return None;
            }
        }
        Some(sets)
    }
}

fn consumption(device: &Device, accounts: &Counters<'_>) -> Option<Vec<Charge>> {
    let mut charges = Vec::new();
    for consumed in device.consumes_counters.iter().flatten() {
        let set = accounts.get(consumed.counter_set.as_str())?;
        for (name, counter) in &consumed.counters {
            charges.push((*set.get(name.as_str())?, amount(&counter.value)));
        }
    }
    Some(charges)
}
