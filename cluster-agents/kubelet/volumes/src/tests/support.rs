//! A node and a small API server for tests.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use futures_util::{FutureExt as _, StreamExt as _, stream};
use http::Request;
use jiff::Timestamp;
use kstore_agent_machinery::{Clock, Surroundings};
use kstore_kubernetes_client::{Answer, Client, Error, Transport};
use kstore_kubernetes_types::core::Pod;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

use crate::{ContainerMounts, FakeMounter, MountContext, Settings, Volumes, locked, remove_tree};

/// A directory that goes with its test.
pub(super) struct Scratch(pub(super) PathBuf);

impl Scratch {
    pub(super) fn new() -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let name =
            || format!("volumes-{}-{}", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
        let mut paths = (0..1000).map(|_| std::env::temp_dir().join(name()));
        Self(paths.find(|path| std::fs::create_dir(path).is_ok()).unwrap().canonicalize().unwrap())
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        drop(remove_tree(&self.0));
    }
}

/// Objects by `plural/name`.
#[derive(Default)]
pub(super) struct Api {
    objects: Mutex<BTreeMap<String, Value>>,
    watches: Mutex<Vec<(String, mpsc::Sender<Value>)>>,
    tokens: AtomicU64,
}

impl Api {
    pub(super) fn find(&self, key: &str) -> Option<Value> {
        locked(&self.objects).get(key).cloned()
    }

    /// Creates an object, or changes it by a merge patch.
    pub(super) fn apply(&self, key: &str, patch: Value) -> Value {
        let mut object =
            self.find(key).unwrap_or(json!({"metadata": {"name": key.split('/').nth(1)}}));
        merge(&mut object, patch);
        locked(&self.objects).insert(key.to_owned(), object.clone());
        self.tell(key, &json!({"type": "MODIFIED", "object": object}));
        object
    }

    pub(super) fn delete(&self, key: &str) {
        self.tell(key, &json!({"type": "DELETED", "object": locked(&self.objects).remove(key)}));
    }

    /// Adds the claim `data`, bound to the volume `disk`.
    pub(super) fn bind(&self, mut spec: Value) {
        spec["claimRef"] = json!({"uid": "1"});
        self.apply("persistentvolumes/disk", json!({"spec": spec}));
        let claim = json!({"metadata": {"uid": "1"}, "spec": {"volumeName": "disk"},
            "status": {"phase": "Bound"}});
        self.apply("persistentvolumeclaims/data", claim);
    }

    pub(super) fn open_watches(&self) -> usize {
        locked(&self.watches).iter().filter(|(_, watch)| !watch.is_closed()).count()
    }

    fn tell(&self, key: &str, event: &Value) {
        locked(&self.watches)
            .retain(|(watched, watch)| watched != key || watch.try_send(event.clone()).is_ok());
    }
}

fn merge(object: &mut Value, patch: Value) {
    match patch {
        Value::Object(fields) => {
            fields.into_iter().for_each(|(name, value)| merge(&mut object[name], value))
        }
        value => *object = value,
    }
}

impl Transport for Api {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
        let path = request.uri().path().split_once("/v1/").unwrap().1;
        let key = path.trim_start_matches("namespaces/default/").trim_end_matches("/status");
        let selected = request.uri().query().and_then(|query| query.split_once("metadata.name="));
        let body: Value = serde_json::from_slice(request.body()).unwrap_or_default();
        let (sender, mut lines) = mpsc::channel(16);
        let answer = match (request.method().as_str(), selected) {
            (_, Some((query, name))) if query.contains("watch=true") => {
                locked(&self.watches).push((format!("{key}/{name}"), sender.clone()));
                Some(json!({"type": "BOOKMARK", "object": {}}))
            }
            (_, Some((_, name))) => {
                Some(json!({"items": self.find(&format!("{key}/{name}")).as_slice()}))
            }
            ("GET", _) => self.find(key),
            ("PATCH", _) => Some(self.apply(key, body)),
            _ if key.ends_with("/token") => {
                let number = self.tokens.fetch_add(1, Ordering::Relaxed);
                Some(json!({"status": {"token": format!("token {number}")}}))
            }
            _ => Some(
                self.apply(&format!("{key}/{}", body["metadata"]["name"].as_str().unwrap()), body),
            ),
        };
        let code = if answer.is_some() { 200 } else { 404 };
        sender.try_send(answer.unwrap_or_default()).unwrap();
        let lines = stream::poll_fn(move |context| lines.poll_recv(context));
        ready(Ok(Answer { code, body: lines.map(|line| Ok(format!("{line}\n").into())).boxed() }))
            .boxed()
    }
}

/// What outlives a kubelet.
pub(super) struct Machine {
    pub(super) api: Arc<Api>,
    pub(super) mounter: Arc<FakeMounter>,
    pub(super) root: Scratch,
}

impl Machine {
    pub(super) fn new() -> Self {
        let machine = Self { api: Arc::default(), mounter: Arc::default(), root: Scratch::new() };
        machine.api.apply("nodes/n", json!({}));
        machine
    }

    pub(super) fn start(&self) -> Volumes {
        let begin = Instant::now();
        let clock = Clock::new(move || Timestamp::UNIX_EPOCH + begin.elapsed());
        let settings = Settings {
            root: self.root.0.clone(),
            node_name: "n".to_owned(),
            mounter: self.mounter.clone(),
            events: Arc::new(drop),
        };
        Volumes::new(
            &Surroundings { clock, ..Surroundings::of(Client::over(self.api.clone())) },
            settings,
        )
    }

    pub(super) fn node(&self) -> kstore_kubernetes_types::core::Node {
        serde_json::from_str(&self.api.find("nodes/n").unwrap().to_string()).unwrap()
    }
}

/// A pod whose container mounts the one volume `v`.
pub(super) fn pod(uid: &str, source: Value) -> Pod {
    pod_with(uid, source, json!({"volumeMounts": [{"name": "v", "mountPath": "/v"}]}))
}

pub(super) fn pod_with(uid: &str, mut source: Value, mut container: Value) -> Pod {
    (source["name"], container["name"]) = (json!("v"), json!("main"));
    let pod = json!({"metadata": {"namespace": "default", "name": uid, "uid": uid},
        "spec": {"volumes": [source], "containers": [container]}});
    serde_json::from_str(&pod.to_string()).unwrap()
}

pub(super) fn claim() -> Value {
    json!({"persistentVolumeClaim": {"claimName": "data"}})
}

/// Sets a pod up as for a container with `UP=..` in its environment.
pub(super) async fn mounts(volumes: &Volumes, pod: &Pod) -> Result<ContainerMounts, String> {
    volumes.set_up(pod).await?;
    let env = &[("UP".to_owned(), "..".to_owned())];
    let context = MountContext { env, recursive_read_only: false, images: &BTreeMap::new() };
    volumes.container_mounts(pod, "main", context).await
}

pub(super) async fn path_of(volumes: &Volumes, pod: &Pod) -> PathBuf {
    mounts(volumes, pod).await.unwrap().mounts.remove(0).host_path.into()
}

/// Paused time passes only while no task and no file operation can go on.
pub(super) async fn pass_seconds(seconds: u64) {
    sleep(Duration::from_secs(seconds) + Duration::from_millis(1)).await;
}
