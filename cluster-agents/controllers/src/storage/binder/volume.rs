//! The binder's next step for a persistent volume.

use kstore_agent_machinery::action::{Action, Note};
use kstore_agent_machinery::objects::volumes::{self, BOUND_BY_CONTROLLER, Terms};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::{Kind, Watched as _};
use kstore_kubernetes_types::core::{PersistentVolume, PersistentVolumeClaim};

use super::{IN_TREE, SOURCE};
use crate::storage::{migration, sources};

const PROVISIONED_BY: &str = "pv.kubernetes.io/provisioned-by";
/// Keeps a volume until its in-tree plugin has deleted the storage.
const IN_TREE_FINALIZER: &str = "kubernetes.io/pv-controller";

pub(super) fn sync(world: &World, volume: &PersistentVolume) -> Vec<Action> {
    if let Some(update) = migrate(volume) {
        return vec![update];
    }
    let (Some(key), Some(uid)) = (volumes::claim_key(volume), volumes::claim_uid(volume)) else {
        return Vec::from_iter(set_phase(volume, "Available", None));
    };
    let Some(claim) = world.tables.claims.find(&key).filter(|claim| claim.uid() == uid) else {
        let is_gone = Action::require_gone(Kind::PersistentVolumeClaim, &key, Some(uid));
        return release(volume).map(|write| vec![is_gone, write]).unwrap_or_default();
    };
    let is_disposable = volume.annotation(PROVISIONED_BY).is_some() && policy(volume) == "Delete";
    match volumes::volume_name(claim) {
        None => mode_warnings(volume, claim),
        Some(name) if name == volume.name() => Vec::from_iter(set_phase(volume, "Bound", None)),
        Some(_) if is_disposable => Vec::from_iter(release(volume)),
        Some(_) => vec![unbind(volume)],
    }
}

pub(super) fn set_phase(
    volume: &PersistentVolume,
    phase: &str,
    message: Option<&str>,
) -> Option<Action> {
    (volumes::volume_phase(volume) != phase).then(|| {
        let mut volume = volume.clone();
        let status = volume.status.get_or_insert_default();
        status.phase = Some(phase.to_owned());
        status.message = message.map(str::to_owned);
        Action::replace_status(&volume)
    })
}

/// Hands a volume of an in-tree provisioner over to its CSI driver.
fn migrate(volume: &PersistentVolume) -> Option<Action> {
    let provisioner = volume.annotation(PROVISIONED_BY)?;
    let mut metadata = migration::annotated(&volume.metadata, provisioner);
    if let (Some(finalizers), Some(_)) = (&mut metadata.finalizers, migration::driver(provisioner))
    {
        finalizers.retain(|finalizer| finalizer != IN_TREE_FINALIZER);
    }
    (metadata != volume.metadata)
        .then(|| Action::replace(&PersistentVolume { metadata, ..volume.clone() }))
}

fn mode_warnings(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> Vec<Action> {
    if Terms::of_volume(volume).is_block == Terms::of_claim(claim).is_block {
        return Vec::new();
    }
    let message = |volume: &str, claim: &str| {
        format!(
            "Cannot bind PersistentVolume {volume}to requested PersistentVolumeClaim {claim}due \
             to incompatible volumeMode."
        )
    };
    let [volume_name, claim_name] = [volume.name(), claim.name()].map(|name| format!("{name:?} "));
    vec![
        Action::warning(volume, SOURCE, "VolumeMismatch", message("", &claim_name)),
        Action::warning(claim, SOURCE, "VolumeMismatch", message(&volume_name, "")),
    ]
}

/// Frees a volume whose claim has taken another one. A user's reservation by name stays.
fn unbind(volume: &PersistentVolume) -> Action {
    let mut volume = volume.clone();
    let claim = &mut volume.spec.get_or_insert_default().claim_ref;
    if volume.metadata.annotations.get_or_insert_default().remove(BOUND_BY_CONTROLLER).is_some() {
        *claim = None;
    } else if let Some(claim) = claim {
        claim.uid = None;
    }
    Action::replace(&volume)
}

fn policy(volume: &PersistentVolume) -> &str {
    let spec = volume.spec.as_ref();
    spec.and_then(|spec| spec.persistent_volume_reclaim_policy.as_deref()).unwrap_or("Retain")
}

/// Marks a volume as released, and then as failed if nobody can carry out its reclaim policy.
fn release(volume: &PersistentVolume) -> Option<Action> {
    if !matches!(volumes::volume_phase(volume), "Released" | "Failed") {
        return set_phase(volume, "Released", None);
    }
    let (reason, message) = match policy(volume) {
        _ if volume.annotation(migration::MIGRATED_TO).is_some() => return None,
        "Delete" => ("VolumeFailedDelete", why_undeletable(volume)?),
        "Recycle" => ("VolumeFailedRecycle", "No recycler plugin found for the volume!".to_owned()),
        _ => return None,
    };
    let fail = set_phase(volume, "Failed", Some(&message))?;
    Some(fail.on_success(Note::warning(volume, SOURCE, reason, message)))
}

/// `None` if an external provisioner is going to delete the volume.
fn why_undeletable(volume: &PersistentVolume) -> Option<String> {
    if let Some(provisioner) = volume.annotation(PROVISIONED_BY).filter(|name| !name.is_empty()) {
        return provisioner
            .starts_with(IN_TREE)
            .then(|| format!("no volume plugin matched name: {provisioner}"));
    }
    if volumes::csi(volume).is_some() {
        return None;
    }
    let sources = sources(volume);
    if let Some(path) = sources["hostPath"]["path"].as_str().filter(|path| !path.contains("/tmp/"))
    {
        return Some(format!(
            "host_path deleter only supports /tmp/.+ but received provided {path}"
        ));
    }
    let plugin = if sources["nfs"].is_null() { "volume plugin" } else { "deletable volume plugin" };
    let name = volume.name();
    Some(format!("error getting deleter volume plugin for volume {name:?}: no {plugin} matched"))
}
