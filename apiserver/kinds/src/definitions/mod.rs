//! Definitions of custom resources: which names they have, which versions, and what their objects look like.
//!
//! ```text
//!   definition ─► checked here ─► its names are accepted ─► established ─► served as a kind ([`crate::custom`])
//! ```

mod approval;
mod defaults;
mod rules;
mod schema;
mod spec;
mod structural;

pub use approval::approval;
pub(crate) use rules::{RULES, field_path, old_of, place_of};
pub(crate) use spec::has_condition;

use kstore_objects::object::{self, Object, objects};
use kstore_objects::structural::{Type, is_known_format};
use serde_json::{Value, json};

use super::fields::columns::{CREATED_AT, NAME};
use super::fields::tree::{existing, fill};
use super::{PLAIN, Row, STATUS, Scope, with_old_status};

/// What waits until all objects of a definition are gone.
pub const CLEANUP: &str = "customresourcecleanup.apiextensions.k8s.io";

pub(super) const DEFINITIONS: Row = Row {
    group: "apiextensions.k8s.io",
    kind: "CustomResourceDefinition",
    resource: "customresourcedefinitions",
    singular: "customresourcedefinition",
    short_names: &["crd", "crds"],
    categories: &["api-extensions"],
    scope: Scope::Cluster,
    subresources: &[STATUS],
    stored_under: "apiextensions.k8s.io/customresourcedefinitions",
    columns: &[NAME, CREATED_AT],
    default,
    prepare_create: |new| {
        new.insert("status".to_owned(), json!({"acceptedNames": {"plural": "", "kind": ""}}));
        note_stored_version(new);
    },
    prepare_update: |new, old| {
        with_old_status(new, old);
        note_stored_version(new);
    },
    validate_create: |new, errors| spec::validate(new, None, errors),
    validate_update: |new, old, errors| spec::validate(new, Some(old), errors),
    validate_status_update: |new, _, errors| spec::validate_status(new, errors),
    warnings: warn,
    has_generation: true,
    unconditional_update: false,
    mark_deleted: |definition| {
        let mut finalizers = object::list(definition, &["metadata", "finalizers"]).to_vec();
        if !finalizers.iter().any(|name| name == CLEANUP) {
            finalizers.push(CLEANUP.into());
            object::set(definition, &["metadata", "finalizers"], finalizers);
        }
    },
    // Its objects go first.
    is_held: |definition| !object::is_deleting(definition),
    ..PLAIN
};

fn default(definition: &mut Object) {
    let kind = object::text(definition, &["spec", "names", "kind"]).to_owned();
    if let Some(names) = existing(definition, &["spec", "names"])
        && !kind.is_empty()
    {
        fill(names, "singular", kind.to_lowercase());
        fill(names, "listKind", format!("{kind}List"));
    }
    if let Some(spec) = existing(definition, &["spec"]) {
        object::set_default(spec, &["conversion"], json!({"strategy": "None"}));
    }
    let service = ["spec", "conversion", "webhook", "clientConfig", "service"];
    if let Some(service) = existing(definition, &service) {
        object::set_default(service, &["port"], 443);
    }
}

/// The version in which objects are stored.
pub(crate) fn storage_version(definition: &Object) -> &str {
    let mut versions = objects(definition, &["spec", "versions"]);
    versions.find(|it| object::flag(it, &["storage"])).map_or("", |it| object::text(it, &["name"]))
}

/// Notes that objects may be stored in the version of now, beside those of before.
fn note_stored_version(definition: &mut Object) {
    let version = storage_version(definition).to_owned();
    let mut stored = object::list(definition, &["status", "storedVersions"]).to_vec();
    if !version.is_empty() && !stored.iter().any(|known| *known == *version) {
        stored.push(version.into());
        object::set(definition, &["status", "storedVersions"], stored);
    }
}

/// Says which formats nobody knows; once, not again at each change.
fn warn(new: &Object, old: Option<&Object>) -> Vec<String> {
    let mut formats = odd_formats(new);
    let known = old.map(odd_formats).unwrap_or_default();
    formats.retain(|format| !known.contains(format));
    formats.iter().map(|format| format!("unrecognized format {format:?}")).collect()
}

/// The schemas of all versions.
fn schemas(definition: &Object) -> impl Iterator<Item = &Object> {
    objects(definition, &["spec", "versions"])
        .filter_map(|version| object::map(version, &["schema", "openAPIV3Schema"]))
}

fn odd_formats(definition: &Object) -> Vec<String> {
    let mut odd = Vec::new();
    for schema in schemas(definition) {
        each_schema(schema, &mut |schema| {
            let (format, of) = (object::text(schema, &["format"]), object::text(schema, &["type"]));
            if !format.is_empty() && !is_known_format(Type::named(of), format) {
                odd.push(format.to_owned());
            }
        });
    }
    odd
}

/// Shows a schema and all below it.
fn each_schema(schema: &Object, see: &mut dyn FnMut(&Object)) {
    see(schema);
    for (name, value) in schema {
        match (name.as_str(), value) {
            ("items" | "not" | "additionalProperties", Value::Object(inner)) => {
                each_schema(inner, see);
            }
            ("properties", Value::Object(members)) => {
                members.values().filter_map(Value::as_object).for_each(|it| each_schema(it, see));
            }
            ("allOf" | "anyOf" | "oneOf", Value::Array(all)) => {
                all.iter().filter_map(Value::as_object).for_each(|it| each_schema(it, see));
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use kstore_objects::field::FieldErrors;

    use super::*;

    #[test]
    fn a_definition_that_repeats_itself_takes_neither_minutes_nor_all_memory() {
        const MANY: usize = 100_000;
        let list = json!({
            "type": "array", "items": {"type": "object"},
            "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": vec!["a"; MANY],
        });
        let schema = json!({"openAPIV3Schema": {"type": "object", "properties": {"a": list}}});
        let fields = vec![json!({"jsonPath": ".a"}); MANY];
        let mut versions = vec![json!({}); MANY];
        versions.push(json!({"name": "v1", "schema": schema, "selectableFields": fields}));
        let definition = json!({"spec": {"versions": versions}});
        let mut errors = FieldErrors::default();
        spec::validate(definition.as_object().unwrap(), None, &mut errors);
        assert!(!errors.is_empty());
    }
}
