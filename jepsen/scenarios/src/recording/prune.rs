//! Takes out of an object what says nothing about controllers and the scheduler.

use serde_json::{Map, Value, json};

use crate::path::{items_of, text_of};

/// Fields that are left out wherever they stand.
const NOISE: [&str; 11] = [
    "creationTimestamp",
    "managedFields",
    "resourceVersion",
    "lastHeartbeatTime",
    "lastProbeTime",
    "lastTransitionTime",
    "lastUpdateTime",
    "terminationMessagePath",
    "terminationMessagePolicy",
    "imagePullPolicy",
    // Whether upstream sets it depends on which changes one sync has seen.
    "endpoints.kubernetes.io/last-change-trigger-time",
];

pub(super) fn prune(kind: &str, object: &mut Value) {
    let generation = object["metadata"]["generation"].take();
    remove(object, &["apiVersion", "kind"]);
    remove(&mut object["metadata"], &["name", "generateName", "namespace", "uid"]);
    let owners = &mut object["metadata"]["ownerReferences"];
    *owners = items_of(owners).iter().map(owner).collect();
    match kind {
        "Pod" => {
            // Admission copies it from the node.
            remove(&mut object["metadata"]["labels"], &["topology.kubernetes.io/zone"]);
            pod_status(&mut object["status"]);
        }
        "Node" => node(object),
        // It may be the scenario's namespace in base64.
        "Secret" if object["data"]["namespace"].is_string() => {
            object["data"]["namespace"] = "<namespace>".into();
        }
        _ => {}
    }
    walk(object, &generation);
}

fn remove(object: &mut Value, names: &[&str]) {
    retain(object, &|name| !names.contains(&name));
}

fn retain(object: &mut Value, wanted: &dyn Fn(&str) -> bool) {
    if let Value::Object(fields) = object {
        fields.retain(|name, _| wanted(name));
    }
}

fn owner(reference: &Value) -> String {
    let names = ["apiVersion", "kind", "name"].map(|field| text_of(&reference[field]));
    let flags = [("controller", " controller"), ("blockOwnerDeletion", " blocking")];
    let flags = flags.map(|(field, word)| if reference[field] == true { word } else { "" });
    names.join("/") + &flags.concat()
}

fn pod_status(status: &mut Value) {
    retain(status, &|name| {
        matches!(name, "phase" | "reason" | "conditions" | "nominatedNodeName")
            || name.contains("ClaimStatus")
    });
    let Value::Array(conditions) = &mut status["conditions"] else { return };
    conditions.retain_mut(|condition| {
        remove(condition, &["observedGeneration"]);
        if condition["type"] == "Ready" {
            remove(condition, &["reason", "message"]);
        }
        match text_of(&condition["type"]) {
            "Initialized" | "ContainersReady" | "PodReadyToStartContainers" => false,
            "PodScheduled" => condition["status"] != "True",
            _ => true,
        }
    });
}

fn node(node: &mut Value) {
    for field in ["labels", "annotations"] {
        let own = ["kstore.io/hollow", "volumes.kubernetes.io/controller-managed-attach-detach"];
        remove(&mut node["metadata"][field], &own);
    }
    retain(&mut node["status"], &|name| matches!(name, "conditions" | "volumesAttached"));
    if let Value::Array(conditions) = &mut node["status"]["conditions"] {
        conditions.retain(|condition| !text_of(&condition["reason"]).starts_with("Kubelet"));
    }
}

fn walk(value: &mut Value, generation: &Value) {
    match value {
        Value::Array(items) => {
            items.retain(|item| !is_from_admission(item));
            items.iter_mut().for_each(|item| walk(item, generation));
        }
        Value::Object(fields) => fields.retain(|name, field| {
            walk(field, generation);
            match name.as_str() {
                // The number depends on how many writes an agent needed.
                "observedGeneration" => {
                    *field = json!(if field == generation { "current" } else { "stale" });
                }
                "nodePort" | "healthCheckNodePort" => *field = json!("<port>"),
                "conditions" if field.is_array() => *field = by_type(items_of(field)),
                _ => {}
            }
            !NOISE.contains(&name.as_str()) && !is_empty(field) && !is_pod_default(name, field)
        }),
        _ => {}
    }
}

fn by_type(conditions: &[Value]) -> Value {
    let entries = conditions.iter().map(|condition| {
        let mut rest = condition.clone();
        remove(&mut rest, &["type"]);
        let is_bare = rest.as_object().is_some_and(|fields| fields.len() == 1);
        (text_of(&condition["type"]), if is_bare { rest["status"].take() } else { rest })
    });
    entries.collect()
}

fn is_empty(value: &Value) -> bool {
    value.is_null()
        || value.as_object().is_some_and(Map::is_empty)
        || value.as_array().is_some_and(Vec::is_empty)
}

/// The token volume, its mounts and the two tolerations that every pod is given.
fn is_from_admission(item: &Value) -> bool {
    text_of(&item["name"]).starts_with("kube-api-access-") || item["tolerationSeconds"] == 300
}

fn is_pod_default(name: &str, value: &Value) -> bool {
    match name {
        "containers" => *value == json!([{"name": "main", "image": "app"}]),
        "dnsPolicy" => value == "ClusterFirst",
        "enableServiceLinks" => value == true,
        "preemptionPolicy" => value == "PreemptLowerPriority",
        "priority" => value == 0,
        "restartPolicy" => value == "Always",
        "schedulerName" => value == "default-scheduler",
        "serviceAccount" | "serviceAccountName" => value == "default",
        "terminationGracePeriodSeconds" => value == 30,
        _ => false,
    }
}
