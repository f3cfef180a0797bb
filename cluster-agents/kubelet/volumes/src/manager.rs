//! What the kubelet calls.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use futures_util::future::BoxFuture;
use kstore_agent_machinery::action::Note;
use kstore_agent_machinery::objects::quantity::Amounts;
use kstore_agent_machinery::world::kinds::{Key, Watched};
use kstore_agent_machinery::{Clock, Surroundings, rest};
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::core::{ConfigMap, Node, Pod};
use serde_json::Value;
use tokio::sync::watch;

use crate::container::{ContainerMounts, ContainerVolumes, MountContext};
use crate::csi::{self, Csi};
use crate::disk::{Directory, Layout, blocking, if_present};
use crate::persistent::folders;
use crate::projection::cache::{Cache, Data, Source, SourceKind, only_object, watch_one};
use crate::set_up::Prepared;
use crate::usage::{self, VolumeUsage};
use crate::worker::Handle;
use crate::{Mounter, locked};

/// The size of a file that [`Volumes::read_file`] still reads.
const FILE_BYTES_MOST: usize = 1 << 20;

/// Records an event.
pub type Events = Arc<dyn Fn(Note) + Send + Sync>;

/// What volumes need to know of the kubelet.
pub struct Settings {
    /// `--root-dir`, as an absolute path.
    pub root: PathBuf,
    /// The name of the Node.
    pub node_name: String,
    /// Who mounts.
    pub mounter: Arc<dyn Mounter>,
    /// Where events go.
    pub events: Events,
}

/// What the volumes of all pods share.
pub(crate) struct ThisNode {
    pub(crate) name: String,
    pub(crate) layout: Layout,
    pub(crate) mounter: Arc<dyn Mounter>,
    pub(crate) client: Client,
    pub(crate) clock: Clock,
    pub(crate) events: Events,
    pub(crate) allocatable: Mutex<Amounts>,
    pub(crate) cache: Cache,
    pub(crate) csi: Csi,
}

/// The Node as it was last seen, if it exists.
pub(crate) type NodeUpdates = watch::Receiver<Option<Arc<Node>>>;

impl ThisNode {
    /// Reads an object from the server; `None` if there is none.
    pub(crate) async fn find<K: Watched>(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<Option<K>, String> {
        match rest::get(&self.client, &K::resource().path_of(&Key::new(namespace, name))).await {
            Err(failure) if failure.kind == rest::FailureKind::NotFound => Ok(None),
            found => found.map(Some).map_err(|failure| failure.message),
        }
    }

    /// Reads an object that has to exist.
    pub(crate) async fn fetch<K: Watched>(&self, namespace: &str, name: &str) -> Result<K, String> {
        self.find(namespace, name).await?.ok_or_else(|| format!("{} {name:?} not found", K::PLURAL))
    }

    /// Sends a merge patch, and returns the object as it is then.
    pub(crate) async fn patch(&self, path: &str, patch: &Value) -> Result<String, String> {
        let answer = rest::send(&self.client, "PATCH", path, "application/merge-patch+json", patch);
        answer.await.map_err(|failure| failure.message)
    }

    pub(crate) fn key(&self) -> Key {
        Key::new("", &self.name)
    }

    /// Unmounts and removes a path.
    pub(crate) async fn clear(&self, path: PathBuf) -> Result<(), String> {
        let mounter = Arc::clone(&self.mounter);
        blocking(move || mounter.clear(&path)).await
    }
}

/// The volumes of the pods of one node. Calls for one pod are made one after the other.
#[derive(Clone)]
pub struct Volumes {
    pub(crate) node: Arc<ThisNode>,
    workers: Arc<Mutex<BTreeMap<String, Handle>>>,
}

impl Volumes {
    /// Reads from disk which CSI volumes are in use, so that none is reported as free after a restart.
    #[must_use]
    pub fn new(surroundings: &Surroundings, settings: Settings) -> Self {
        let layout = Layout(settings.root);
        let node = ThisNode {
            name: settings.node_name,
            csi: Csi::reconstruct(&layout),
            layout,
            mounter: settings.mounter,
            client: surroundings.client.clone(),
            clock: surroundings.clock.clone(),
            events: settings.events,
            allocatable: Mutex::default(),
            cache: Cache::new(surroundings.client.clone()),
        };
        Self { node: Arc::new(node), workers: Arc::default() }
    }

    /// Registers CSI drivers and deletes released folders, until the future is dropped.
    #[must_use]
    pub fn run(&self) -> BoxFuture<'static, ()> {
        let node = Arc::clone(&self.node);
        Box::pin(async move {
            let (latest, updates) = watch::channel(None);
            let mut watch = watch_one(&node.client, &node.key());
            let follow = async {
                loop {
                    latest.send_replace(only_object(watch.next().await));
                }
            };
            tokio::select! {
                () = follow => {}
                () = csi::registration::run(&node, updates.clone()) => {}
                () = folders::run(&node, updates) => {}
            }
        })
    }

    /// The kubelet's root directory.
    #[must_use]
    pub fn root(&self) -> &Path {
        &self.node.layout.0
    }

    /// Sets the node's allocatable resources, which stand in for the limits that pods lack.
    pub fn set_allocatable(&self, allocatable: Amounts) {
        *locked(&self.node.allocatable) = allocatable;
    }

    /// Has a pod's volumes set up and kept up to date, and says how the last attempt went; after a success always `Ok`.
    /// Failures are recorded as events and retried in the background. Cheap when nothing changed, and cancel safe.
    pub fn set_up<'a>(&'a self, pod: &'a Pod) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            // A static pod comes back with the same uid.
            if self.worker(pod.uid()).is_some_and(|worker| worker.is_stopping()) {
                self.tear_down(pod.uid()).await?;
            }
            let dir = self.node.layout.pod(pod.uid())?;
            let start = || Handle::start(Arc::clone(&self.node), dir, pod);
            let worker =
                locked(&self.workers).entry(pod.uid().to_owned()).or_insert_with(start).clone();
            worker.update(pod);
            worker.outcome().await
        })
    }

    /// The mounts and devices of a container that is about to be created.
    pub fn container_mounts<'a>(
        &'a self,
        pod: &'a Pod,
        container: &'a str,
        context: MountContext<'a>,
    ) -> BoxFuture<'a, Result<ContainerMounts, String>> {
        let prepared = self.prepared(pod.uid());
        Box::pin(ContainerVolumes { node: &self.node, pod, container, context, prepared }.collect())
    }

    /// Unmounts and deletes the volumes of a pod whose containers have stopped for good. To be repeated after a failure.
    pub fn tear_down<'a>(&'a self, uid: &'a str) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            if let Some(worker) = self.worker(uid) {
                worker.stop().await;
            }
            let dir = self.node.layout.pod(uid)?;
            self.node.clear(dir.sub_paths()).await?;
            csi::tear_down(&self.node, uid).await?;
            self.node.clear(dir.volumes()).await?;
            locked(&self.workers).remove(uid);
            Ok(())
        })
    }

    /// Tears a pod's volumes down, and removes its whole directory.
    pub async fn remove_pod_dir(&self, uid: &str) -> Result<(), String> {
        self.tear_down(uid).await?;
        self.node.clear(self.node.layout.pod(uid)?.path().to_owned()).await
    }

    /// The uids of the pods that have a directory.
    pub async fn pods_on_disk(&self) -> Vec<String> {
        let layout = self.node.layout.clone();
        let pods = blocking(move || Ok(layout.pods_on_disk())).await;
        pods.into_iter().flatten().map(|(_, uid)| uid).collect()
    }

    /// The Node's `volumesInUse`. A volume is not mounted before the server has it there.
    #[must_use]
    pub fn in_use(&self) -> watch::Receiver<Vec<String>> {
        self.node.csi.ledger.in_use()
    }

    /// Measures a pod's volumes, most of them by a walk.
    pub fn usage(&self, uid: &str) -> BoxFuture<'_, Vec<VolumeUsage>> {
        Box::pin(usage::measure_all(&self.node, self.prepared(uid)))
    }

    /// The values of a secret, from the cache if a pod names it; `None` if it does not exist.
    pub async fn secret(&self, namespace: &str, name: &str) -> Result<Option<Data>, String> {
        self.source(SourceKind::Secret, Key::new(namespace, name)).await?.data()
    }

    /// A config map, from the cache if a pod names it; `None` if it does not exist.
    pub async fn config_map(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<Option<Arc<ConfigMap>>, String> {
        match self.source(SourceKind::ConfigMap, Key::new(namespace, name)).await? {
            Source::ConfigMap(map) => Ok(Some(map)),
            _ => Ok(None),
        }
    }

    /// A small regular file in a volume; `None` if it does not exist.
    pub async fn read_file(
        &self,
        pod: &Pod,
        volume: &str,
        path: &str,
    ) -> Result<Option<Vec<u8>>, String> {
        let top = self
            .prepared(pod.uid())
            .get(volume)
            .and_then(|volume| volume.place.files())
            .map(Path::to_owned);
        let top = top.ok_or_else(|| format!("cannot find the volume {volume:?}"))?;
        let path = PathBuf::from(path);
        blocking(move || if_present(Directory::open(&top)?.read(&path, FILE_BYTES_MOST))).await
    }

    fn source(&self, kind: SourceKind, key: Key) -> BoxFuture<'_, Result<Source, String>> {
        Box::pin(async move { self.node.cache.find(kind, &key).await })
    }

    fn worker(&self, uid: &str) -> Option<Handle> {
        locked(&self.workers).get(uid).cloned()
    }

    fn prepared(&self, uid: &str) -> BTreeMap<String, Arc<Prepared>> {
        let worker = self.worker(uid).filter(|worker| !worker.is_stopping());
        worker.map(|worker| worker.progress.borrow().prepared.clone()).unwrap_or_default()
    }
}

impl fmt::Debug for Volumes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Volumes").field("root", &self.node.layout.0).finish_non_exhaustive()
    }
}

impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Settings").field("root", &self.root).finish_non_exhaustive()
    }
}
