//! The expression language of Kubernetes (CEL): rules of custom resources ([`Rule`]), and policies and match
//! conditions ([`admission`]) are written in it, and so are the selectors of devices ([`device`]).
//!
//! ```text
//!   text ─► lexer ─► parser, macros ─► check ─┬─► estimate   what it may cost at most
//!                                             └─► plan ─► run   a value, and what that cost
//! ```
//!
//! What is wrong is told in upstream's words. Whoever writes a rule decides what the server computes, so all of it is
//! bounded: how long and how deep an expression is, what a run costs, and how many values it compares.

pub mod admission;
mod ast;
mod calls;
mod charge;
mod check;
mod compile;
mod convert;
pub mod device;
mod estimate;
mod faults;
mod functions;
mod lexer;
mod literals;
mod macros;
mod operators;
mod parser;
mod plan;
mod rule;
mod run;
mod shape;
mod types;
mod unescape;
mod value;

pub use rule::{Before, Budget, Old, Outcome, Rule, Wanted};
pub use shape::{Place, RESERVED, Shape, Step};
