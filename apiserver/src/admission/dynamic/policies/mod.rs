//! Admission policies: CEL expressions that validate or mutate requests.
//!
//! ```text
//!   for each binding, by name:  policy and binding match ─► parameters ─► for each: match conditions
//!                                                                          ─► validations, or mutations
//! ```
//!
//! A policy is compiled when it changes. There is no audit log, so the action `Audit` has no effect, and audit
//! annotations are evaluated only for their errors.

mod access;
mod mutating;
mod params;
pub(crate) mod type_check;
mod validating;

use std::sync::Arc;

use kstore_cel::admission::{Environment, Program, Purpose};
use kstore_kinds::Kind;
use kstore_objects::object::{self, Object, objects};
use kstore_objects::status::Status;

use super::Context;
use super::conditions::Conditions;
use super::configuration::Named;
use super::matching::Criteria;
use crate::admission::Request;
use crate::auth::lookup::{Answer, core};

pub(super) use access::check_param_access;
use mutating::Mutation;
pub(super) use mutating::{InvocationKey, mutate};
use params::{ParamKind, ParamRef, Params};
use validating::Validation;
pub(super) use validating::validate;

/// How many warnings or causes policies add to one answer; more are dropped.
const MOST_REPORTED: usize = 100;

/// The groups of reviews, which are exempt: a policy must not be able to break authentication and authorization.
const EXEMPT_GROUPS: [&str; 2] = ["authentication.k8s.io", "authorization.k8s.io"];

/// A compiled policy: a validating one has no mutations, a mutating one nothing else.
#[derive(Debug)]
pub(super) struct Policy {
    criteria: Criteria,
    param_kind: Option<ParamKind>,
    conditions: Conditions,
    environment: Environment,
    validations: Vec<Validation>,
    audit_annotations: Vec<Program>,
    mutations: Vec<Mutation>,
    ignores_failure: bool,
    is_reinvoked: bool,
}

impl Policy {
    pub(super) fn read(policy: &Object) -> Self {
        let nothing = Object::new();
        let spec = object::map(policy, &["spec"]).unwrap_or(&nothing);
        let param_kind = ParamKind::of(policy);
        let mut environment = Environment::default();
        if param_kind.is_some() {
            environment.declare_params(None);
        }
        environment.declare_variables(policy);
        let annotation = |it| {
            environment.compile(object::text(it, &["valueExpression"]), Purpose::AuditAnnotation)
        };
        Self {
            criteria: Criteria::of_resources(
                object::map(spec, &["matchConstraints"]).unwrap_or(&nothing),
            ),
            param_kind,
            conditions: Conditions::read(spec),
            validations: objects(spec, &["validations"])
                .map(|it| Validation::read(it, &environment))
                .collect(),
            audit_annotations: objects(spec, &["auditAnnotations"]).map(annotation).collect(),
            mutations: objects(spec, &["mutations"])
                .map(|it| Mutation::read(it, &environment))
                .collect(),
            environment,
            ignores_failure: object::text(spec, &["failurePolicy"]) == "Ignore",
            is_reinvoked: object::text(spec, &["reinvocationPolicy"]) == "IfNeeded",
        }
    }
}

/// A binding of a policy.
#[derive(Debug)]
pub(super) struct Binding {
    name: String,
    policy_name: String,
    criteria: Criteria,
    param_ref: Option<ParamRef>,
    denies: bool,
    warns: bool,
}

impl Binding {
    pub(super) fn read(binding: &Object) -> Self {
        let actions = object::list(binding, &["spec", "validationActions"]);
        let resources = object::map(binding, &["spec", "matchResources"]);
        Self {
            name: object::name(binding).to_owned(),
            policy_name: object::text(binding, &["spec", "policyName"]).to_owned(),
            criteria: Criteria::of_resources(resources.unwrap_or(&Object::new())),
            param_ref: ParamRef::of(binding),
            denies: actions.iter().any(|action| action == "Deny"),
            warns: actions.iter().any(|action| action == "Warn"),
        }
    }
}

/// The validating or the mutating policies, and their bindings.
#[derive(Debug, Clone, Default)]
pub(super) struct PolicySet {
    pub(super) policies: Named<Policy>,
    pub(super) bindings: Named<Binding>,
}

/// A policy and a binding that match a request.
struct Match<'a> {
    policy: &'a Policy,
    binding: &'a Binding,
    /// The resource in the version that the policy matched.
    kind: Arc<Kind>,
    params: Params,
}

/// Why a policy cannot be evaluated.
enum Misconfigured {
    Policy(String),
    Binding(String),
}

impl PolicySet {
    /// What applies to a request. Misconfigurations that their policy ignores are left out.
    async fn matches(
        &self,
        request: &Request<'_>,
        context: Context<'_>,
    ) -> Vec<Result<Match<'_>, (&Binding, Misconfigured)>> {
        let mut matches = Vec::new();
        if EXEMPT_GROUPS.contains(&request.group) && context.kind.custom().is_none() {
            return matches;
        }
        for binding in self.bindings.values() {
            let Some(policy) = self.policies.get(&binding.policy_name) else { continue };
            match Match::of(policy, binding, request, context).await {
                Ok(matched) => matches.extend(matched.map(Ok)),
                Err(_) if policy.ignores_failure => {}
                Err(why) => matches.push(Err((&**binding, why))),
            }
        }
        matches
    }
}

impl<'a> Match<'a> {
    async fn of(
        policy: &'a Policy,
        binding: &'a Binding,
        request: &Request<'_>,
        context: Context<'_>,
    ) -> Result<Option<Self>, Misconfigured> {
        let of_policy = |why| Misconfigured::Policy(format!("failed to configure policy: {why}"));
        let of_binding =
            |why| Misconfigured::Binding(format!("failed to configure binding: {why}"));
        let matched = policy.criteria.matched(request, context).await;
        let Some(kind) = matched.map_err(|status| of_policy(status.message))? else {
            return Ok(None);
        };
        let param_kind = policy.param_kind.as_ref().map(|it| it.resolve(&context.cluster.served()));
        let param_kind = param_kind.transpose().map_err(of_policy)?;
        let matched = binding.criteria.matched(request, context).await;
        if matched.map_err(|status| of_binding(status.message))?.is_none() {
            return Ok(None);
        }
        let params = match (param_kind, &binding.param_ref) {
            (Some(kind), Some(reference)) => {
                reference.collect(&kind, request, context.cluster).await.map_err(of_binding)?
            }
            _ => vec![None],
        };
        Ok((!params.is_empty()).then_some(Self { policy, binding, kind, params }))
    }
}

/// The value of `namespaceObject`.
async fn namespace_of(request: &Request<'_>, context: Context<'_>) -> Answer<Option<Arc<Object>>> {
    if request.namespace.is_empty() || request.is_about_namespace() {
        return Ok(None);
    }
    let found = context.cluster.get(core("namespaces"), "", request.namespace).await?;
    Ok(Some(found.ok_or_else(|| Status::not_found(core("namespaces"), request.namespace))?))
}
