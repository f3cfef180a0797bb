//! Who is asked before an object is written: webhooks, and policies that are written as expressions.
//!
//! Here these objects are defaulted and validated, and their expressions compiled. The API server enforces them.

mod policies;
mod rules;
pub(crate) mod webhooks;

use kstore_objects::object::{self, Object, objects};
use serde_json::Value;

use super::fields::columns::{AGE, NAME, age, integer, name, text};
use super::fields::tree::{each, existing};
use super::{PLAIN, Row, STATUS, Scope, with_old_metadata, with_old_status, without_status};

/// What all of these kinds have in common.
const OF_ADMISSION: Row = Row {
    group: "admissionregistration.k8s.io",
    categories: &["api-extensions"],
    scope: Scope::Cluster,
    has_generation: true,
    unconditional_update: false,
    warnings: warn_of_reserved_name,
    ..PLAIN
};

const OF_WEBHOOKS: Row = Row {
    columns: &[NAME, integer("Webhooks", "How many webhooks it has."), AGE],
    cells: |webhooks, now| {
        let count = object::list(webhooks, &["webhooks"]).len();
        vec![name(webhooks), count.into(), age(webhooks, now)]
    },
    counts_change: |new, old| new.get("webhooks") != old.get("webhooks"),
    ..OF_ADMISSION
};

const OF_BINDINGS: Row = Row {
    columns: &[
        NAME,
        text("PolicyName", "The policy that it puts to work."),
        text("ParamRef", "The object that the policy reads."),
        AGE,
    ],
    cells: binding_cells,
    default: |binding| default_match(binding, "matchResources"),
    ..OF_ADMISSION
};

pub(super) const MUTATING_POLICIES: Row = Row {
    kind: "MutatingAdmissionPolicy",
    resource: "mutatingadmissionpolicies",
    singular: "mutatingadmissionpolicy",
    stored_under: "mutatingadmissionpolicies",
    columns: &[
        NAME,
        integer("Mutations", "How many changes it makes."),
        text("ParamKind", "The kind of the objects that it reads."),
        AGE,
    ],
    cells: |policy, now| policy_cells(policy, "mutations", now),
    default: default_policy,
    validate_create: policies::validate_mutating,
    validate_update: |new, old, errors| {
        policies::ratchet(policies::validate_mutating, new, old, errors)
    },
    ..OF_ADMISSION
};

pub(super) const MUTATING_BINDINGS: Row = Row {
    kind: "MutatingAdmissionPolicyBinding",
    resource: "mutatingadmissionpolicybindings",
    singular: "mutatingadmissionpolicybinding",
    stored_under: "mutatingadmissionpolicybindings",
    validate: policies::validate_mutating_binding,
    ..OF_BINDINGS
};

pub(super) const MUTATING_WEBHOOKS: Row = Row {
    kind: "MutatingWebhookConfiguration",
    resource: "mutatingwebhookconfigurations",
    singular: "mutatingwebhookconfiguration",
    stored_under: "mutatingwebhookconfigurations",
    default: |webhooks| {
        default_webhooks(webhooks);
        each(webhooks, &["webhooks"], |hook| {
            object::set_default(hook, &["reinvocationPolicy"], "Never");
        });
    },
    validate_create: |new, errors| webhooks::validate(new, None, errors),
    validate_update: |new, old, errors| webhooks::validate(new, Some(old), errors),
    ..OF_WEBHOOKS
};

pub(super) const VALIDATING_POLICIES: Row = Row {
    kind: "ValidatingAdmissionPolicy",
    resource: "validatingadmissionpolicies",
    singular: "validatingadmissionpolicy",
    subresources: &[STATUS],
    stored_under: "validatingadmissionpolicies",
    columns: &[
        NAME,
        integer("Validations", "How many rules it has."),
        text("ParamKind", "The kind of the objects that it reads."),
        AGE,
    ],
    cells: |policy, now| policy_cells(policy, "validations", now),
    default: default_policy,
    prepare_create: without_status,
    prepare_update: with_old_status,
    prepare_status_update: with_old_metadata,
    validate_create: policies::validate_validating,
    validate_update: |new, old, errors| {
        policies::ratchet(policies::validate_validating, new, old, errors)
    },
    validate_status_update: policies::validate_status,
    ..OF_ADMISSION
};

pub(super) const VALIDATING_BINDINGS: Row = Row {
    kind: "ValidatingAdmissionPolicyBinding",
    resource: "validatingadmissionpolicybindings",
    singular: "validatingadmissionpolicybinding",
    stored_under: "validatingadmissionpolicybindings",
    validate: policies::validate_validating_binding,
    ..OF_BINDINGS
};

pub(super) const VALIDATING_WEBHOOKS: Row = Row {
    kind: "ValidatingWebhookConfiguration",
    resource: "validatingwebhookconfigurations",
    singular: "validatingwebhookconfiguration",
    stored_under: "validatingwebhookconfigurations",
    default: default_webhooks,
    validate_create: |new, errors| webhooks::validate(new, None, errors),
    validate_update: |new, old, errors| webhooks::validate(new, Some(old), errors),
    ..OF_WEBHOOKS
};

fn warn_of_reserved_name(object: &Object, _old: Option<&Object>) -> Vec<String> {
    /// The end of the names of objects that upstream reads from files.
    const RESERVED: &str = ".static.k8s.io";
    let mut warnings = Vec::new();
    if object::name(object).ends_with(RESERVED) {
        warnings.push(format!(
            "metadata.name: names ending with {RESERVED:?} are reserved for static manifest-based \
             configurations and cannot be managed via the API"
        ));
    }
    warnings
}

fn default_webhooks(webhooks: &mut Object) {
    each(webhooks, &["webhooks"], |hook| {
        object::set_default(hook, &["failurePolicy"], "Fail");
        object::set_default(hook, &["timeoutSeconds"], 10);
        match_alike(hook);
        if let Some(service) = existing(hook, &["clientConfig", "service"]) {
            object::set_default(service, &["port"], 443);
        }
        each(hook, &["rules"], any_scope);
    });
}

fn default_policy(policy: &mut Object) {
    object::set_default(policy, &["spec", "failurePolicy"], "Fail");
    default_match(policy, "matchConstraints");
}

/// Fills in for which objects something is, where that is said at all.
fn default_match(object: &mut Object, field: &str) {
    let Some(resources) = existing(object, &["spec", field]) else { return };
    match_alike(resources);
    for rules in ["resourceRules", "excludeResourceRules"] {
        each(resources, &[rules], any_scope);
    }
}

/// What matches one version of an object matches the others, in all namespaces.
fn match_alike(object: &mut Object) {
    object::set_default(object, &["matchPolicy"], "Equivalent");
    for selector in ["namespaceSelector", "objectSelector"] {
        object::set_default(object, &[selector], Object::new());
    }
}

fn any_scope(rule: &mut Object) {
    object::set_default(rule, &["scope"], "*");
}

fn policy_cells(policy: &Object, list: &str, now: i64) -> Vec<Value> {
    let kind = object::map(policy, &["spec", "paramKind"]).map(|kind| {
        format!("{}/{}", object::text(kind, &["apiVersion"]), object::text(kind, &["kind"]))
    });
    vec![
        name(policy),
        object::list(policy, &["spec", list]).len().into(),
        kind.unwrap_or_else(|| "<unset>".to_owned()).into(),
        age(policy, now),
    ]
}

fn binding_cells(binding: &Object, now: i64) -> Vec<Value> {
    let read = object::map(binding, &["spec", "paramRef"]).and_then(shown_reference);
    vec![
        name(binding),
        object::text(binding, &["spec", "policyName"]).into(),
        read.unwrap_or_else(|| "<unset>".to_owned()).into(),
        age(binding, now),
    ]
}

/// Which objects a policy reads: one by its name, or those that a selector finds.
fn shown_reference(reference: &Object) -> Option<String> {
    let text = |field| object::text(reference, &[field]);
    match (text("name"), text("namespace")) {
        ("", _) => object::map(reference, &["selector"]).map(shown_selector),
        (name, "") => Some(format!("*/{name}")),
        (name, namespace) => Some(format!("{namespace}/{name}")),
    }
}

/// A selector as upstream prints its struct, for want of a better form.
fn shown_selector(selector: &Object) -> String {
    let labels = object::map(selector, &["matchLabels"]).into_iter().flatten();
    let mut labels: Vec<String> = labels
        .map(|(key, value)| format!("{key}: {},", value.as_str().unwrap_or_default()))
        .collect();
    labels.sort_unstable();
    let terms: Vec<String> = objects(selector, &["matchExpressions"])
        .map(|term| {
            let text = |field| object::text(term, &[field]);
            let values = object::list(term, &["values"]).iter().filter_map(Value::as_str);
            let values: Vec<&str> = values.collect();
            let (key, operator, values) = (text("key"), text("operator"), values.join(" "));
            format!("LabelSelectorRequirement{{Key:{key},Operator:{operator},Values:[{values}],}},")
        })
        .collect();
    let (labels, terms) = (labels.concat(), terms.concat());
    format!(
        "&LabelSelector{{MatchLabels:map[string]string{{{labels}}},MatchExpressions:\
         []LabelSelectorRequirement{{{terms}}},}}"
    )
}
