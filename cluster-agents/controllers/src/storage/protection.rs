//! Finalizers that keep storage while it is used: claims of scheduled pods, bound volumes, and volume attributes
//! classes that a claim or a volume names.

use std::sync::Arc;

use jiff::Timestamp;
use kstore_agent_machinery::action::{self, Action, Decision, Part, Target, Task};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::objects::volumes::{self, PODS_BY_CLAIM};
use kstore_agent_machinery::rest::{self, Failure};
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::core::{PersistentVolume, PersistentVolumeClaim, Pod};

use super::volumes_using;

const CLAIM_FINALIZER: &str = "kubernetes.io/pvc-protection";
const VOLUME_FINALIZER: &str = "kubernetes.io/pv-protection";
const CLASS_FINALIZER: &str = "kubernetes.io/vac-protection";

static CLAIMS_BY_CLASS: Index<PersistentVolumeClaim> = Index {
    name: "claims by attributes class",
    kind: Kind::PersistentVolumeClaim,
    entries: |claim| {
        let status = claim.status.as_ref();
        let next = status.and_then(|status| status.modify_volume_status.as_ref());
        let classes = [
            claim.spec.as_ref().and_then(|spec| spec.volume_attributes_class_name.clone()),
            status.and_then(|status| status.current_volume_attributes_class_name.clone()),
            next.and_then(|next| next.target_volume_attributes_class_name.clone()),
        ];
        classes.into_iter().flatten().collect()
    },
};

static VOLUMES_BY_CLASS: Index<PersistentVolume> = Index {
    name: "volumes by attributes class",
    kind: Kind::PersistentVolume,
    entries: |volume| {
        volume.spec.iter().filter_map(|spec| spec.volume_attributes_class_name.clone()).collect()
    },
};

pub(super) fn of_claims() -> Controller {
    Controller::new("persistentvolumeclaim-protection-controller", claim_keys, decide_claim)
        .watching(&[Kind::PersistentVolumeClaim])
        .indexing(&PODS_BY_CLAIM)
}

pub(super) fn of_volumes() -> Controller {
    Controller::new("persistentvolume-protection-controller", volume_keys, decide_volume)
        .watching(&[Kind::PersistentVolume])
}

pub(super) fn of_classes() -> Controller {
    Controller::new("volumeattributesclass-protection-controller", class_keys, decide_class)
        .watching(&[Kind::VolumeAttributesClass])
        .indexing(&CLAIMS_BY_CLASS)
        .indexing(&VOLUMES_BY_CLASS)
}

fn claim_keys(_: &World, change: &Change, out: &mut Keys) {
    match change.either() {
        Some(Object::Pod(pod)) => out.extend(volumes::claims_of(pod).map(|(key, _)| key)),
        claim => out.extend(claim.map(|claim| Key::of(claim.meta()))),
    }
}

fn volume_keys(_: &World, change: &Change, out: &mut Keys) {
    out.extend(change.either().map(|volume| Key::of(volume.meta())));
}

fn class_keys(_: &World, change: &Change, out: &mut Keys) {
    let names = change.sides().flat_map(|object| match object {
        Object::PersistentVolumeClaim(claim) => (CLAIMS_BY_CLASS.entries)(claim),
        Object::PersistentVolume(volume) => (VOLUMES_BY_CLASS.entries)(volume),
        class => Vec::from_iter(class.meta().name.clone()),
    });
    out.extend(names.map(|name| Key::new("", &name)));
}

fn decide_claim(world: &World, key: &Key, _: Timestamp) -> Decision {
    let Some(claim) = world.tables.claims.find(key) else { return Decision::nothing() };
    let is_used = || world.indexed(&PODS_BY_CLAIM, &key.to_string()).any(|pod| holds(pod, claim));
    let mut decision = protect(&**claim, CLAIM_FINALIZER, is_used);
    if claim.is_deleting() && !decision.steps.is_empty() {
        let check = Task::new("require unused", Arc::clone(claim), require_unused);
        decision.steps.insert(0, Action::Run(check).into());
    }
    decision
}

/// Whether a pod keeps a claim. A pod that has shut down lets go of its ephemeral ones, or else its deletion in the
/// foreground would wait for claims that wait for it.
fn holds(pod: &Pod, claim: &PersistentVolumeClaim) -> bool {
    let has_shut_down = pod.metadata.deletion_grace_period_seconds == Some(0);
    pods::node(pod).is_some()
        && volumes_using(pod, claim).any(|volume| volume.ephemeral.is_none() || !has_shut_down)
}

/// Asks the server, because the cache may not have the newest pods.
async fn require_unused(client: Client, claim: Arc<PersistentVolumeClaim>) -> Result<(), Failure> {
    let pods: Vec<Pod> = rest::list(&client, &Pod::resource().path(claim.namespace())).await?;
    match pods.iter().find(|pod| holds(pod, &claim)) {
        Some(pod) => Err(Failure::conflict(format!("pod {} uses the claim", pod.name()))),
        None => Ok(()),
    }
}

fn decide_volume(world: &World, key: &Key, _: Timestamp) -> Decision {
    let Some(volume) = world.tables.volumes.find(key) else { return Decision::nothing() };
    protect(&**volume, VOLUME_FINALIZER, || volumes::volume_phase(volume) == "Bound")
}

fn decide_class(world: &World, key: &Key, _: Timestamp) -> Decision {
    let Some(class) = world.tables.attribute_classes.find(key) else { return Decision::nothing() };
    let users =
        world.count(&CLAIMS_BY_CLASS, &key.name) + world.count(&VOLUMES_BY_CLASS, &key.name);
    protect(&**class, CLASS_FINALIZER, || users > 0)
}

/// Adds a missing finalizer, and removes it from an unused object that is being deleted.
fn protect<K: Watched>(object: &K, finalizer: &str, is_used: impl FnOnce() -> bool) -> Decision {
    let mut finalizers = object.metadata().finalizers.clone().unwrap_or_default();
    match (object.is_deleting(), finalizers.iter().any(|known| known == finalizer)) {
        (true, true) if !is_used() => finalizers.retain(|known| known != finalizer),
        (false, false) => finalizers.push(finalizer.to_owned()),
        _ => return Decision::nothing(),
    }
    let mut body = action::value(object);
    body["metadata"]["finalizers"] = finalizers.into();
    Decision::one(Action::Replace { target: Target::of(object), part: Part::Whole, body })
}
