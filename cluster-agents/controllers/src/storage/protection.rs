//! Keeps storage from going while it is used: claims of pods, bound volumes, and classes that these name.
//!
//! The server gives each of them a finalizer when it is created. Whoever deletes one that is used sees it wait;
//! the finalizer goes with the last user.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use kstore_agent_machinery::Controller;
use kstore_agent_machinery::action::{Action, Decision, Part, PatchKind, Target, Task};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::rest::{self, Failure};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::core::{PersistentVolume, PersistentVolumeClaim, Pod};
use serde_json::{Value, json};

const OF_CLAIMS: &str = "kubernetes.io/pvc-protection";
const OF_VOLUMES: &str = "kubernetes.io/pv-protection";
const OF_CLASSES: &str = "kubernetes.io/vac-protection";

pub(crate) fn of_claims() -> Controller {
    Controller::new("pvcprotection", claim_keys, decide_claim)
        .watching(&[Kind::PersistentVolumeClaim, Kind::Pod])
}

pub(crate) fn of_volumes() -> Controller {
    Controller::new("pvprotection", volume_keys, decide_volume)
        .watching(&[Kind::PersistentVolume, Kind::PersistentVolumeClaim])
}

pub(crate) fn of_classes() -> Controller {
    Controller::new("vacprotection", class_keys, decide_class).watching(&[
        Kind::VolumeAttributesClass,
        Kind::PersistentVolume,
        Kind::PersistentVolumeClaim,
    ])
}

fn claim_keys(world: &World, change: &Change, out: &mut BTreeSet<Key>) {
    match change {
        Change::Object { new: Some(Object::PersistentVolumeClaim(claim)), .. } => {
            out.insert(claim.key());
        }
        // It may have been the last that used one of those that are to go.
        Change::Object { old: Some(Object::Pod(pod)), new } if new.as_ref().is_none_or(ends) => {
            let claims = world.tables.claims.within(pod.namespace());
            out.extend(claims.filter(|claim| claim.is_deleting()).map(|claim| claim.key()));
        }
        _ => {}
    }
}

/// Whether a pod has given back the volumes that live as long as it.
fn ends(pod: &Object) -> bool {
    pod.meta().deletion_grace_period_seconds == Some(0)
}

fn volume_keys(world: &World, change: &Change, out: &mut BTreeSet<Key>) {
    match change {
        Change::Object { new: Some(Object::PersistentVolume(volume)), .. } => {
            out.insert(volume.key());
        }
        Change::Object { old: Some(Object::PersistentVolumeClaim(_)), new: None } => {
            let volumes = world.tables.volumes.all();
            out.extend(volumes.filter(|volume| volume.is_deleting()).map(|volume| volume.key()));
        }
        _ => {}
    }
}

fn class_keys(world: &World, change: &Change, out: &mut BTreeSet<Key>) {
    match change {
        Change::Object { new: Some(Object::VolumeAttributesClass(class)), .. } => {
            out.insert(class.key());
        }
        Change::Object {
            old: Some(Object::PersistentVolume(_) | Object::PersistentVolumeClaim(_)),
            ..
        } => {
            let classes = world.tables.attribute_classes.all();
            out.extend(classes.filter(|class| class.is_deleting()).map(|class| class.key()));
        }
        _ => {}
    }
}

fn decide_claim(world: &World, key: &Key, _: Timestamp) -> Decision {
    let Some(claim) = world.tables.claims.find(key) else { return Decision::nothing() };
    let is_used = || world.tables.pods.within(&key.namespace).any(|pod| uses(pod, claim));
    let mut decision = decide(&**claim, OF_CLAIMS, is_used, patch);
    if claim.is_deleting() && !decision.steps.is_empty() {
        decision.steps.insert(
            0,
            Action::Run(Task::new("require unused", Arc::clone(claim), require_unused)).into(),
        );
    }
    decision
}

/// Fails if the server knows a pod that uses the claim: the watch may not have told of it yet.
async fn require_unused(client: Client, claim: Arc<PersistentVolumeClaim>) -> Result<(), Failure> {
    let pods: Vec<Pod> = rest::list(&client, &Pod::resource().path(claim.namespace())).await?;
    if pods.iter().any(|pod| uses(pod, &claim)) {
        return Err(Failure::conflict("a pod uses the claim"));
    }
    Ok(())
}

/// Whether a pod uses a claim. One without a node does not: no kubelet starts a pod whose claim is being deleted.
fn uses(pod: &Pod, claim: &PersistentVolumeClaim) -> bool {
    let is_shut_down = pod.metadata.deletion_grace_period_seconds == Some(0);
    let mut volumes = pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten());
    pods::node(pod).is_some()
        && volumes.any(|volume| match &volume.persistent_volume_claim {
            Some(source) => source.claim_name == claim.name(),
            None => {
                volume.ephemeral.is_some()
                    && !is_shut_down
                    && claim.is_controlled_by(pod.uid())
                    && claim.name() == format!("{}-{}", pod.name(), volume.name)
            }
        })
}

fn decide_volume(world: &World, key: &Key, _: Timestamp) -> Decision {
    let Some(volume) = world.tables.volumes.find(key) else { return Decision::nothing() };
    decide(&**volume, OF_VOLUMES, || is_bound(world, volume), patch)
}

/// Whether a claim has a volume. That it is said to be bound is not enough: nobody may be there to say otherwise
/// when the claim has gone.
fn is_bound(world: &World, volume: &PersistentVolume) -> bool {
    let phase = volume.status.as_ref().and_then(|status| status.phase.as_deref());
    let claim = volume.spec.as_ref().and_then(|spec| spec.claim_ref.as_ref());
    let claim = claim.and_then(|claim| {
        let (namespace, name) = (claim.namespace.as_deref()?, claim.name.as_deref()?);
        let found = world.tables.claims.named(namespace, name)?;
        Some(claim.uid.as_deref().is_none_or(|uid| uid == found.uid()))
    });
    phase == Some("Bound") && claim == Some(true)
}

fn decide_class(world: &World, key: &Key, _: Timestamp) -> Decision {
    let Some(class) = world.tables.attribute_classes.find(key) else { return Decision::nothing() };
    let is_used = || {
        world.tables.volumes.all().any(|volume| names_class(volume, &key.name))
            || world.tables.claims.all().any(|claim| asks_for_class(claim, &key.name))
    };
    decide(&**class, OF_CLASSES, is_used, patch)
}

fn names_class(volume: &PersistentVolume, class: &str) -> bool {
    let spec = volume.spec.as_ref();
    spec.and_then(|spec| spec.volume_attributes_class_name.as_deref()) == Some(class)
}

fn asks_for_class(claim: &PersistentVolumeClaim, class: &str) -> bool {
    let status = claim.status.as_ref();
    let next = status.and_then(|status| status.modify_volume_status.as_ref());
    [
        claim.spec.as_ref().and_then(|spec| spec.volume_attributes_class_name.as_deref()),
        status.and_then(|status| status.current_volume_attributes_class_name.as_deref()),
        next.and_then(|next| next.target_volume_attributes_class_name.as_deref()),
    ]
    .contains(&Some(class))
}

/// Takes a finalizer away from what is to go and is not used, and gives it to what has none.
fn decide<K: Watched>(
    object: &K,
    finalizer: &str,
    is_used: impl FnOnce() -> bool,
    let_go: impl FnOnce(Target, Value) -> Action,
) -> Decision {
    let mut finalizers = object.metadata().finalizers.clone().unwrap_or_default();
    let has = finalizers.iter().any(|known| known == finalizer);
    let body = |finalizers: Vec<String>| {
        json!({"metadata": {
            "uid": object.uid(),
            "resourceVersion": object.metadata().resource_version,
            "finalizers": finalizers,
        }})
    };
    if object.is_deleting() && has && !is_used() {
        finalizers.retain(|known| known != finalizer);
        return Decision::one(let_go(Target::of(object), body(finalizers)));
    }
    if !object.is_deleting() && !has {
        finalizers.push(finalizer.to_owned());
        return Decision::one(patch(Target::of(object), body(finalizers)));
    }
    Decision::nothing()
}

fn patch(target: Target, body: Value) -> Action {
    Action::Patch { target, part: Part::Whole, kind: PatchKind::Merge, body }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kstore_agent_testing::Server;

    fn object(kind: &str, name: &str, finalizer: &str) -> Value {
        json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "finalizers": [finalizer]}})
    }

    fn delete(server: &mut Server, kind: &str, name: &str) {
        let now = server.now.to_string();
        server.patch(kind, name, &json!({"metadata": {"deletionTimestamp": now}}));
        server.settle(&mut [of_claims(), of_volumes(), of_classes()]);
    }

    #[test]
    fn a_claim_goes_with_the_last_pod_that_uses_it() {
        let mut server = Server::with([object("PersistentVolumeClaim", "data", OF_CLAIMS)]);
        for (name, node) in [("runs", "n"), ("waits", "")] {
            let volumes = json!([{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]);
            server.put(json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name},
                "spec": {"nodeName": node, "containers": [], "volumes": volumes}}));
        }
        delete(&mut server, "PersistentVolumeClaim", "data");
        assert!(server.find("PersistentVolumeClaim", "data").is_some());
        server.remove("Pod", "runs");
        server.settle(&mut [of_claims(), of_volumes(), of_classes()]);
        assert!(server.find("PersistentVolumeClaim", "data").is_none());
    }

    #[test]
    fn a_volume_stays_as_long_as_a_claim_has_it() {
        for (phase, claim, stays) in
            [("Bound", "data", true), ("Released", "data", false), ("Bound", "gone", false)]
        {
            let mut volume = object("PersistentVolume", "v", OF_VOLUMES);
            volume["status"] = json!({"phase": phase});
            volume["spec"] = json!({"claimRef": {"namespace": "default", "name": claim}});
            let claims = object("PersistentVolumeClaim", "data", OF_CLAIMS);
            let mut server = Server::with([volume, claims]);
            delete(&mut server, "PersistentVolume", "v");
            assert_eq!(server.find("PersistentVolume", "v").is_some(), stays, "{phase} {claim}");
        }
    }

    #[test]
    fn a_class_goes_when_no_claim_names_it() {
        let class = object("VolumeAttributesClass", "gold", OF_CLASSES);
        let mut claim = object("PersistentVolumeClaim", "data", OF_CLAIMS);
        claim["spec"] = json!({"volumeAttributesClassName": "gold"});
        let mut server = Server::with([class, claim]);
        delete(&mut server, "VolumeAttributesClass", "gold");
        assert!(server.find("VolumeAttributesClass", "gold").is_some());
        delete(&mut server, "PersistentVolumeClaim", "data");
        assert!(server.find("VolumeAttributesClass", "gold").is_none());
    }

    #[test]
    fn what_was_made_without_protection_gets_it() {
        let mut server = Server::with([object("PersistentVolumeClaim", "old", "example.com/own")]);
        server.settle(&mut [of_claims(), of_volumes(), of_classes()]);
        let claim = server.find("PersistentVolumeClaim", "old").unwrap();
        assert_eq!(claim["metadata"]["finalizers"], json!(["example.com/own", OF_CLAIMS]));
    }
}
