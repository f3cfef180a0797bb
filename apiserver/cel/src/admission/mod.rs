//! Expressions of admission: match conditions, and the variables, validations and mutations of policies.
//!
//! ```text
//!   Environment ── compile ──► Program ──┐
//!   (params, variables)                  ├──► Evaluation ──► JSON
//!   Inputs (objects, authorizer) ────────┘    (one cost budget; each variable at most once)
//! ```
//!
//! `object`, `oldObject` and `params` are dynamic: a policy may match any kind. Their schemas serve only for
//! warnings ([`Environment::type_faults`]). No cost is estimated beforehand; it is counted while a program runs.

mod evaluation;
mod json;
pub mod type_check;
mod types;

use std::collections::BTreeMap;

use kstore_objects::object::{self, Object, objects};

pub use evaluation::{Evaluation, EvaluationError, Inputs};

pub use crate::calls::authorizer::{AccessCheck, AccessDecision, Authorizer};
use crate::check::{Declarations, Declared, REQUEST_RESOURCE};
use crate::compile::{Compiled, compile};
use crate::plan::Plan;
use crate::shape::Shape;
use crate::types::{Own, Type};

/// The cost budget of a policy's validations, or of one mutation, for one binding and parameter.
pub const POLICY_BUDGET: u64 = 10_000_000;
/// The cost budget of all match conditions of a webhook or policy.
pub const CONDITIONS_BUDGET: u64 = 2_500_000;

/// What reading a variable adds to the height of an expression: it starts a run of its own.
const VARIABLE_HEIGHT: usize = 2;

/// What an expression is for. That decides its result type and the names that it may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A match condition or a validation: a bool.
    Condition,
    /// A variable: any type.
    Variable,
    /// A `messageExpression`: a string, without `authorizer`.
    Message,
    /// The value of an audit annotation: a string or null.
    AuditAnnotation,
    /// A mutation that gives an `Object`.
    ApplyConfiguration,
    /// A mutation that gives a list of `JSONPatch`.
    JsonPatch,
}

impl Purpose {
    fn check_result(self, found: &Type) -> Result<(), String> {
        let wanted = match self {
            Self::Variable => return Ok(()),
            Self::Condition => vec![Type::Bool],
            Self::Message => vec![Type::Text],
            Self::AuditAnnotation => vec![Type::Text, Type::Null],
            Self::ApplyConfiguration => vec![Type::Struct("Object".into())],
            Self::JsonPatch => vec![Type::list(Type::Struct("JSONPatch".into()))],
        };
        if wanted.contains(found) {
            return Ok(());
        }
        let name = |of: &Type| match of {
            Type::Null | Type::Duration | Type::Time => crate::plan::name_of(of).to_owned(),
            other => other.to_string(),
        };
        let names = wanted.iter().map(name).collect::<Vec<_>>().join(" ");
        let names = if wanted.len() == 1 { names } else { format!("one of [{names}]") };
        Err(format!("must evaluate to {names} but got {}", name(found)))
    }
}

/// A compiled expression. One that did not compile fails whenever it is evaluated.
#[derive(Debug)]
pub struct Program {
    source: Box<str>,
    plan: Result<Plan, String>,
}

impl Program {
    /// The text of the expression.
    #[must_use]
    pub fn source(&self) -> &str {
        &self.source
    }

    /// Why it did not compile, in upstream's words.
    #[must_use]
    pub fn error(&self) -> Option<&str> {
        self.plan.as_ref().err().map(String::as_str)
    }

    fn new(text: &str, compiled: Result<Compiled, String>, purpose: Purpose) -> Self {
        let compiled = compiled.map_err(|faults| format!("compilation failed: {faults}"));
        let plan = compiled.and_then(|Compiled { expr, checked, .. }| {
            purpose.check_result(&checked.types[expr.id])?;
            Plan::of(&expr, &checked).map_err(|why| format!("program instantiation failed: {why}"))
        });
        Self { source: text.into(), plan }
    }
}

/// What the expressions of one policy or webhook may refer to. By default there are no params and no variables.
#[derive(Debug, Default)]
pub struct Environment {
    /// The type of `object` and `oldObject`, if they are not dynamic.
    object: Option<Type>,
    /// The type of `params`, if there are any.
    params: Option<Type>,
    declared: BTreeMap<String, Declared>,
    variables: Vec<Program>,
    highest_variable: usize,
}

impl Environment {
    /// Declares all variables of a policy.
    pub fn declare_variables(&mut self, policy: &Object) {
        for variable in objects(policy, &["spec", "variables"]) {
            let text = |field| object::text(variable, &[field]);
            self.declare_variable(text("name"), text("expression"));
        }
    }

    /// Declares `params`; without a shape it is dynamic.
    pub fn declare_params(&mut self, shape: Option<&Shape>) {
        self.params = Some(shape.map_or(Type::Dyn, Shape::to_type));
    }

    /// Gives `object` and `oldObject` a type, for [`Self::type_faults`].
    pub fn declare_object(&mut self, shape: &Shape) {
        self.object = Some(shape.to_type());
    }

    /// Compiles a variable. Expressions that are compiled later may read it.
    pub fn declare_variable(&mut self, name: &str, text: &str) -> &Program {
        let compiled = compile(text, &self.declarations(Purpose::Variable));
        let (of, height) = compiled.as_ref().map_or((Type::Dyn, 0), |it| {
            (types::of_variable(&it.checked.types[it.expr.id]), it.height + VARIABLE_HEIGHT)
        });
        let index = self.variables.len();
        self.highest_variable = self.highest_variable.max(height);
        self.declared.insert(name.to_owned(), Declared { index, of, height });
        self.variables.push(Program::new(text, compiled, Purpose::Variable));
        &self.variables[index]
    }

    /// Compiles an expression.
    #[must_use]
    pub fn compile(&self, text: &str, purpose: Purpose) -> Program {
        Program::new(text, compile(text, &self.declarations(purpose)), purpose)
    }

    /// What the type checker finds in an expression, whatever its result type is.
    #[must_use]
    pub fn type_faults(&self, text: &str) -> Option<String> {
        compile(text, &self.declarations(Purpose::Variable)).err()
    }

    fn declarations(&self, purpose: Purpose) -> Declarations<'_> {
        let object = self.object.clone().unwrap_or(Type::Dyn);
        let mut globals = vec![
            ("object", object.clone()),
            ("oldObject", object),
            ("request", types::REQUEST.clone()),
            ("namespaceObject", types::NAMESPACE.clone()),
        ];
        globals.extend(self.params.clone().map(|params| ("params", params)));
        if purpose != Purpose::Message {
            globals.push(("authorizer", Type::Own(Own::Authorizer)));
            globals.push((REQUEST_RESOURCE, Type::Own(Own::ResourceCheck)));
        }
        let has_patch_types = matches!(purpose, Purpose::ApplyConfiguration | Purpose::JsonPatch);
        if has_patch_types || purpose == Purpose::Variable || !self.variables.is_empty() {
            globals.push(("variables", Type::Own(Own::Variables)));
        }
        let (variables, highest_variable) = (Some(&self.declared), self.highest_variable);
        Declarations { globals, variables, highest_variable, has_patch_types, ..Default::default() }
    }
}
