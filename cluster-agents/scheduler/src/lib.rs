//! Gives each pending pod a node, as upstream's scheduler would.
//!
//! ```text
//!   changes ──► snapshot ──► attempt: filter, score ──► reserve ──► bindings, many at a time
//!      │                       ▲          │ fits nowhere
//!      └──► hints ──► queue ───┘          └──► preemption, FailedScheduling
//! ```
//!
//! `plugin` has the extension points and `plugins` what runs at them; `profile` puts them together
//! as `config` says. `scheduler` takes a pod through its stages, of which `attempt` is the first.
//!
//! Invariant: each decision sees all earlier ones, whether or not the server knows of them yet.

mod attempt;
mod config;
mod extender;
mod plugin;
mod plugins;
mod preemption;
mod profile;
mod rejection;
mod scheduler;
mod snapshot;
mod writes;

use kstore_agent_machinery::flags::{FILE, Flag};
use kstore_agent_machinery::metrics::Metrics;
use kstore_agent_machinery::world::kinds::Kind;
use kstore_agent_machinery::{Agent, Controller};

pub use config::SchedulerOptions;
use profile::Framework;
use scheduler::Scheduler;

const NAME: &str = "default-scheduler";

/// Pods whose writes may be on their way at a time; then decisions wait.
const WRITERS: usize = 128;

/// The flags that set its options.
pub const FLAGS: &[Flag<SchedulerOptions>] = &[Flag {
    name: "config",
    value: FILE,
    help: "a KubeSchedulerConfiguration: profiles, plugins, extenders",
    set: |options, text| {
        let (file, _) = kstore_objects::schema::yaml::parse(text.as_bytes())?;
        SchedulerOptions::of_configuration(&file).map(|read| *options = read)
    },
}];

/// The scheduler, or what is wrong with its options.
pub fn agent(options: &SchedulerOptions, metrics: &Metrics) -> Result<Agent, String> {
    let framework = Framework::new(&options.file)?;
    let rows: Vec<_> = framework.plugins.iter().map(|instance| instance.row).collect();
    let scheduler = Scheduler::new(framework, options.file.extenders.clone(), metrics);
    let mut controller = Controller::with_state(NAME, scheduler)
        .watching(&[Kind::Pod, Kind::Node])
        .writers(WRITERS)
        .back_off(options.file.back_off())
        .timed_as("scheduler_scheduling_algorithm_duration_seconds");
    for row in rows {
        controller =
            row.indexes.iter().copied().fold(controller.watching(row.kinds), Controller::indexing);
    }
    Ok(Agent::new("kube-scheduler", vec![controller]))
}

#[cfg(test)]
mod tests;
