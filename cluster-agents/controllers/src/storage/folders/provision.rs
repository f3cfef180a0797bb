//! Creates the volume of a claim for which the scheduler has selected a node.

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, ERROR, Note, Part, reference};
use kstore_agent_machinery::objects::quantity;
use kstore_agent_machinery::objects::volumes::{self, SELECTED_NODE, Terms};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched as _};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::core::{Node, PersistentVolume, PersistentVolumeClaim};
use kstore_kubernetes_types::storage::StorageClass;
use kstore_kubernetes_types::storage::folders::{DRIVER, NODE_ATTRIBUTE};
use serde_json::json;

use super::FINALIZER;

const HOSTNAME: &str = "kubernetes.io/hostname";

pub(crate) fn provisioner() -> Controller {
    let kinds =
        [Kind::PersistentVolumeClaim, Kind::PersistentVolume, Kind::StorageClass, Kind::Node];
    Controller::new("folder-provisioner", keys, decide).watching(&kinds)
}

/// The binder has found no volume for it, and has handed it over.
fn is_waiting(claim: &PersistentVolumeClaim) -> bool {
    claim.annotation("volume.kubernetes.io/storage-provisioner") == Some(DRIVER)
        && volumes::volume_name(claim).is_none()
        && !claim.is_deleting()
}

fn keys(world: &World, change: &Change, out: &mut Keys) {
    match change.either() {
        Some(Object::PersistentVolumeClaim(claim)) => {
            out.extend(is_waiting(claim).then(|| claim.key()))
        }
        Some(Object::StorageClass(class)) if class.provisioner == DRIVER => {
            out.extend(
                world
                    .tables
                    .claims
                    .all()
                    .filter(|claim| is_waiting(claim))
                    .map(|claim| claim.key()),
            );
        }
        _ => {}
    }
}

fn decide(world: &World, key: &Key, _: Timestamp) -> Decision {
    Decision::all(provision(world, key).unwrap_or_default())
}

fn provision(world: &World, key: &Key) -> Option<Vec<Action>> {
    let claim: &PersistentVolumeClaim =
        world.tables.claims.find(key).filter(|claim| is_waiting(claim))?;
    let class = world.tables.storage_classes.named("", Terms::of_claim(claim).class)?;
    let name = format!("pvc-{}", claim.uid());
    if class.provisioner != DRIVER || world.tables.volumes.named("", &name).is_some() {
        return None;
    }
    let failure = |why| {
        let message =
            format!("failed to provision volume with StorageClass {:?}: {why}", class.name());
        Note::warning(claim, DRIVER, "ProvisioningFailed", message)
    };
    if let Some(why) = obstacle(claim) {
        return Some(vec![failure(why).into()]);
    }
    let selected = Key::new("", claim.annotation(SELECTED_NODE)?);
    let Some(node) = world.tables.nodes.find(&selected) else {
        let select_again = json!({"metadata": {"annotations": {SELECTED_NODE: null}}});
        return Some(vec![
            Action::require_gone(Kind::Node, &selected, None),
            Action::patch(claim, Part::Whole, select_again),
        ]);
    };
    let success = Note::normal(
        claim,
        DRIVER,
        "ProvisioningSucceeded",
        format!("Successfully provisioned volume {name}"),
    );
    Some(vec![create(&name, claim, class, node).on_success(success).on_failure(failure(ERROR))])
}

fn obstacle(claim: &PersistentVolumeClaim) -> Option<&'static str> {
    let (spec, terms) = (claim.spec.as_ref()?, Terms::of_claim(claim));
    let obstacles = [
        (
            claim.annotation(SELECTED_NODE).is_none(),
            "volumeBindingMode must be WaitForFirstConsumer",
        ),
        (terms.is_block, "a folder is no block device"),
        (
            terms.has_mode("ReadWriteMany") || terms.has_mode("ReadOnlyMany"),
            "a folder can be used on one node only",
        ),
        (spec.selector.is_some(), "claim.Spec.Selector is not supported"),
        (spec.rest.mention("\"dataSource"), "data sources are not supported"),
        (!terms.attributes_class.is_empty(), "volume attributes classes are not supported"),
    ];
    obstacles.into_iter().find_map(|(applies, why)| applies.then_some(why))
}

fn create(name: &str, claim: &PersistentVolumeClaim, class: &StorageClass, node: &Node) -> Action {
    let (terms, settings) = (Terms::of_claim(claim), class.rest.value());
    let on_node = json!({"key": HOSTNAME, "operator": "In", "values": [node.label(HOSTNAME).unwrap_or(node.name())]});
    let body = json!({
        "apiVersion": "v1", "kind": "PersistentVolume",
        "metadata": {
            "name": name,
            "annotations": {"pv.kubernetes.io/provisioned-by": DRIVER},
            "finalizers": [FINALIZER],
        },
        "spec": {
            "capacity": {"storage": quantity::print("storage", terms.size)},
            "accessModes": terms.access_modes,
            "claimRef": reference(claim),
            "storageClassName": class.name(),
            "persistentVolumeReclaimPolicy": settings["reclaimPolicy"],
            "mountOptions": settings["mountOptions"],
            "csi": {
                "driver": DRIVER,
                "volumeHandle": name,
                "volumeAttributes": {NODE_ATTRIBUTE: node.name()},
            },
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_node]}]}},
        },
    });
    Action::Create { resource: PersistentVolume::resource(), namespace: String::new(), body }
}
