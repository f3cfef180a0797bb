//! The four plugins that look at a pod's volumes.

pub(super) mod binding;
pub(super) mod limits;
pub(super) mod restrictions;
pub(super) mod zone;

use std::sync::Arc;

use kstore_agent_machinery::objects::volumes::{self, PODS_BY_CLAIM};
use kstore_agent_machinery::world::kinds::{Key, Object, Watched as _};
use kstore_agent_machinery::world::{Change, World};
use kstore_kubernetes_types::core::{PersistentVolumeClaim, Pod};

use crate::plugin::Hint;

fn find_claim<'a>(world: &'a World, key: &Key) -> Result<&'a Arc<PersistentVolumeClaim>, String> {
    world
        .tables
        .claims
        .find(key)
        .ok_or_else(|| format!("persistentvolumeclaim {:?} not found", key.name))
}

/// The claims of a pod without those of its ephemeral volumes.
fn named_claims(pod: &Pod) -> impl Iterator<Item = Key> {
    volumes::claims_of(pod).filter(|(_, volume)| volume.ephemeral.is_none()).map(|(key, _)| key)
}

/// The pods whose claim, or its volume, has changed.
fn users<'a>(world: &World, change: &Change) -> Hint<'a> {
    let claims = change.sides().filter_map(|object| match object {
        Object::PersistentVolumeClaim(claim) => Some(claim.key()),
        Object::PersistentVolume(volume) => volumes::claim_key(volume),
        _ => None,
    });
    let pods = claims.flat_map(|claim| world.indexed(&PODS_BY_CLAIM, &claim.to_string()));
    Hint::Named(pods.map(|pod| pod.key()).collect())
}
