//! Claims and persistent volumes as both the controllers and the scheduler read them.

use std::collections::BTreeMap;
use std::sync::Arc;

use kstore_kubernetes_types::core::{
    CSIPersistentVolumeSource, PersistentVolume, PersistentVolumeClaim, Pod, Volume,
};
use kstore_kubernetes_types::meta::{ObjectMeta, Quantity};

use super::labels;
use super::quantity::{self, Milli};
use crate::action::{Action, reference};
use crate::world::World;
use crate::world::index::Index;
use crate::world::kinds::{Key, Kind, Watched as _};

/// Annotates a claim that has been bound at some time.
pub const BIND_COMPLETED: &str = "pv.kubernetes.io/bind-completed";
/// Annotates a claim or a volume whose counterpart was not chosen by a user.
pub const BOUND_BY_CONTROLLER: &str = "pv.kubernetes.io/bound-by-controller";
/// Annotates a claim with the node for which its volume is to be provisioned.
pub const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
/// The annotation that preceded `storageClassName`, and still overrides it.
pub const BETA_CLASS: &str = "volume.beta.kubernetes.io/storage-class";

/// Pods by the keys of their claims, those of ephemeral volumes included.
pub static PODS_BY_CLAIM: Index<Pod> = Index {
    name: "pods by claim",
    kind: Kind::Pod,
    entries: |pod| claims_of(pod).map(|(key, _)| key.to_string()).collect(),
};

/// Volumes by the key in their `claimRef`.
pub static VOLUMES_BY_CLAIM: Index<PersistentVolume> = Index {
    name: "volumes by claim",
    kind: Kind::PersistentVolume,
    entries: |volume| claim_key(volume).iter().map(Key::to_string).collect(),
};

/// What a claim requests, or a volume offers.
#[derive(Clone, Copy, Debug, Default)]
pub struct Terms<'a> {
    /// The storage class; empty for none.
    pub class: &'a str,
    /// The volume attributes class; empty for none.
    pub attributes_class: &'a str,
    /// The amount of storage.
    pub size: Milli,
    /// Whether the volume mode is `Block` rather than `Filesystem`.
    pub is_block: bool,
    /// The access modes.
    pub access_modes: &'a [String],
}

impl<'a> Terms<'a> {
    /// What a claim requests.
    #[must_use]
    pub fn of_claim(claim: &'a PersistentVolumeClaim) -> Self {
        let Some(spec) = &claim.spec else { return Self::default() };
        let class = claim.annotation(BETA_CLASS).or(spec.storage_class_name.as_deref());
        Self {
            class: class.unwrap_or_default(),
            attributes_class: spec.volume_attributes_class_name.as_deref().unwrap_or_default(),
            size: storage(spec.resources.as_ref().and_then(|wanted| wanted.requests.as_ref())),
            is_block: spec.volume_mode.as_deref() == Some("Block"),
            access_modes: spec.access_modes.as_deref().unwrap_or_default(),
        }
    }

    /// What a volume offers.
    #[must_use]
    pub fn of_volume(volume: &'a PersistentVolume) -> Self {
        let Some(spec) = &volume.spec else { return Self::default() };
        let class = volume.annotation(BETA_CLASS).or(spec.storage_class_name.as_deref());
        Self {
            class: class.unwrap_or_default(),
            attributes_class: spec.volume_attributes_class_name.as_deref().unwrap_or_default(),
            size: storage(spec.capacity.as_ref()),
            is_block: spec.volume_mode.as_deref() == Some("Block"),
            access_modes: spec.access_modes.as_deref().unwrap_or_default(),
        }
    }

    /// Whether an access mode is among its modes.
    #[must_use]
    pub fn has_mode(&self, mode: &str) -> bool {
        self.access_modes.iter().any(|own| own == mode)
    }

    /// The first reason, in upstream's words, why an offer does not meet this request.
    #[must_use]
    pub fn mismatch(&self, offer: &Self) -> Option<&'static str> {
        let checks = [
            (offer.size >= self.size, "requested PV is too small"),
            (offer.class == self.class, "storageClassName does not match"),
            (
                offer.attributes_class == self.attributes_class,
                "volumeAttributesClassName does not match",
            ),
            (offer.is_block == self.is_block, "incompatible volumeMode"),
            (self.access_modes.iter().all(|mode| offer.has_mode(mode)), "incompatible accessMode"),
        ];
        checks.into_iter().find(|(is_met, _)| !is_met).map(|(_, reason)| reason)
    }
}

/// The amount of `storage` in a list of resources.
#[must_use]
pub fn storage(resources: Option<&BTreeMap<String, Quantity>>) -> Milli {
    resources.and_then(|all| quantity::parse(&all.get("storage")?.0)).unwrap_or(0)
}

/// The volumes of a pod.
#[must_use]
pub fn of_pod(pod: &Pod) -> &[Volume] {
    pod.spec.as_ref().and_then(|spec| spec.volumes.as_deref()).unwrap_or_default()
}

/// The volumes of a pod that have a claim, each with that claim's key.
pub fn claims_of(pod: &Pod) -> impl Iterator<Item = (Key, &Volume)> {
    of_pod(pod).iter().filter_map(|volume| {
        let name = match (&volume.persistent_volume_claim, &volume.ephemeral) {
            (Some(source), _) => source.claim_name.clone(),
            (None, Some(_)) => format!("{}-{}", pod.name(), volume.name),
            (None, None) => return None,
        };
        Some((Key { namespace: pod.namespace().to_owned(), name }, volume))
    })
}

/// Fails if the claim of an ephemeral volume has only the right name, and was not created for the pod.
pub fn check_owner(
    pod: &Pod,
    volume: &Volume,
    claim: &PersistentVolumeClaim,
) -> Result<(), String> {
    if volume.ephemeral.is_none() || claim.is_controlled_by(pod.uid()) {
        return Ok(());
    }
    Err(format!("PVC {} was not created for pod {} (pod is not owner)", claim.key(), pod.key()))
}

/// The `volumeName` of a claim.
#[must_use]
pub fn volume_name(claim: &PersistentVolumeClaim) -> Option<&str> {
    claim.spec.as_ref()?.volume_name.as_deref().filter(|name| !name.is_empty())
}

/// The phase of a claim.
#[must_use]
pub fn claim_phase(claim: &PersistentVolumeClaim) -> &str {
    claim.status.as_ref().and_then(|status| status.phase.as_deref()).unwrap_or("Pending")
}

/// The phase of a volume.
#[must_use]
pub fn volume_phase(volume: &PersistentVolume) -> &str {
    volume.status.as_ref().and_then(|status| status.phase.as_deref()).unwrap_or("Pending")
}

/// The claim that the `claimRef` of a volume names.
#[must_use]
pub fn claim_key(volume: &PersistentVolume) -> Option<Key> {
    let claim = volume.spec.as_ref()?.claim_ref.as_ref()?;
    let [namespace, name] =
        [&claim.namespace, &claim.name].map(|part| part.clone().unwrap_or_default());
    Some(Key { namespace, name })
}

/// The uid in the `claimRef` of a volume. A volume that is only reserved by name has none.
#[must_use]
pub fn claim_uid(volume: &PersistentVolume) -> Option<&str> {
    volume.spec.as_ref()?.claim_ref.as_ref()?.uid.as_deref().filter(|uid| !uid.is_empty())
}

/// The driver and the handle of a CSI volume.
#[must_use]
pub fn csi(volume: &PersistentVolume) -> Option<&CSIPersistentVolumeSource> {
    volume.spec.as_ref()?.csi.as_ref()
}

/// Whether a volume is bound to a claim, or reserved for its name.
#[must_use]
pub fn is_reserved_for(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> bool {
    claim_key(volume).is_some_and(|key| key == claim.key())
        && claim_uid(volume).is_none_or(|uid| uid == claim.uid())
}

/// Whether any claim may take a volume.
#[must_use]
pub fn is_free(volume: &PersistentVolume) -> bool {
    volume_phase(volume) == "Available" && claim_key(volume).is_none() && !volume.is_deleting()
}

/// Whether a free volume is what a claim asks for.
#[must_use]
pub fn suits(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> bool {
    let selector = claim.spec.as_ref().and_then(|spec| spec.selector.as_ref());
    selector.is_none_or(|selector| labels::select(selector, volume.metadata.labels.as_ref()))
        && Terms::of_claim(claim).mismatch(&Terms::of_volume(volume)).is_none()
}

/// The update that makes a volume point to a claim, unless it does already.
#[must_use]
pub fn bind(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> Option<Action> {
    let was_reserved = is_reserved_for(volume, claim);
    if was_reserved && claim_uid(volume).is_some() {
        return None;
    }
    let mut volume = volume.clone();
    volume.spec.get_or_insert_default().claim_ref = Some(reference(claim));
    if !was_reserved {
        annotate(&mut volume.metadata, BOUND_BY_CONTROLLER, "yes");
    }
    Some(Action::replace(&volume))
}

/// Sets an annotation.
pub fn annotate(metadata: &mut ObjectMeta, key: &str, value: &str) {
    metadata.annotations.get_or_insert_default().insert(key.to_owned(), value.to_owned());
}

impl World {
    /// The volume that a claim names.
    #[must_use]
    pub fn volume_of(&self, claim: &PersistentVolumeClaim) -> Option<&Arc<PersistentVolume>> {
        self.tables.volumes.named("", volume_name(claim)?)
    }

    /// A volume that is reserved for a claim and fits it; class and selector do not count. Needs [`VOLUMES_BY_CLAIM`].
    #[must_use]
    pub fn volume_reserved_for(
        &self,
        claim: &PersistentVolumeClaim,
    ) -> Option<&Arc<PersistentVolume>> {
        let request = Terms::of_claim(claim);
        self.indexed(&VOLUMES_BY_CLAIM, &claim.key().to_string()).find(|volume| {
            let offer = Terms { class: request.class, ..Terms::of_volume(volume) };
            is_reserved_for(volume, claim)
                && !volume.is_deleting()
                && request.mismatch(&offer).is_none()
        })
    }

    /// Whether the scheduler chooses the volumes of a storage class.
    #[must_use]
    pub fn waits_for_first_consumer(&self, class: &str) -> bool {
        let class = self.tables.storage_classes.named("", class);
        class.is_some_and(|class| {
            class.volume_binding_mode.as_deref() == Some("WaitForFirstConsumer")
        })
    }
}
