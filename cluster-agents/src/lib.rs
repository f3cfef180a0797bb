//! The agents of a cluster as plain clients of its REST API: this crate puts them together and runs them.
//!
//! What they share is in `machinery`; `scheduler`, `controllers`, `cloud` and `hollow` are the agents. Nothing here knows how the
//! server stores anything; any server of the Kubernetes API will do.

mod accounts;

use futures_util::future::{BoxFuture, pending, select_all};
use kstore_agent_machinery::{Agent, leader};

pub use accounts::with_service_accounts;
pub use kstore_agent_machinery::metrics::Metrics;
pub use kstore_agent_machinery::{Clock, Surroundings, flags, is_in_engine};
pub use kstore_cloud::{self as cloud, CloudOptions};
pub use kstore_controllers::{self as controllers, ControllerOptions};
pub use kstore_hollow::{self as hollow, HollowOptions};
pub use kstore_resource_metrics as resource_metrics;
pub use kstore_scheduler::{self as scheduler, SchedulerOptions};

/// Whether other processes may run the same agents.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Leadership {
    /// No other process does.
    #[default]
    Alone,
    /// Each agent but the nodes works while it holds its lease.
    Elected {
        /// Unique among the candidates.
        identity: String,
    },
}

/// Agents that are run together.
#[derive(Clone, Debug, Default)]
pub struct Agents {
    /// The scheduler.
    pub scheduler: Option<SchedulerOptions>,
    /// The controller manager.
    pub controllers: Option<ControllerOptions>,
    /// The cloud controller manager.
    pub cloud: Option<CloudOptions>,
    /// Hollow nodes.
    pub hollow: Vec<HollowOptions>,
    /// Whether they stand for election.
    pub leadership: Leadership,
    /// The lease in `kube-system`, if it is not that of the upstream twin: a second scheduler needs its own.
    pub lease: Option<String>,
}

/// Why agents cannot go on.
#[derive(Debug)]
pub enum Error {
    /// Their options are wrong.
    Options(String),
    /// The metrics API of hollow nodes cannot be registered or withdrawn.
    MetricsApi(String),
    /// The lease of this name is held by somebody else by now, or could not be renewed in time.
    LostLeadership(String),
}

impl std::fmt::Display for Error {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Options(why) | Self::MetricsApi(why) => f.write_str(why),
            Self::LostLeadership(lease) => write!(f, "lost the lease {lease}"),
        }
    }
}

impl std::error::Error for Error {}

/// Agents at work; dropping this ends all their tasks.
pub type Running = BoxFuture<'static, Result<(), Error>>;

/// Runs agents until `until` is ready. Those that need no election share their watches.
#[must_use]
pub fn run(
    surroundings: Surroundings,
    agents: Agents,
    until: impl Future<Output = ()> + Send + 'static,
) -> Running {
    Box::pin(async move {
        let serves_metrics = agents.hollow.iter().any(|node| node.serves_metrics);
        let mut parts = parts(&surroundings, agents).map_err(Error::Options)?;
        parts.push(Box::pin(async move {
            if serves_metrics {
                let served = resource_metrics::serve(surroundings, Box::pin(until));
                return served.await.map_err(Error::MetricsApi);
            }
            until.await;
            Ok(())
        }));
        select_all(parts).await.0
    })
}

fn parts(surroundings: &Surroundings, agents: Agents) -> Result<Vec<Running>, String> {
    let singletons = [
        agents.scheduler.map(|options| scheduler::agent(&options, &surroundings.metrics)),
        agents.controllers.map(|options| controllers::agent(&options)),
        agents.cloud.map(|options| cloud::agent(&options, &surroundings.client)),
    ];
    let mut parts: Vec<Running> = Vec::new();
    let mut together = Vec::new();
    for agent in singletons.into_iter().flatten() {
        match &agents.leadership {
            Leadership::Alone => together.push(agent?),
            Leadership::Elected { identity } => parts.push(Box::pin(lead(
                surroundings.clone(),
                agent?,
                agents.lease.clone(),
                identity.clone(),
            ))),
        }
    }
    if !agents.hollow.is_empty() {
        together.push(hollow::agent(agents.hollow));
    }
    let together = kstore_agent_machinery::run(surroundings.clone(), together);
    parts.push(Box::pin(async move {
        together.await;
        pending().await
    }));
    Ok(parts)
}

/// Runs an agent for as long as it holds its lease.
async fn lead(
    surroundings: Surroundings,
    agent: Agent,
    lease: Option<String>,
    identity: String,
) -> Result<(), Error> {
    let held =
        leader::acquire(&surroundings, lease.as_deref().unwrap_or(agent.program), identity).await;
    tokio::select! {
        biased;
        lease = held.keep() => Err(Error::LostLeadership(lease)),
        () = kstore_agent_machinery::run(surroundings, vec![agent]) => Ok(()),
    }
}
