//! Cleans up resource claims after their pods: reservations, then the allocation, the finalizer, and a generated
//! claim itself.
//!
//! Invariant: the reservation of a pod that the cache does not have ends only after the server has confirmed that the
//! pod is gone.

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision};
use kstore_agent_machinery::objects::devices::{self, PODS_BY_RESOURCE_CLAIM};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched as _};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::resource::{ResourceClaim, ResourceClaimConsumerReference};

use super::is_done;

static CLAIMS_BY_CONSUMER: Index<ResourceClaim> = Index {
    name: "resource claims by consumer",
    kind: Kind::ResourceClaim,
    entries: |claim| claim.status.reserved_for.iter().flatten().map(|it| it.uid.clone()).collect(),
};

pub(super) fn controller() -> Controller {
    Controller::new("resourceclaim-release", keys, decide)
        .indexing(&CLAIMS_BY_CONSUMER)
        .indexing(&PODS_BY_RESOURCE_CLAIM)
        .writers(50)
}

fn keys(world: &World, change: &Change, out: &mut Keys) {
    let has_gone = matches!(change, Change::Object { new: None, .. });
    match change.either() {
        Some(Object::ResourceClaim(claim)) => out.extend([claim.key()]),
        Some(Object::Pod(pod)) if has_gone || is_done(pod) => {
            let reserved = world.indexed(&CLAIMS_BY_CONSUMER, pod.uid());
            let owned = world.tables.resource_claims.owned_by(&**pod);
            out.extend(reserved.chain(owned).map(|claim| claim.key()));
            out.extend(devices::claim_keys(pod));
        }
        _ => {}
    }
}

fn decide(world: &World, key: &Key, _: Timestamp) -> Decision {
    match world.tables.resource_claims.find(key) {
        Some(claim) if claim.status.reserved_for.iter().flatten().next().is_some() => {
            Decision::all(end_reservations(world, claim))
        }
        Some(claim) => Decision::all(Vec::from_iter(clean_up(world, claim))),
        None => Decision::nothing(),
    }
}

fn end_reservations(world: &World, claim: &ResourceClaim) -> Vec<Action> {
    let (mut actions, mut staying) = (Vec::new(), Vec::new());
    for consumer in claim.status.reserved_for.iter().flatten() {
        let is_pod =
            consumer.resource == "pods" && consumer.api_group.as_deref().is_none_or(str::is_empty);
        let key = Key::new(claim.namespace(), &consumer.name);
        match world.tables.pods.find(&key).filter(|pod| pod.uid() == consumer.uid) {
            None if is_pod => {
                actions.push(Action::require_gone(Kind::Pod, &key, Some(&consumer.uid)))
            }
            Some(pod) if is_pod && is_done(pod) => {}
            _ => staying.push(consumer.clone()),
        }
    }
    if claim.status.reserved_for.as_ref() != Some(&staying) {
        actions.push(reserve_only_for(claim, staying));
    }
    actions
}

/// Without consumers, a claim that the scheduler has allocated gives its devices back.
fn reserve_only_for(
    claim: &ResourceClaim,
    consumers: Vec<ResourceClaimConsumerReference>,
) -> Action {
    let mut claim = claim.clone();
    if consumers.is_empty() && claim.has_finalizer(devices::FINALIZER) {
        claim.status.allocation = None;
    }
    claim.status.reserved_for = Some(consumers).filter(|consumers| !consumers.is_empty());
    Action::replace_status(&claim)
}

/// The next step for a claim that nobody has reserved.
fn clean_up(world: &World, claim: &ResourceClaim) -> Option<Action> {
    let owner = claim
        .controller()
        .and_then(|owner| world.tables.pods.named(claim.namespace(), &owner.name));
    let owner = owner.filter(|pod| claim.is_controlled_by(pod.uid()));
    if !claim.is_deleting() && owner.is_some_and(|pod| is_done(pod)) {
        return Some(Action::delete(claim));
    }
    if !claim.has_finalizer(devices::FINALIZER) {
        return None;
    }
    if claim.status.allocation.is_some() {
        return claim.is_deleting().then(|| reserve_only_for(claim, Vec::new()));
    }
    // The scheduler adds the finalizer just before it allocates the claim for such a pod.
    let mut users = world.indexed(&PODS_BY_RESOURCE_CLAIM, &claim.key().to_string()).chain(owner);
    if !claim.is_deleting() && users.any(|pod| pods::node(pod).is_none() && !is_done(pod)) {
        return None;
    }
    let mut claim = claim.clone();
    claim.metadata.finalizers.as_mut()?.retain(|finalizer| finalizer != devices::FINALIZER);
    Some(Action::replace(&claim))
}
