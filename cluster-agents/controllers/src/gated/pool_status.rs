//! Answers each resource pool status request once, with the devices in a driver's pools, and deletes it later.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::action::{self, Action, Decision, Next, Part, Target};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::gated::ResourcePoolStatusRequestSpec;
use kstore_kubernetes_types::resource::ResourceSliceSpec;
use serde_json::{Value, json};

use super::expire;
use crate::conditions;

pub(super) const NAME: &str = "resourcepoolstatusrequest-controller";
const ANSWERED_LIFE: SignedDuration = SignedDuration::from_hours(1);
const PENDING_LIFE: SignedDuration = SignedDuration::from_hours(24);
const DEFAULT_LIMIT: usize = 100;

pub(super) fn controller() -> Controller {
    let kinds = [Kind::ResourcePoolStatusRequest, Kind::ResourceSlice, Kind::ResourceClaim];
    Controller::new(NAME, keys, decide).watching(&kinds)
}

fn keys(_: &World, change: &Change, out: &mut Keys) {
    if let Some(Object::ResourcePoolStatusRequest(request)) = change.either() {
        out.insert(request.key());
    }
}

fn decide(world: &World, key: &Key, now: Timestamp) -> Decision {
    let Some(request) = world.tables.pool_status_requests.find(key) else {
        return Decision::nothing();
    };
    if let Some(status) = &request.status {
        let end = status.conditions.iter().find(|it| matches!(&*it.type_, "Complete" | "Failed"));
        let since = end.and_then(|end| end.last_transition_time.as_ref());
        return expire(&**request, since, ANSWERED_LIFE, now);
    }
    let Some(status) = status(world, &request.spec, now) else {
        return expire(&**request, None, PENDING_LIFE, now).then(Next::Failed);
    };
    let mut body = action::value(&**request);
    body["status"] = status;
    Decision::one(Action::Replace { target: Target::of(&**request), part: Part::Status, body })
}

#[derive(Default)]
struct Pool<'a> {
    slices: Vec<&'a ResourceSliceSpec>,
    allocated: usize,
}

/// `None` while a pool is incomplete.
fn status(world: &World, spec: &ResourcePoolStatusRequestSpec, now: Timestamp) -> Option<Value> {
    let mut pools: BTreeMap<&str, Pool<'_>> = BTreeMap::new();
    for slice in world.tables.resource_slices.all().map(|slice| &slice.spec) {
        let is_wanted = spec.pool_name.as_ref().is_none_or(|name| *name == slice.pool.name);
        if slice.driver == spec.driver && is_wanted {
            pools.entry(&slice.pool.name).or_default().slices.push(slice);
        }
    }
    let allocations = world.tables.resource_claims.all().flat_map(|claim| &claim.status.allocation);
    let devices = allocations.flat_map(|allocation| allocation.devices.results.iter().flatten());
    for device in devices.filter(|device| device.driver == spec.driver) {
        pools.entry(&device.pool).and_modify(|pool| pool.allocated += 1);
    }
    let limit = spec.limit.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(DEFAULT_LIMIT);
    let listed: Vec<Value> = pools.values().take(limit).map(Pool::status).collect::<Option<_>>()?;
    let message = format!("Calculated status for {} pools", listed.len());
    let complete = conditions::new("Complete", "True", "CalculationComplete", &message, now);
    Some(json!({"poolCount": pools.len(), "pools": listed, "conditions": [complete]}))
}

impl Pool<'_> {
    /// Counts the newest generation; `None` if some of its slices are missing.
    fn status(&self) -> Option<Value> {
        let newest = self.slices.iter().max_by_key(|slice| slice.pool.generation)?;
        let mut slices = self.slices.clone();
        slices.retain(|slice| slice.pool.generation == newest.pool.generation);
        if i64::try_from(slices.len()).ok()? < newest.pool.resource_slice_count {
            return None;
        }
        let total = slices.iter().flat_map(|slice| slice.devices.iter().flatten()).count();
        let is_on_one_node = slices.iter().all(|slice| slice.node_name == newest.node_name);
        Some(json!({
            "driver": newest.driver,
            "poolName": newest.pool.name,
            "generation": newest.pool.generation,
            "nodeName": newest.node_name.as_ref().filter(|_| is_on_one_node),
            "resourceSliceCount": slices.len(),
            "totalDevices": total,
            "allocatedDevices": self.allocated,
            "availableDevices": total.saturating_sub(self.allocated),
            "unavailableDevices": 0,
        }))
    }
}
