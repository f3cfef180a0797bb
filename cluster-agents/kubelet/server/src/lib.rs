//! The kubelet's HTTPS server: logs, streams and statistics.
//!
//! ```text
//!   TLS ─► who asks? ─► may they? ─► route ─┬─ containerLogs               the runtime's log files
//!          (certificate, (SubjectAccess-    ├─ exec, attach, portForward   the runtime's streaming server
//!           TokenReview)  Review)           └─ pods, stats, metrics, ...   the Kubelet
//! ```
//!
//! Invariant: no route runs for a request that was not authorised, and both are decided from the same path segments.

mod auth;
mod listen;
pub mod logs;
mod options;
mod pods;
mod pool;
mod reply;
mod routes;
mod streaming;
mod tls;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use kstore_agent_machinery::{Clock, Surroundings};
use kstore_cri::Runtime;
use kstore_kubernetes_types::core::Pod;
use tokio::sync::Semaphore;

pub use options::{AuthorizationMode, ServerOptions, flags};

/// How many exec, attach and port-forward sessions may be open; further ones get 429.
const SESSIONS: usize = 1000;

/// What the server asks of the rest of the kubelet.
pub trait Kubelet: Send + Sync {
    /// The node's pods with their newest status. Static pods have the uid that their containers are labelled with.
    fn pods(&self) -> Vec<Arc<Pod>>;

    /// Whether the kubelet's main loop runs.
    fn health(&self) -> Result<(), String>;

    /// The text of a report.
    fn report(&self, report: Report) -> BoxFuture<'_, Result<String, String>>;
}

/// A document that the kubelet writes and the server passes on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Report {
    /// The `KubeletConfiguration` inside `/configz`.
    Configuration,
    /// `/stats/summary`.
    Summary,
    /// `/stats/summary?only_cpu_and_memory=true`.
    CpuAndMemorySummary,
    /// `/metrics`.
    Metrics,
    /// `/metrics/resource`.
    ResourceMetrics,
    /// `/metrics/cadvisor`.
    CadvisorMetrics,
    /// `/metrics/probes`.
    ProbeMetrics,
}

/// What all requests share.
struct Server {
    gate: auth::Gate,
    clock: Clock,
    runtime: Runtime,
    kubelet: Arc<dyn Kubelet>,
    sessions: Arc<Semaphore>,
}

/// Serves until it is dropped. Fails if a certificate is unusable or the port is taken.
#[must_use]
pub fn serve(
    surroundings: Surroundings,
    options: ServerOptions,
    node_name: String,
    runtime: Runtime,
    kubelet: Arc<dyn Kubelet>,
) -> BoxFuture<'static, Result<(), String>> {
    Box::pin(async move {
        let Surroundings { client, clock, .. } = surroundings;
        let tls = tls::acceptor(&options, &node_name, clock.now())?;
        let gate = auth::Gate::new(client, options.clone(), node_name);
        let sessions = Arc::new(Semaphore::new(SESSIONS));
        listen::run(&options, tls, Arc::new(Server { gate, clock, runtime, kubelet, sessions }))
            .await
    })
}
