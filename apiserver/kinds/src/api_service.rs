//! APIServices: which server answers for a version of an API group, this one or one behind a service.

use kstore_objects::field::{FieldErrors, Path};
use kstore_objects::object::{self, Object};
use serde_json::{Value, json};

use crate::fields::columns::{AGE, NAME, age, name, text};
use crate::fields::tree::existing;
use crate::fields::{complain, names};
use crate::{PLAIN, Row, STATUS, Scope, with_old_metadata, with_old_status, without_status};

/// The API group of APIServices.
pub const GROUP: &str = "apiregistration.k8s.io";
/// Their plural name.
pub const RESOURCE: &str = "apiservices";

const SERVICE: &[&str] = &["spec", "service"];

pub(super) const API_SERVICES: Row = Row {
    group: GROUP,
    kind: "APIService",
    resource: RESOURCE,
    singular: "apiservice",
    categories: &["api-extensions"],
    scope: Scope::Cluster,
    subresources: &[STATUS],
    stored_under: "apiregistration.k8s.io/apiservices",
    columns: &[
        NAME,
        text("Service", "The service that answers for this version of the group."),
        text("Available", "Whether that service answers."),
        AGE,
    ],
    cells,
    default: |new| {
        if let Some(service) = existing(new, SERVICE) {
            object::set_default(service, &["port"], 443);
        }
    },
    prepare_create: |new| {
        without_status(new);
        if is_local(new) {
            object::set_condition(new, local_condition(Value::Null));
        }
    },
    prepare_update: with_old_status,
    prepare_status_update: with_old_metadata,
    begins_now: &[&["status", "conditions", "*", "lastTransitionTime"]],
    validate,
    validate_status_update: |new, _, errors| validate_status(new, errors),
    name_rule: names::path_segment,
    unconditional_update: false,
    ..PLAIN
};

/// Whether the API server itself serves the APIService's version.
#[must_use]
pub fn is_local(api_service: &Object) -> bool {
    object::map(api_service, SERVICE).is_none()
}

/// The `Available` condition of every local APIService.
#[must_use]
pub fn local_condition(since: Value) -> Value {
    json!({
        "type": "Available", "status": "True", "lastTransitionTime": since,
        "reason": "Local", "message": "Local APIServices are always available",
    })
}

/// Status and reason of the `Available` condition.
#[must_use]
pub fn availability(api_service: &Object) -> (&str, &str) {
    let mut conditions = object::objects(api_service, &["status", "conditions"]);
    match conditions.find(|one| object::text(one, &["type"]) == "Available") {
        Some(one) => (object::text(one, &["status"]), object::text(one, &["reason"])),
        None => ("Unknown", ""),
    }
}

fn cells(api_service: &Object, now: i64) -> Vec<Value> {
    let service = match object::map(api_service, SERVICE) {
        Some(service) => ["namespace", "name"].map(|it| object::text(service, &[it])).join("/"),
        None => "Local".to_owned(),
    };
    let available = match availability(api_service) {
        (status @ "True", _) | (status, "") => status.to_owned(),
        (status, reason) => format!("{status} ({reason})"),
    };
    vec![name(api_service), service.into(), available.into(), age(api_service, now)]
}

fn validate(api_service: &Object, errors: &mut FieldErrors) {
    let [group, version] = ["group", "version"].map(|it| object::text(api_service, &["spec", it]));
    let (name, required) = (object::name(api_service), format!("{version}.{group}"));
    if name != required && !name.is_empty() && names::path_segment(name).is_empty() {
        let detail = format!("must be `spec.version+\".\"+spec.group`: {required:?}");
        errors.invalid(&Path::new("metadata").child("name"), name, detail);
    }
    let path = Path::new("spec");
    if !group.is_empty() {
        complain(&names::dns_subdomain(group), &path.child("group"), group, errors);
    } else if version != "v1" {
        let detail = "only v1 may have an empty group and it better be legacy kube";
        errors.required(&path.child("group"), detail);
    }
    complain(&names::dns_1035_label(version), &path.child("version"), version, errors);
    for (field, most) in [("groupPriorityMinimum", 20_000), ("versionPriority", 1_000)] {
        let priority = object::number(api_service, &["spec", field]).unwrap_or(0);
        if !(1..=most).contains(&priority) {
            let detail = format!("must be positive and less than {most}");
            errors.invalid(&path.child(field), priority, detail);
        }
    }
    validate_backend(api_service, &path, errors);
}

fn validate_backend(api_service: &Object, path: &Path, errors: &mut FieldErrors) {
    const INSECURE: &str = "insecureSkipTLSVerify";
    let in_base64 = object::text(api_service, &["spec", "caBundle"]);
    let bundle_bytes = in_base64.trim_end_matches('=').len() * 3 / 4;
    let is_insecure = object::flag(api_service, &["spec", INSECURE]);
    let Some(service) = object::map(api_service, SERVICE) else {
        if bundle_bytes > 0 {
            let detail = "local APIServices may not have a caBundle";
            errors.invalid(&path.child("caBundle"), format!("{bundle_bytes} bytes"), detail);
        }
        if is_insecure {
            let detail = "local APIServices may not have insecureSkipTLSVerify";
            errors.invalid(&path.child(INSECURE), true, detail);
        }
        return;
    };
    for field in ["namespace", "name"] {
        if object::text(service, &[field]).is_empty() {
            errors.required(&path.child("service").child(field), "");
        }
    }
    let port = object::number(service, &["port"]).unwrap_or(0);
    for fault in names::port_number(port) {
        let detail = format!("port is not valid: {fault}");
        errors.invalid(&path.child("service").child("port"), port, detail);
    }
    if is_insecure && bundle_bytes > 0 {
        errors.invalid(&path.child(INSECURE), true, "may not be true if caBundle is present");
    }
}

fn validate_status(api_service: &Object, errors: &mut FieldErrors) {
    const STATES: [&str; 3] = ["True", "False", "Unknown"];
    let path = Path::new("status").child("conditions");
    for (index, condition) in object::objects(api_service, &["status", "conditions"]).enumerate() {
        let status = object::text(condition, &["status"]);
        if !STATES.contains(&status) {
            errors.not_supported(&path.index(index).child("status"), status, &STATES);
        }
    }
}
