//! The task of one pod: sets up its volumes, retries what failed, and keeps their files up to date.
//!
//! Invariant: a worker is never aborted, but ends between two volumes. Once it has, nothing is being mounted for the pod.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use kstore_agent_machinery::action::Note;
use kstore_agent_machinery::objects::volumes;
use kstore_agent_machinery::world::kinds::{Key, Watched as _};
use kstore_kubernetes_types::core::{Pod, Volume};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::disk::PodDir;
use crate::manager::ThisNode;
use crate::projection::cache::{SourceKind, Subscription, is_possible_name};
use crate::projection::tokens::Tokens;
use crate::set_up::{Prepared, Refresh, SetUp};
use crate::spec::{self, Projection, Spec, VolumeSource};
use crate::{SOURCE, back_off};

const PERIOD: Duration = Duration::from_mins(1);
/// Timers stand still while a machine is suspended, but tokens age.
const SLEEP_MOST: Duration = Duration::from_mins(10);

/// What a worker has achieved.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    pub(crate) prepared: BTreeMap<String, Arc<Prepared>>,
    /// That of the last attempt, until one has succeeded.
    outcome: Option<Result<(), String>>,
}

/// The way to a worker, which ends with the last handle at the latest.
#[derive(Clone, Debug)]
pub(crate) struct Handle {
    /// `None` tells the worker to end.
    pod: watch::Sender<Option<Arc<Pod>>>,
    pub(crate) progress: watch::Receiver<Progress>,
}

impl Handle {
    pub(crate) fn start(node: Arc<ThisNode>, dir: PodDir, pod: &Pod) -> Self {
        let (pod, wanted) = watch::channel(Some(without_status(pod)));
        let (reports, progress) = watch::channel(Progress::default());
        let (tokens, projected_bytes, subscriptions) = Default::default();
        let worker = Worker { node, dir, wanted, reports, tokens, projected_bytes, subscriptions };
        tokio::spawn(worker.run());
        Self { pod, progress }
    }

    /// Passes a pod on if it has changed in a way that volumes can show.
    pub(crate) fn update(&self, pod: &Pod) {
        self.pod.send_if_modified(|known| {
            let Some(known) = known else { return false };
            let differs = known.metadata.labels != pod.metadata.labels
                || known.metadata.annotations != pod.metadata.annotations
                || known.spec != pod.spec;
            if differs {
                *known = without_status(pod);
            }
            differs
        });
    }

    /// Waits for the first attempt to end.
    pub(crate) async fn outcome(mut self) -> Result<(), String> {
        let progress = self.progress.wait_for(|progress| progress.outcome.is_some()).await;
        let outcome = progress.ok().and_then(|progress| progress.outcome.clone());
        outcome.unwrap_or_else(|| Err(STOPPED.to_owned()))
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.pod.borrow().is_none()
    }

    pub(crate) async fn stop(&self) {
        self.pod.send_replace(None);
        self.pod.closed().await;
    }
}

const STOPPED: &str = "the volumes of the pod are being torn down";

fn without_status(pod: &Pod) -> Arc<Pod> {
    Arc::new(Pod { metadata: pod.metadata.clone(), spec: pod.spec.clone(), ..Pod::default() })
}

struct Worker {
    node: Arc<ThisNode>,
    dir: PodDir,
    wanted: watch::Receiver<Option<Arc<Pod>>>,
    reports: watch::Sender<Progress>,
    tokens: Tokens,
    projected_bytes: Mutex<BTreeMap<String, usize>>,
    subscriptions: BTreeMap<(SourceKind, String), Subscription>,
}

impl Worker {
    async fn run(mut self) {
        let mut failures = 0;
        while let Some(pod) = self.next_pod() {
            // Boxed, so that an idle worker is small.
            let outcome = Box::pin(self.reconcile(&pod)).await;
            failures = if outcome.is_ok() { 0 } else { failures + 1 };
            self.reports.send_modify(|progress| {
                if progress.outcome != Some(Ok(())) {
                    progress.outcome = Some(outcome);
                }
            });
            let pause = if failures > 0 { back_off(failures) } else { self.time_to_refresh() };
            let mut changes: FuturesUnordered<_> =
                self.subscriptions.values_mut().map(Subscription::changed).collect();
            tokio::select! {
                _ = self.wanted.changed() => {}
                Some(()) = changes.next() => {}
                () = sleep(pause) => {}
            }
        }
    }

    fn next_pod(&mut self) -> Option<Arc<Pod>> {
        self.wanted.has_changed().ok()?;
        self.wanted.borrow_and_update().clone()
    }

    fn time_to_refresh(&self) -> Duration {
        let progress = self.reports.borrow();
        let polls =
            progress.prepared.values().any(|volume| volume.refresh == Refresh::Periodically);
        let most = if polls { PERIOD } else { SLEEP_MOST };
        self.tokens.next_due(self.node.clock.now()).unwrap_or(most).min(most)
    }

    /// Tries all volumes that a container uses, and returns the first failure.
    async fn reconcile(&mut self, pod: &Pod) -> Result<(), String> {
        let spec = Spec::of(pod)?;
        let names: BTreeSet<&str> = spec.mounted().chain(spec.mapped()).collect();
        let used: Vec<&Volume> =
            volumes::of_pod(pod).iter().filter(|volume| names.contains(&*volume.name)).collect();
        self.subscribe(pod, &spec, &used);
        self.tokens.forget_due(self.node.clock.now());
        let set_up = SetUp {
            node: &self.node,
            pod,
            spec: &spec,
            dir: &self.dir,
            tokens: &self.tokens,
            projected_bytes: &self.projected_bytes,
        };
        let mut outcome = Ok(());
        for volume in used {
            if self.wanted.borrow().is_none() {
                return Err(STOPPED.to_owned());
            }
            outcome = outcome.and(self.reconcile_volume(&set_up, volume).await);
        }
        outcome
    }

    async fn reconcile_volume(&self, set_up: &SetUp<'_>, volume: &Volume) -> Result<(), String> {
        let refresh = self.reports.borrow().prepared.get(&volume.name).map(|known| known.refresh);
        if refresh == Some(Refresh::Never) {
            return Ok(());
        }
        let prepared = set_up.volume(volume).await.inspect_err(|message| {
            let is_device = set_up.spec.mapped().any(|name| name == volume.name);
            let reason = if is_device { "FailedMapVolume" } else { "FailedMount" };
            (self.node.events)(Note::warning(set_up.pod, SOURCE, reason, message));
        })?;
        self.reports.send_modify(|progress| {
            progress.prepared.insert(volume.name.clone(), Arc::new(prepared));
        });
        Ok(())
    }

    /// A pod's references only grow, by ephemeral containers.
    fn subscribe(&mut self, pod: &Pod, spec: &Spec, volumes: &[&Volume]) {
        let mut named = spec.sources_outside_volumes();
        let sources =
            volumes.iter().filter_map(|volume| spec::parse::<VolumeSource>(&volume.rest).ok());
        for (_, projected) in sources.filter_map(|source| source.as_projected()) {
            let objects = projected.sources.iter().filter_map(Projection::object);
            named.extend(objects.map(|(kind, files)| (kind, files.object_name().to_owned())));
        }
        for (kind, name) in named.into_iter().filter(|(_, name)| is_possible_name(name)) {
            let key = Key::new(pod.namespace(), &name);
            let subscription = self.subscriptions.entry((kind, name));
            subscription.or_insert_with(|| self.node.cache.subscribe(kind, &key)).mark_seen();
        }
    }
}
