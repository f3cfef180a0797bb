//! Which requests something is for: operations, groups, versions, resources, and objects by their labels.

use std::collections::BTreeSet;

use kstore_cel::admission::{Environment, Program, Purpose};
use kstore_objects::field::{FieldErrors, Path};
use kstore_objects::object::{self, Object, objects};
use serde_json::Value;

use crate::fields::{complain, labels, names};

/// Whether a request goes on when nobody can say whether it may.
const FAILURE: &[&str] = &["Fail", "Ignore"];
const OPERATIONS: &[&str] = &["*", "CONNECT", "CREATE", "DELETE", "UPDATE"];
/// What a policy can change; there is nothing to change in what is deleted.
const MUTABLE: &[&str] = &["*", "CONNECT", "CREATE", "UPDATE"];

/// Takes one of the supported values, or none.
pub(super) fn among(
    object: &Object,
    field: &str,
    supported: &[&str],
    path: &Path,
    errors: &mut FieldErrors,
) {
    let value = object.get(field).and_then(Value::as_str);
    if let Some(value) = value.filter(|value| !supported.contains(value)) {
        errors.not_supported(&path.child(field), value, supported);
    }
}

/// Checks what happens when a policy or webhook does not answer.
pub(super) fn check_failure_policy(object: &Object, path: &Path, errors: &mut FieldErrors) {
    among(object, "failurePolicy", FAILURE, path, errors);
}

/// Checks whether other versions of an object match.
pub(super) fn check_match_policy(object: &Object, path: &Path, errors: &mut FieldErrors) {
    among(object, "matchPolicy", &["Equivalent", "Exact"], path, errors);
}

/// Checks the selectors of objects and of their namespaces.
pub(super) fn check_selectors(object: &Object, path: &Path, errors: &mut FieldErrors) {
    for field in ["namespaceSelector", "objectSelector"] {
        labels::check_selector(object::map(object, &[field]), &path.child(field), errors);
    }
}

/// Checks for which resources a policy or its binding is.
pub(super) fn check_match(resources: &Object, path: &Path, errors: &mut FieldErrors) {
    check_match_policy(resources, path, errors);
    check_selectors(resources, path, errors);
    for list in ["resourceRules", "excludeResourceRules"] {
        for (index, rule) in objects(resources, &[list]).enumerate() {
            let path = path.child(list).index(index);
            let mut seen = BTreeSet::new();
            for (index, name) in object::list(rule, &["resourceNames"]).iter().enumerate() {
                let name = name.as_str().unwrap_or_default();
                let at = path.child("resourceNames").index(index);
                complain(&names::path_segment(name), &at, name, errors);
                if !seen.insert(name) {
                    errors.duplicate(&at, name);
                }
            }
            check_rule(rule, &path, errors);
        }
    }
}

/// Checks that a policy changes only what can be changed.
pub(super) fn check_mutable(resources: &Object, path: &Path, errors: &mut FieldErrors) {
    let path = path.child("resourceRules").child("operations");
    for rule in objects(resources, &["resourceRules"]) {
        for operation in object::list(rule, &["operations"]).iter().filter_map(Value::as_str) {
            if !MUTABLE.contains(&operation) {
                errors.not_supported(&path, operation, MUTABLE);
            }
        }
    }
}

/// Checks one rule: what is done to which resources.
pub(super) fn check_rule(rule: &Object, path: &Path, errors: &mut FieldErrors) {
    check_list(rule, "operations", "operations", path, errors);
    for (index, operation) in object::list(rule, &["operations"]).iter().enumerate() {
        let operation = operation.as_str().unwrap_or_default();
        if !OPERATIONS.contains(&operation) {
            errors.not_supported(&path.child("operations").index(index), operation, OPERATIONS);
        }
    }
    check_list(rule, "apiGroups", "API groups", path, errors);
    check_list(rule, "apiVersions", "API versions", path, errors);
    for (index, version) in object::list(rule, &["apiVersions"]).iter().enumerate() {
        if version == "" {
            errors.required(&path.child("apiVersions").index(index), "");
        }
    }
    check_resources(object::list(rule, &["resources"]), &path.child("resources"), errors);
    among(rule, "scope", &["*", "Cluster", "Namespaced"], path, errors);
}

/// A list says something, and nothing besides `*`.
fn check_list(rule: &Object, field: &str, what: &str, path: &Path, errors: &mut FieldErrors) {
    let items = object::list(rule, &[field]);
    if items.is_empty() {
        errors.required(&path.child(field), "");
    }
    if items.len() > 1 && items.iter().any(|item| item == "*") {
        let detail = format!("if '*' is present, must not specify other {what}");
        errors.invalid(&path.child(field), items.to_vec(), detail);
    }
}

/// Checks resources and their parts: `pods`, `pods/*`, `*/scale`.
fn check_resources(resources: &[Value], path: &Path, errors: &mut FieldErrors) {
    if resources.is_empty() {
        errors.required(path, "");
    }
    let (mut whole, mut parts) = (BTreeSet::new(), BTreeSet::new());
    let mut names_one = false;
    for (index, named) in resources.iter().enumerate() {
        let (named, at) = (named.as_str().unwrap_or_default(), path.index(index));
        if named.is_empty() {
            errors.required(&at, "");
            continue;
        }
        let Some((resource, part)) = named.split_once('/') else {
            // Upstream remembers what the last one was.
            names_one = named != "*";
            continue;
        };
        let mut refuse = |known: bool, pattern: String| {
            if known {
                let detail = format!("if '{pattern}' is present, must not specify {named}");
                errors.invalid(&at, named, detail);
            }
        };
        refuse(whole.contains(resource), format!("{resource}/*"));
        refuse(parts.contains(part), format!("*/{part}"));
        if part == "*" {
            whole.insert(resource);
        }
        if resource == "*" {
            parts.insert(part);
        }
    }
    let has = |wanted: &str| resources.iter().any(|it| it == wanted);
    if resources.len() > 1 && has("*/*") {
        let detail = "if '*/*' is present, must not specify other resources";
        errors.invalid(path, resources.to_vec(), detail);
    }
    if has("*") && names_one {
        let detail = "if '*' is present, must not specify other resources without subresources";
        errors.invalid(path, resources.to_vec(), detail);
    }
}

/// Checks the expressions that say whether a request is meant at all.
pub(super) fn check_conditions(object: &Object, path: &Path, errors: &mut FieldErrors) {
    const MOST: usize = 64;
    let environment = environment_of(object);
    let path = path.child("matchConditions");
    let count = object::list(object, &["matchConditions"]).len();
    if count > MOST {
        errors.too_many(&path, count, MOST);
    }
    let mut seen = BTreeSet::new();
    for (index, condition) in objects(object, &["matchConditions"]).enumerate() {
        let path = path.index(index);
        let at = path.child("expression");
        match object::text(condition, &["expression"]).trim() {
            "" => errors.required(&at, ""),
            text => check_compiled(&environment.compile(text, Purpose::Condition), &at, errors),
        }
        let (name, at) = (object::text(condition, &["name"]), path.child("name"));
        if name.is_empty() {
            errors.required(&at, "");
            continue;
        }
        complain(&names::qualified(name), &at, name, errors);
        if !seen.insert(name) {
            errors.duplicate(&at, name);
        }
    }
}

/// The CEL environment of a webhook or of a policy's spec, without variables.
pub(super) fn environment_of(spec: &Object) -> Environment {
    let mut environment = Environment::default();
    if object::map(spec, &["paramKind"]).is_some() {
        environment.declare_params(None);
    }
    environment
}

/// Refuses an expression that did not compile.
pub(super) fn check_compiled(program: &Program, path: &Path, errors: &mut FieldErrors) {
    if let Some(error) = program.error() {
        errors.invalid(path, program.source(), error);
    }
}
