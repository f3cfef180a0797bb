//! Checks the expressions of a validating policy against the schemas of the kinds that it names.

use kstore_objects::object::{self, Object, objects};
use kstore_objects::schema::{Form, TypeId, types};
use serde_json::{Value, json};

use super::Environment;
use crate::{Place, Shape};

/// How many kinds a policy is checked against; others are passed over (upstream's number).
pub const MOST_KINDS: usize = 10;
/// How many warnings there are, and how many characters each has; the rest is cut off, so that the status can be stored.
const MOST_WARNINGS: usize = 32;
const LONGEST_WARNING: usize = 8192;

/// A kind with its schema.
#[derive(Debug)]
pub struct CheckedKind {
    title: String,
    shape: Option<Shape>,
}

impl CheckedKind {
    /// `schema` is the OpenAPI schema of a custom kind; those of built-in kinds are known.
    pub fn new(group: &str, version: &str, kind: &str, schema: Option<Value>) -> Self {
        let built_in = || Some(schema_of(&Form::Message(types().kind(group, version, kind)?), &[]));
        let shape = schema.or_else(built_in).and_then(|schema| shape_of(kind, schema));
        Self { title: format!("{group}/{version}, Kind={kind}"), shape }
    }
}

/// The `expressionWarnings` of a policy; `params` is its `paramKind`, if that is served.
pub fn warnings(
    policy: &Object,
    kinds: &[CheckedKind],
    params: Option<&CheckedKind>,
) -> Vec<Value> {
    let mut environments = Vec::new();
    for kind in kinds {
        let Some(shape) = &kind.shape else { continue };
        let mut environment = Environment::default();
        environment.declare_object(shape);
        if object::map(policy, &["spec", "paramKind"]).is_some() {
            environment.declare_params(params.and_then(|params| params.shape.as_ref()));
        }
        environment.declare_variables(policy);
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

fn warning(text: &str, environments: &[(&CheckedKind, Environment)]) -> Option<String> {
    if text.is_empty() {
        return None;
    }
    let faults = environments.iter().filter_map(|(kind, environment)| {
        let faults = environment.type_faults(text)?;
        Some(format!("{}: {faults}\n", kind.title))
    });
    let faults: Vec<String> = faults.collect();
    (!faults.is_empty()).then(|| faults.join("\n").chars().take(LONGEST_WARNING).collect())
}

/// Whether a policy's rules name a resource without wildcards.
pub fn names(policy: &Object, group: &str, version: &str, resource: &str) -> bool {
    objects(policy, &["spec", "matchConstraints", "resourceRules"]).any(|rule| {
        let has = |list, name: &str| object::list(rule, &[list]).iter().any(|it| it == name);
        has("apiGroups", group) && has("apiVersions", version) && has("resources", resource)
    })
}

fn shape_of(kind: &str, mut schema: Value) -> Option<Shape> {
    let metadata = Form::Message(types().named("meta.v1.ObjectMeta")?);
    for (name, form) in [("apiVersion", Form::Text), ("kind", Form::Text), ("metadata", metadata)] {
        object::set(schema.as_object_mut()?, &["properties", name], schema_of(&form, &[]));
    }
    // At `Place::Root` the metadata would be reduced to what the rules of custom resources see.
    Shape::named(&schema, Place::Within, kind)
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
