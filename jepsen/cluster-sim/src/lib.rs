//! A whole Kubernetes cluster in one thread, from one seed: the real API server, scheduler, controllers and hollow nodes.
//!
//! ```text
//!   workload   2 schedulers   2 controller managers   nodes      each a `process` that the
//!       └───────────┴─────── network ───┴───────────────┘        `nemesis` kills, pauses and
//!                          2 API servers                         cuts off
//!                               │
//!                             store ──► judge, at every commit
//! ```
//!
//! Invariant: a run depends on its seed alone. Time is tokio's paused clock, and all chance is one stream. The simulated
//! code must keep to that: `select!` is `biased`, and there are no threads, no hash maps, and no two tasks that wait on
//! one `watch` channel, which wakes them in random order.
//!
//! Deliberately missing: Raft and disks, which have their own simulator; TLS and HTTP framing; clocks that disagree.

mod cluster;
mod faults;
mod judge;
mod nemesis;
mod network;
mod objects;
mod process;
mod programs;
mod scenario;
mod seed;
mod simulation;
mod store;
mod trace;
mod workload;

pub use faults::Fault;
pub use scenario::{Kills, run_scenario};
pub use seed::run_seed;
pub use simulation::{Report, Trace};
