//! Checks the expressions of a validating policy against the schemas of the kinds that it names.

use kstore_cel::admission::Environment;
use kstore_cel::{Place, Shape};
use kstore_kinds::{Catalogue, Kind};
use kstore_objects::object::{self, Object, objects};
use kstore_objects::schema::{Form, TypeId, types};
use serde_json::{Value, json};

use super::declare_variables;
use super::params::ParamKind;

/// How many kinds a policy is checked against; others are passed over (upstream's number).
const MOST_KINDS: usize = 10;
/// How many warnings there are, and how many characters each has; the rest is cut off, so that the status can be stored.
const MOST_WARNINGS: usize = 32;
const LONGEST_WARNING: usize = 8192;

/// The `expressionWarnings` of a policy.
pub(crate) fn warnings(policy: &Object, catalogue: &Catalogue) -> Vec<Value> {
    let params = ParamKind::of(policy).map(|kind| shape_of(&*kind.resolve(catalogue).ok()?));
    let mut environments = Vec::new();
    for kind in named_kinds(policy, catalogue) {
        let Some(shape) = shape_of(kind) else { continue };
        let mut environment = Environment::default();
        environment.declare_object(&shape);
        if let Some(params) = &params {
            environment.declare_params(params.as_ref());
        }
        declare_variables(policy, &mut environment);
        environments.push((kind, environment));
    }
    let fields = objects(policy, &["spec", "validations"]).enumerate().flat_map(|(index, it)| {
        ["expression", "messageExpression"].map(|field| (index, field, object::text(it, &[field])))
    });
    let warnings = fields.filter_map(|(index, field, text)| {
        let warning = warning(text, &environments)?;
        Some(json!({"fieldRef": format!("spec.validations[{index}].{field}"), "warning": warning}))
    });
    warnings.take(MOST_WARNINGS).collect()
}

fn warning(text: &str, environments: &[(&Kind, Environment)]) -> Option<String> {
    if text.is_empty() {
        return None;
    }
    let faults = environments.iter().filter_map(|(kind, environment)| {
        let faults = environment.type_faults(text)?;
        Some(format!("{}/{}, Kind={}: {faults}\n", kind.group, kind.version, kind.kind))
    });
    let faults: Vec<String> = faults.collect();
    (!faults.is_empty()).then(|| faults.join("\n").chars().take(LONGEST_WARNING).collect())
}

/// The kinds that a policy's rules name without wildcards.
fn named_kinds<'a>(policy: &Object, catalogue: &'a Catalogue) -> Vec<&'a Kind> {
    let is_named = |kind: &&Kind| {
        objects(policy, &["spec", "matchConstraints", "resourceRules"]).any(|rule| {
            let has = |list, name: &str| object::list(rule, &[list]).iter().any(|it| it == name);
            has("apiGroups", &kind.group)
                && has("apiVersions", &kind.version)
                && has("resources", &kind.resource)
        })
    };
    let mut kinds: Vec<&Kind> = catalogue.iter().map(AsRef::as_ref).filter(is_named).collect();
    kinds.sort_by_key(|&kind| (&kind.group, &kind.version, &kind.kind));
    kinds.truncate(MOST_KINDS);
    kinds
}

fn shape_of(kind: &Kind) -> Option<Shape> {
    let mut schema = match kind.custom() {
        Some(custom) => custom.definition.schema_json(&kind.api_version()),
        None => schema_of(&Form::Message(kind.type_id()?), &[]),
    };
    let metadata = Form::Message(types().named("meta.v1.ObjectMeta")?);
    for (name, form) in [("apiVersion", Form::Text), ("kind", Form::Text), ("metadata", metadata)] {
        object::set(schema.as_object_mut()?, &["properties", name], schema_of(&form, &[]));
    }
    // At `Place::Root` the metadata would be reduced to what the rules of custom resources see.
    Shape::named(&schema, Place::Within, &kind.kind)
}

/// The OpenAPI schema of a built-in type, without references. `outer` are the types around it.
fn schema_of(form: &Form, outer: &[TypeId]) -> Value {
    match form {
        Form::Bool => json!({"type": "boolean"}),
        Form::Int32 | Form::Int64 => json!({"type": "integer"}),
        Form::Double => json!({"type": "number"}),
        Form::Text | Form::Duration => json!({"type": "string"}),
        Form::Bytes => json!({"type": "string", "format": "byte"}),
        Form::Time | Form::MicroTime => json!({"type": "string", "format": "date-time"}),
        Form::List(items) | Form::WrappedList(items) => {
            json!({"type": "array", "items": schema_of(&items.form, outer)})
        }
        Form::Map(values) => {
            json!({"type": "object", "additionalProperties": schema_of(&values.form, outer)})
        }
        Form::Message(id) if !outer.contains(id) => {
            let outer = [outer, &[*id]].concat();
            let properties = types().get(*id).members.iter().map(|member| {
                (member.name.to_owned(), schema_of(&types().field(member).shape.form, &outer))
            });
            json!({"type": "object", "properties": properties.collect::<Object>()})
        }
        // Quantities, recursive types and what has several forms: this is the schema whose CEL type is `dyn`.
        _ => json!({"x-kubernetes-int-or-string": true}),
    }
}
