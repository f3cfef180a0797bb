//! Evaluating the programs of one policy or webhook for one request.

use std::collections::BTreeMap;
use std::fmt;

use kstore_objects::object::Object;
use serde_json::Value as Json;

use super::{AccessCheck, Authorizer, Environment, Program, json};
use crate::calls::authorizer::Authorization;
use crate::check::REQUEST_RESOURCE;
use crate::operators::COMPARISONS;
use crate::plan::Plan;
use crate::run::{Host, run};
use crate::types::Own;
use crate::value::{Failure, Found, Map, Value};

/// The most that one expression may cost, without the variables that it reads.
const EXPRESSION_LIMIT: u64 = 1_000_000;

/// A failure may quote values of any size; what has more characters than this is cut off.
const LONGEST_FAILURE: usize = 2048;

/// The values of the globals. An object that is missing is `null`.
#[derive(Debug, Clone, Copy, Default)]
pub struct Inputs<'a> {
    /// `object`.
    pub object: Option<&'a Object>,
    /// `oldObject`.
    pub old_object: Option<&'a Object>,
    /// `request`: an `AdmissionRequest`.
    pub request: Option<&'a Object>,
    /// `params`.
    pub params: Option<&'a Object>,
    /// `namespaceObject`.
    pub namespace: Option<&'a Object>,
    /// `authorizer`; without one, an expression that reads it fails.
    pub authorizer: Option<&'a dyn Authorizer>,
}

/// Why a program has no value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EvaluationError {
    /// This program failed; others may still be evaluated.
    Failed(String),
    /// The budget is spent.
    OutOfBudget,
}

impl fmt::Display for EvaluationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Failed(text) => text,
            Self::OutOfBudget => {
                "validation failed due to running out of cost budget, no further validation rules \
                 will be run"
            }
        })
    }
}

/// Evaluates programs with shared inputs, variables and cost budget.
#[derive(Debug)]
pub struct Evaluation<'a> {
    environment: &'a Environment,
    globals: Vec<(&'a str, Found<'a>)>,
    authorizer: Option<&'a dyn Authorizer>,
    /// The variables that were evaluated, by index.
    values: BTreeMap<usize, Found<'a>>,
    /// Only variables with a lower index may be read now, so there are no cycles.
    visible: usize,
    /// `None` once it is exceeded.
    budget: Option<u64>,
    /// The work left that CEL's costs do not charge.
    work: usize,
}

impl<'a> Evaluation<'a> {
    /// An evaluation for programs that were compiled in `environment`.
    #[must_use]
    pub fn new(environment: &'a Environment, inputs: Inputs<'a>, budget: u64) -> Self {
        let value =
            |of: Option<&'a Object>| Ok(of.map(Map::Untyped).map_or(Value::Null, Value::Map));
        let mut globals = vec![
            ("namespaceObject", value(inputs.namespace)),
            ("request", value(inputs.request)),
            ("params", value(inputs.params)),
            ("oldObject", value(inputs.old_object)),
            ("object", value(inputs.object)),
            ("variables", Ok(Value::Variables)),
        ];
        if let Some(authorizer) = inputs.authorizer {
            let any = Authorization::value(Own::Authorizer, AccessCheck::default());
            let requested = Authorization::value(Own::ResourceCheck, authorizer.request_resource());
            globals.extend([("authorizer", Ok(any)), (REQUEST_RESOURCE, Ok(requested))]);
        }
        Self {
            environment,
            globals,
            authorizer: inputs.authorizer,
            values: BTreeMap::new(),
            visible: environment.variables.len(),
            budget: Some(budget),
            work: 2 * COMPARISONS,
        }
    }

    /// What is left of the budget.
    #[must_use]
    pub fn remaining_budget(&self) -> u64 {
        self.budget.unwrap_or(0)
    }

    /// The value of a program.
    ///
    /// # Errors
    /// Why it has none, in upstream's words.
    pub fn evaluate(&mut self, program: &'a Program) -> Result<Json, EvaluationError> {
        use EvaluationError::{Failed, OutOfBudget};
        let plan =
            program.plan.as_ref().map_err(|why| Failed(format!("compilation error: {why}")))?;
        let mut work = self.work;
        let found = self.run(plan, &mut work);
        self.work = work;
        self.budget.ok_or(OutOfBudget)?;
        let value = found.map_err(|why| {
            Failed(format!(
                "expression '{}' resulted in error: {}",
                program.source,
                shortened(&why)
            ))
        })?;
        json::of_result(&value, &mut self.work).map_err(|why| Failed(shortened(&why)))
    }

    fn run(&mut self, plan: &'a Plan, work: &mut usize) -> Found<'a> {
        self.budget.ok_or(Failure::TooExpensive)?;
        let ran = run(plan, self.globals.clone(), Some(self), EXPRESSION_LIMIT, work);
        self.budget = self.budget.and_then(|budget| budget.checked_sub(ran.cost));
        ran.found
    }
}

impl<'a> Host<'a> for Evaluation<'a> {
    fn variable(&mut self, name: &str, work: &mut usize) -> Option<Found<'a>> {
        let environment = self.environment;
        let index = environment.declared.get(name).filter(|it| it.index < self.visible)?.index;
        if let Some(known) = self.values.get(&index) {
            return Some(known.clone());
        }
        let outer = std::mem::replace(&mut self.visible, index);
        let found = match &environment.variables[index].plan {
            Ok(plan) => {
                self.run(plan, work).map_err(|why| format!("evaluate: {}", shortened(&why)))
            }
            Err(why) => Err(format!("compile: {why}")),
        };
        self.visible = outer;
        let found = found
            .map_err(|why| Failure::new(format!("composited variable {name:?} fails to {why}")));
        self.values.insert(index, found.clone());
        Some(found)
    }

    fn authorizer(&self) -> Option<&'a dyn Authorizer> {
        self.authorizer
    }
}

fn shortened(failure: &Failure) -> String {
    match failure {
        Failure::Text(text) => text.chars().take(LONGEST_FAILURE).collect(),
        Failure::TooExpensive => failure.to_string(),
    }
}
