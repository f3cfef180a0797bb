//! Plays scripts of requests against a cluster, and compares what its agents make of them with
//! recordings of upstream's agents. The format is in `README.md`.
//!
//! ```text
//!   cases/*.txt ─► script ─► play ─► requests ─► API server ◄─► agents
//!                             │ ▲                    │ watches
//!                             │ └──── observer ◄─────┘
//!                             ▼
//!                         recording ◄─► recorded/*.txt
//! ```
//!
//! A [`Cluster`] uses a client, tokio's timers and a given clock and nothing else, so that it also
//! runs in a simulator's virtual time. Only [`Suite`] touches files.

mod api;
mod cluster;
mod nodes;
mod observer;
mod path;
mod play;
mod recording;
mod script;
mod suite;

pub use cluster::Cluster;
pub use play::{Mode, Nemesis, Outcome, Pace, Rules};
pub use recording::Recording;
pub use script::{Isolation, Scenario};
pub use suite::Suite;

/// Failures are sentences for whoever wrote the scenario.
pub type Result<T> = std::result::Result<T, String>;

/// The flags of the controller manager, upstream's or ours, with which scenarios are played.
pub fn controller_flags() -> impl Iterator<Item = (&'static str, &'static str)> {
    let lines = include_str!("../controller-flags.txt").lines();
    lines.filter_map(|line| line.strip_prefix("--")?.split_once('='))
}
