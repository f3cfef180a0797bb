//! The handle to a node's machine, and the state that its loops share.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join_all};
use kstore_agent_machinery::Surroundings;
use kstore_agent_machinery::action::{Mood, Note};
use kstore_cri::v1::CgroupDriver;
use kstore_cri::{Code, Error, Runtime};
use kstore_kubernetes_types::core::{Node, ObjectReference};
use tokio::sync::{Mutex, Notify, watch};
use tracing::warn;

use crate::cgroups::{Cgroups, MOUNT, Support};
use crate::eviction::Pressure;
use crate::image_gc::ImageHistory;
use crate::machine::{Machine, blocking};
use crate::resources::{Policy, create_node_cgroups};
use crate::stats::StatsCache;
use crate::status::RuntimeState;
use crate::{Kubelet, NodeOptions, default_address};

/// The component that events name.
pub(crate) const SOURCE: &str = "kubelet";

/// The pause between attempts to reach a runtime that is starting.
const CONNECT_PAUSE: Duration = Duration::from_millis(200);

/// A handle to the node; clones share everything.
#[derive(Clone, Debug)]
pub struct NodeManager(Arc<Shared>);

/// What the modules of this crate share.
#[derive(Debug)]
pub struct Shared {
    pub(crate) surroundings: Surroundings,
    pub(crate) options: NodeOptions,
    pub(crate) runtime: Runtime,
    pub(crate) machine: Machine,
    pub(crate) cgroups: Cgroups,
    /// Weak, because the kubelet holds the manager.
    pub(crate) kubelet: OnceLock<Weak<dyn Kubelet>>,
    pub(crate) node: watch::Sender<Option<Arc<Node>>>,
    pub(crate) runtime_state: watch::Sender<RuntimeState>,
    pub(crate) pressure: watch::Sender<BTreeSet<Pressure>>,
    pub(crate) status_changed: Notify,
    pub(crate) stats: StatsCache,
    pub(crate) images: Mutex<ImageHistory>,
    runtime_name: String,
    support: Support,
}

impl std::ops::Deref for NodeManager {
    type Target = Shared;

    fn deref(&self) -> &Shared {
        &self.0
    }
}

impl NodeManager {
    /// Waits for the runtime, reads the machine and creates `kubepods`. It does not need the API server.
    #[must_use]
    pub fn new(
        surroundings: Surroundings,
        options: NodeOptions,
        runtime: Runtime,
    ) -> BoxFuture<'static, Result<Self, String>> {
        Self::on_cgroups(Path::new(MOUNT), surroundings, options, runtime).boxed()
    }

    pub(crate) async fn on_cgroups(
        mount: &Path,
        surroundings: Surroundings,
        mut options: NodeOptions,
        runtime: Runtime,
    ) -> Result<Self, String> {
        options.validate()?;
        let (state, driver) = wait_for(&runtime).await?;
        options.cgroup_driver = driver.unwrap_or(options.cgroup_driver);
        let mount = mount.to_owned();
        blocking(move || {
            if options.node_ips.is_empty() {
                options.node_ips.extend(default_address());
            }
            let machine = Machine::read(&options.root_dir)?;
            let cgroups = Cgroups::new(&mount, &options.cgroup_root, options.cgroup_driver)?;
            if options.cgroups_per_qos {
                let support = cgroups.hierarchy.support();
                create_node_cgroups(
                    &cgroups,
                    Policy { options: &options, machine: &machine, support },
                )?;
            }
            Ok(Self(Arc::new(Shared {
                runtime_name: state.version.runtime_name.clone(),
                support: cgroups.hierarchy.support(),
                surroundings,
                options,
                runtime,
                machine,
                cgroups,
                kubelet: OnceLock::new(),
                node: watch::Sender::default(),
                runtime_state: watch::Sender::new(state),
                pressure: watch::Sender::default(),
                status_changed: Notify::new(),
                stats: StatsCache::default(),
                images: Mutex::default(),
            })))
        })
        .await
    }

    /// Registers the node, keeps its status and lease fresh, evicts pods and removes images, until it is dropped.
    #[must_use]
    pub fn run(&self, kubelet: Arc<dyn Kubelet>) -> BoxFuture<'static, ()> {
        self.kubelet.get_or_init(|| Arc::downgrade(&kubelet));
        let node = self.clone();
        Box::pin(async move {
            let kubelet = kubelet.as_ref();
            kubelet.record(node.note(Mood::Normal, "Starting", "Starting kubelet.".to_owned()));
            let loops = [
                node.watch_node().boxed(),
                node.poll_runtime().boxed(),
                node.report_status(kubelet).boxed(),
                node.renew_lease().boxed(),
                node.balance_cpu_shares(kubelet).boxed(),
                node.relieve_pressure(kubelet).boxed(),
                node.enforce_storage_limits(kubelet).boxed(),
                node.collect_images(kubelet).boxed(),
            ];
            join_all(loops).await;
        })
    }

    /// The Node as the API server has it; `None` until it is registered, and after it was deleted.
    #[must_use]
    pub fn node(&self) -> watch::Receiver<Option<Arc<Node>>> {
        self.node.subscribe()
    }

    /// The addresses of the node, the primary one first.
    #[must_use]
    pub fn host_ips(&self) -> Vec<IpAddr> {
        self.options.node_ips.clone()
    }

    /// Such as `containerd`: the scheme of container ids.
    #[must_use]
    pub fn runtime_name(&self) -> &str {
        &self.runtime_name
    }

    pub(crate) fn policy(&self) -> Policy<'_> {
        Policy { options: &self.options, machine: &self.machine, support: self.support }
    }

    /// An event about the node. `kubectl describe` looks for the name in place of the UID.
    pub(crate) fn note(&self, mood: Mood, reason: &str, message: String) -> Note {
        let name = Some(self.options.name.clone());
        let about = ObjectReference {
            api_version: Some("v1".to_owned()),
            kind: Some("Node".to_owned()),
            uid: name.clone(),
            name,
            ..ObjectReference::default()
        };
        Note::new(about, mood, SOURCE, reason, message)
    }
}

async fn wait_for(runtime: &Runtime) -> Result<(RuntimeState, Option<CgroupDriver>), String> {
    let mut attempts = 0_u64;
    loop {
        let read = async {
            Ok::<_, Error>((RuntimeState::read(runtime).await?, runtime.cgroup_driver().await?))
        };
        match read.await {
            Ok(answers) => return Ok(answers),
            Err(error) if error.code == Code::Unimplemented => {
                return Err(format!("the container runtime does not serve CRI v1: {error}"));
            }
            // After five seconds, and then once a minute.
            Err(error) if attempts % 300 == 25 => {
                warn!(%error, "waiting for the container runtime")
            }
            Err(_) => {}
        }
        attempts += 1;
        tokio::time::sleep(CONNECT_PAUSE).await;
    }
}
