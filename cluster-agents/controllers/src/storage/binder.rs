//! Binds claims to persistent volumes, asks external provisioners for new volumes, and releases volumes.
//!
//! A binding is four writes: the volume's `claimRef`, its phase, the claim's `volumeName`, its status. Each decision
//! makes the first one that is missing, so a binding can be interrupted anywhere. Keys with a namespace are claims,
//! the others are volumes.
//!
//! Invariant: a volume is released, and a claim loses its volume, only after the server has confirmed that the
//! counterpart is gone. The two caches lag independently, and a released volume may be deleted.

mod claim;
mod volume;

use std::time::Duration;

use kstore_agent_machinery::action::{Decision, Next};
use kstore_agent_machinery::objects::volumes::{self, PODS_BY_CLAIM, Terms, VOLUMES_BY_CLAIM};
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched as _};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::core::{PersistentVolume, PersistentVolumeClaim};

use crate::ControllerOptions;

const SOURCE: &str = "persistentvolume-controller";

/// What the names of in-tree volume plugins begin with.
const IN_TREE: &str = "kubernetes.io/";

static FREE_VOLUMES_BY_CLASS: Index<PersistentVolume> = Index {
    name: "free volumes by class",
    kind: Kind::PersistentVolume,
    entries: |volume| {
        Vec::from_iter(volumes::is_free(volume).then(|| Terms::of_volume(volume).class.to_owned()))
    },
};

static UNBOUND_CLAIMS_BY_CLASS: Index<PersistentVolumeClaim> = Index {
    name: "unbound claims by class",
    kind: Kind::PersistentVolumeClaim,
    entries: |claim| match volumes::volume_name(claim) {
        Some(_) => Vec::new(),
        None => vec![Terms::of_claim(claim).class.to_owned()],
    },
};

pub(super) static CLAIMS_BY_VOLUME: Index<PersistentVolumeClaim> = Index {
    name: "claims by volume",
    kind: Kind::PersistentVolumeClaim,
    entries: |claim| Vec::from_iter(volumes::volume_name(claim).map(str::to_owned)),
};

#[derive(Clone, Copy)]
struct Settings {
    /// How often a pending claim repeats the event that says what it waits for.
    sync_period: Duration,
    provisions: bool,
}

pub(super) fn controller(options: &ControllerOptions) -> Controller {
    let settings = Settings {
        sync_period: options.claim_binder_sync_period,
        provisions: options.enable_dynamic_provisioning,
    };
    Controller::new("persistentvolume-binder-controller", keys, move |world, key, _| {
        decide(world, key, settings)
    })
    .watching(&[Kind::StorageClass])
    .indexing(&FREE_VOLUMES_BY_CLASS)
    .indexing(&UNBOUND_CLAIMS_BY_CLASS)
    .indexing(&CLAIMS_BY_VOLUME)
    .indexing(&VOLUMES_BY_CLAIM)
    .indexing(&PODS_BY_CLAIM)
    // Claims that are decided about at the same time would all choose the same volume.
    .writers(1)
}

fn keys(world: &World, change: &Change, out: &mut Keys) {
    let unbound = |class| world.indexed(&UNBOUND_CLAIMS_BY_CLASS, class).map(|claim| claim.key());
    match change.either() {
        Some(Object::PersistentVolumeClaim(claim)) => {
            out.insert(claim.key());
            let volumes = world.indexed(&VOLUMES_BY_CLAIM, &claim.key().to_string());
            out.extend(volumes.map(|volume| volume.key()));
        }
        Some(Object::PersistentVolume(volume)) => {
            out.insert(volume.key());
            out.extend(volumes::claim_key(volume));
            out.extend(world.indexed(&CLAIMS_BY_VOLUME, volume.name()).map(|claim| claim.key()));
            let class = Terms::of_volume(volume).class;
            if volumes::is_free(volume) && !world.waits_for_first_consumer(class) {
                out.extend(unbound(class));
            }
        }
        // It may have become the default class.
        Some(Object::StorageClass(class)) => out.extend(unbound(class.name()).chain(unbound(""))),
        _ => {}
    }
}

fn decide(world: &World, key: &Key, settings: Settings) -> Decision {
    if let Some(volume) = world.tables.volumes.find(key) {
        return Decision::all(volume::sync(world, volume));
    }
    let Some(claim) = world.tables.claims.find(key) else { return Decision::nothing() };
    let repeats = volumes::claim_phase(claim) == "Pending" && !settings.sync_period.is_zero();
    let next = if repeats { Next::After(settings.sync_period) } else { Next::Idle };
    Decision::all(claim::sync(world, claim, settings)).then(next)
}
