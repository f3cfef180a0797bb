//! Deletes pods whose devices have a `NoExecute` taint, when the tolerations of their claims run out.

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::action::{Action, Decision, Next, Part};
use kstore_agent_machinery::objects::devices::{
    self, CLAIMS_BY_DEVICE, PODS_BY_RESOURCE_CLAIM, SLICES_BY_POOL,
};
use kstore_agent_machinery::objects::{nodes, pods};
use kstore_agent_machinery::world::kinds::{Key, Object, Watched as _};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::core::{Pod, Taint, Toleration};
use kstore_kubernetes_types::meta::Time;
use serde_json::json;

use super::users;

const NAME: &str = "device-taint-eviction-controller";
const REASON: &str = "DeviceTaintManagerEviction";
const NO_EXECUTE: &str = "NoExecute";

pub(super) fn controller() -> Controller {
    Controller::with_state(NAME, Eviction::default())
        .indexing(&PODS_BY_RESOURCE_CLAIM)
        .indexing(&CLAIMS_BY_DEVICE)
        .indexing(&SLICES_BY_POOL)
}

#[derive(Default)]
struct Eviction {
    /// The pods whose eviction lies ahead, so that they can be told if it is cancelled.
    scheduled: Keys,
}

impl Logic for Eviction {
    fn keys(&mut self, world: &World, change: &Change, out: &mut Keys) {
        match change.either() {
            Some(Object::Pod(pod)) => {
                out.extend(devices::claim_keys(pod).next().map(|_| pod.key()))
            }
            Some(Object::ResourceClaim(claim)) => users(world, claim, out),
            Some(Object::ResourceSlice(changed)) => {
                // A new generation also ends the taints in the other slices of the pool.
                let pools = (SLICES_BY_POOL.entries)(changed);
                let pool = pools.iter().flat_map(|pool| world.indexed(&SLICES_BY_POOL, pool));
                for slice in pool.chain(change.sides().filter_map(Object::downcast)) {
                    let tainted = slice
                        .spec
                        .devices
                        .iter()
                        .flatten()
                        .filter(|device| device.taints.is_some());
                    let ids = tainted.map(|device| devices::device_id(slice, device));
                    ids.flat_map(|id| world.indexed(&CLAIMS_BY_DEVICE, &id))
                        .for_each(|claim| users(world, claim, out));
                }
            }
            _ => {}
        }
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        let was_scheduled = self.scheduled.remove(key);
        let pod = world.tables.pods.find(key);
        let Some(pod) = pod.filter(|pod| pods::node(pod).is_some() && !pod.is_deleting()) else {
            return Decision::nothing();
        };
        match eviction_time(world, pod) {
            Some(time) if time <= now => evict(pod, now),
            Some(time) => {
                self.scheduled.insert(key.clone());
                Decision::nothing().then(Next::at(time, now))
            }
            None if was_scheduled => {
                Decision::one(Action::event(&**pod, NAME, REASON, "Cancelling deletion"))
            }
            None => Decision::nothing(),
        }
    }
}

fn eviction_time(world: &World, pod: &Pod) -> Option<Timestamp> {
    let claims = devices::claim_keys(pod).filter_map(|key| world.tables.resource_claims.find(&key));
    let reserved = claims.filter(|claim| devices::is_reserved_for(claim, pod));
    let times = reserved.flat_map(|claim| devices::allocated(claim)).filter_map(|result| {
        let slices = world.pool_slices(&result.driver, &result.pool);
        let mut all = slices.into_iter().flat_map(|slice| slice.spec.devices.iter().flatten());
        let taints = all.find(|device| device.name == result.device)?.taints.iter().flatten();
        let tolerations = result.tolerations.as_deref().unwrap_or_default();
        taints
            .filter(|taint| taint.effect == NO_EXECUTE)
            .filter_map(|taint| tolerated_until(taint, tolerations))
            .min()
    });
    times.min()
}

/// `None` is for ever. Only tolerations that name the effect count.
fn tolerated_until(taint: &Taint, tolerations: &[Toleration]) -> Option<Timestamp> {
    let matching = tolerations.iter().filter(|toleration| {
        toleration.effect.as_deref() == Some(NO_EXECUTE) && nodes::tolerates(toleration, taint)
    });
    // A toleration without seconds sorts first.
    let seconds =
        matching.map(|toleration| toleration.toleration_seconds).min().unwrap_or(Some(0))?;
    taint.time_added.as_ref()?.0.checked_add(SignedDuration::from_secs(seconds.max(0))).ok()
}

fn evict(pod: &Pod, now: Timestamp) -> Decision {
    let condition = json!({
        "type": "DisruptionTarget",
        "status": "True",
        "reason": "DeletionByDeviceTaintManager",
        "message": "Device Taint manager: deleting due to NoExecute taint",
        "lastTransitionTime": Time(now),
    });
    Decision::all(vec![
        Action::event(pod, NAME, REASON, "Marking for deletion"),
        Action::patch(pod, Part::Status, json!({"status": {"conditions": [condition]}})),
        Action::delete(pod),
    ])
}
