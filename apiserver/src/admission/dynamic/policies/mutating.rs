//! The plugin `MutatingAdmissionPolicy`.

use std::sync::Arc;

use kstore_cel::admission::{Environment, Evaluation, Inputs, POLICY_BUDGET, Program, Purpose};
use kstore_objects::object::{self, Object};
use kstore_objects::patch::{JsonPatch, JsonPatchError};
use kstore_objects::schema::{decode, proto, types};
use kstore_objects::status::Status;
use serde_json::Value;

use super::{Binding, MOST_REPORTED, Match, Misconfigured, PolicySet, namespace_of};
use crate::admission::Request;
use crate::admission::dynamic::view::View;
use crate::admission::dynamic::{Context, Reinvocation};
use crate::auth::lookup::Answer;
use crate::managers;

/// What identifies an invocation in both rounds: the names of the binding and of the parameter.
pub(in crate::admission::dynamic) type InvocationKey = (String, Option<String>);

/// One of a policy's mutations.
#[derive(Debug)]
pub(super) enum Mutation {
    ApplyConfiguration(Program),
    JsonPatch(Program),
}

/// Why a mutation was not made.
enum MutationError {
    /// The failure policy decides.
    Failed(String),
    /// The request fails in any case.
    Fatal(Box<Status>),
}

use MutationError::{Failed, Fatal};

impl Mutation {
    pub(super) fn read(mutation: &Object, environment: &Environment) -> Self {
        let compile = |field, purpose| {
            environment.compile(object::text(mutation, &[field, "expression"]), purpose)
        };
        match object::text(mutation, &["patchType"]) {
            "JSONPatch" => Self::JsonPatch(compile("jsonPatch", Purpose::JsonPatch)),
            _ => {
                Self::ApplyConfiguration(compile("applyConfiguration", Purpose::ApplyConfiguration))
            }
        }
    }

    /// The mutated object; `None` if there is nothing to do.
    fn apply(
        &self,
        environment: &Environment,
        inputs: Inputs<'_>,
        view: &View<'_>,
    ) -> Result<Option<Object>, MutationError> {
        let Some(object) = inputs.object else { return Ok(None) };
        let (Self::ApplyConfiguration(program) | Self::JsonPatch(program)) = self;
        let patch = Evaluation::new(environment, inputs, POLICY_BUDGET).evaluate(program);
        match (self, patch.map_err(|why| Failed(why.to_string()))?) {
            (Self::JsonPatch(_), patch) => json_patched(object, patch, view),
            (_, Value::Object(patch)) => merged(object, patch, view).map(Some).map_err(Failed),
            _ => {
                Err(Failed("unsupported return type from ApplyConfiguration expression".to_owned()))
            }
        }
    }
}

fn merged(object: &Object, mut patch: Object, view: &View<'_>) -> Result<Object, String> {
    let kinded = view.kinded();
    proto::name_kind(&mut patch, &kinded.api_version(), kinded.kind);
    let merged = match view.kind_of_part() {
        Some(part) => managers::mutated_built_in(part, object, &patch),
        None => view.context.cluster.tracked(&view.kind).tracker().mutated(object, &patch),
    };
    let mut merged = merged.map_err(|why| format!("error applying patch: {why}"))?;
    decode_strictly(&mut merged, view)?;
    Ok(merged)
}

fn json_patched(
    object: &Object,
    mut patch: Value,
    view: &View<'_>,
) -> Result<Option<Object>, MutationError> {
    let failed = |why: &str| Failed(format!("JSON Patch: {why}"));
    for operation in patch.as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut) {
        operation.entry("path").or_insert_with(|| "".into());
    }
    let (patch, _) =
        JsonPatch::parse(patch.to_string().as_bytes()).map_err(|it| failed(&it.message))?;
    let mut patched = match patch.try_apply(object.clone()) {
        Ok(Value::Object(patched)) => patched,
        Ok(_) => return Err(failed("the result is not an object")),
        Err(JsonPatchError::TestFailed) => return Ok(None),
        Err(JsonPatchError::Inapplicable(why)) => return Err(failed(&why)),
    };
    decode_strictly(&mut patched, view).map_err(|why| Fatal(Box::new(Status::internal(why))))?;
    Ok(Some(patched))
}

/// Refuses wrong types and unknown fields in a built-in object. A custom resource is pruned and validated later.
fn decode_strictly(object: &mut Object, view: &View<'_>) -> Result<(), String> {
    let kinded = view.kinded();
    let Some(id) = types().kind(kinded.group, kinded.version, kinded.kind) else { return Ok(()) };
    let complaints = decode::complaints(Vec::new(), decode::check(id, object)?);
    if complaints.is_empty() {
        return Ok(());
    }
    Err(format!("strict decoding error: {}", complaints.join(", ")))
}

/// One round of the policies over a request.
struct Round<'a> {
    context: Context<'a>,
    namespace: Option<Arc<Object>>,
    reinvocation: &'a mut Reinvocation<InvocationKey>,
    /// The messages of the errors that are not ignored.
    errors: Vec<String>,
}

impl Round<'_> {
    fn fail(&mut self, matched: &Match<'_>, why: &str) {
        if !matched.policy.ignores_failure && self.errors.len() < MOST_REPORTED {
            self.errors.push(denied_by(matched.binding, why));
        }
    }

    /// Applies a policy's mutations with one parameter. Each sees what those before it have made.
    async fn invoke(
        &mut self,
        request: &mut Request<'_>,
        matched: &Match<'_>,
        params: Option<&Object>,
    ) -> Answer<()> {
        let policy = matched.policy;
        let key = (matched.binding.name.clone(), params.map(|it| object::name(it).to_owned()));
        if !self.reinvocation.is_due(&key) {
            return Ok(());
        }
        let holds = match View::of(request, self.context, Arc::clone(&matched.kind)).await {
            Ok(view) => policy.conditions.hold(&view, params).await,
            Err(status) => Err(format!("failed to configure policy: {}", status.message)),
        };
        if !holds.inspect_err(|why| self.fail(matched, why)).unwrap_or(false) {
            return Ok(());
        }
        for mutation in &policy.mutations {
            let view = View::of(request, self.context, Arc::clone(&matched.kind)).await?;
            let (attributes, namespace) = (view.attributes(), self.namespace.as_deref());
            let apply = || {
                let inputs = Inputs { params, namespace, ..view.inputs(&attributes) };
                mutation.apply(&policy.environment, inputs, &view)
            };
            let new = match view.evaluate(apply).await {
                Ok(Some(made)) => view.mutated(made).await?,
                Ok(None) => continue,
                Err(Fatal(status)) => return Err(status),
                Err(Failed(why)) => {
                    self.fail(matched, &why);
                    continue;
                }
            };
            if let (Some(new), Some(object)) = (new, request.object.as_deref_mut()) {
                *object = new;
                self.reinvocation.changed();
            }
        }
        if policy.is_reinvoked {
            self.reinvocation.invoked(key);
        }
        Ok(())
    }
}

fn denied_by(binding: &Binding, why: &str) -> String {
    let Binding { name, policy_name, .. } = binding;
    format!("policy '{policy_name}' with binding '{name}' denied request: {why}")
}

/// One round of the mutating policies. Which of them match is decided before any changes the object.
pub(in crate::admission::dynamic) async fn mutate(
    request: &mut Request<'_>,
    context: Context<'_>,
    policies: &PolicySet,
    reinvocation: &mut Reinvocation<InvocationKey>,
) -> Answer<()> {
    let (mut matches, mut errors) = (Vec::new(), Vec::new());
    for matched in policies.matches(request, context).await {
        match matched {
            Ok(matched) => matches.push(matched),
            Err((binding, Misconfigured::Binding(why))) => errors.push(denied_by(binding, &why)),
            Err((binding, Misconfigured::Policy(why))) => {
                errors.push(format!("policy {:?} denied request: {why}", binding.policy_name));
            }
        }
    }
    // The code is 403 with either reason, as upstream's is.
    let reason = if errors.is_empty() { "Invalid" } else { "Forbidden" };
    let namespace = if matches.is_empty() { None } else { namespace_of(request, context).await? };
    reinvocation.begin_round(request.object.as_deref());
    let mut round = Round { context, namespace, reinvocation, errors };
    for matched in &matches {
        for params in &matched.params {
            round.invoke(request, matched, params.as_deref()).await?;
        }
    }
    if let Some(first) = round.errors.first() {
        let status =
            Status { reason: reason.into(), message: first.clone(), ..*request.forbidden("") };
        let causes = round.errors.iter().take(MOST_REPORTED);
        return Err(Box::new(causes.fold(status, |status, why| status.with_cause("", why, ""))));
    }
    if reinvocation.has_changed() {
        // Unlike a webhook, a policy is reinvoked after its own change, too.
        reinvocation.changed();
    }
    reinvocation.end_round(request.object.as_deref());
    Ok(())
}
