//! What a panic ends: one request of Kubernetes' API, the agents, or the process.
//!
//! The store and the log must not go on with half a change, and nobody would notice a task that is gone.
//! So every panic ends the process, but those that `apiserver` contains and those of the agents.

use kstore_apiserver::http::guard::is_contained;

/// Sets it for the whole process.
pub(crate) fn install() {
    let told = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        told(panic);
        let of_agents = kstore_cluster_agents::is_in_engine()
            || panic.location().is_some_and(|place| place.file().starts_with("cluster-agents/"));
        if !is_contained(panic.location()) && !of_agents {
            std::process::abort();
        }
    }));
}
