//! The plugin `ValidatingAdmissionPolicy`.

use kstore_cel::admission::EvaluationError::{Failed, OutOfBudget};
use kstore_cel::admission::{Environment, Evaluation, Inputs, POLICY_BUDGET, Program, Purpose};
use kstore_objects::object::{self, Object};
use kstore_objects::status::Status;
use serde_json::Value;

use super::{Binding, MOST_REPORTED, Match, Misconfigured, Policy, PolicySet, namespace_of};
use crate::admission::Request;
use crate::admission::dynamic::Context;
use crate::admission::dynamic::view::View;
use crate::auth::lookup::Answer;

/// A `messageExpression` that gives more bytes is passed over (upstream's number).
const LONGEST_MESSAGE: usize = 5 * 1024;

/// The code and the reason of a denial.
type Reason = (u16, &'static str);
const INVALID: Reason = (422, "Invalid");

/// One of a policy's validations.
#[derive(Debug)]
pub(super) struct Validation {
    program: Program,
    message_program: Option<Program>,
    /// The message if the program for it gives none.
    message: String,
    reason: Reason,
}

impl Validation {
    pub(super) fn read(validation: &Object, environment: &Environment) -> Self {
        let text = |field| object::text(validation, &[field]);
        let message_text = Some(text("messageExpression")).filter(|text| !text.is_empty());
        Self {
            program: environment.compile(text("expression"), Purpose::Condition),
            message_program: message_text.map(|text| environment.compile(text, Purpose::Message)),
            message: match text("message").trim() {
                "" => format!("failed expression: {}", text("expression").trim()),
                message => message.to_owned(),
            },
            reason: match text("reason") {
                "Forbidden" => (403, "Forbidden"),
                "RequestEntityTooLarge" => (413, "RequestEntityTooLarge"),
                _ => INVALID,
            },
        }
    }

    fn violation<'a>(&'a self, messages: &mut Evaluation<'a>) -> Violation {
        let made = self.message_program.as_ref().and_then(|it| messages.evaluate(it).ok());
        let is_usable =
            |text: &&str| (1..=LONGEST_MESSAGE).contains(&text.len()) && !text.contains('\n');
        let made = made.as_ref().and_then(Value::as_str).map(str::trim).filter(is_usable);
        Violation { message: made.unwrap_or(&self.message).to_owned(), reason: self.reason }
    }
}

/// A validation that is false, or an error that is not ignored.
struct Violation {
    message: String,
    reason: Reason,
}

impl Policy {
    /// An error, under the failure policy.
    fn failure(&self, message: String) -> Option<Violation> {
        (!self.ignores_failure).then_some(Violation { message, reason: INVALID })
    }

    fn violations(&self, inputs: Inputs<'_>) -> Vec<Violation> {
        let mut evaluation = Evaluation::new(&self.environment, inputs, POLICY_BUDGET);
        let mut failed = Vec::new();
        for validation in &self.validations {
            match evaluation.evaluate(&validation.program) {
                Err(OutOfBudget) => return Vec::from_iter(self.failure(OutOfBudget.to_string())),
                Ok(Value::Bool(true)) => {}
                Err(Failed(_)) if self.ignores_failure => {}
                _ if failed.len() >= MOST_REPORTED => {}
                Ok(_) => failed.push(Ok(validation)),
                Err(Failed(message)) => failed.push(Err(Violation { message, reason: INVALID })),
            }
        }
        let inputs = Inputs { authorizer: None, ..inputs };
        let mut messages =
            Evaluation::new(&self.environment, inputs, evaluation.remaining_budget());
        let violations = failed.into_iter().map(|failed| match failed {
            Ok(validation) => validation.violation(&mut messages),
            Err(error) => error,
        });
        violations.collect()
    }

    /// The first error of an audit annotation.
    fn annotation_failure(&self, inputs: Inputs<'_>) -> Option<Violation> {
        let inputs = Inputs { authorizer: None, ..inputs };
        let mut evaluation = Evaluation::new(&self.environment, inputs, POLICY_BUDGET);
        let error = self.audit_annotations.iter().find_map(|it| evaluation.evaluate(it).err())?;
        self.failure(error.to_string())
    }
}

/// What the policies say about a request so far.
#[derive(Default)]
struct Verdict {
    /// The first denial, with the name of its policy in the message.
    denial: Option<Violation>,
    warnings: Vec<String>,
}

impl Verdict {
    fn deny(&mut self, who: &str, Violation { message, reason }: Violation) {
        let message = format!("{who} denied request: {message}");
        self.denial.get_or_insert(Violation { message, reason });
    }

    fn misconfigured(&mut self, binding: &Binding, why: Misconfigured) {
        let (who, message) = match why {
            Misconfigured::Policy(why) => {
                (format!("ValidatingAdmissionPolicy '{}'", binding.policy_name), why)
            }
            Misconfigured::Binding(why) => (described(binding), why),
        };
        self.deny(&who, Violation { message, reason: INVALID });
    }

    /// Takes a binding's `validationActions`.
    fn act(&mut self, binding: &Binding, violations: impl IntoIterator<Item = Violation>) {
        for violation in violations {
            let who = described(binding);
            if binding.warns && self.warnings.len() < MOST_REPORTED {
                self.warnings.push(format!("Validation failed for {who}: {}", violation.message));
            }
            if binding.denies {
                self.deny(&who, violation);
            }
        }
    }

    async fn evaluate(&mut self, matched: &Match<'_>, view: &View<'_>, namespace: Option<&Object>) {
        let Match { policy, binding, .. } = matched;
        let attributes = view.attributes();
        for params in &matched.params {
            let params = params.as_deref();
            match policy.conditions.hold(view, params).await {
                Ok(false) => {}
                Err(why) => self.act(binding, policy.failure(why)),
                Ok(true) => {
                    let both = || {
                        let inputs = Inputs { params, namespace, ..view.inputs(&attributes) };
                        (policy.violations(inputs), policy.annotation_failure(inputs))
                    };
                    let (violations, annotation_failure) = view.evaluate(both).await;
                    self.act(binding, violations);
                    // This denies whatever the binding's actions are.
                    if let Some(failure) = annotation_failure {
                        self.deny(&described(binding), failure);
                    }
                }
            }
        }
    }
}

fn described(binding: &Binding) -> String {
    format!("ValidatingAdmissionPolicy '{}' with binding '{}'", binding.policy_name, binding.name)
}

/// Evaluates all policies that match, for their warnings; the first denial counts.
pub(in crate::admission::dynamic) async fn validate(
    request: &Request<'_>,
    context: Context<'_>,
    policies: &PolicySet,
) -> Answer<()> {
    let matches = policies.matches(request, context).await;
    if matches.is_empty() {
        return Ok(());
    }
    let namespace = namespace_of(request, context).await?;
    let mut verdict = Verdict::default();
    for matched in matches {
        match matched {
            Err((binding, why)) => verdict.misconfigured(binding, why),
            Ok(matched) => match View::of(request, context, matched.kind.clone()).await {
                Ok(view) => verdict.evaluate(&matched, &view, namespace.as_deref()).await,
                Err(_) if matched.policy.ignores_failure => {}
                Err(status) => {
                    let what = "failed to configure binding: failed to convert object version";
                    let why = Misconfigured::Binding(format!("{what}: {}", status.message));
                    verdict.misconfigured(matched.binding, why);
                }
            },
        }
    }
    verdict.warnings.into_iter().for_each(context.warn);
    let Some(Violation { message, reason: (code, reason) }) = verdict.denial else { return Ok(()) };
    let status = Status { code, reason: reason.into(), ..*request.forbidden(&message) };
    Err(Box::new(status.with_cause("", &message, "")))
}
