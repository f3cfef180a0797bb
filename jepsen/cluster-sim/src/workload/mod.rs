//! What users do to the cluster. They do not try again: the judge goes by what was stored, not by what they wanted.

mod manifests;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use http::header::CONTENT_TYPE;
use http::{Method, Request};
use kstore_kubernetes_client::Client;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::cluster::Cluster;
use crate::objects::{Object, text};
use crate::simulation::Simulation;
use manifests::App;

/// The priority of the most important pods.
pub(crate) const HIGHEST_PRIORITY: i64 = 1000;

/// The namespace that comes and goes.
const SCRATCH: &str = "scratch";

#[derive(Clone)]
pub(crate) struct User {
    cluster: Arc<Cluster>,
    chance: Arc<Simulation>,
    client: Client,
}

impl User {
    pub(crate) fn new(cluster: &Arc<Cluster>) -> Self {
        let chance = Arc::clone(&cluster.simulation);
        Self { cluster: Arc::clone(cluster), chance, client: cluster.user_client() }
    }

    /// Creates what a run begins with.
    pub(crate) async fn prepare(&self) {
        for class in manifests::priority_classes() {
            self.create(class).await;
        }
        for _ in 0..2 {
            self.create_app().await;
        }
    }

    /// Does one thing, drawn by chance.
    pub(crate) async fn act(self) {
        match self.chance.between(0, 23) {
            0..=5 => self.create_app().await,
            6..=10 => self.roll().await,
            11..=13 => self.scale().await,
            14..=16 => self.evict_app().await,
            17 => self.drain().await,
            18..=20 => self.delete_any(&["Deployment", "StatefulSet", "DaemonSet", "Job"]).await,
            21 => self.delete_any(&["ReplicaSet", "Service", "EndpointSlice"]).await,
            22 => self.delete_any(&["Pod"]).await,
            _ => self.send(Method::DELETE, &path(&manifests::namespace(SCRATCH)), json!({})).await,
        };
    }

    /// Names are few, so that a new app meets the remains and the orphans of an old one.
    async fn create_app(&self) -> Option<Value> {
        let chance = &*self.chance;
        let namespace = chance.one_of(["default", "default", SCRATCH]);
        if namespace == SCRATCH {
            self.create(manifests::namespace(SCRATCH)).await;
        }
        let sort = chance.one_of(["web", "web", "web", "db", "daemon", "job", "job"]);
        let app = App { chance, namespace, name: format!("{sort}{}", chance.between(1, 2)) };
        let manifest = match sort {
            "web" => app.deployment(),
            "db" => app.stateful_set(),
            "daemon" => app.daemon_set(),
            _ => app.job(),
        };
        let owner = self.create(manifest).await?;
        self.create(app.config_map(&owner)).await;
        let replicas = owner["spec"]["replicas"].as_u64()?;
        if chance.one_in(3) {
            self.create(app.service()).await;
        }
        self.create(app.budget(replicas - 1)).await
    }

    async fn roll(&self) -> Option<Value> {
        let target = self.any(&["Deployment", "StatefulSet", "DaemonSet"])?;
        let container = json!({"name": "app", "image": manifests::image(&self.chance)});
        self.patch_spec(&path(&target), json!({"template": {"spec": {"containers": [container]}}}))
            .await
    }

    async fn scale(&self) -> Option<Value> {
        let target = self.any(&["Deployment", "StatefulSet"])?;
        self.patch_spec(&path(&target), json!({"replicas": self.chance.between(0, 6)})).await
    }

    async fn evict_app(&self) -> Option<Value> {
        let budget = self.any(&["PodDisruptionBudget"])?;
        self.evict(|pod| budget["metadata"]["name"] == pod.app()).await;
        Some(budget)
    }

    async fn drain(&self) -> Option<Value> {
        let node = self.any(&["Node"])?;
        self.patch_spec(&path(&node), json!({"unschedulable": true})).await;
        self.evict(|pod| pod.node() == node["metadata"]["name"].as_str()).await;
        sleep(Duration::from_secs(10)).await;
        self.patch_spec(&path(&node), json!({"unschedulable": false})).await
    }

    /// Asks for the eviction of some pods at about the same time.
    async fn evict(&self, chosen: impl Fn(&Object) -> bool) {
        let pods: Vec<Value> = {
            let judge = self.cluster.store.judge();
            judge
                .objects
                .of_kind("Pod")
                .filter(|pod| chosen(pod))
                .map(|pod| pod.json.clone())
                .collect()
        };
        let spread = self.chance.one_of([5, 100, 1000]);
        let evictions = pods.into_iter().map(|pod| async move {
            self.chance.delay(spread).await;
            let eviction = json!({
                "apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod["metadata"]["name"]},
                "deleteOptions": {"preconditions": {"uid": pod["metadata"]["uid"]}},
            });
            self.send(Method::POST, &format!("{}/eviction", path(&pod)), eviction).await
        });
        join_all(evictions).await;
    }

    async fn delete_any(&self, kinds: &[&str]) -> Option<Value> {
        let target = self.any(kinds)?;
        let policy = self.chance.one_of(["Background", "Foreground", "Orphan"]);
        self.send(Method::DELETE, &path(&target), json!({"propagationPolicy": policy})).await
    }

    /// Any object of some kinds that is not being deleted, and not the API servers' own.
    fn any(&self, kinds: &[&str]) -> Option<Value> {
        let judge = self.cluster.store.judge();
        let all = kinds.iter().flat_map(|kind| judge.objects.of_kind(kind));
        let chosen = self
            .chance
            .pick(all.filter(|object| !object.is_deleting() && object.name() != "kubernetes"));
        chosen.map(|object| object.json.clone())
    }

    async fn create(&self, object: Value) -> Option<Value> {
        self.send(Method::POST, &collection(&object), object).await
    }

    pub(crate) async fn patch_spec(&self, path: &str, spec: Value) -> Option<Value> {
        self.send(Method::PATCH, path, json!({"spec": spec})).await
    }

    /// The answer, if the request succeeded. One that is malformed fails the run, which would test nothing.
    pub(crate) async fn send(&self, method: Method, path: &str, body: Value) -> Option<Value> {
        let media = if method == Method::PATCH {
            "application/strategic-merge-patch+json"
        } else {
            "application/json"
        };
        let request = Request::builder().method(method).uri(path).header(CONTENT_TYPE, media);
        let request = request.body(body.to_string().into_bytes()).expect("names are path segments");
        let answer = self.client.text(request).await.inspect_err(|error| {
            if matches!(error.code(), Some(400 | 405 | 415 | 422)) {
                self.chance
                    .violated(format!("the workload's request to {path} is invalid: {error}"));
            }
        });
        serde_json::from_str(&answer.ok()?).ok()
    }
}

fn collection(object: &Value) -> String {
    let version = text(&object["apiVersion"]);
    let root = if version == "v1" { "api" } else { "apis" };
    let kind = text(&object["kind"]).to_lowercase();
    let plural = if kind.ends_with('s') { "es" } else { "s" };
    match text(&object["metadata"]["namespace"]) {
        "" => format!("/{root}/{version}/{kind}{plural}"),
        namespace => format!("/{root}/{version}/namespaces/{namespace}/{kind}{plural}"),
    }
}

fn path(object: &Value) -> String {
    format!("{}/{}", collection(object), text(&object["metadata"]["name"]))
}
