//! What all parts of a running kubelet share, and what it offers to the node manager and to the server.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, ready};
use kstore_agent_machinery::action::{Mood, Note};
use kstore_agent_machinery::metrics::Metrics;
use kstore_agent_machinery::{Clock, Recorder};
use kstore_cri::Runtime;
use kstore_cri::v1::RuntimeHandlerFeatures;
use kstore_kubelet_node::{Eviction, NodeManager};
use kstore_kubelet_server::Report;
use kstore_kubelet_volumes::{VolumeUsage, Volumes};
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::core::{ObjectReference, Pod};
use tokio::sync::{Semaphore, watch};

use crate::checkpoints::{Checkpoints, Verdict};
use crate::config::service_links::Links;
use crate::config::{HostIds, Machine};
use crate::images::Images;
use crate::pods::{self, Pods};
use crate::runtime::relist::Listing;
use crate::spec::Spec;
use crate::{KubeletOptions, PROGRAM, probes};

/// A kubelet that could not list containers for this long is unhealthy.
const LISTING_AGE_MOST: Duration = Duration::from_secs(180);

/// The text of an event may come from a container; the rest is cut.
const MESSAGE_BYTES_MOST: usize = 10 << 10;

pub(crate) struct Context {
    pub(crate) options: Arc<KubeletOptions>,
    pub(crate) client: Client,
    pub(crate) clock: Clock,
    pub(crate) metrics: Metrics,
    pub(crate) recorder: Recorder,
    pub(crate) runtime: Runtime,
    pub(crate) node: NodeManager,
    pub(crate) volumes: Volumes,
    pub(crate) images: Images,
    pub(crate) checkpoints: Checkpoints,
    pub(crate) machine: Machine,
    pub(crate) host_ids: HostIds,
    pub(crate) pods: Pods,
    pub(crate) listing: watch::Sender<Option<Arc<Listing>>>,
    pub(crate) service_links: watch::Sender<Option<Links>>,
    /// Bounds the connections that status writes take.
    pub(crate) status_writes: Semaphore,
}

impl Context {
    pub(crate) fn events<'a>(&'a self, spec: &'a Spec) -> Events<'a> {
        Events { recorder: &self.recorder, pod: &spec.pod, container: None }
    }

    /// A runtime that reports nothing has no features.
    pub(crate) fn handler_features(&self, name: &str) -> RuntimeHandlerFeatures {
        let status = self.node.runtime_status();
        let handler = status.runtime_handlers.iter().find(|handler| handler.name == name);
        handler.and_then(|handler| handler.features).unwrap_or_default()
    }
}

/// Records events about a pod, or about one of its containers.
#[derive(Clone, Copy)]
pub(crate) struct Events<'a> {
    recorder: &'a Recorder,
    pod: &'a Pod,
    container: Option<&'a str>,
}

impl<'a> Events<'a> {
    pub(crate) fn of(self, container: &'a str) -> Self {
        Self { container: Some(container), ..self }
    }

    pub(crate) fn normal(self, reason: &str, message: impl AsRef<str>) {
        self.recorder.record(self.note(reason, message.as_ref()));
    }

    pub(crate) fn warning(self, reason: &str, message: impl AsRef<str>) {
        self.recorder.record(Note { mood: Mood::Warning, ..self.note(reason, message.as_ref()) });
    }

    pub(crate) fn reference(self) -> ObjectReference {
        self.note("", "").about
    }

    fn note(self, reason: &str, message: &str) -> Note {
        let message = &message[..message.floor_char_boundary(MESSAGE_BYTES_MOST)];
        let note = Note::normal(self.pod, PROGRAM, reason, message);
        match self.container {
            Some(name) => note.about_container(self.pod, name),
            None => note,
        }
    }
}

impl kstore_kubelet_node::Kubelet for Context {
    fn active_pods(&self) -> Vec<Arc<Pod>> {
        self.pods.active()
    }

    fn evict(&self, eviction: Eviction) -> BoxFuture<'static, ()> {
        let Some(handle) = self.pods.find(&eviction.uid) else { return ready(()).boxed() };
        handle.evict(Verdict {
            grace_seconds: eviction.grace.as_secs().try_into().ok(),
            condition: eviction.condition,
            ..Verdict::new("Evicted", eviction.message)
        });
        async move { handle.until(pods::Report::is_terminal).await }.boxed()
    }

    fn volumes_in_use(&self) -> Option<Vec<String>> {
        Some(self.volumes.in_use().borrow().clone())
    }

    fn volume_usage(&self, uid: &str) -> BoxFuture<'static, Vec<VolumeUsage>> {
        let (volumes, uid) = (self.volumes.clone(), uid.to_owned());
        async move { volumes.usage(&uid).await }.boxed()
    }

    fn record(&self, note: Note) {
        self.recorder.record(note);
    }
}

impl kstore_kubelet_server::Kubelet for Context {
    fn pods(&self) -> Vec<Arc<Pod>> {
        let present = self.pods.all().into_iter().filter(|handle| !handle.is_removed());
        present.map(|handle| handle.with_status()).collect()
    }

    fn health(&self) -> Result<(), String> {
        match self.listing.borrow().as_ref().map(|listing| listing.taken.elapsed()) {
            Some(age) if age > LISTING_AGE_MOST => {
                Err(format!("containers were last listed {} s ago", age.as_secs()))
            }
            _ => Ok(()),
        }
    }

    fn report(&self, report: Report) -> BoxFuture<'_, Result<String, String>> {
        match report {
            Report::Configuration => ready(Ok(self.options.configuration().to_string())).boxed(),
            Report::ProbeMetrics => ready(Ok(probes::metrics::text(&self.pods))).boxed(),
            Report::Summary => self.node.summary(),
            Report::CpuAndMemorySummary => self.node.cpu_and_memory_summary(),
            Report::ResourceMetrics => self.node.resource_metrics(),
            Report::CadvisorMetrics => self.node.cadvisor_metrics(),
            Report::Metrics => self.node.metrics(),
        }
    }
}
