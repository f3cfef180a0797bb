//! Rules over objects: `self.replicas <= self.maxReplicas`.

use serde_json::Value as Json;

use crate::ast::Kind;
use crate::check::Declarations;
use crate::compile::{Compiled, compile};
use crate::estimate;
use crate::operators::COMPARISONS;
use crate::plan::Plan;
use crate::run::run;
use crate::shape::Shape;
use crate::types::Type;
use crate::value::{Failure, Value};

/// What an expression shall give.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wanted {
    /// Whether an object is right.
    Bool,
    /// What is wrong with it.
    Text,
}

/// How a rule sees the object as it was before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Old {
    /// `oldSelf` is the value; without one the rule is not asked.
    Value,
    /// `oldSelf` may be none.
    Optional,
}

/// An expression that can be run.
#[derive(Debug)]
pub struct Rule {
    plan: Plan,
    old: Old,
    /// The most that it may cost.
    pub most: u64,
    /// Whether it asks how the object was before.
    pub uses_old: bool,
}

/// The value of an object before it was changed, if there is one.
pub type Before<'a> = Option<&'a Json>;

/// What rules may take.
#[derive(Debug, Clone, Copy)]
pub struct Budget {
    /// The most that a run may cost.
    pub each: u64,
    /// The work left for all runs together that CEL's costs do not charge.
    work: usize,
}

impl Budget {
    /// One for the rules of one object.
    #[must_use]
    pub fn new(each: u64) -> Self {
        Self { each, work: 2 * COMPARISONS }
    }
}

/// What a run gave.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// Whether the object is right.
    Bool(bool),
    /// A text.
    Text(String),
    /// Why there is no answer.
    Failed(String),
}

impl Rule {
    /// Reads an expression over values of a shape.
    ///
    /// # Errors
    /// What is wrong with it, in upstream's words.
    pub fn read(text: &str, shape: &Shape, old: Old, wanted: Wanted) -> Result<Self, String> {
        let own = shape.to_type();
        let before = if old == Old::Optional { Type::optional(own.clone()) } else { own.clone() };
        let globals = vec![("self", own), ("oldSelf", before)];
        let Compiled { expr, checked, .. } =
            compile(text, &Declarations { globals, ..Declarations::default() })
                .map_err(|faults| format!("compilation failed: {faults}"))?;
        let (type_wanted, name) = match wanted {
            Wanted::Bool => (Type::Bool, "cel expression must evaluate to a bool"),
            Wanted::Text => (Type::Text, "messageExpression must evaluate to a string"),
        };
        if checked.types[expr.id] != type_wanted {
            return Err(name.to_owned());
        }
        let mut uses_old = false;
        expr.walk(&mut |part| {
            uses_old |= matches!(&part.kind, Kind::Name(name) if name == "oldSelf");
        });
        let most = estimate::most(&expr, &checked, shape);
        let plan = Plan::of(&expr, &checked)
            .map_err(|failure| format!("program instantiation failed: {failure}"))?;
        Ok(Self { plan, old, most, uses_old })
    }

    /// Asks about a value. What is given beside the answer is what it cost.
    pub fn ask(
        &self,
        now: &Json,
        before: Before<'_>,
        shape: &Shape,
        budget: &mut Budget,
    ) -> (Outcome, u64) {
        let old = before.map(|before| Value::of(before, shape));
        let old = match self.old {
            Old::Optional => Some(old.transpose().map(|old| Value::Optional(old.map(Into::into)))),
            Old::Value => old,
        };
        let mut variables = vec![("self", Value::of(now, shape))];
        variables.extend(old.map(|old| ("oldSelf", old)));
        let ran = run(&self.plan, variables, None, budget.each, &mut budget.work);
        let outcome = match ran.found {
            Ok(Value::Bool(value)) => Outcome::Bool(value),
            Ok(Value::Text(text)) => Outcome::Text(text.to_string()),
            Ok(_) => Outcome::Failed(Failure::no_overload().to_string()),
            Err(failure) => Outcome::Failed(failure.to_string()),
        };
        (outcome, ran.cost)
    }
}
