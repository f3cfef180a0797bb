//! Admission webhooks: which are called, in which order, and what a failed call means.

mod review;

use std::time::Duration;

use futures_util::StreamExt as _;
use kstore_objects::object::{self, Object};
use kstore_objects::patch::{JsonPatch, JsonPatchError};
use kstore_objects::status::Status;
use serde_json::Value;

use super::conditions::Conditions;
use super::matching::Criteria;
use super::view::View;
use super::{Context, Reinvocation, Snapshot};
use crate::admission::{DryRun, Request};
use crate::auth::lookup::Answer;
use crate::outbound::webhook::{Endpoint, Envelope, ReviewVersion};

use review::{Phase, Verdict};

/// How many validating webhooks one request calls at a time; others wait for these.
const AT_ONCE: usize = 32;

/// One webhook of a configuration.
#[derive(Debug)]
pub(super) struct Webhook {
    name: String,
    pub(super) criteria: Criteria,
    conditions: Conditions,
    endpoint: Result<Endpoint, String>,
    version: Option<ReviewVersion>,
    timeout: Duration,
    ignores_failure: bool,
    supports_dry_run: bool,
    is_reinvoked: bool,
}

impl Webhook {
    pub(super) fn read(webhook: &Object) -> Self {
        let text = |member| object::text(webhook, &[member]);
        let seconds = object::number(webhook, &["timeoutSeconds"]).unwrap_or(10);
        Self {
            name: text("name").to_owned(),
            criteria: Criteria::of_webhook(webhook),
            conditions: Conditions::read(webhook),
            endpoint: Endpoint::of(object::map(webhook, &["clientConfig"])),
            version: ReviewVersion::first_of(object::list(webhook, &["admissionReviewVersions"])),
            timeout: Duration::from_secs(seconds.clamp(1, 30).unsigned_abs()),
            ignores_failure: text("failurePolicy") == "Ignore",
            supports_dry_run: matches!(text("sideEffects"), "None" | "NoneOnDryRun"),
            is_reinvoked: text("reinvocationPolicy") == "IfNeeded",
        }
    }

    /// The request as this webhook sees it; `None` if it is not called for it.
    async fn view<'a>(
        &self,
        request: &'a Request<'a>,
        context: Context<'a>,
    ) -> Answer<Option<View<'a>>> {
        let Some(kind) = self.criteria.matched(request, context).await? else { return Ok(None) };
        let view = View::of(request, context, kind).await?;
        match self.conditions.hold(&view, None).await {
            Ok(holds) => Ok(holds.then_some(view)),
            Err(_) if self.ignores_failure => Ok(None),
            Err(why) => {
                Err(Box::new(Status::forbidden(context.kind.named(), request.object_name(), &why)))
            }
        }
    }

    /// Calls the webhook and applies its failure policy. The answer is its patch, if it has one.
    async fn ask(&self, view: &View<'_>, phase: Phase) -> Answer<Option<JsonPatch>> {
        let name = &self.name;
        if view.request.dry_run == DryRun::Only && !self.supports_dry_run {
            let why = format!("admission webhook {name:?} does not support dry run");
            return Err(Box::new(Status::bad_request(why)));
        }
        match self.call(view, phase).await {
            Ok(Verdict::Allowed(patch)) => Ok(patch),
            Ok(Verdict::Denied(denial)) => Err(Box::new(denial.into_status(name))),
            Err(why) if self.ignores_failure => {
                tracing::warn!(webhook = name, why, "failed calling webhook, failing open");
                Ok(None)
            }
            Err(why) => {
                tracing::warn!(webhook = name, why, "failed calling webhook, failing closed");
                Err(Box::new(Status::internal(format!("failed calling webhook {name:?}: {why}"))))
            }
        }
    }

    async fn call(&self, view: &View<'_>, phase: Phase) -> Result<Verdict, String> {
        let cluster = view.context.cluster;
        let version = self.version.ok_or(
            "could not create admission objects: webhook does not accept known AdmissionReview \
             versions (v1, v1beta1)",
        )?;
        let endpoint =
            self.endpoint.as_ref().map_err(|why| format!("could not get REST client: {why}"))?;
        let uid = cluster.unique_id();
        let envelope =
            Envelope { group: "admission.k8s.io", version, kind: "AdmissionReview", uid };
        let reply = endpoint.post(cluster, review::request(&envelope, view)?, self.timeout).await;
        let reply = reply.map_err(|why| format!("failed to call webhook: {why}"))?;
        review::verdict(&envelope, &reply, phase, view.context.warn)
    }

    /// What the webhook makes of the request's object; `None` if it changes nothing.
    async fn mutation(&self, view: &View<'_>) -> Answer<Option<Object>> {
        let Some(patch) = self.ask(view, Phase::Mutating).await? else { return Ok(None) };
        let failed = |what| Status::internal(format!("admission webhook {:?} {what}", self.name));
        let object = view.object.as_deref().ok_or_else(|| {
            failed("attempted to modify the object, which is not supported for this operation")
        })?;
        match patch.try_apply(object.clone()) {
            Ok(Value::Object(made)) => view.mutated(made).await,
            Err(JsonPatchError::Inapplicable(why)) => Err(Box::new(Status::internal(why))),
            _ => Err(Box::new(failed("returned a patch that does not apply"))),
        }
    }
}

/// One round of the mutating webhooks: each sees what those before it have made.
pub(super) async fn mutate(
    request: &mut Request<'_>,
    context: Context<'_>,
    snapshot: &Snapshot,
    reinvocation: &mut Reinvocation<usize>,
) -> Answer<()> {
    reinvocation.begin_round(request.object.as_deref());
    for (place, webhook) in snapshot.mutating_webhooks().into_iter().enumerate() {
        if !reinvocation.is_due(&place) {
            continue;
        }
        let mutation = match webhook.view(request, context).await? {
            Some(view) => webhook.mutation(&view).await?,
            None => continue,
        };
        if let (Some(new), Some(object)) = (mutation, request.object.as_deref_mut()) {
            *object = new;
            reinvocation.changed();
        }
        if webhook.is_reinvoked {
            reinvocation.invoked(place);
        }
    }
    reinvocation.end_round(request.object.as_deref());
    Ok(())
}

/// Calls the validating webhooks. All are heard, for their warnings; the first refusal counts.
pub(super) async fn validate(
    request: &Request<'_>,
    context: Context<'_>,
    snapshot: &Snapshot,
) -> Answer<()> {
    let mut calls = Vec::new();
    for webhook in snapshot.validating_webhooks() {
        if let Some(view) = webhook.view(request, context).await? {
            calls.push(async move { webhook.ask(&view, Phase::Validating).await.map(drop) });
        }
    }
    let mut answers = futures_util::stream::iter(calls).buffer_unordered(AT_ONCE);
    let mut outcome = Ok(());
    while let Some(answer) = answers.next().await {
        outcome = outcome.and(answer);
    }
    outcome
}
