//! The schemas of custom resources, as their definitions have them, with what every object has.

use kstore_kinds::Kind;
use kstore_objects::object::Object;
use serde_json::{Value, json};

/// What stands beside the fields of every object: references to its metadata, to those of lists, and what is said of
/// kind and version.
pub(super) struct Common {
    pub(super) metadata: Value,
    pub(super) list_metadata: Value,
    pub(super) api_version: Value,
    pub(super) kind: Value,
}

/// The name of a kind among all schemas: `com.example.v1.Widget`.
pub(super) fn model_name(kind: &Kind, name: &str) -> String {
    let mut parts: Vec<&str> = kind.group.split('.').collect();
    parts.reverse();
    format!("{}.{}.{name}", parts.join("."), kind.version)
}

fn kinds(kind: &Kind, name: &str) -> Value {
    json!([{"group": kind.group, "kind": name, "version": kind.version}])
}

/// The schema of the objects of a kind.
pub(super) fn object(kind: &Kind, common: &Common) -> Value {
    let schema = kind.custom().map(|it| it.definition.schema_json(&kind.api_version()));
    let mut schema = schema.unwrap_or_else(|| json!({}));
    unfold(&mut schema, common);
    if let Some(members) = schema.as_object_mut() {
        members.entry("type").or_insert_with(|| "object".into());
        add_common(members, common);
        members.insert("x-kubernetes-group-version-kind".to_owned(), kinds(kind, &kind.kind));
        if !kind.selectable.is_empty() {
            let fields: Vec<Value> =
                kind.selectable.iter().map(|name| json!({"fieldPath": name})).collect();
            members.insert("x-kubernetes-selectable-fields".to_owned(), fields.into());
        }
    }
    schema
}

fn add_common(members: &mut Object, common: &Common) {
    let properties = members.entry("properties").or_insert_with(|| json!({}));
    properties["apiVersion"] = common.api_version.clone();
    properties["kind"] = common.kind.clone();
    properties["metadata"] = common.metadata.clone();
    properties.sort_all_objects();
}

/// Writes out what extensions say shortly.
fn unfold(schema: &mut Value, common: &Common) {
    let Some(members) = schema.as_object_mut() else { return };
    for (name, value) in members.iter_mut() {
        match (name.as_str(), value) {
            ("properties", Value::Object(all)) => {
                all.values_mut().for_each(|one| unfold(one, common));
            }
            ("items" | "additionalProperties", one) => unfold(one, common),
            _ => {}
        }
    }
    if members.get("x-kubernetes-int-or-string") == Some(&true.into()) {
        members.entry("anyOf").or_insert_with(|| json!([{"type": "integer"}, {"type": "string"}]));
    }
    if members.get("x-kubernetes-embedded-resource") == Some(&true.into()) {
        add_common(members, common);
    }
}

/// The schema of a list of them.
pub(super) fn list(kind: &Kind, item: Value, common: &Common) -> Value {
    let see = "https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md";
    json!({
        "description": format!("{} is a list of {}", kind.list_kind, kind.kind),
        "type": "object",
        "required": ["items"],
        "properties": {
            "apiVersion": common.api_version,
            "items": {
                "description": format!("List of {}. More info: {see}", kind.resource),
                "type": "array",
                "items": item,
            },
            "kind": common.kind,
            "metadata": common.list_metadata,
        },
        "x-kubernetes-group-version-kind": kinds(kind, &kind.list_kind),
    })
}
