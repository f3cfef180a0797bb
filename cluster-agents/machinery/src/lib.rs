//! What all agents are built on: watches, a cache, queues, writes, events, leader election, metrics.
//!
//! ```text
//!   watch ──► world ──► keys ──► queue ──► decide ──► actions ──► REST
//!               ▲                                                  │
//!               └──────────────────── answers ─────────────────────┘
//! ```
//!
//! An [`Agent`] is a list of [`Controller`]s on one loop (`engine`). The agents of a process share one watch for each
//! kind and one copy of each object. Any server of the Kubernetes API will do.
//!
//! Invariant: a decision reads the world, its controller's state and the time that it is given, and nothing else; all
//! effects are values ([`action`]).

pub mod action;
mod agent;
mod controller;
mod engine;
pub mod flags;
pub mod leader;
pub mod metrics;
pub mod objects;
pub mod rest;
mod surroundings;
pub mod watch;
pub mod world;

pub use agent::{Agent, is_in_engine, run};
pub use controller::{BackOff, Controller, Keys, Logic, Rank};
pub use engine::recorder::Recorder;
pub use surroundings::{Clock, Surroundings};
