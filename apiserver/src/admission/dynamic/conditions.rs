//! `matchConditions` of webhooks and policies, and a request as CEL expressions see it.

use std::fmt;

use kstore_cel::admission::{
    AccessCheck, AccessDecision, Authorizer, CONDITIONS_BUDGET, Environment, Evaluation,
    EvaluationError, Inputs, Program, Purpose,
};
use kstore_objects::object::{self, Object, objects};

use super::view::View;
use crate::auth::authentication::service_account_groups;
use crate::auth::review::exact_fields;
use crate::auth::text::aggregate;
use crate::auth::{Attributes, User, service_account_user};

/// The compiled match conditions of a webhook or a policy.
#[derive(Debug)]
pub(super) struct Conditions {
    environment: Environment,
    programs: Vec<Program>,
}

impl Conditions {
    /// Those of a webhook, or of a policy's spec.
    pub(super) fn read(spec: &Object) -> Self {
        let mut environment = Environment::default();
        environment.declare_params(None);
        let texts = objects(spec, &["matchConditions"]).map(|it| object::text(it, &["expression"]));
        let programs = texts.map(|text| environment.compile(text, Purpose::Condition)).collect();
        Self { environment, programs }
    }

    /// Whether all are true. One that is false outweighs the errors of others; the caller applies its failure policy.
    pub(super) async fn hold(
        &self,
        view: &View<'_>,
        params: Option<&Object>,
    ) -> Result<bool, String> {
        if self.programs.is_empty() {
            return Ok(true);
        }
        view.evaluate(|| self.evaluate(view, params)).await
    }

    fn evaluate(&self, view: &View<'_>, params: Option<&Object>) -> Result<bool, String> {
        let mut attributes = view.attributes();
        // Upstream shows conditions the resource as it was requested, not as it was matched.
        attributes["resource"] = attributes["requestResource"].clone();
        let inputs = Inputs { params, ..view.inputs(&attributes) };
        let mut evaluation = Evaluation::new(&self.environment, inputs, CONDITIONS_BUDGET);
        let mut errors = Vec::new();
        for program in &self.programs {
            match evaluation.evaluate(program) {
                Ok(value) if value == false => return Ok(false),
                Ok(_) => {}
                Err(EvaluationError::Failed(why)) => errors.push(why),
                Err(spent @ EvaluationError::OutOfBudget) => return Err(spent.to_string()),
            }
        }
        if errors.is_empty() { Ok(true) } else { Err(aggregate(&errors)) }
    }
}

impl View<'_> {
    /// Runs an evaluation. Each has a budget, but a request may meet any number of them: between two, other requests
    /// get their turn and this one's deadline can end it.
    pub(super) async fn evaluate<T>(&self, evaluation: impl FnOnce() -> T) -> T {
        tokio::task::yield_now().await;
        self.context.throttle.run(self.request.namespace, evaluation).await
    }

    /// What expressions see of the request, given its [`View::attributes`].
    pub(super) fn inputs<'a>(&'a self, attributes: &'a Object) -> Inputs<'a> {
        Inputs {
            object: self.object.as_deref(),
            old_object: self.old.as_deref(),
            request: Some(attributes),
            authorizer: Some(self),
            ..Inputs::default()
        }
    }
}

impl fmt::Debug for View<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.request.fmt(f)
    }
}

impl Authorizer for View<'_> {
    fn check(&self, check: &AccessCheck) -> AccessDecision {
        let check = check.clone();
        let account = check.service_account.map(|(namespace, name)| User {
            name: service_account_user(&namespace, &name),
            groups: service_account_groups(&namespace),
            ..User::default()
        });
        let asked = Attributes {
            verb: check.verb,
            is_resource: check.path.is_empty(),
            group: check.group,
            version: "*".to_owned(),
            resource: check.resource,
            subresource: check.subresource,
            namespace: check.namespace,
            name: check.name,
            path: check.path,
            fields: exact_fields(&check.field_selector),
        };
        let user = account.as_ref().unwrap_or(self.request.user);
        let decision = self.context.cluster.authorise(user, &asked);
        AccessDecision { is_allowed: decision.is_allowed(), reason: decision.reason().to_owned() }
    }

    fn request_resource(&self) -> AccessCheck {
        let (request, name) = (self.request, self.request.object_name());
        AccessCheck {
            group: request.group.to_owned(),
            resource: request.resource.to_owned(),
            subresource: request.subresource.to_owned(),
            namespace: if request.is_about_namespace() { name } else { request.namespace }
                .to_owned(),
            name: name.to_owned(),
            ..AccessCheck::default()
        }
    }
}
