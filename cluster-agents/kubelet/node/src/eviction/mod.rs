//! Evicts pods when the node runs short of memory, disk or process ids, or when they exceed their storage limits.
//!
//! ```text
//!   node's figures ──► monitor ──► conditions ──► node status, admission
//!                         └──► shortage ──► remove unused images ──► still short: victims ──► one pod is evicted
//! ```
//!
//! While nothing is short, only pods that have a storage limit are measured.

mod monitor;
mod signals;
#[cfg(test)]
mod tests;
mod victims;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kstore_agent_machinery::action::{Mood, Note};
use kstore_agent_machinery::objects::nodes::is_tolerated;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_cri::labels;
use kstore_kubernetes_types::core::{Pod, PodCondition, Taint};
use tokio::time::{Instant, sleep, timeout};
use tracing::{debug, warn};

use monitor::{Monitor, Severity, Shortage};
pub(crate) use signals::Pressure;
pub use signals::{Signal, Threshold};

use crate::manager::SOURCE;
use crate::stats::NodeStats;
use crate::{Kubelet, NodeManager, QosClass, is_critical, qos_class};

/// The pause between rounds. In it the resources of an evicted pod are freed, before another one is chosen.
const PERIOD: Duration = Duration::from_secs(10);

/// The grace period at a hard threshold or a limit.
const IMMEDIATE: Duration = Duration::from_secs(1);

/// How long beyond its grace period a pod that does not stop holds up further evictions.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// An order to kill a pod.
#[derive(Clone, Debug, PartialEq)]
pub struct Eviction {
    /// The pod's UID.
    pub uid: String,
    /// Its `status.message`.
    pub message: String,
    /// Replaces its own grace period.
    pub grace: Duration,
    /// `DisruptionTarget`, unless the pod is at fault itself.
    pub condition: Option<PodCondition>,
}

impl NodeManager {
    /// Refuses a new pod while the node is under pressure. The message goes with the reason `Evicted`.
    pub fn admit(&self, pod: &Pod) -> Result<(), String> {
        admit(pod, &self.pressure.borrow())
    }

    pub(crate) async fn relieve_pressure(&self, kubelet: &dyn Kubelet) {
        let (mut monitor, origin) = (Monitor::default(), Instant::now());
        while !(self.options.eviction_hard.is_empty() && self.options.eviction_soft.is_empty()) {
            let mut node = self.node_stats().await;
            let mut shortage = monitor.observe(&self.options, &node, origin.elapsed());
            if self.pressure.send_replace(monitor.pressure()) != monitor.pressure() {
                warn!(pressure = ?monitor.pressure(), ?shortage, "the node's pressure has changed");
                self.report_now();
            }
            if let Some(Shortage { signal, .. }) = shortage {
                let message = format!("Attempting to reclaim {}", signal.resource());
                kubelet.record(self.note(Mood::Warning, "EvictionThresholdMet", message));
                let holds_images = signal.is_on_imagefs() || !node.has_dedicated_imagefs();
                if signal.pressure() == Pressure::Disk && holds_images {
                    self.free_images(kubelet, u64::MAX).await;
                    node = self.node_stats().await;
                    shortage = monitor.observe(&self.options, &node, origin.elapsed());
                }
            }
            if let Some(shortage) = shortage
                && let Err(error) = self.evict_one(kubelet, shortage, &node).await
            {
                warn!(error, "cannot choose a pod to evict");
            }
            sleep(PERIOD).await;
        }
    }

    async fn evict_one(
        &self,
        kubelet: &dyn Kubelet,
        shortage: Shortage,
        node: &NodeStats,
    ) -> Result<(), String> {
        let pods = kubelet.active_pods();
        let mut stats = self.pod_stats(BTreeMap::new()).await?;
        if shortage.signal.pressure() == Pressure::Disk {
            // By old figures, the pod that has just filled the disk would look innocent.
            self.stats.forget_volumes().await;
            stats = self.with_disk_and_network(stats).await;
        }
        let Some((pod, message)) = victims::choose(shortage, &pods, node, &stats) else {
            return Ok(());
        };
        let grace = match shortage.severity {
            Severity::Hard => IMMEDIATE,
            Severity::Soft => soft_grace(pod, self.options.eviction_max_pod_grace_period),
        };
        let condition = Some(PodCondition {
            type_: "DisruptionTarget".to_owned(),
            observed_generation: pod.metadata.generation,
            status: "True".to_owned(),
            reason: Some("TerminationByKubelet".to_owned()),
            message: Some(message.clone()),
            ..PodCondition::default()
        });
        let eviction = Eviction { uid: pod.uid().to_owned(), message, grace, condition };
        self.evict(kubelet, pod, shortage.signal.name(), eviction).await;
        Ok(())
    }

    /// A loop of its own, because measuring volumes may take longer than a shortage of memory can wait.
    pub(crate) async fn enforce_storage_limits(&self, kubelet: &dyn Kubelet) {
        loop {
            sleep(PERIOD).await;
            for pod in kubelet.active_pods() {
                if victims::has_storage_limits(&pod)
                    && let Err(error) = self.enforce_limits_of(kubelet, &pod).await
                {
                    debug!(pod = pod.name(), error, "cannot check storage limits");
                }
            }
        }
    }

    async fn enforce_limits_of(&self, kubelet: &dyn Kubelet, pod: &Pod) -> Result<(), String> {
        let stats = self.pod_stats(labels::of_pod(pod.uid())).await?;
        let Some(stats) = self.with_disk_and_network(stats).await.pop() else { return Ok(()) };
        let node = self.node_stats().await;
        if let Some((signal, message)) = victims::exceeded_limit(pod, &node, &stats) {
            let eviction = Eviction { uid: stats.uid, message, grace: IMMEDIATE, condition: None };
            self.evict(kubelet, pod, signal, eviction).await;
        }
        Ok(())
    }

    async fn evict(&self, kubelet: &dyn Kubelet, pod: &Pod, signal: &str, eviction: Eviction) {
        warn!(namespace = pod.metadata.namespace, pod = pod.name(), signal, "evicting a pod");
        kubelet.record(Note::warning(pod, SOURCE, "Evicted", &eviction.message));
        let labels = [("eviction_signal", signal)];
        self.surroundings.metrics.number("kubelet_evictions", &labels).increment();
        timeout(eviction.grace + STOP_TIMEOUT, kubelet.evict(eviction)).await.ok();
    }
}

fn soft_grace(pod: &Pod, max_seconds: u32) -> Duration {
    let own =
        pod.spec.as_ref().and_then(|it| it.rest.value()["terminationGracePeriodSeconds"].as_u64());
    Duration::from_secs(own.unwrap_or(u64::MAX).min(max_seconds.into())).max(IMMEDIATE)
}

/// Memory pressure keeps out only BestEffort pods that do not tolerate it.
fn admit(pod: &Pod, pressure: &BTreeSet<Pressure>) -> Result<(), String> {
    let bears = |pressure: &Pressure| {
        let taint = Taint {
            key: "node.kubernetes.io/memory-pressure".to_owned(),
            effect: "NoSchedule".to_owned(),
            ..Taint::default()
        };
        let tolerations = pod.spec.as_ref().and_then(|spec| spec.tolerations.as_deref());
        *pressure == Pressure::Memory
            && (qos_class(pod) != QosClass::BestEffort
                || is_tolerated(&taint, tolerations.unwrap_or_default()))
    };
    if pressure.iter().all(bears) || is_critical(pod) {
        return Ok(());
    }
    let conditions: Vec<&str> = pressure.iter().map(|pressure| pressure.condition()).collect();
    Err(format!("The node had condition: [{}]. ", conditions.join(" ")))
}
