//! Keeps `status.used` of resource quotas equal to what the objects of their namespace use.
//!
//! Admission raises the status before this controller sees the new object. To lower it at that moment would let
//! too much in. So the status is written at once only if the spec has changed, something was released, or it is too low;
//! any other difference is corrected when the quota has not been written for a while.

mod ledger;

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::action::{Action, Decision, Next, Outcome};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched, version_of};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::core::ResourceQuota;
use kstore_kubernetes_types::meta::Quantity;
use kstore_objects::amounts::{Amounts, amounts, only};

use ledger::{Ledger, tree};

/// How often everything is counted anew. Pods that are stuck in their deletion stop counting then.
const RECOUNT: SignedDuration = SignedDuration::from_mins(5);

/// For how long a status may differ without a reason that this controller has seen.
const TOLERATED: SignedDuration = SignedDuration::from_secs(5);

/// How often a quota is looked at that counts a resource which has not been discovered.
const AWAIT_DISCOVERY: Duration = Duration::from_secs(1);

pub(crate) fn controller() -> Controller {
    Controller::with_state("resourcequota-controller", Quotas::default())
        .watching(&[Kind::ResourceQuota, Kind::DeviceClass])
        .watching(&ledger::EVALUATED)
        .watching_metadata()
}

#[derive(Default)]
struct Quotas(BTreeMap<Key, Tracked>);

struct Tracked {
    ledger: Ledger,
    /// The usage at the previous decision.
    previous: Amounts,
    /// The spec has changed or something was released, and the status has not been written since.
    is_due: bool,
    /// The resource version of the quota, and when it was first decided about.
    seen: (u64, Timestamp),
}

impl Logic for Quotas {
    fn keys(&mut self, world: &World, change: &Change, out: &mut Keys) {
        if let Change::Object { old: Some(Object::ResourceQuota(old)), new } = change
            && !matches!(new, Some(Object::ResourceQuota(new)) if new.spec == old.spec)
        {
            self.0.remove(&old.key());
        }
        let namespace = match change {
            Change::Meta { namespace } => Some(namespace),
            _ => change.either().and_then(|object| object.meta().namespace.as_ref()),
        };
        for quota in namespace.into_iter().flat_map(|it| world.tables.quotas.within(it)) {
            if let Some(tracked) = self.0.get_mut(&quota.key()) {
                tracked.ledger.follow(world, change);
            }
            out.insert(quota.key());
        }
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        let Some(quota) = world.tables.quotas.find(key) else { return Decision::nothing() };
        let tracked = self.0.entry(key.clone()).or_insert_with(|| Tracked {
            ledger: Ledger::count(world, quota, now),
            previous: Amounts::new(),
            is_due: true,
            seen: (0, now),
        });
        if now >= tracked.ledger.counted_at + RECOUNT {
            tracked.ledger = Ledger::count(world, quota, now);
        }
        tracked.decide(world, quota, now)
    }

    fn finished(&mut self, _: &World, key: &Key, outcome: Outcome, _: &mut Keys) {
        if let Some(tracked) = self.0.get_mut(key) {
            tracked.is_due &= outcome.failure.is_some();
        }
    }
}

impl Tracked {
    fn decide(&mut self, world: &World, quota: &ResourceQuota, now: Timestamp) -> Decision {
        let counted = self.ledger.usage(world);
        let fields = tree(quota);
        let [hard, stated_hard, stated] =
            [["spec", "hard"], ["status", "hard"], ["status", "used"]]
                .map(|path| amounts(&fields, &path));
        let is_released = self.previous.iter().any(|(name, was)| counted.get(name) < Some(was));
        let is_too_low = counted.iter().any(|(name, is)| stated.get(name) < Some(is));
        self.is_due |= is_released;
        if self.seen.0 != version_of(&quota.metadata) {
            self.seen = (version_of(&quota.metadata), now);
        }
        // What cannot be counted here stays as it is stated.
        let mut used = only(&stated, |name| hard.contains_key(name));
        used.extend(counted.clone());
        self.previous = counted;
        if (&hard, &used) == (&stated_hard, &stated) {
            self.is_due = false;
            return Decision::nothing().then(self.next(world, now));
        }
        if !self.is_due && !is_too_low && now < self.seen.1 + TOLERATED {
            return Decision::nothing().then(Next::at(self.seen.1 + TOLERATED, now));
        }
        let mut changed = quota.clone();
        let status = changed.status.get_or_insert_default();
        (status.hard, status.used) = (Some(quantities(hard)), Some(quantities(used)));
        Decision::one(Action::replace_status(&changed)).then(self.next(world, now))
    }

    fn next(&self, world: &World, now: Timestamp) -> Next {
        if self.ledger.awaits_discovery(world) {
            return Next::After(AWAIT_DISCOVERY);
        }
        Next::at(self.ledger.counted_at + RECOUNT, now)
    }
}

fn quantities(amounts: Amounts) -> BTreeMap<String, Quantity> {
    amounts.into_iter().map(|(name, amount)| (name, Quantity(amount.to_string()))).collect()
}

#[cfg(test)]
mod tests;
