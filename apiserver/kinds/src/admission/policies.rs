//! Whether policies and their bindings make sense, and their expressions compile.

use std::collections::BTreeSet;

use kstore_cel::RESERVED;
use kstore_cel::admission::{Environment, Purpose};
use kstore_objects::field::{FieldErrors, Path};
use kstore_objects::object::{self, Object, objects};
use serde_json::{Value, json};

use super::rules::{
    among, check_compiled, check_conditions, check_failure_policy, check_match, check_mutable,
    environment_of,
};
use crate::fields::{choose, complain, conditions, labels, names};

const NO_EXPRESSION: &str = "expression is not specified";

/// Validates an update. Errors that the stored policy has, too, do not count: another version of the server may
/// have accepted an expression that this one cannot compile.
pub(super) fn ratchet(
    validate: fn(&Object, &mut FieldErrors),
    new: &Object,
    old: &Object,
    errors: &mut FieldErrors,
) {
    let (mut now, mut before) = (FieldErrors::default(), FieldErrors::default());
    validate(new, &mut now);
    if !now.0.is_empty() {
        validate(old, &mut before);
    }
    let before: BTreeSet<String> = before.0.iter().map(ToString::to_string).collect();
    errors.0.extend(now.0.into_iter().filter(|error| !before.contains(&error.to_string())));
}

/// Checks a policy that refuses requests.
pub(super) fn validate_validating(policy: &Object, errors: &mut FieldErrors) {
    let nothing = Object::new();
    let spec = object::map(policy, &["spec"]).unwrap_or(&nothing);
    let path = Path::new("spec");
    check_common(spec, &path, errors);
    check_conditions(spec, &path, errors);
    let environment = check_variables(spec, &path, errors);
    let lists = ["validations", "auditAnnotations"];
    if lists.iter().all(|list| object::list(spec, &[list]).is_empty()) {
        for list in lists {
            let detail = "validations or auditAnnotations must contain at least one item";
            errors.required(&path.child(list), detail);
        }
    }
    for (index, validation) in objects(spec, &["validations"]).enumerate() {
        check_validation(validation, &environment, &path.child("validations").index(index), errors);
    }
    check_annotations(
        spec,
        object::name(policy),
        &environment,
        &path.child("auditAnnotations"),
        errors,
    );
}

/// What policies of both sorts have.
fn check_common(spec: &Object, path: &Path, errors: &mut FieldErrors) {
    check_failure_policy(spec, path, errors);
    if let Some(kind) = object::map(spec, &["paramKind"]) {
        check_kind(kind, &path.child("paramKind"), errors);
    }
    let at = path.child("matchConstraints");
    let Some(resources) = object::map(spec, &["matchConstraints"]) else {
        return errors.required(&at, "");
    };
    check_match(resources, &at, errors);
    if object::list(resources, &["resourceRules"]).is_empty() {
        errors.required(&at.child("resourceRules"), "");
    }
}

/// Checks the kind of the objects that a policy reads.
fn check_kind(kind: &Object, path: &Path, errors: &mut FieldErrors) {
    let (version, at) = (object::text(kind, &["apiVersion"]), path.child("apiVersion"));
    let mut refuse = |text: &str, faults: Vec<String>| {
        if !faults.is_empty() {
            errors.invalid(&at, text, faults.join(","));
        }
    };
    match version.matches('/').count() {
        _ if version.is_empty() => errors.required(&at, ""),
        2.. => refuse(version, vec![format!("unexpected GroupVersion string: {version}")]),
        _ => {
            let (group, own) = version.split_once('/').unwrap_or(("", version));
            if !group.is_empty() {
                refuse(group, names::dns_subdomain(group));
            }
            if own.is_empty() {
                refuse(version, vec!["version must be specified".to_owned()]);
            } else {
                refuse(own, names::dns_1035_label(own));
            }
        }
    }
    let (name, at) = (object::text(kind, &["kind"]), path.child("kind"));
    let faults = names::dns_1035_label(&name.to_lowercase());
    if name.is_empty() {
        errors.required(&at, "");
    } else if !faults.is_empty() {
        let rule = "may have mixed case, but should otherwise match: ";
        errors.invalid(&at, name, format!("{rule}{}", faults.join(",")));
    }
}

/// Checks the variables, and gives the environment in which they are declared.
fn check_variables(spec: &Object, path: &Path, errors: &mut FieldErrors) -> Environment {
    let mut environment = environment_of(spec);
    for (index, variable) in objects(spec, &["variables"]).enumerate() {
        let path = path.child("variables").index(index);
        let name = object::text(variable, &["name"]);
        if name.trim().is_empty() {
            errors.required(&path.child("name"), "name is not specified");
        } else if !is_identifier(name) {
            errors.invalid(&path.child("name"), name, "must be a valid CEL identifier");
        }
        if let Some(text) = required_text(variable, "expression", NO_EXPRESSION, &path, errors) {
            let program = environment.declare_variable(name, text);
            check_compiled(program, &path.child("expression"), errors);
        }
    }
    environment
}

fn is_identifier(name: &str) -> bool {
    let within = |c: char| c == '_' || c.is_ascii_alphanumeric();
    !name.starts_with(|c: char| c.is_ascii_digit())
        && name.chars().all(within)
        && !RESERVED.contains(&name)
}

/// The text of a field that must not be blank.
fn required_text<'a>(
    object: &'a Object,
    field: &str,
    detail: &str,
    path: &Path,
    errors: &mut FieldErrors,
) -> Option<&'a str> {
    let text = object::text(object, &[field]);
    if text.trim().is_empty() {
        errors.required(&path.child(field), detail);
        return None;
    }
    Some(text)
}

fn check_validation(
    validation: &Object,
    environment: &Environment,
    path: &Path,
    errors: &mut FieldErrors,
) {
    const EMPTY: &str = "must be non-empty if specified";
    if let Some(text) = required_text(validation, "expression", NO_EXPRESSION, path, errors) {
        let program = environment.compile(text, Purpose::Condition);
        check_compiled(&program, &path.child("expression"), errors);
    }
    let text = |field| object::text(validation, &[field]);
    let is_blank = |text: &str| !text.is_empty() && text.trim().is_empty();
    if is_blank(text("messageExpression")) {
        errors.invalid(&path.child("messageExpression"), text("messageExpression"), EMPTY);
    } else if !text("messageExpression").is_empty() {
        let program = environment.compile(text("messageExpression"), Purpose::Message);
        check_compiled(&program, &path.child("messageExpression"), errors);
    }
    let (message, at) = (text("message"), path.child("message"));
    if is_blank(message) {
        errors.invalid(&at, message, EMPTY);
    } else if message.trim().contains(['\n', '\r']) {
        errors.invalid(&at, message, "must not contain line breaks");
    }
    let reasons = ["Forbidden", "Invalid", "RequestEntityTooLarge"];
    among(validation, "reason", &reasons, path, errors);
}

/// Checks what a policy notes in the audit log.
fn check_annotations(
    spec: &Object,
    policy: &str,
    environment: &Environment,
    path: &Path,
    errors: &mut FieldErrors,
) {
    const MOST: usize = 20;
    const LONGEST: usize = 5 * 1024;
    let notes = objects(spec, &["auditAnnotations"]);
    let text = |note, field| object::text(note, &[field]);
    if notes.clone().count() > MOST {
        let shown = |note| json!({"Key": text(note, "key"), "ValueExpression": text(note, "valueExpression")});
        let detail = format!("must not have more than {MOST} auditAnnotations");
        errors.invalid(path, notes.clone().map(shown).collect::<Vec<_>>(), detail);
    }
    let mut seen = BTreeSet::new();
    for (index, note) in notes.enumerate() {
        let path = path.index(index);
        let (key, at) = (text(note, "key"), path.child("key"));
        if policy.is_empty() {
            errors.invalid(&at, key, "requires metadata.name be non-empty");
        } else {
            let whole = format!("{policy}/{key}");
            complain(&names::qualified(&whole), &at, &whole, errors);
        }
        let detail = "valueExpression is not specified";
        let value_at = path.child("valueExpression");
        match required_text(note, "valueExpression", detail, &path, errors).map(str::trim) {
            Some(text) if text.len() > LONGEST => {
                errors.required(&value_at, format!("must not exceed {LONGEST} bytes in length"))
            }
            Some(text) => check_compiled(
                &environment.compile(text, Purpose::AuditAnnotation),
                &value_at,
                errors,
            ),
            None => {}
        }
        if !seen.insert(key) {
            errors.duplicate(&at, key);
        }
    }
}

/// Checks what the controller found out about a policy.
pub(super) fn validate_status(new: &Object, _old: &Object, errors: &mut FieldErrors) {
    let path = Path::new("status");
    let list = ["status", "typeChecking", "expressionWarnings"];
    for (index, warning) in objects(new, &list).enumerate() {
        let path = Path::new(list.join(".")).index(index);
        if object::text(warning, &["warning"]).is_empty() {
            errors.required(&path.child("warning"), "");
        }
        required_text(warning, "fieldRef", "", &path, errors);
    }
    conditions::check(new, &["status", "conditions"], &path.child("conditions"), errors);
}

/// Checks a policy that changes objects.
pub(super) fn validate_mutating(policy: &Object, errors: &mut FieldErrors) {
    let nothing = Object::new();
    let spec = object::map(policy, &["spec"]).unwrap_or(&nothing);
    let path = Path::new("spec");
    check_common(spec, &path, errors);
    if let Some(resources) = object::map(spec, &["matchConstraints"]) {
        check_mutable(resources, &path.child("matchConstraints"), errors);
    }
    check_conditions(spec, &path, errors);
    let environment = check_variables(spec, &path, errors);
    let at = path.child("mutations");
    if object::list(spec, &["mutations"]).is_empty() {
        errors.required(&at, "mutations must contain at least one item");
    }
    for (index, mutation) in objects(spec, &["mutations"]).enumerate() {
        check_mutation(mutation, &environment, &at.index(index), errors);
    }
    choose(spec, "reinvocationPolicy", &["IfNeeded", "Never"], &path, errors);
}

fn check_mutation(
    mutation: &Object,
    environment: &Environment,
    path: &Path,
    errors: &mut FieldErrors,
) {
    let kinds = ["ApplyConfiguration", "JSONPatch"];
    choose(mutation, "patchType", &kinds, path, errors);
    let patch = object::text(mutation, &["patchType"]);
    let (own, other, purpose) = match patch {
        "ApplyConfiguration" => ("applyConfiguration", "jsonPatch", Purpose::ApplyConfiguration),
        "JSONPatch" => ("jsonPatch", "applyConfiguration", Purpose::JsonPatch),
        _ => return,
    };
    match object::map(mutation, &[own]) {
        None => {
            let detail = format!("must be specified when patchType is {patch}");
            errors.required(&path.child(own), detail);
        }
        Some(change) => {
            if let Some(text) = required_text(change, "expression", "", &path.child(own), errors) {
                let program = environment.compile(text.trim(), purpose);
                check_compiled(&program, &path.child(own).child("expression"), errors);
            }
        }
    }
    if object::map(mutation, &[other]).is_some() {
        let detail = format!("must not be specified when patchType is {patch}");
        errors.invalid(&path.child(other), format!("{{{other}}}"), detail);
    }
}

/// Checks how a policy that refuses requests is put to work.
pub(super) fn validate_validating_binding(binding: &Object, errors: &mut FieldErrors) {
    check_binding(binding, errors);
    let supported = ["Audit", "Deny", "Warn"];
    let actions = object::list(binding, &["spec", "validationActions"]);
    let path = Path::new("spec").child("validationActions");
    let mut seen = BTreeSet::new();
    for (index, action) in actions.iter().enumerate() {
        let (action, at) = (action.as_str().unwrap_or_default(), path.index(index));
        if !supported.contains(&action) {
            errors.not_supported(&at, action, &supported);
        }
        if !seen.insert(action) {
            errors.duplicate(&at, action);
        }
    }
    if seen.contains("Deny") && seen.contains("Warn") {
        let detail = "must not contain both Deny and Warn (repeating the same validation failure \
                      information in the API response and headers serves no purpose)";
        errors.invalid(&path, actions.to_vec(), detail);
    }
    if seen.is_empty() {
        errors.required(&path, "at least one validation action is required");
    }
}

/// Checks how a policy that changes objects is put to work.
pub(super) fn validate_mutating_binding(binding: &Object, errors: &mut FieldErrors) {
    check_binding(binding, errors);
    if let Some(resources) = object::map(binding, &["spec", "matchResources"]) {
        check_mutable(resources, &Path::new("spec").child("matchResources"), errors);
    }
}

fn check_binding(binding: &Object, errors: &mut FieldErrors) {
    let path = Path::new("spec");
    let (policy, at) = (object::text(binding, &["spec", "policyName"]), path.child("policyName"));
    if policy.is_empty() {
        errors.required(&at, "");
    } else {
        complain(&names::dns_subdomain(policy), &at, policy, errors);
    }
    if let Some(reference) = object::map(binding, &["spec", "paramRef"]) {
        check_reference(reference, &path.child("paramRef"), errors);
    }
    if let Some(resources) = object::map(binding, &["spec", "matchResources"]) {
        check_match(resources, &path.child("matchResources"), errors);
    }
}

/// Checks which objects a policy reads.
fn check_reference(reference: &Object, path: &Path, errors: &mut FieldErrors) {
    const BOTH: &str = "name and selector are mutually exclusive";
    let name = object::text(reference, &["name"]);
    let selector = object::map(reference, &["selector"]);
    if !name.is_empty() {
        complain(&names::path_segment(name), &path.child("name"), name, errors);
        if selector.is_some() {
            errors.forbidden(&path.child("name"), BOTH);
        }
    }
    labels::check_selector(selector, &path.child("selector"), errors);
    match (name.is_empty(), selector.is_some()) {
        (false, true) => errors.forbidden(&path.child("selector"), BOTH),
        (true, false) => errors.required(path, "one of name or selector must be specified"),
        _ => {}
    }
    let action = reference.get("parameterNotFoundAction").and_then(Value::as_str);
    let at = path.child("parameterNotFoundAction");
    match action.unwrap_or_default() {
        "" => errors.required(&at, ""),
        "Deny" | "Allow" => {}
        action => errors.not_supported(&at, action, &["Deny", "Allow"]),
    }
}
