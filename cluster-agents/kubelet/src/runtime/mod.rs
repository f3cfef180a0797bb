//! What the container runtime holds of a pod, and how the kubelet learns of it.

pub(crate) mod observe;
pub(crate) mod relist;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use kstore_cri::v1::LinuxContainerUser;
use kstore_kubernetes_types::core::{ContainerStatus, PodStatus};

use crate::spec::Size;
use crate::status::container_statuses;

/// Annotations of our own on sandboxes and containers. With them the runtime remembers what a restarted kubelet needs.
pub(crate) mod annotation {
    pub(crate) const BACK_OFF: &str = "kstore.container.backOffSeconds";
    pub(crate) const ROUND: &str = "kstore.container.round";
    pub(crate) const SIZE: &str = "kstore.container.size";
    pub(crate) const FIRST_HOST_ID: &str = "kstore.sandbox.firstHostID";
}

/// The sandboxes and containers of one pod.
#[derive(Clone, Debug, Default)]
pub(crate) struct Observed {
    /// Newest first.
    pub(crate) sandboxes: Vec<Sandbox>,
    /// By container name, newest first.
    pub(crate) instances: BTreeMap<String, Vec<Arc<Instance>>>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Sandbox {
    pub(crate) id: String,
    pub(crate) attempt: u32,
    pub(crate) is_ready: bool,
    pub(crate) created: Timestamp,
    pub(crate) ips: Vec<String>,
    pub(crate) runtime_handler: String,
    /// The host's id of root in the pod's user namespace.
    pub(crate) first_host_id: Option<u32>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum State {
    #[default]
    Created,
    /// The kubelet died while starting it, before its program was executed. It does not count as a run.
    Interrupted,
    Running,
    Unknown,
    Exited,
    /// The runtime no longer has it; it is known from the pod's status.
    Lost,
}

/// One run of a container.
#[derive(Clone, Debug, Default)]
pub(crate) struct Instance {
    pub(crate) id: String,
    pub(crate) name: String,
    pub(crate) sandbox_id: String,
    /// The restart count.
    pub(crate) attempt: u32,
    /// Makes its name unique in the runtime. Unlike `attempt` it counts instances that never ran, too.
    pub(crate) serial: u32,
    pub(crate) state: State,
    pub(crate) started: Option<Timestamp>,
    pub(crate) finished: Option<Timestamp>,
    pub(crate) exit_code: i32,
    pub(crate) reason: String,
    /// The runtime's message and the termination message.
    pub(crate) message: String,
    pub(crate) image: String,
    pub(crate) image_ref: String,
    pub(crate) user: Option<LinuxContainerUser>,
    pub(crate) log_path: PathBuf,
    pub(crate) hash: String,
    /// The size that it was created with.
    pub(crate) size: Option<Size>,
    /// How long the next run has to wait if this one is short.
    pub(crate) back_off: Duration,
    /// How often the whole pod had been restarted by a rule when it was created.
    pub(crate) round: u32,
}

impl Instance {
    pub(crate) fn is_alive(&self) -> bool {
        matches!(self.state, State::Running | State::Unknown)
    }

    pub(crate) fn has_ended(&self) -> bool {
        matches!(self.state, State::Exited | State::Lost)
    }

    pub(crate) fn has_succeeded(&self) -> bool {
        self.has_ended() && self.exit_code == 0
    }

    /// The newest run that a status tells of.
    fn lost(status: &ContainerStatus) -> Option<Self> {
        let known = Self {
            id: runtime_id(status)?.to_owned(),
            name: status.name.clone(),
            attempt: u32::try_from(status.restart_count).ok()?,
            state: State::Lost,
            image: status.image.clone(),
            image_ref: status.image_id.clone(),
            ..Self::default()
        };
        let state = status.state.as_ref()?;
        if let Some(running) = &state.running {
            return Some(Self {
                started: running.started_at.as_ref().map(|time| time.0),
                exit_code: 137,
                reason: "ContainerStatusUnknown".to_owned(),
                message: "The container could not be located when the pod was deleted.  \
                          The container used to be Running"
                    .to_owned(),
                ..known
            });
        }
        let end = state
            .terminated
            .as_ref()
            .or_else(|| status.last_state.as_ref()?.terminated.as_ref())?;
        Some(Self {
            started: end.started_at.as_ref().map(|time| time.0),
            finished: end.finished_at.as_ref().map(|time| time.0),
            exit_code: end.exit_code,
            reason: end.reason.clone().unwrap_or_default(),
            message: end.message.clone().unwrap_or_default(),
            ..known
        })
    }
}

/// The id of a container without the runtime's name in front.
pub(crate) fn runtime_id(status: &ContainerStatus) -> Option<&str> {
    Some(status.container_id.as_deref()?.split_once("://")?.1)
}

impl Observed {
    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<Instance>> {
        self.instances.values().flatten()
    }

    pub(crate) fn of(&self, name: &str) -> &[Arc<Instance>] {
        self.instances.get(name).map_or(&[], Vec::as_slice)
    }

    /// The instances of a container that were started, newest first.
    pub(crate) fn runs(&self, name: &str) -> impl Iterator<Item = &Arc<Instance>> {
        self.of(name).iter().filter(|instance| instance.is_alive() || instance.has_ended())
    }

    pub(crate) fn latest(&self, name: &str) -> Option<&Arc<Instance>> {
        self.runs(name).next()
    }

    pub(crate) fn running(&self, name: &str) -> Option<&Arc<Instance>> {
        self.latest(name).filter(|instance| instance.state == State::Running)
    }

    /// Adds the runs that the runtime has lost, so that restart counts go on and finished work is not done again.
    pub(crate) fn recall(&mut self, status: &PodStatus) {
        let round = self.all().map(|instance| instance.round).max().unwrap_or(0);
        for lost in container_statuses(status).filter_map(Instance::lost) {
            let known = self.instances.entry(lost.name.clone()).or_default();
            if known.iter().any(|one| one.id == lost.id || one.attempt >= lost.attempt) {
                continue;
            }
            let started = lost.started.unwrap_or_default().as_second();
            let sandbox = self.sandboxes.iter().find(|one| one.created.as_second() < started);
            let sandbox_id = sandbox.map(|sandbox| sandbox.id.clone()).unwrap_or_default();
            known.insert(0, Arc::new(Instance { sandbox_id, round, ..lost }));
        }
    }
}
