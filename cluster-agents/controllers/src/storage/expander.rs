//! Tells of claims that request more than they have. External resizers do the expansion.

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Part};
use kstore_agent_machinery::objects::quantity::Milli;
use kstore_agent_machinery::objects::volumes::{self, Terms};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched as _};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::core::{PersistentVolume, PersistentVolumeClaim};
use serde_json::json;

use super::binder::CLAIMS_BY_VOLUME;
use super::{bound_volume, migration};

/// Annotates the claim of a migrated volume with the driver that is to expand it.
const RESIZER: &str = "volume.kubernetes.io/storage-resizer";

pub(super) fn controller() -> Controller {
    Controller::new("persistentvolume-expander-controller", keys, decide)
        .watching(&[Kind::PersistentVolume])
        .indexing(&CLAIMS_BY_VOLUME)
}

fn keys(world: &World, change: &Change, out: &mut Keys) {
    let Change::Object { old, new: Some(new) } = change else { return };
    let old = old.as_ref();
    match new {
        Object::PersistentVolumeClaim(claim) => {
            let before = old.and_then(|old| shortfall(old.downcast::<PersistentVolumeClaim>()?));
            out.extend((shortfall(claim) > before).then(|| claim.key()));
        }
        Object::PersistentVolume(volume) => {
            let before =
                old.and_then(|old| volumes::claim_uid(old.downcast::<PersistentVolume>()?));
            if volumes::claim_uid(volume) != before {
                out.extend(
                    world.indexed(&CLAIMS_BY_VOLUME, volume.name()).map(|claim| claim.key()),
                );
            }
        }
        _ => {}
    }
}

/// How much more a bound claim requests than it has.
fn shortfall(claim: &PersistentVolumeClaim) -> Option<Milli> {
    let capacity = volumes::storage(Some(claim.status.as_ref()?.capacity.as_ref()?));
    Some(Terms::of_claim(claim).size.saturating_sub(capacity)).filter(|missing| *missing > 0)
}

fn decide(world: &World, key: &Key, _: Timestamp) -> Decision {
    let claim = world.tables.claims.find(key).filter(|claim| shortfall(claim).is_some());
    let actions = claim.and_then(|claim| Some(expand(claim, bound_volume(world, claim)?)));
    Decision::all(actions.unwrap_or_default())
}

fn expand(claim: &PersistentVolumeClaim, volume: &PersistentVolume) -> Vec<Action> {
    let event = |message: &str| Action::event(claim, "volume_expand", "ExternalExpanding", message);
    let Some((plugin, driver)) = migration::of_volume(volume) else {
        return vec![event("waiting for an external controller to expand this PVC")];
    };
    let message = format!(
        "CSI migration enabled for {plugin}; waiting for external resizer to expand the pvc"
    );
    let resizer = json!({"metadata": {"annotations": {RESIZER: driver}}});
    vec![event(&message), Action::patch(claim, Part::Status, resizer)]
}
