//! The Node in the API: registers it, watches it, and writes its status when that differs from what is observed.
//!
//! As upstream, a Node that is deleted is not registered again before the kubelet restarts.

mod lease;
mod report;
mod runtime;

use std::sync::Arc;
use std::time::Duration;

use kstore_agent_machinery::rest::{self, Failure, FailureKind, JSON};
use kstore_agent_machinery::watch::{Event, Watch};
use kstore_kubernetes_types::core::Node;
use kstore_kubernetes_types::json;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};
use tracing::warn;

use report::Report;
pub(crate) use runtime::RuntimeState;

use crate::{Kubelet, NodeManager};

const NODES: &str = "/api/v1/nodes";

/// How often the status is compared without a cause.
const PERIOD: Duration = Duration::from_secs(10);

/// Short enough that several attempts fit into the duration of the lease.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause after an attempt to write; it doubles with each failure.
const MIN_PAUSE: Duration = Duration::from_millis(200);
const MAX_PAUSE: Duration = Duration::from_secs(7);

/// What the status loop remembers.
#[derive(Default)]
struct Progress {
    /// The Node up to which events were recorded; `None` before registration.
    announced: Option<Arc<Node>>,
    written: Option<Instant>,
}

impl NodeManager {
    /// The Node as it would be registered now.
    #[must_use]
    pub fn initial_node(&self) -> Node {
        self.report(None).new_node()
    }

    /// Has the status compared, and written if it differs, without waiting for the next period.
    pub fn report_now(&self) {
        self.status_changed.notify_one();
    }

    pub(crate) async fn watch_node(&self) {
        let selector = format!("metadata.name={}", self.options.name);
        let mut watch = Watch::<Node>::start(&self.surroundings.client, "", Some(&selector));
        loop {
            self.node.send_replace(match watch.next().await {
                Event::Listed(mut nodes) => nodes.pop(),
                Event::Applied(node) => Some(node),
                Event::Deleted(_) => None,
            });
            self.report_now();
        }
    }

    pub(crate) async fn report_status(&self, kubelet: &dyn Kubelet) {
        let (mut progress, mut pause) = (Progress::default(), MIN_PAUSE);
        loop {
            let outcome = self.sync_status(kubelet, &mut progress).await;
            sleep(if outcome.is_ok() { MIN_PAUSE } else { pause }).await;
            match outcome {
                Ok(()) => {
                    pause = MIN_PAUSE;
                    timeout(PERIOD, self.status_changed.notified()).await.ok();
                }
                Err(failure) if failure.kind == FailureKind::Conflict => {}
                Err(failure) => {
                    warn!(error = failure.message, "cannot update the node's status");
                    pause = MAX_PAUSE.min(pause * 2);
                }
            }
        }
    }

    async fn sync_status(
        &self,
        kubelet: &dyn Kubelet,
        progress: &mut Progress,
    ) -> Result<(), Failure> {
        let report = self.report(kubelet.volumes_in_use());
        let frequency = self.options.status_report_frequency;
        let is_fresh = progress.written.is_some_and(|at| at.elapsed() < frequency);
        let is_reported = |node: &Node| is_fresh && report.applied_to(node) == *node;
        // The watch may lag behind the last write, so both have to agree with the report.
        let watched = self.node.borrow().clone();
        if watched == progress.announced && watched.is_some_and(|node| is_reported(&node)) {
            return Ok(());
        }
        let path = format!("{NODES}/{}", self.options.name);
        let may_register = self.options.register_node && progress.announced.is_none();
        let (method, path, node) = match self.exchange("GET", &path, &Value::Null).await {
            Ok(node) => {
                let node = Arc::new(node);
                progress.announced.get_or_insert_with(|| Arc::clone(&node));
                self.announce(kubelet, progress, Arc::clone(&node));
                if is_reported(&node) {
                    return Ok(());
                }
                ("PUT", format!("{path}/status"), report.with_heartbeat(report.applied_to(&node)))
            }
            Err(failure) if failure.kind == FailureKind::NotFound && may_register => {
                ("POST", NODES.to_owned(), report.new_node())
            }
            Err(failure) => return Err(failure),
        };
        // A write without an answer may have happened.
        progress.written = None;
        let written = self.exchange(method, &path, &json!(node)).await?;
        progress.written = Some(Instant::now());
        self.announce(kubelet, progress, Arc::new(written));
        Ok(())
    }

    fn announce(&self, kubelet: &dyn Kubelet, progress: &mut Progress, node: Arc<Node>) {
        let old = progress.announced.replace(Arc::clone(&node)).unwrap_or_default();
        for (mood, reason, message) in report::events(&old, &node) {
            kubelet.record(self.note(mood, &reason, message));
        }
    }

    fn report(&self, volumes_in_use: Option<Vec<String>>) -> Report<'_> {
        Report {
            policy: self.policy(),
            runtime: self.runtime_state.borrow().clone(),
            pressure: self.pressure.borrow().clone(),
            volumes_in_use,
            now: self.surroundings.clock.now(),
        }
    }

    async fn exchange(&self, method: &str, path: &str, body: &Value) -> Result<Node, Failure> {
        json::parse(&self.send(method, path, JSON, body).await?).map_err(Failure::other)
    }

    async fn send(
        &self,
        method: &str,
        path: &str,
        content_type: &str,
        body: &Value,
    ) -> Result<String, Failure> {
        let request = rest::send(&self.surroundings.client, method, path, content_type, body);
        timeout(REQUEST_TIMEOUT, request).await.map_err(Failure::other)?
    }
}
