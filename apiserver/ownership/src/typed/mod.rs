//! What is done with values of a known type.
//!
//! ```text
//!   validate   does the value fit its type?                 in upstream's words
//!   fields     the paths of all that it sets
//!   compare    what another value adds, changes, removes
//!   merge      a patch put over a value
//!   atomics    what a patch would replace as a whole
//!   remove     a value without some paths
//!   reconcile  paths that were noted when the schema was another one
//! ```
//!
//! All but the first are given values that have been validated, so nothing fails there, and the depth of
//! what they walk is bounded.

mod atomics;
mod compare;
mod fields;
mod items;
mod merge;
mod reconcile;
mod remove;
mod validate;

pub(crate) use atomics::atomics;
pub(crate) use compare::compare;
pub(crate) use fields::fields;
pub(crate) use merge::merge;
pub(crate) use reconcile::reconcile;
pub(crate) use remove::remove;
pub(crate) use validate::{Duplicates, validate};

use crate::paths::{Paths, Step, StepRef};

/// The way to a value, kept on the stack: a path is made only where one is noted.
#[derive(Clone, Copy)]
pub(crate) enum Trail<'a> {
    Root,
    Field(&'a Self, &'a str),
    Item(&'a Self, &'a Step),
}

impl Trail<'_> {
    fn note_in(&self, paths: &mut Paths) {
        match self {
            Trail::Root => {}
            Trail::Field(above, name) => above.end_in(paths).add(StepRef::Field(name)),
            Trail::Item(above, step) => above.end_in(paths).add(StepRef::Any(step)),
        }
    }

    /// What the paths have below the end of the trail.
    fn end_in<'p>(&self, paths: &'p mut Paths) -> &'p mut Paths {
        match self {
            Trail::Root => paths,
            Trail::Field(above, name) => above.end_in(paths).child_of(StepRef::Field(name)),
            Trail::Item(above, step) => above.end_in(paths).child_of(StepRef::Any(step)),
        }
    }
}

#[cfg(test)]
mod tests;
