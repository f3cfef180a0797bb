//! How a controller comes to own objects: it makes pods from its template, adopts orphans that it selects, and releases
//! what it no longer selects.

use std::sync::Arc;

use kstore_kubernetes_types::core::{Pod, PodTemplateSpec};
use kstore_kubernetes_types::meta::ObjectMeta;
use kstore_kubernetes_types::{Field, json};

use crate::action::{Action, ERROR, NAME_OF_CREATED, Note, Step, owners_patch};
use crate::world::Table;
use crate::world::kinds::{Watched, controller_reference};

/// The longest name from which a pod's name can still be generated.
const PREFIX_MOST: usize = 247;

/// The JSON text of the pods that one decision creates. As trees they take tens of times as much memory.
const CREATED_BYTES_MOST: usize = 1 << 20;

/// How many of the `wanted` copies of a template one decision may create; the next one goes on.
pub fn copies_at_once(template: &dyn Field, wanted: usize) -> usize {
    if wanted <= 1 {
        return wanted;
    }
    (CREATED_BYTES_MOST / json::text(template).len().max(1)).clamp(1, wanted)
}

/// The objects that an owner has or might adopt.
pub fn candidates<'a, O: Watched, K: Watched>(
    owner: &'a O,
    table: &'a Table<K>,
) -> impl Iterator<Item = &'a Arc<K>> {
    table.owned_by(owner).chain(table.orphans(owner.namespace()))
}

/// The steps that adopt and release; none if the owner has exactly the candidates that it selects.
pub fn claim<'a, O: Watched, K: Watched>(
    owner: &O,
    candidates: impl Iterator<Item = &'a Arc<K>>,
    selects: impl Fn(&K) -> bool,
) -> Vec<Step> {
    let mut patches = Vec::new();
    for object in candidates.filter(|_| !owner.is_deleting()) {
        let adopts = object.controller().is_none() && !object.is_deleting() && selects(object);
        if adopts || object.is_controlled_by(owner.uid()) && !selects(object) {
            let mut owners = object.metadata().owner_references.clone().unwrap_or_default();
            owners.retain(|other| other.uid != owner.uid());
            owners.extend(adopts.then(|| controller_reference(owner)));
            patches.push(owners_patch(&**object, &owners));
        }
    }
    if patches.is_empty() {
        return Vec::new();
    }
    // An owner whose deletion is not known here yet would take back what has just been orphaned.
    vec![Action::require_alive(owner).into(), Step::Each(patches)]
}

/// A pod of an owner, whose name the server will generate.
pub fn pod_from_template<O: Watched>(owner: &O, template: &PodTemplateSpec) -> Pod {
    let meta = template.metadata.clone().unwrap_or_default();
    let name = owner.name();
    let prefix = if name.len() <= PREFIX_MOST { format!("{name}-") } else { name.to_owned() };
    let metadata = ObjectMeta {
        generate_name: Some(prefix),
        namespace: owner.metadata().namespace.clone(),
        labels: meta.labels,
        annotations: meta.annotations,
        finalizers: meta.finalizers,
        owner_references: Some(vec![controller_reference(owner)]),
        ..ObjectMeta::default()
    };
    Pod { metadata, spec: template.spec.clone(), ..Pod::default() }
}

/// Creates a pod, with the usual events about its owner.
pub fn create_pod<O: Watched>(owner: &O, source: &str, pod: &Pod) -> Action {
    Action::create(pod)
        .on_success(Note::normal(
            owner,
            source,
            "SuccessfulCreate",
            format!("Created pod: {NAME_OF_CREATED}"),
        ))
        .on_failure(Note::warning(
            owner,
            source,
            "FailedCreate",
            format!("Error creating: {ERROR}"),
        ))
}

/// Deletes a pod, with the usual events about its owner.
pub fn delete_pod<O: Watched>(owner: &O, source: &str, pod: &Pod) -> Action {
    Action::delete(pod)
        .on_success(Note::normal(
            owner,
            source,
            "SuccessfulDelete",
            format!("Deleted pod: {}", pod.name()),
        ))
        .on_failure(Note::warning(
            owner,
            source,
            "FailedDelete",
            format!("Error deleting: {ERROR}"),
        ))
}
