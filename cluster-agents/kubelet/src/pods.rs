//! The pods of this node, as the parts of the kubelet share them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use kstore_kubernetes_types::core::{Pod, PodStatus};
use tokio::sync::{Notify, watch};

use crate::checkpoints::Verdict;
use crate::probes::metrics::ProbeCounts;
use crate::runtime::Instance;
use crate::spec::Spec;
use crate::status;

/// What a pod's worker is told.
#[derive(Clone, Debug)]
pub(crate) struct Assignment {
    pub(crate) spec: Arc<Spec>,
    /// The object in the API: the pod itself, or the mirror of a static pod.
    pub(crate) published: Option<Arc<Pod>>,
    /// Its source no longer has the pod.
    pub(crate) is_removed: bool,
    pub(crate) eviction: Option<Box<Verdict>>,
    /// Why the resources that the pod asks for are not allocated yet.
    pub(crate) pending_resize: Option<Box<Verdict>>,
}

/// What a pod's worker tells.
#[derive(Clone, Debug, Default)]
pub(crate) struct Report {
    pub(crate) status: Option<Arc<PodStatus>>,
    pub(crate) alive: Vec<Arc<Instance>>,
    pub(crate) is_terminating: bool,
    /// Volumes and cgroup are gone.
    pub(crate) is_released: bool,
}

impl Report {
    pub(crate) fn is_terminal(&self) -> bool {
        self.status.as_deref().is_some_and(status::is_terminal) && self.alive.is_empty()
    }
}

#[derive(Debug)]
pub(crate) struct PodHandle {
    pub(crate) assignment: watch::Sender<Assignment>,
    pub(crate) report: watch::Sender<Report>,
    pub(crate) runtime_changed: Notify,
    pub(crate) probe_counts: ProbeCounts,
}

impl PodHandle {
    /// `status` is that of a pod which is known to be terminal from the start.
    pub(crate) fn new(
        spec: Arc<Spec>,
        published: Option<Arc<Pod>>,
        status: Option<PodStatus>,
    ) -> Self {
        let assignment =
            Assignment { spec, published, is_removed: false, eviction: None, pending_resize: None };
        Self {
            assignment: watch::Sender::new(assignment),
            report: watch::Sender::new(Report {
                status: status.map(Arc::new),
                ..Report::default()
            }),
            runtime_changed: Notify::new(),
            probe_counts: ProbeCounts::default(),
        }
    }

    pub(crate) fn spec(&self) -> Arc<Spec> {
        Arc::clone(&self.assignment.borrow().spec)
    }

    pub(crate) fn is_removed(&self) -> bool {
        self.assignment.borrow().is_removed
    }

    /// Whether it takes resources of the node.
    pub(crate) fn is_active(&self) -> bool {
        !self.is_removed() && !self.report.borrow().is_terminal()
    }

    /// The pod with the newest status.
    pub(crate) fn with_status(&self) -> Arc<Pod> {
        let own = self.report.borrow().status.as_deref().cloned();
        let status = own.or_else(|| self.assignment.borrow().published.as_ref()?.status.clone());
        Arc::new(Pod { status, ..Pod::clone(&self.spec().pod) })
    }

    pub(crate) fn remove(&self) {
        self.assignment
            .send_modify(|assignment| (assignment.is_removed, assignment.published) = (true, None));
    }

    pub(crate) fn evict(&self, verdict: Verdict) {
        self.assignment.send_modify(|assignment| assignment.eviction = Some(Box::new(verdict)));
    }

    /// Waits until the worker's report passes a test.
    pub(crate) async fn until(&self, test: impl FnMut(&Report) -> bool) {
        drop(self.report.subscribe().wait_for(test).await);
    }
}

/// The pods that have a worker, by uid.
#[derive(Debug, Default)]
pub(crate) struct Pods {
    handles: Mutex<BTreeMap<String, Arc<PodHandle>>>,
    /// A pod has terminated or was resized, so there may be room for another.
    pub(crate) freed: Notify,
}

impl Pods {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Arc<PodHandle>>> {
        self.handles.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn insert(&self, handle: PodHandle) -> Arc<PodHandle> {
        let (uid, handle) = (handle.spec().uid().to_owned(), Arc::new(handle));
        self.lock().insert(uid, Arc::clone(&handle));
        handle
    }

    pub(crate) fn remove(&self, uid: &str) {
        self.lock().remove(uid);
    }

    pub(crate) fn find(&self, uid: &str) -> Option<Arc<PodHandle>> {
        self.lock().get(uid).cloned()
    }

    pub(crate) fn all(&self) -> Vec<Arc<PodHandle>> {
        self.lock().values().cloned().collect()
    }

    pub(crate) fn active(&self) -> Vec<Arc<Pod>> {
        let active = self.all().into_iter().filter(|handle| handle.is_active());
        active.map(|handle| Arc::clone(&handle.spec().pod)).collect()
    }

    /// Makes a pod's worker look at the runtime.
    pub(crate) fn wake(&self, uid: &str) {
        if let Some(handle) = self.find(uid) {
            handle.runtime_changed.notify_one();
        }
    }
}
