//! Matches workers to the pods that the API server and the manifest folder want on this node.
//!
//! Admission and resizes are decided here, one at a time, so that no two pods are given the same room.
//!
//! Invariant: remains of an unknown pod are removed only after every source has been read.
//! Invariant: a pod that the runtime has already is not admitted again.

mod admission;
mod mirrors;
pub(crate) mod resize;
mod static_pods;
pub(crate) mod sysctls;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use kstore_agent_machinery::objects::{nodes, pods};
use kstore_agent_machinery::watch::Watch;
use kstore_agent_machinery::world::kinds::{Key, Watched as _};
use kstore_kubernetes_types::core::Pod;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use tracing::{info, warn};

use crate::context::Context;
use crate::pods::PodHandle;
use crate::spec::{CONFIG_SOURCE, Spec};
use crate::{files, pass_panic_on, status, worker};
use admission::Decision;

/// The annotation that says when the kubelet first saw a pod.
const CONFIG_SEEN: &str = "kubernetes.io/config.seen";

const ORPHAN_SWEEP_PERIOD: Duration = Duration::from_secs(30);

/// The pods of one source; `None` until it has been read.
type Source = Option<BTreeMap<Key, Arc<Pod>>>;

struct Manager {
    context: Arc<Context>,
    api: watch::Sender<Source>,
    manifests: watch::Receiver<Source>,
    /// By uid: the version of each pod that its worker has been given.
    assigned: BTreeMap<String, Arc<Pod>>,
    /// Each returns its pod's uid.
    workers: JoinSet<String>,
}

pub(crate) async fn run(context: Arc<Context>) {
    let (api, (read_manifests, manifests)) = (watch::Sender::new(None), watch::channel(None));
    let mirrors = mirrors::run(&context, api.subscribe(), manifests.clone());
    let (assigned, workers) = Default::default();
    let manager = Manager { context: Arc::clone(&context), api, manifests, assigned, workers };
    tokio::join!(manager.run(), mirrors, static_pods::follow(&context.options, &read_manifests));
}

impl Manager {
    async fn run(mut self) {
        let context = Arc::clone(&self.context);
        let selector = format!("spec.nodeName={}", context.options.node_name);
        let mut events = Watch::<Pod>::start(&context.client, "", Some(&selector));
        let (mut node, mut next_sweep) = (context.node.node(), Instant::now());
        drop(context.listing.subscribe().wait_for(Option::is_some).await);
        loop {
            self.sync().await;
            let has_all_sources = self.api.borrow().is_some() && self.manifests.borrow().is_some();
            tokio::select! {
                first = events.next() => self.api.send_modify(|pods| {
                    let waiting = std::iter::successors(Some(first), |_| events.try_next());
                    waiting.for_each(|event| event.apply_to(pods.get_or_insert_default()));
                }),
                Some(ended) = self.workers.join_next() => match ended {
                    Ok(uid) => context.pods.remove(&uid),
                    Err(error) => pass_panic_on(error),
                },
                () = sleep_until(next_sweep), if has_all_sources => {
                    self.sweep_orphans().await;
                    next_sweep = Instant::now() + ORPHAN_SWEEP_PERIOD;
                }
                Ok(()) = self.manifests.changed() => {}
                Ok(()) = node.changed() => {}
                () = context.pods.freed.notified() => {}
            }
        }
    }

    /// The pods that should be on this node, by uid.
    fn desired(&self) -> BTreeMap<String, Arc<Pod>> {
        let (api, manifests) = (self.api.borrow(), self.manifests.borrow());
        let all = api.iter().chain(manifests.iter()).flat_map(BTreeMap::values);
        let real =
            all.filter(|pod| mirrors::original(pod).is_none() && files::is_plain_name(pod.uid()));
        real.map(|pod| (pod.uid().to_owned(), Arc::clone(pod))).collect()
    }

    /// The object in the API that shows a pod's status.
    fn published(&self, pod: &Pod) -> Option<Arc<Pod>> {
        let found = self.api.borrow().as_ref()?.get(&pod.key()).cloned();
        found.filter(|found| mirrors::original(found).unwrap_or(found.uid()) == pod.uid())
    }

    /// Pods that run already get their room first. Their workers start only after resizes have been decided, because one
    /// may have been begun since the last status was written.
    async fn sync(&mut self) {
        let desired = self.desired();
        for (uid, _) in self.assigned.extract_if(.., |uid, _| !desired.contains_key(uid)) {
            self.context.pods.find(&uid).inspect(|handle| handle.remove());
        }
        let mut new: Vec<_> =
            desired.values().filter(|pod| self.context.pods.find(pod.uid()).is_none()).collect();
        new.sort_by_key(|pod| (!self.is_in_runtime(pod), pods::created(&***pod)));
        let mut added = Vec::new();
        for pod in new {
            added.extend(self.add(pod).await);
        }
        for (uid, pod) in &desired {
            if let Some(handle) = self.context.pods.find(uid).filter(|handle| !handle.is_removed())
            {
                self.update(pod, &handle);
            }
        }
        added.into_iter().for_each(|handle| self.start_worker(handle));
    }

    fn is_in_runtime(&self, pod: &Pod) -> bool {
        self.context
            .listing
            .borrow()
            .as_ref()
            .is_some_and(|listing| listing.pods.contains_key(pod.uid()))
    }

    /// `None` if the pod has to wait: admission and resizes need the Node.
    async fn add(&mut self, pod: &Arc<Pod>) -> Option<Arc<PodHandle>> {
        let (context, now) = (&self.context, self.context.clock.now());
        let is_adopted = self.is_in_runtime(pod);
        let allocated = if is_adopted { resize::as_reported(pod) } else { Pod::clone(pod) };
        if allocated.spec != pod.spec && context.node.node().borrow().is_none() {
            return None;
        }
        let spec = parse(allocated, &format!("{now:.9}"))?;
        let terminal_status = if pods::is_finished(pod) {
            pod.status.clone()
        } else if is_adopted || pod.is_deleting() {
            None
        } else {
            match admission::decide(context, &spec).await {
                Decision::Admit => None,
                Decision::Wait => return None,
                Decision::Reject(verdict) => {
                    context.events(&spec).warning(&verdict.reason, &verdict.message);
                    Some(status::rejected(&spec, &verdict, now))
                }
            }
        };
        let handle =
            self.context.pods.insert(PodHandle::new(spec, self.published(pod), terminal_status));
        if !is_adopted {
            self.assigned.insert(pod.uid().to_owned(), Arc::clone(pod));
        }
        Some(handle)
    }

    fn start_worker(&mut self, handle: Arc<PodHandle>) {
        let uid = handle.spec().uid().to_owned();
        self.workers.spawn(worker::run(Arc::clone(&self.context), handle).map(|()| uid).boxed());
    }

    fn update(&mut self, pod: &Arc<Pod>, handle: &PodHandle) {
        let before = self.assigned.insert(pod.uid().to_owned(), Arc::clone(pod));
        let is_changed = before.is_none_or(|before| !is_same_but_for_status(&before, pod));
        let old = handle.assignment.borrow().clone();
        let (mut spec, mut pending) = (Arc::clone(&old.spec), old.pending_resize.clone());
        let seen = old.spec.pod.annotation(CONFIG_SEEN).unwrap_or_default();
        if (is_changed || pending.is_some())
            && let Some(wanted) = parse(Pod::clone(pod), seen)
        {
            let node = self.context.node.node().borrow().clone();
            let allocatable = node
                .map_or_else(|| self.context.node.allocatable(), |node| nodes::allocatable(&node));
            pending = resize::decide(&self.context, &old, &wanted, &allocatable);
            if pending.is_none() {
                spec = wanted;
            } else if is_changed {
                spec = parse(resize::without_resize(pod, &old.spec), seen).unwrap_or(spec);
            }
        }
        let published = self.published(pod);
        if !Arc::ptr_eq(&spec, &old.spec)
            || pending != old.pending_resize
            || published.as_ref().map(Arc::as_ptr) != old.published.as_ref().map(Arc::as_ptr)
        {
            handle.assignment.send_modify(|new| {
                (new.spec, new.pending_resize, new.published) = (spec, pending, published)
            });
        }
    }

    /// Gives a worker to each unknown pod of which something is left, to remove that.
    async fn sweep_orphans(&mut self) {
        let context = Arc::clone(&self.context);
        let mut uids = BTreeSet::from_iter(context.volumes.pods_on_disk().await);
        uids.extend(context.node.pod_cgroups().await);
        uids.extend(context.checkpoints.uids().await);
        uids.extend(
            context.listing.borrow().iter().flat_map(|listing| listing.pods.keys().cloned()),
        );
        let desired = self.desired();
        for uid in uids {
            if files::is_plain_name(&uid)
                && !desired.contains_key(&uid)
                && context.pods.find(&uid).is_none()
            {
                info!(uid, "removing the remains of an unknown pod");
                let handle =
                    context.pods.insert(PodHandle::new(Arc::new(Spec::orphan(&uid)), None, None));
                handle.remove();
                self.start_worker(handle);
            }
        }
    }
}

/// The source is told by the resource version: the annotation of a pod from the API cannot be trusted.
fn parse(mut pod: Pod, seen: &str) -> Option<Arc<Spec>> {
    let key = pod.key();
    let source = if pod.metadata.resource_version.is_some() { "api" } else { "file" };
    let annotations = pod.metadata.annotations.get_or_insert_default();
    annotations.insert(CONFIG_SOURCE.to_owned(), source.to_owned());
    annotations.insert(CONFIG_SEEN.to_owned(), seen.to_owned());
    Spec::parse(pod)
        .inspect_err(|error| warn!(pod = %key, %error, "a pod cannot be read"))
        .ok()
        .map(Arc::new)
}

fn is_same_but_for_status(a: &Arc<Pod>, b: &Arc<Pod>) -> bool {
    let (one, other) = (&a.metadata, &b.metadata);
    Arc::ptr_eq(a, b)
        || a.spec == b.spec
            && one.generation == other.generation
            && one.labels == other.labels
            && one.annotations == other.annotations
            && one.deletion_timestamp == other.deletion_timestamp
            && one.deletion_grace_period_seconds == other.deletion_grace_period_seconds
}
