//! Pods: the row, and what is particular about creating and changing one.

mod app_armor;
mod columns;
pub(super) mod defaults;
mod parts;
pub(super) mod validation;

use kstore_objects::field::Path;
use kstore_objects::object::{self, Object};
use kstore_objects::pod_resources;
use kstore_objects::schema::conversion::Kinded;
use serde_json::Value;

use super::fields::tree::{each, existing, fill, have};
use super::fields::{names, resource_list};
use super::{ALL_VERBS, Of, PLAIN, Row, STATUS, Scope, Subresource, Verb, with_old_status};

use defaults::{default_spec, requests_from_limits, requests_of_whole};

/// The old path by which a scheduler says on which node a pod runs. Nothing is kept there.
pub(super) const BINDINGS: Row = Row {
    kind: "Binding",
    resource: "bindings",
    singular: "binding",
    verbs: &[Verb::Create],
    ..PLAIN
};

pub(super) const PODS: Row = Row {
    kind: "Pod",
    resource: "pods",
    returns_deleted: true,
    singular: "pod",
    short_names: &["po"],
    categories: &["all"],
    scope: Scope::Namespaced,
    verbs: ALL_VERBS,
    subresources: &[
        Subresource::stream("attach", "PodAttachOptions"),
        Subresource {
            name: "binding",
            of: Of::Other(Kinded { group: "", version: "v1", kind: "Binding" }),
            verbs: &[Verb::Create],
        },
        Subresource {
            name: "eviction",
            of: Of::Other(Kinded { group: "policy", version: "v1", kind: "Eviction" }),
            verbs: &[Verb::Create],
        },
        Subresource { name: parts::DEBUGGING, ..STATUS },
        Subresource::stream("exec", "PodExecOptions"),
        Subresource { name: "log", of: Of::Own, verbs: &[Verb::Get] },
        Subresource::stream("portforward", "PodPortForwardOptions"),
        Subresource::proxy("PodProxyOptions"),
        Subresource { name: parts::RESIZE, ..STATUS },
        STATUS,
    ],
    stored_under: "pods",
    columns: columns::COLUMNS,
    cells: columns::cells,
    cells_from: columns::CELLS_FROM,
    row_conditions: columns::row_conditions,
    selectable: &[
        "spec.host",
        "spec.nodeName",
        "spec.restartPolicy",
        "spec.schedulerName",
        "spec.serviceAccountName",
        "spec.hostNetwork",
        "status.phase",
        "status.podIP",
        "status.podIPs",
        "status.nominatedNodeName",
    ],
    selected,
    selected_from: &["spec.nodeName", "status.podIP", "status.podIPs"],
    // As upstream's: each kubelet watches the pods of its node.
    indexed: Some("spec.nodeName"),
    default,
    prepare_create,
    prepare_update: with_old_status,
    prepare_status_update,
    validate: validation::validate,
    warnings: |pod, old| match old {
        // Nobody changes pods by hand.
        Some(_) => Vec::new(),
        None => {
            let mut warnings = name_warning(pod, "the Pod's hostname");
            warnings.extend(validation::warnings(pod, &Path::default()));
            warnings
        }
    },
    validate_create: validation::validate_create,
    validate_update: validation::validate_update,
    validate_status_update: validation::validate_status_update,
    prepare_part: parts::prepare,
    validate_part: parts::validate,
    has_generation: true,
    grace,
    ..PLAIN
};

/// A kubelet ends a pod that runs on its node.
fn grace(pod: &Object) -> Option<i64> {
    let is_over = matches!(object::text(pod, &["status", "phase"]), "Succeeded" | "Failed");
    if is_over || object::text(pod, &["spec", "nodeName"]).is_empty() {
        return None;
    }
    Some(object::number(pod, &["spec", "terminationGracePeriodSeconds"]).unwrap_or(0))
}

fn selected(pod: &Object, field: &str) -> String {
    match field {
        "spec.hostNetwork" => object::flag(pod, &["spec", "hostNetwork"]).to_string(),
        "status.podIP" => columns::first_ip(pod).to_owned(),
        // Upstream knows the field and gives it no value.
        "status.podIPs" => String::new(),
        "spec.host" => super::text_at(pod, "spec.nodeName"),
        _ => super::text_at(pod, field),
    }
}

fn default(pod: &mut Object) {
    let spec = object::map_mut(pod, &["spec"]);
    for list in ["containers", "initContainers"] {
        each(spec, &[list], requests_from_limits);
    }
    object::set_default(spec, &["enableServiceLinks"], true);
    if object::flag(spec, &["hostNetwork"]) {
        for list in ["containers", "initContainers"] {
            each(spec, &[list], |container| each(container, &["ports"], same_port_of_host));
        }
    }
    default_spec(spec);
    // A pod that shall end before it is told to ends at once; templates keep what they say.
    if object::number(spec, &["terminationGracePeriodSeconds"]).is_some_and(|grace| grace < 0) {
        object::set(spec, &["terminationGracePeriodSeconds"], 1);
    }
    requests_of_whole(spec);
    have(pod, "status");
    agree_on_pod_ips(object::map_mut(pod, &["status"]));
    for list in ["initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses"] {
        each(pod, &["status", list], |container| {
            resource_list::normalise_list(container, &["allocatedResources"]);
            resource_list::normalise_list(container, &["resources", "limits"]);
            resource_list::normalise_list(container, &["resources", "requests"]);
        });
    }
}

/// `podIP` is the first of `podIPs`. Where they differ, the older field wins.
fn agree_on_pod_ips(status: &mut Object) {
    let single = object::text(status, &["podIP"]).to_owned();
    let first = object::objects(status, &["podIPs"]).next().map(|it| object::text(it, &["ip"]));
    match first.unwrap_or_default().to_owned() {
        first if first == single => {}
        first if single.is_empty() => object::set(status, &["podIP"], first),
        _ => object::set(status, &["podIPs"], serde_json::json!([{"ip": single}])),
    }
}

/// In the host's network a container's port is the host's.
fn same_port_of_host(port: &mut Object) {
    let of_container = port.get("containerPort").cloned().unwrap_or(Value::Null);
    fill(port, "hostPort", of_container);
}

fn prepare_create(pod: &mut Object) {
    narrow_selectors(pod);
    // Upstream does not keep these unless it is told to.
    each(pod, &["spec", "volumes"], |volume| {
        each(volume, &["projected", "sources"], |source| {
            source.retain(|field, _| !["clusterTrustBundle", "podCertificate"].contains(&&**field));
        });
    });
    let mut status = Object::new();
    status.insert("phase".to_owned(), "Pending".into());
    status.insert("qosClass".to_owned(), pod_resources::quality_of_service(pod).into());
    if !object::list(pod, &["spec", "schedulingGates"]).is_empty() {
        status.insert(
            "conditions".to_owned(),
            serde_json::json!([{
                "type": "PodScheduled",
                "status": "False",
                "reason": "SchedulingGated",
                "message": "Scheduling is blocked due to non-empty scheduling gates",
                "lastProbeTime": null,
                "lastTransitionTime": null,
            }]),
        );
    }
    pod.insert("status".to_owned(), Value::Object(status));
    app_armor::fields_from_annotations(pod);
}

/// Kubelets must not take the class away, nor tell owners and deletion apart from what they are.
fn prepare_status_update(new: &mut Object, old: &Object) {
    let class = object::text(old, &["status", "qosClass"]).to_owned();
    if !class.is_empty() {
        fill(object::map_mut(new, &["status"]), "qosClass", class);
    }
    if let Some(generation) = object::at(old, &["status", "observedGeneration"]).cloned() {
        fill(object::map_mut(new, &["status"]), "observedGeneration", generation);
    }
    match object::at(old, &["metadata", "ownerReferences"]).cloned() {
        Some(owners) => object::set(new, &["metadata", "ownerReferences"], owners),
        None => drop(object::remove(new, &["metadata", "ownerReferences"])),
    }
}

/// Terms that name labels by their keys mean the values that the pod itself has: they become part
/// of the terms' selectors.
fn narrow_selectors(pod: &mut Object) {
    let labels = object::map(pod, &["metadata", "labels"]).cloned().unwrap_or_default();
    let narrow = |term: &mut Object| {
        for (keys, operator) in [("matchLabelKeys", "In"), ("mismatchLabelKeys", "NotIn")] {
            let keys = object::list(term, &[keys]).to_vec();
            let Some(selector) = existing(term, &["labelSelector"]) else { return };
            let mut terms = object::list(selector, &["matchExpressions"]).to_vec();
            for key in keys.iter().filter_map(Value::as_str) {
                if let Some(value) = labels.get(key) {
                    let values = [value];
                    terms.push(
                        serde_json::json!({"key": key, "operator": operator, "values": values}),
                    );
                }
            }
            if !terms.is_empty() {
                object::set(selector, &["matchExpressions"], terms);
            }
        }
    };
    for affinity in ["podAffinity", "podAntiAffinity"] {
        let terms = |when| ["spec", "affinity", affinity, when];
        let preferred = terms("preferredDuringSchedulingIgnoredDuringExecution");
        each(pod, &preferred, |weighted| {
            existing(weighted, &["podAffinityTerm"]).into_iter().for_each(narrow);
        });
        each(pod, &terms("requiredDuringSchedulingIgnoredDuringExecution"), narrow);
    }
    each(pod, &["spec", "topologySpreadConstraints"], narrow);
}

/// Names of host names are labels; other names are cut or refused by whoever uses them.
pub(super) fn name_warning(object: &Object, used_in: &str) -> Vec<String> {
    let faults = names::dns_label(object::name(object));
    if faults.is_empty() {
        return Vec::new();
    }
    let why = format!(
        "metadata.name: this is used in {used_in}, which can result in surprising behavior; a DNS \
         label is recommended: [{}]",
        faults.join(" ")
    );
    vec![why]
}
