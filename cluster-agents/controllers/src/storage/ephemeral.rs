//! Creates the claims of generic ephemeral volumes. The garbage collector deletes them with their pod.

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, ERROR, Note};
use kstore_agent_machinery::objects::volumes::{self, PODS_BY_CLAIM};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched as _, controller_reference};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::core::{PersistentVolumeClaim, Pod, Volume};
use kstore_kubernetes_types::meta::ObjectMeta;

pub(super) fn controller() -> Controller {
    Controller::new("ephemeral-volume-controller", keys, decide)
        .watching(&[Kind::PersistentVolumeClaim])
        .indexing(&PODS_BY_CLAIM)
}

fn keys(world: &World, change: &Change, out: &mut Keys) {
    match change {
        Change::Object { old: None, new: Some(Object::Pod(pod)) } => {
            let has_any = volumes::of_pod(pod).iter().any(|volume| volume.ephemeral.is_some());
            out.extend(has_any.then(|| pod.key()));
        }
        Change::Object { old: Some(Object::PersistentVolumeClaim(claim)), new: None } => {
            out.extend(
                world.indexed(&PODS_BY_CLAIM, &claim.key().to_string()).map(|pod| pod.key()),
            );
        }
        _ => {}
    }
}

fn decide(world: &World, key: &Key, _: Timestamp) -> Decision {
    let Some(pod) = world.tables.pods.find(key).filter(|pod| !pod.is_deleting()) else {
        return Decision::nothing();
    };
    Decision::all(
        volumes::claims_of(pod)
            .filter_map(|(key, volume)| provide(world, pod, volume, key))
            .collect(),
    )
}

fn provide(world: &World, pod: &Pod, volume: &Volume, key: Key) -> Option<Action> {
    let template = volume.ephemeral.as_ref()?.volume_claim_template.clone()?;
    let warning = |why: String| {
        let message = format!("ephemeral volume {}: {why}", volume.name);
        Note::warning(pod, "ephemeral_volume", "FailedBinding", message)
    };
    if let Some(claim) = world.tables.claims.find(&key) {
        return volumes::check_owner(pod, volume, claim).err().map(|why| warning(why).into());
    }
    let failure = warning(format!("create PVC {}: {ERROR}", key.name));
    let ObjectMeta { labels, annotations, .. } = template.metadata.unwrap_or_default();
    let metadata = ObjectMeta {
        name: Some(key.name),
        namespace: Some(key.namespace),
        labels,
        annotations,
        owner_references: Some(vec![controller_reference(pod)]),
        ..ObjectMeta::default()
    };
    let claim = PersistentVolumeClaim { metadata, spec: Some(template.spec), ..Default::default() };
    Some(Action::create(&claim).on_failure(failure))
}
