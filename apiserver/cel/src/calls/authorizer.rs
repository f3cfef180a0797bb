//! The `authorizer` library: `authorizer.group('apps').resource('deployments').check('get').allowed()`.

use std::fmt::Debug;

use kstore_objects::names;

use crate::types::Own;
use crate::value::{Failure, Found, Value};

/// An authorization check that an expression makes. What it does not name is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccessCheck {
    /// Namespace and name of a service account that is checked in place of the request's user.
    pub service_account: Option<(String, String)>,
    /// The verb.
    pub verb: String,
    /// The path, if the check is not about a resource.
    pub path: String,
    /// The API group.
    pub group: String,
    /// The plural name of the resource.
    pub resource: String,
    /// The subresource.
    pub subresource: String,
    /// The namespace.
    pub namespace: String,
    /// The name of the object.
    pub name: String,
    /// The field selector, not parsed. There is no label selector: no authorizer reads it.
    pub field_selector: String,
}

/// The answer to an [`AccessCheck`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccessDecision {
    /// Whether access is granted.
    pub is_allowed: bool,
    /// Why; may be empty.
    pub reason: String,
}

/// Answers the authorization checks of expressions.
pub trait Authorizer: Debug + Sync {
    /// Decides one check.
    fn check(&self, check: &AccessCheck) -> AccessDecision;

    /// The resource of the request, for `authorizer.requestResource`.
    fn request_resource(&self) -> AccessCheck;
}

/// A check as far as it is built, and in the end its decision.
#[derive(Debug, Clone)]
pub(crate) struct Authorization {
    /// Its CEL type.
    pub(crate) stage: Own,
    check: AccessCheck,
    decision: AccessDecision,
}

impl Authorization {
    pub(crate) fn value<'a>(stage: Own, check: AccessCheck) -> Value<'a> {
        Value::Authorization(Self { stage, check, decision: AccessDecision::default() }.into())
    }

    /// The bytes that it holds.
    pub(crate) fn length(&self) -> usize {
        let AccessCheck { path, group, resource, subresource, namespace, name, .. } = &self.check;
        let texts =
            [path, group, resource, subresource, namespace, name, &self.check.field_selector];
        size_of::<Self>() + texts.iter().map(|text| text.len()).sum::<usize>()
    }
}

pub(crate) fn call<'a>(
    function: &str,
    target: &Authorization,
    args: &[Value<'a>],
    authorizer: Option<&dyn Authorizer>,
) -> Found<'a> {
    match (target.stage, function, args) {
        (Own::Decision, "allowed", []) => Ok(Value::Bool(target.decision.is_allowed)),
        (Own::Decision, "reason", []) => Ok(Value::text(&target.decision.reason)),
        // Authorizers decide from memory and cannot fail.
        (Own::Decision, "errored", []) => Ok(Value::Bool(false)),
        (Own::Decision, "error", []) => Ok(Value::text("")),
        (Own::Authorizer, "serviceAccount", [Value::Text(namespace), Value::Text(name)]) => {
            service_account(namespace, name)
        }
        (Own::PathCheck | Own::ResourceCheck, "check", [Value::Text(verb)]) => {
            let check = AccessCheck { verb: verb.to_string(), ..target.check.clone() };
            let decision = authorizer.ok_or_else(Failure::no_overload)?.check(&check);
            Ok(Value::Authorization(Authorization { stage: Own::Decision, check, decision }.into()))
        }
        (_, _, [Value::Text(text)]) => narrow(function, target, text),
        _ => Err(Failure::no_overload()),
    }
}

fn service_account<'a>(namespace: &str, name: &str) -> Found<'a> {
    if !names::dns_subdomain(name).is_empty() {
        return Err(Failure::new("Invalid service account name"));
    }
    if !names::dns_label(namespace).is_empty() {
        return Err(Failure::new("Invalid service account namespace"));
    }
    let service_account = Some((namespace.to_owned(), name.to_owned()));
    Ok(Authorization::value(
        Own::Authorizer,
        AccessCheck { service_account, ..AccessCheck::default() },
    ))
}

/// Sets one attribute of a check.
fn narrow<'a>(function: &str, target: &Authorization, text: &str) -> Found<'a> {
    let mut check = target.check.clone();
    let (stage, attribute) = match (target.stage, function) {
        (Own::Authorizer, "path") => (Own::PathCheck, &mut check.path),
        (Own::Authorizer, "group") => (Own::GroupCheck, &mut check.group),
        (Own::GroupCheck, "resource") => (Own::ResourceCheck, &mut check.resource),
        (Own::ResourceCheck, "subresource") => (Own::ResourceCheck, &mut check.subresource),
        (Own::ResourceCheck, "namespace") => (Own::ResourceCheck, &mut check.namespace),
        (Own::ResourceCheck, "name") => (Own::ResourceCheck, &mut check.name),
        (Own::ResourceCheck, "fieldSelector") => (Own::ResourceCheck, &mut check.field_selector),
        (Own::ResourceCheck, "labelSelector") => {
            return Ok(Authorization::value(target.stage, check));
        }
        _ => return Err(Failure::no_overload()),
    };
    if matches!(function, "path" | "resource") && text.trim().is_empty() {
        return Err(Failure::new(format!("{function} must not be empty")));
    }
    text.clone_into(attribute);
    Ok(Authorization::value(stage, check))
}
