//! A decision about a key, and what became of it.

use std::time::Duration;

use jiff::Timestamp;

use super::{Action, Reply};
use crate::rest::Failure;

/// Actions that belong together.
#[derive(Clone, Debug, PartialEq)]
pub enum Step {
    /// One action.
    One(Action),
    /// Independent actions with a slow start: one, then twice as many at a time until one fails.
    Batch(Vec<Action>),
    /// Independent actions that are all tried, even if some fail.
    Each(Vec<Action>),
    /// One action that is taken even after a failure, such as the update of a status.
    Finally(Action),
}

impl From<Action> for Step {
    fn from(action: Action) -> Self {
        Self::One(action)
    }
}

/// When a key is decided about again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// When something changes.
    Idle,
    /// When something changes, and at the latest after this time.
    After(Duration),
    /// When something changes, and at the latest after the back-off.
    Failed,
    /// When something changes, but not before the back-off has ended; at the latest after five minutes.
    Parked,
}

impl Next {
    /// At the latest at `time`; at once if that has passed.
    #[must_use]
    pub fn at(time: Timestamp, now: Timestamp) -> Self {
        Self::After(Duration::try_from(time.duration_since(now)).unwrap_or_default())
    }
}

/// What is to be done about a key.
#[derive(Clone, Debug, PartialEq)]
pub struct Decision {
    /// Taken in order, up to the first failure.
    pub steps: Vec<Step>,
    /// When to look again. After a failure the back-off counts instead.
    pub next: Next,
}

impl Decision {
    /// Nothing, until something changes.
    #[must_use]
    pub const fn nothing() -> Self {
        Self { steps: Vec::new(), next: Next::Idle }
    }

    /// One action.
    #[must_use]
    pub fn one(action: Action) -> Self {
        Self::all(vec![action])
    }

    /// One action after the other.
    #[must_use]
    pub fn all(actions: Vec<Action>) -> Self {
        Self { steps: actions.into_iter().map(Step::One).collect(), next: Next::Idle }
    }

    /// The same steps, with another time to look again.
    #[must_use]
    pub fn then(self, next: Next) -> Self {
        Self { next, ..self }
    }
}

/// What became of the steps of a decision.
#[derive(Debug)]
pub struct Outcome {
    /// An ambiguous failure if there was one, else the first.
    pub failure: Option<Failure>,
    /// What tasks returned, in order.
    pub replies: Vec<Reply>,
    /// When the steps ended.
    pub now: Timestamp,
}

impl Outcome {
    /// Takes the first reply of a type.
    pub fn take<T: 'static>(&mut self) -> Option<T> {
        let at = self.replies.iter().position(|reply| reply.is::<T>())?;
        self.replies.remove(at).downcast().ok().map(|reply| *reply)
    }
}
