//! Dynamic admission: webhooks and policies, which objects in the cluster configure.
//!
//! ```text
//!   mutate     built-in plugins ─► policies ─► webhooks, in order ─► if any changed the object, one more round
//!   validate   built-in plugins ─► policies ─► webhooks, all at once
//! ```
//!
//! Invariant: no webhook sees the objects that configure admission, and no policy sees policies or bindings, so a
//! broken one can be removed.
//! Invariant: nothing is admitted before the configuration has been read.

mod conditions;
mod configuration;
mod matching;
mod policies;
mod reinvocation;
mod view;
mod webhooks;

use std::sync::Arc;

use kstore_kinds::{Catalogue, Kind};
use kstore_objects::object::{self, Object};
use kstore_ownership::check_managed_fields;

use super::{Request, mutate_without, validate_built_in};
use crate::auth::lookup::{Answer, AnswerFuture, Lookup};
use crate::auth::{Attributes, Decision, User};
use crate::managers::Tracked;
use crate::throttle::Throttle;

use configuration::Snapshot;
pub(crate) use configuration::{Configuration, GROUP, RESOURCES, VALIDATING_POLICIES};
pub(crate) use policies::type_check;
use reinvocation::Reinvocation;

/// What dynamic admission needs of the registry.
pub(crate) trait Cluster: Lookup {
    /// The resources that are served now.
    fn served(&self) -> Arc<Catalogue>;

    /// An object of one version of a resource in another.
    fn in_version<'a>(
        &'a self,
        from: &'a Kind,
        to: &'a Kind,
        object: &'a Object,
    ) -> AnswerFuture<'a, Object>;

    /// Whether a user may do something.
    fn authorise(&self, user: &User, asked: &Attributes) -> Decision;

    /// How the fields of a kind merge.
    fn tracked(&self, kind: &Arc<Kind>) -> Arc<Tracked>;

    /// A new unique id.
    fn unique_id(&self) -> String;
}

/// What webhooks and policies need besides the request.
#[derive(Clone, Copy)]
pub(crate) struct Context<'a> {
    pub(crate) cluster: &'a dyn Cluster,
    pub(crate) configuration: &'a Configuration,
    pub(crate) throttle: &'a Throttle,
    /// The plugins that the operator left out.
    pub(crate) left_out: &'a [String],
    /// The resource in the version of the request.
    pub(crate) kind: &'a Arc<Kind>,
    /// The members of the request's `CreateOptions`, `UpdateOptions` or `DeleteOptions`.
    pub(crate) options: Option<&'a Object>,
    /// Adds a warning to the answer.
    pub(crate) warn: &'a (dyn Fn(String) + Sync),
}

impl Context<'_> {
    fn has(&self, plugin: &str) -> bool {
        !self.left_out.iter().any(|name| name == plugin)
    }

    fn configures_admission(&self) -> bool {
        self.kind.group == GROUP && self.kind.custom().is_none()
    }

    /// The configuration that a request is subject to; `None` if it is exempt or nothing is configured.
    async fn snapshot(&self, request: &Request<'_>) -> Answer<Option<Arc<Snapshot>>> {
        if self.configures_admission() && !request.resource.ends_with("webhookconfigurations") {
            return Ok(None);
        }
        let snapshot = self.configuration.snapshot().await;
        let snapshot =
            snapshot.ok_or_else(|| request.forbidden("not yet ready to handle request"))?;
        Ok(Some(snapshot).filter(|snapshot| !snapshot.is_empty()))
    }
}

const MANAGED_FIELDS: [&str; 2] = ["metadata", "managedFields"];

/// The mutating phase.
pub(crate) async fn mutate(request: &mut Request<'_>, context: Context<'_>) -> Answer<()> {
    mutate_without(request, context.cluster, context.left_out).await?;
    let Some(snapshot) = context.snapshot(request).await? else { return Ok(()) };
    let mut rounds = Rounds::default();
    Box::pin(rounds.next(request, context, &snapshot)).await?;
    if rounds.has_changed() {
        mutate_without(request, context.cluster, context.left_out).await?;
        Box::pin(rounds.next(request, context, &snapshot)).await?;
    }
    Ok(())
}

/// What the first round of mutation leaves to the second.
#[derive(Default)]
struct Rounds {
    policies: Reinvocation<policies::InvocationKey>,
    webhooks: Reinvocation<usize>,
}

impl Rounds {
    async fn next(
        &mut self,
        request: &mut Request<'_>,
        context: Context<'_>,
        snapshot: &Snapshot,
    ) -> Answer<()> {
        if context.has("MutatingAdmissionPolicy") {
            policies::mutate(request, context, &snapshot.mutating, &mut self.policies).await?;
        }
        if context.has("MutatingAdmissionWebhook") && !context.configures_admission() {
            webhooks::mutate(request, context, snapshot, &mut self.webhooks).await?;
        }
        Ok(())
    }

    fn has_changed(&self) -> bool {
        self.policies.has_changed() || self.webhooks.has_changed()
    }
}

/// Puts `managedFields` back if a mutation has made them unreadable, as webhooks with outdated types do.
fn keep_managers(new: &mut Object, before: &Object, context: Context<'_>) {
    let Some(Err(why)) = object::at(new, &MANAGED_FIELDS).map(check_managed_fields) else { return };
    match object::at(before, &MANAGED_FIELDS) {
        Some(entries) => object::set(new, &MANAGED_FIELDS, entries.clone()),
        None => drop(object::remove(new, &MANAGED_FIELDS)),
    }
    (context.warn)(format!(
        ".metadata.managedFields was in an invalid state after admission; this could be caused by an \
         outdated mutating admission controller; please fix your requests: {why}"
    ));
}

/// The validating phase, but for quotas, which are charged with each attempt to write.
pub(crate) async fn validate(request: &Request<'_>, context: Context<'_>) -> Answer<()> {
    policies::check_param_access(request, context).await?;
    let warnings = validate_built_in(request, context.cluster, context.left_out).await?;
    warnings.into_iter().for_each(context.warn);
    let Some(snapshot) = context.snapshot(request).await? else { return Ok(()) };
    if context.has("ValidatingAdmissionPolicy") {
        Box::pin(policies::validate(request, context, &snapshot.validating)).await?;
    }
    if context.has("ValidatingAdmissionWebhook") && !context.configures_admission() {
        Box::pin(webhooks::validate(request, context, &snapshot)).await?;
    }
    Ok(())
}
