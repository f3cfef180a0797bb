//! Whoever writes a policy or a binding must be allowed to read its parameters: messages and mutations can reveal them.

use kstore_objects::field::{FieldErrors, Path};
use kstore_objects::object;
use kstore_objects::status::{Resource, Status};

use super::params::{ParamKind, ParamRef};
use crate::admission::Request;
use crate::admission::dynamic::configuration::{
    MUTATING_BINDINGS, MUTATING_POLICIES, VALIDATING_BINDINGS, VALIDATING_POLICIES,
};
use crate::admission::dynamic::{Context, GROUP};
use crate::auth::lookup::Answer;
use crate::auth::{Attributes, User};

/// Refuses a new or changed `paramKind` or `paramRef` that the user may not read. Other requests pass.
pub(in crate::admission::dynamic) async fn check_param_access(
    request: &Request<'_>,
    context: Context<'_>,
) -> Answer<()> {
    let (field, refusal) = match (request.group, request.resource) {
        (GROUP, MUTATING_POLICIES | VALIDATING_POLICIES) => {
            ("spec.paramKind", policy_refusal(request, context))
        }
        (GROUP, MUTATING_BINDINGS) => {
            ("spec.paramRef", binding_refusal(request, context, MUTATING_POLICIES).await?)
        }
        (GROUP, VALIDATING_BINDINGS) => {
            ("spec.paramRef", binding_refusal(request, context, VALIDATING_POLICIES).await?)
        }
        _ => return Ok(()),
    };
    let Some(why) = refusal else { return Ok(()) };
    let mut errors = FieldErrors::default();
    errors.forbidden(&Path::new(field), why);
    Err(Box::new(Status::invalid(GROUP, &context.kind.kind, request.object_name(), &errors)))
}

fn is_unchanged(request: &Request<'_>, field: &str) -> bool {
    object::at(request.sent(), &["spec", field]) == object::at(request.stored(), &["spec", field])
}

fn policy_refusal(request: &Request<'_>, context: Context<'_>) -> Option<String> {
    let kind = ParamKind::of(request.sent()).filter(|_| !is_unchanged(request, "paramKind"))?;
    let (name, namespace) = ("*".to_owned(), "*".to_owned());
    let asked = Attributes { name, namespace, ..reading("get", Some(&kind), context) };
    if (request.authorise)(&asked).is_allowed() {
        return None;
    }
    let (user, ParamKind { api_version, kind }) = (shown(request.user), kind);
    Some(format!(
        "user {user} must have \"get\" permission on all objects of the referenced paramKind \
         (kind={kind}, apiVersion={api_version})"
    ))
}

async fn binding_refusal(
    request: &Request<'_>,
    context: Context<'_>,
    policies: &str,
) -> Answer<Option<String>> {
    let is_same = is_unchanged(request, "paramRef") && is_unchanged(request, "policyName");
    let reference = ParamRef::of(request.sent()).filter(|_| !is_same);
    let Some(ParamRef { name, namespace, .. }) = reference else { return Ok(None) };
    let policy_name = object::text(request.sent(), &["spec", "policyName"]);
    let policies = Resource { group: GROUP, name: policies };
    let policy = context.cluster.get(policies, "", policy_name).await?;
    let kind = policy.as_deref().and_then(ParamKind::of);
    let verb = if name.is_empty() { "list" } else { "get" };
    let asked = Attributes { name, namespace, ..reading(verb, kind.as_ref(), context) };
    if (request.authorise)(&asked).is_allowed() {
        return Ok(None);
    }
    let lacks = format!("user {} does not have {verb:?} permission", shown(request.user));
    let step = match (policy, kind) {
        (None, _) => format!("get policy {policy_name}"),
        (_, Some(ParamKind { api_version, kind })) if asked.resource == "*" => {
            format!("resolve paramKind &{{{api_version} {kind}}}")
        }
        _ => return Ok(Some(format!("{lacks} on the object referenced by paramRef"))),
    };
    Ok(Some(format!(
        "unable to {step} to determine minimum required permissions and {lacks} for all groups, \
         versions and resources"
    )))
}

/// Reading objects of a kind. What is not known of it may become anything, and is `*`.
fn reading(verb: &str, kind: Option<&ParamKind>, context: Context<'_>) -> Attributes {
    let (group, version) = kind.map_or(("*", "*"), ParamKind::group_and_version);
    let served = kind.and_then(|kind| kind.resolve(&context.cluster.served()).ok());
    Attributes {
        verb: verb.to_owned(),
        is_resource: true,
        group: group.to_owned(),
        version: version.to_owned(),
        resource: served.as_ref().map_or("*", |kind| &kind.resource).to_owned(),
        ..Attributes::default()
    }
}

/// A user as Go prints the struct.
fn shown(user: &User) -> String {
    let extra = user.extra.iter().map(|(key, values)| format!("{key}:[{}]", values.join(" ")));
    let (groups, extra) = (user.groups.join(" "), extra.collect::<Vec<_>>().join(" "));
    format!("&{{{} {} [{groups}] map[{extra}]}}", user.name, user.uid)
}
