//! The controllers of persistent storage. None of them touches storage itself: that is the work of CSI drivers and
//! external provisioners, with which they talk through objects.

mod attach_detach;
mod binder;
mod ephemeral;
mod expander;
mod folders;
mod migration;
mod protection;
mod selinux;
#[cfg(test)]
mod tests;

use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::objects::volumes;
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::{PersistentVolume, PersistentVolumeClaim, Pod, Volume};
use serde_json::Value;

use crate::catalogue::Entry;

pub(crate) const CONTROLLERS: &[Entry] = &[
    Entry::new("persistentvolume-binder-controller", |options| {
        Ok(vec![binder::controller(options)])
    })
    .alias("persistentvolume-binder")
    .account("persistent-volume-binder"),
    Entry::new("persistentvolume-attach-detach-controller", |options| {
        Ok(vec![attach_detach::controller(options)])
    })
    .alias("attachdetach")
    .account("attachdetach-controller"),
    Entry::new("persistentvolume-expander-controller", |_| Ok(vec![expander::controller()]))
        .alias("persistentvolume-expander")
        .account("expand-controller"),
    Entry::new("ephemeral-volume-controller", |_| Ok(vec![ephemeral::controller()]))
        .alias("ephemeral-volume")
        .account("ephemeral-volume-controller"),
    Entry::new("persistentvolumeclaim-protection-controller", |_| {
        Ok(vec![protection::of_claims()])
    })
    .alias("pvc-protection")
    .account("pvc-protection-controller"),
    Entry::new("persistentvolume-protection-controller", |_| Ok(vec![protection::of_volumes()]))
        .alias("pv-protection")
        .account("pv-protection-controller"),
    Entry::new("volumeattributesclass-protection-controller", |_| {
        Ok(vec![protection::of_classes()])
    })
    .account("volumeattributesclass-protection-controller"),
    // Upstream has none like it. It is idle unless a storage class names it.
    Entry::new("folder-provisioner", |_| Ok(vec![folders::provisioner(), folders::reclaimer()])),
    Entry::new("selinux-warning-controller", |_| Ok(vec![selinux::controller()]))
        .account("selinux-warning-controller")
        .off_by_default(),
];

/// Whether the containers of a pod have ended, or will never start.
fn is_terminated(pod: &Pod) -> bool {
    let lists = pod
        .status
        .iter()
        .flat_map(|status| [&status.init_container_statuses, &status.container_statuses]);
    let mut states = lists.flatten().flatten().flat_map(|container| &container.state);
    pods::is_finished(pod) || pod.is_deleting() && states.all(|state| state.running.is_none())
}

/// The volumes by which a pod uses a claim.
fn volumes_using<'a>(
    pod: &'a Pod,
    claim: &'a PersistentVolumeClaim,
) -> impl Iterator<Item = &'a Volume> {
    let named = volumes::claims_of(pod).filter(|(key, _)| key.name == claim.name());
    named
        .map(|(_, volume)| volume)
        .filter(|volume| volumes::check_owner(pod, volume, claim).is_ok())
}

/// The volume of a claim whose binding is complete.
fn bound_volume<'a>(
    world: &'a World,
    claim: &PersistentVolumeClaim,
) -> Option<&'a PersistentVolume> {
    let volume: &PersistentVolume = world.volume_of(claim)?;
    let is_bound =
        volumes::claim_phase(claim) == "Bound" && volumes::claim_uid(volume) == Some(claim.uid());
    is_bound.then_some(volume)
}

/// The fields of a volume's spec that its struct does not declare; its in-tree source is among them.
fn sources(volume: &PersistentVolume) -> Value {
    volume.spec.as_ref().map(|spec| spec.rest.value()).unwrap_or_default()
}
