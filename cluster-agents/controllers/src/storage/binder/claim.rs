//! The binder's next step for a claim.

use std::cmp::Reverse;
use std::sync::Arc;

use kstore_agent_machinery::action::{Action, Note};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::objects::quantity;
use kstore_agent_machinery::objects::volumes::{
    self, BETA_CLASS, BIND_COMPLETED, BOUND_BY_CONTROLLER, PODS_BY_CLAIM, SELECTED_NODE, Terms,
};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::{Key, Kind, Watched as _};
use kstore_kubernetes_types::core::{
    PersistentVolume, PersistentVolumeClaim, PersistentVolumeClaimStatus,
};
use kstore_kubernetes_types::meta::Quantity;

use super::volume::set_phase;
use super::{FREE_VOLUMES_BY_CLASS, IN_TREE, SOURCE, Settings};
use crate::storage::{is_terminated, migration};

const PROVISIONER: &str = "volume.kubernetes.io/storage-provisioner";
const BETA_PROVISIONER: &str = "volume.beta.kubernetes.io/storage-provisioner";
/// The size of a volume's file system, while that is yet to be expanded.
const PRE_RESIZE_CAPACITY: &str = "volume.alpha.kubernetes.io/pre-resize-capacity";
const IS_DEFAULT: [&str; 2] = [
    "storageclass.kubernetes.io/is-default-class",
    "storageclass.beta.kubernetes.io/is-default-class",
];

pub(super) fn sync(
    world: &World,
    claim: &PersistentVolumeClaim,
    settings: Settings,
) -> Vec<Action> {
    if let Some(provisioner) = claim.annotation(PROVISIONER).or(claim.annotation(BETA_PROVISIONER))
    {
        let metadata = migration::annotated(&claim.metadata, provisioner);
        if metadata != claim.metadata {
            return vec![Action::replace(&PersistentVolumeClaim { metadata, ..claim.clone() })];
        }
    }
    if claim.annotation(BIND_COMPLETED).is_some() {
        keep_bound(world, claim)
    } else if volumes::volume_name(claim).is_some() {
        bind_named(world, claim)
    } else if let Some(volume) = best_volume(world, claim) {
        bind(volume, claim)
    } else {
        without_volume(world, claim, settings)
    }
}

fn keep_bound(world: &World, claim: &PersistentVolumeClaim) -> Vec<Action> {
    let lose = |reason, message: &str| {
        Action::replace_status(&unbound(claim, "Lost"))
            .on_success(Note::warning(claim, SOURCE, reason, message))
    };
    let is_own = |volume| {
        volumes::claim_key(volume).is_none() || volumes::claim_uid(volume) == Some(claim.uid())
    };
    match (volumes::volume_name(claim), world.volume_of(claim)) {
        (_, Some(volume)) if is_own(volume) => bind(volume, claim),
        _ if volumes::claim_phase(claim) == "Lost" => Vec::new(),
        (_, Some(_)) => {
            let message = "Two claims are bound to the same volume, this one is bound incorrectly";
            vec![lose("ClaimMisbound", message)]
        }
        (Some(name), None) => {
            let message = "Bound claim has lost its PersistentVolume. Data on the volume is lost!";
            let is_gone = Action::require_gone(Kind::PersistentVolume, &Key::new("", name), None);
            vec![is_gone, lose("ClaimLost", message)]
        }
        (None, None) => {
            let message =
                "Bound claim has lost reference to PersistentVolume. Data on the volume is lost!";
            vec![lose("ClaimLost", message)]
        }
    }
}

/// Binds a claim to the volume that its user has named.
fn bind_named(world: &World, claim: &PersistentVolumeClaim) -> Vec<Action> {
    let Some(volume) = world.volume_of(claim) else { return pending(claim, None) };
    let name = volume.name();
    let refuse =
        |reason, message| pending(claim, Some(Action::warning(claim, SOURCE, reason, message)));
    let mismatch = |why: &str| {
        refuse("VolumeMismatch", format!("Cannot bind to requested volume {name:?}: {why}"))
    };
    if volumes::is_reserved_for(volume, claim) {
        bind(volume, claim)
    } else if volumes::claim_key(volume).is_some() {
        refuse("FailedBinding", format!("volume {name:?} already bound to a different claim."))
    } else if volume.is_deleting() {
        mismatch(&format!("the volume is marked for deletion {name:?}"))
    } else if let Some(why) = Terms::of_claim(claim).mismatch(&Terms::of_volume(volume)) {
        mismatch(why)
    } else {
        bind(volume, claim)
    }
}

/// The volume reserved for a claim, or else the smallest of the suitable ones with the fewest access modes.
fn best_volume<'a>(
    world: &'a World,
    claim: &PersistentVolumeClaim,
) -> Option<&'a Arc<PersistentVolume>> {
    let class = Terms::of_claim(claim).class;
    let reserved = world.volume_reserved_for(claim);
    if reserved.is_some() || world.waits_for_first_consumer(class) {
        return reserved;
    }
    let free = world.indexed(&FREE_VOLUMES_BY_CLASS, class);
    free.filter(|volume| volumes::suits(volume, claim)).min_by_key(|volume| {
        let offer = Terms::of_volume(volume);
        (offer.access_modes.len(), offer.size)
    })
}

fn without_volume(world: &World, claim: &PersistentVolumeClaim, settings: Settings) -> Vec<Action> {
    let class = Terms::of_claim(claim).class;
    if let Some(update) = assign_default_class(world, claim) {
        vec![update]
    } else if class.is_empty() {
        let message = "no persistent volumes available for this claim and no storage class is set";
        pending(claim, Some(Action::event(claim, SOURCE, "FailedBinding", message)))
    } else if world.waits_for_first_consumer(class) && claim.annotation(SELECTED_NODE).is_none() {
        pending(claim, Some(waiting_for_consumer(world, claim)))
    } else {
        Vec::from_iter(settings.provisions.then(|| provision(world, claim, class)))
    }
}

/// Gives the newest default class to a claim that was created while there was none.
fn assign_default_class(world: &World, claim: &PersistentVolumeClaim) -> Option<Action> {
    if claim.spec.as_ref()?.storage_class_name.is_some() || claim.annotation(BETA_CLASS).is_some() {
        return None;
    }
    let classes = world.tables.storage_classes.all();
    let defaults =
        classes.filter(|class| IS_DEFAULT.iter().any(|key| class.annotation(key) == Some("true")));
    let newest = defaults.min_by_key(|class| Reverse(&class.metadata.creation_timestamp))?;
    let mut claim = claim.clone();
    claim.spec.as_mut()?.storage_class_name = newest.metadata.name.clone();
    Some(Action::replace(&claim))
}

fn waiting_for_consumer(world: &World, claim: &PersistentVolumeClaim) -> Action {
    let consumers = world.indexed(&PODS_BY_CLAIM, &claim.key().to_string());
    let unscheduled = consumers.filter(|pod| pods::node(pod).is_none() && !is_terminated(pod));
    let names: Vec<&str> = unscheduled.map(|pod| pod.name()).collect();
    if names.is_empty() {
        let message = "waiting for first consumer to be created before binding";
        return Action::event(claim, SOURCE, "WaitForFirstConsumer", message);
    }
    let noun = if names.len() == 1 { "pod" } else { "pods" };
    let message = format!("waiting for {noun} {} to be scheduled", names.join(","));
    Action::event(claim, SOURCE, "WaitForPodScheduled", message)
}

/// Names the external provisioner in the claim, which is what that provisioner watches for.
fn provision(world: &World, claim: &PersistentVolumeClaim, class: &str) -> Action {
    let fail = |message| Action::warning(claim, SOURCE, "ProvisioningFailed", message);
    let Some(class) = world.tables.storage_classes.named("", class) else {
        return fail(format!("storageclass.storage.k8s.io {class:?} not found"));
    };
    let provisioner = migration::driver(&class.provisioner).unwrap_or(&class.provisioner);
    if provisioner.starts_with(IN_TREE) {
        return fail(format!("no volume plugin matched name: {provisioner}"));
    }
    if claim.annotation(PROVISIONER) != Some(provisioner) {
        let mut claim = claim.clone();
        volumes::annotate(&mut claim.metadata, PROVISIONER, provisioner);
        volumes::annotate(&mut claim.metadata, BETA_PROVISIONER, provisioner);
        return Action::replace(&claim);
    }
    let message = format!(
        "Waiting for a volume to be created either by the external provisioner '{provisioner}' or \
         manually by the system administrator. If volume creation is delayed, please verify that \
         the provisioner is running and correctly registered."
    );
    Action::event(claim, SOURCE, "ExternalProvisioning", message)
}

/// The first write of a binding that is missing.
fn bind(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> Vec<Action> {
    let write = volumes::bind(volume, claim)
        .or_else(|| set_phase(volume, "Bound", None))
        .or_else(|| complete(volume, claim))
        .or_else(|| status_update(claim, &bound(volume, claim)));
    Vec::from_iter(write)
}

fn complete(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> Option<Action> {
    if claim.annotation(BIND_COMPLETED).is_some() {
        return None;
    }
    let mut claim = claim.clone();
    if volumes::volume_name(&claim).is_none() {
        claim.spec.get_or_insert_default().volume_name = volume.metadata.name.clone();
        volumes::annotate(&mut claim.metadata, BOUND_BY_CONTROLLER, "yes");
    }
    volumes::annotate(&mut claim.metadata, BIND_COMPLETED, "yes");
    Some(Action::replace(&claim))
}

/// A claim with the status that its volume gives it. Once bound, capacity and attributes class are the resizer's.
fn bound(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> PersistentVolumeClaim {
    let offer = volume.spec.clone().unwrap_or_default();
    let mut status = claim.status.clone().unwrap_or_default();
    status.phase = Some("Bound".to_owned());
    status.access_modes = offer.access_modes;
    if volumes::claim_phase(claim) != "Bound" {
        let usable =
            volume.annotation(PRE_RESIZE_CAPACITY).filter(|size| quantity::parse(size).is_some());
        let usable = usable.map(|size| [("storage".to_owned(), Quantity(size.to_owned()))].into());
        status.capacity = usable.or(offer.capacity);
    }
    if volumes::claim_phase(claim) == "Pending" {
        status.current_volume_attributes_class_name = offer.volume_attributes_class_name;
    }
    PersistentVolumeClaim { status: Some(status), ..claim.clone() }
}

/// A claim in a phase that has no volume.
fn unbound(claim: &PersistentVolumeClaim, phase: &str) -> PersistentVolumeClaim {
    let status = PersistentVolumeClaimStatus {
        phase: Some(phase.to_owned()),
        access_modes: None,
        capacity: None,
        current_volume_attributes_class_name: None,
        ..claim.status.clone().unwrap_or_default()
    };
    PersistentVolumeClaim { status: Some(status), ..claim.clone() }
}

fn pending(claim: &PersistentVolumeClaim, event: Option<Action>) -> Vec<Action> {
    event.into_iter().chain(status_update(claim, &unbound(claim, "Pending"))).collect()
}

fn status_update(old: &PersistentVolumeClaim, new: &PersistentVolumeClaim) -> Option<Action> {
    (old.status != new.status).then(|| Action::replace_status(new))
}
