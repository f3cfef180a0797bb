//! A node on the runtime's double, a fake cgroup tree, and an API server that only stores.

use std::collections::BTreeMap;
use std::fs;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use http::Request;
use jiff::Timestamp;
use kstore_agent_machinery::action::Note;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_agent_machinery::{Clock, Surroundings};
use kstore_cri::{labels, v1};
use kstore_cri_double::{Double, Scratch};
use kstore_kubelet_volumes::VolumeUsage;
use kstore_kubernetes_client::{Answer, Client, Error, Transport};
use kstore_kubernetes_types::core::Pod;
use serde_json::{Value, json};

use crate::resources::pod::containers;
use crate::{Eviction, Kubelet, NodeManager, NodeOptions, flags};

pub(crate) const MI: u64 = 1 << 20;
const NODE: &str = "/api/v1/nodes/n";

/// A pod whose UID is its name.
pub(crate) fn pod(name: &str, spec: Value) -> Arc<Pod> {
    let metadata = json!({"name": name, "namespace": "ns", "uid": name, "resourceVersion": "1"});
    Arc::new(serde_json::from_value(json!({"metadata": metadata, "spec": spec})).unwrap())
}

/// Requests and limits are such as `cpu=1 memory=1Gi`.
pub(crate) fn container(name: &str, requests: &str, limits: &str) -> Value {
    let list = |text: &str| text.split(' ').filter_map(|it| it.split_once('=')).collect::<Value>();
    json!({"name": name, "resources": {"requests": list(requests), "limits": list(limits)}})
}

/// Options from flags, such as `max-pods=3`.
pub(crate) fn options(arguments: &[&str]) -> NodeOptions {
    let mut options = NodeOptions::default();
    for (name, value) in arguments.iter().map(|argument| argument.split_once('=').unwrap()) {
        let flag = flags().into_iter().find(|flag| flag.name == name).unwrap();
        (flag.set)(&mut options, value).unwrap();
    }
    options
}

pub(super) async fn pass(seconds: u64) {
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

/// The API server, and the rest of the kubelet.
#[derive(Default)]
pub(super) struct Peers {
    pub objects: Mutex<BTreeMap<String, Value>>,
    pub writes: Mutex<Vec<String>>,
    pub pods: Mutex<Vec<Arc<Pod>>>,
    pub evictions: Mutex<Vec<Eviction>>,
    pub events: Mutex<Vec<String>>,
}

impl Transport for Peers {
    /// Lists and watches never answer, as behind a broken connection.
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
        if request.uri().query().is_some() {
            return std::future::pending().boxed();
        }
        let (method, path) = (request.method(), request.uri().path().trim_end_matches("/status"));
        let path = if method == "POST" { format!("{path}/n") } else { path.to_owned() };
        let mut objects = self.objects.lock().unwrap();
        if method == "POST" || method != "GET" && objects.contains_key(&path) {
            let object: Value = serde_json::from_slice(request.body()).unwrap();
            self.writes
                .lock()
                .unwrap()
                .push(format!("{method} {}", object["kind"].as_str().unwrap()));
            objects.insert(path.clone(), object);
        }
        let (code, body) =
            objects.get(&path).map_or((404, String::new()), |it| (200, it.to_string()));
        std::future::ready(Ok(Answer { code, body: stream::iter([Ok(body.into())]).boxed() }))
            .boxed()
    }
}

impl Kubelet for Peers {
    fn active_pods(&self) -> Vec<Arc<Pod>> {
        self.pods.lock().unwrap().clone()
    }

    fn evict(&self, eviction: Eviction) -> BoxFuture<'static, ()> {
        self.pods.lock().unwrap().retain(|pod| pod.uid() != eviction.uid);
        self.evictions.lock().unwrap().push(eviction);
        async {}.boxed()
    }

    fn volumes_in_use(&self) -> Option<Vec<String>> {
        None
    }

    fn volume_usage(&self, _: &str) -> BoxFuture<'static, Vec<VolumeUsage>> {
        let volume = VolumeUsage {
            name: "data".into(),
            ephemeral: true,
            used_bytes: 5 * MI,
            ..Default::default()
        };
        async { vec![volume] }.boxed()
    }

    fn record(&self, note: Note) {
        self.events.lock().unwrap().push(note.reason);
    }
}

pub(super) struct Bench {
    pub manager: NodeManager,
    pub double: Double,
    pub peers: Arc<Peers>,
    pub tree: Scratch,
}

/// The files by which each version of the cgroup file system is recognised.
pub(super) const V1: &[(&str, &str)] = &[
    ("cpu/cgroup.procs", ""),
    ("cpuacct/cgroup.procs", ""),
    ("memory/cgroup.procs", ""),
    ("pids/cgroup.procs", ""),
];
pub(super) const V2: &[(&str, &str)] = &[("cgroup.controllers", "cpu io memory pids")];

pub(super) fn write(tree: &Scratch, files: &[(&str, &str)]) {
    for (name, text) in files {
        fs::create_dir_all(tree.join(name).parent().unwrap()).unwrap();
        fs::write(tree.join(name), text).unwrap();
    }
}

impl Bench {
    /// A running node that evicts by the figures of the fake tree alone.
    pub(super) async fn start(cgroups: &[(&str, &str)], arguments: &[&str]) -> Self {
        let (tree, peers) = (Scratch::default(), Arc::new(Peers::default()));
        write(&tree, cgroups);
        let double = Double::new(Timestamp::UNIX_EPOCH);
        let time = double.clone();
        let surroundings = Surroundings {
            clock: Clock::new(move || time.now()),
            ..Surroundings::of(Client::over(peers.clone()))
        };
        let options = NodeOptions {
            name: "n".into(),
            node_ips: vec![[192, 0, 2, 1].into()],
            root_dir: tree.to_owned(),
            pod_logs_dir: tree.to_owned(),
            ..options(&[&["eviction-hard=memory.available<100Mi"], arguments].concat())
        };
        let manager =
            NodeManager::on_cgroups(&tree, surroundings, options, double.runtime()).await.unwrap();
        tokio::spawn(manager.run(peers.clone()));
        pass(1).await;
        Self { manager, double, peers, tree }
    }

    /// Runs a pod, and returns the names and ids of its containers.
    pub(super) async fn run(&self, pod: &Arc<Pod>) -> Vec<(String, String)> {
        let (runtime, labels) = (self.double.runtime(), labels::of_pod(pod.uid()));
        self.double.add_image("app");
        self.manager.ensure_pod_cgroup(pod).await.unwrap();
        let metadata = v1::PodSandboxMetadata {
            name: pod.name().into(),
            uid: pod.uid().into(),
            namespace: "ns".into(),
            attempt: 0,
        };
        let sandbox = v1::PodSandboxConfig {
            metadata: Some(metadata),
            labels: labels.clone(),
            ..Default::default()
        };
        let sandbox_id = runtime.run_pod_sandbox(sandbox.clone(), "").await.unwrap();
        let mut running = Vec::new();
        for container in containers(pod) {
            let (name, own) = (&container.name, container.resources.as_ref());
            let mut config = v1::ContainerConfig { labels: labels.clone(), ..Default::default() };
            config.metadata.get_or_insert_default().name.clone_from(name);
            config.image.get_or_insert_default().image = "app".into();
            config.linux.get_or_insert_default().resources =
                Some(self.manager.container_resources(pod, own, name));
            let id = runtime.create_container(&sandbox_id, config, sandbox.clone()).await.unwrap();
            runtime.start_container(&id).await.unwrap();
            running.push((name.clone(), id));
        }
        self.peers.pods.lock().unwrap().push(Arc::clone(pod));
        self.double.take_calls();
        running
    }

    pub(super) fn file(&self, name: &str) -> String {
        fs::read_to_string(self.tree.join(name)).unwrap()
    }

    pub(super) fn node(&self) -> Value {
        self.peers.objects.lock().unwrap()[NODE].clone()
    }

    pub(super) fn change_node(&self, change: impl FnOnce(&mut Value)) {
        change(self.peers.objects.lock().unwrap().get_mut(NODE).unwrap());
    }

    pub(super) fn condition(&self, name: &str) -> Value {
        let conditions = self.node()["status"]["conditions"].take();
        conditions.as_array().unwrap().iter().find(|it| it["type"] == name).unwrap().clone()
    }

    pub(super) fn take_writes(&self) -> Vec<String> {
        std::mem::take(&mut self.peers.writes.lock().unwrap())
    }
}
