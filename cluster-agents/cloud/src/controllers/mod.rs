//! The cloud controllers under upstream's names, and which of them `--controllers` selects.

mod node;
mod node_lifecycle;
mod polling;
mod route;
mod service;
#[cfg(test)]
mod tests;

use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::Controller;

use crate::CloudOptions;
use crate::provider::Provider;

/// The least time between two passes over all nodes, however fast they change.
const BATCH_PERIOD: Duration = Duration::from_secs(1);

struct Entry {
    /// The present name and the older one.
    names: [&'static str; 2],
    account: &'static str,
    /// `None` if the provider or the options lack what it needs.
    build: fn(&Provider, &CloudOptions) -> Option<Controller>,
}

const ENTRIES: &[Entry] = &[
    Entry {
        names: [node::NAME, "cloud-node"],
        account: "node-controller",
        build: node::controller,
    },
    Entry {
        names: [node_lifecycle::NAME, "cloud-node-lifecycle"],
        account: "node-controller",
        build: node_lifecycle::controller,
    },
    Entry {
        names: [service::NAME, "service"],
        account: "service-controller",
        build: service::controller,
    },
    Entry { names: [route::NAME, "route"], account: "route-controller", build: route::controller },
];

pub(crate) fn selected(
    provider: &Provider,
    options: &CloudOptions,
) -> Result<Vec<Controller>, String> {
    let words = || options.controllers.iter().map(String::as_str);
    let names = |word: &str, entry: &Entry| entry.names.contains(&word.trim_start_matches('-'));
    if let Some(word) =
        words().find(|word| *word != "*" && !ENTRIES.iter().any(|entry| names(word, entry)))
    {
        return Err(format!("{word:?} is not in the list of known controllers"));
    }
    let build = |entry: &Entry| {
        let word = words().find(|word| names(word, entry)).or(words().find(|word| *word == "*"));
        word.filter(|word| !word.starts_with('-'))?;
        let mut controller = (entry.build)(provider, options)?;
        controller.account = Some(entry.account);
        Some(controller)
    };
    Ok(ENTRIES.iter().filter_map(build).collect())
}

/// What is left of `period` since `last`; `None` if it is over or never began.
fn remaining(period: Duration, last: Option<Timestamp>, now: Timestamp) -> Option<Duration> {
    let elapsed = Duration::try_from(now.duration_since(last?)).ok()?;
    period.checked_sub(elapsed).filter(|left| !left.is_zero())
}
