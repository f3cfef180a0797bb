//! The cluster that scenarios are played on: prepares it for each, and cleans up afterwards.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use kstore_cluster_agents::resource_metrics;
use kstore_cluster_agents::{Clock, Surroundings};
use kstore_kubernetes_client::Client;
use serde_json::{Value, json};
use tokio::sync::{Mutex, Notify, RwLock};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::api::{self, JSON, MERGE_PATCH, Resource};
use crate::nodes::{Kubelets, SHARED};
use crate::observer::{self, Key, Observer};
use crate::path::{Test, items_of, name_of};
use crate::play::{Outcome, Play, Rules};
use crate::{Isolation, Result, Scenario};

/// How often a waiting scenario looks at what has been observed.
pub(crate) const TICK: Duration = Duration::from_millis(50);

/// How long agents may take to start and to prepare nodes and namespaces.
const SETUP_MOST: Duration = Duration::from_secs(120);

/// How long a resource may take to be served after its definition.
const DISCOVERY_MOST: Duration = Duration::from_secs(10);

/// What is still there after this many rounds of deleting is left behind.
const CLEANUP_ROUNDS: usize = 50;

/// Two periods of the node monitor: it has seen by then which nodes have come and gone.
const NODES_NOTICED: Duration = Duration::from_secs(2);

/// Repeats `look` until it succeeds, or returns its last failure.
pub(crate) async fn eventually<T>(most: Duration, look: impl Fn() -> Result<T>) -> Result<T> {
    let deadline = Instant::now() + most;
    loop {
        match look() {
            Err(_) if Instant::now() < deadline => sleep(TICK).await,
            outcome => return outcome,
        }
    }
}

/// An API server with agents, watched, and with hollow nodes that run as long as this value lives.
#[derive(Debug)]
pub struct Cluster {
    pub(crate) client: Client,
    pub(crate) clock: Clock,
    pub(crate) observer: Observer,
    /// Shared by steps that rely on running agents; exclusive while a nemesis strikes.
    pub(crate) agents: RwLock<()>,
    /// Ends all hollow nodes wherever they are, and starts them anew.
    pub(crate) kill_kubelets: Arc<Notify>,
    /// Shared by parallel scenarios; exclusive for one that runs alone.
    turn: RwLock<()>,
    watches: Mutex<JoinSet<()>>,
    shared_nodes: Mutex<Option<Kubelets>>,
    next_namespace: AtomicU64,
}

impl Cluster {
    /// Starts to watch all resources.
    ///
    /// # Errors
    /// When the server does not answer.
    pub async fn connect(surroundings: Surroundings) -> Result<Self> {
        let Surroundings { client, clock, .. } = surroundings;
        let cluster = Self {
            // An earlier run on this cluster may have left namespaces behind.
            next_namespace: AtomicU64::new(clock.now().as_second().unsigned_abs() * 100),
            client,
            clock,
            observer: Observer::default(),
            agents: RwLock::default(),
            kill_kubelets: Arc::default(),
            turn: RwLock::default(),
            watches: Mutex::default(),
            shared_nodes: Mutex::default(),
        };
        cluster.discover().await?;
        Ok(cluster)
    }

    /// Plays a scenario and cleans up. Calls may overlap: one that must be alone waits for its turn.
    pub async fn play(&self, scenario: &Scenario, rules: &Rules<'_>) -> Outcome {
        if scenario.required.iter().any(|word| self.observer.lock().resource(word).is_none())
            || scenario.needs_metrics && !self.has_metrics().await
        {
            return Outcome::Skipped;
        }
        let _turn = match scenario.isolation {
            Isolation::Parallel => (Some(self.turn.read().await), None),
            Isolation::Alone | Isolation::NoNodes => (None, Some(self.turn.write().await)),
        };
        let namespace = observer::namespace(self.next_namespace.fetch_add(1, Ordering::Relaxed));
        let played = match self.prepare(&namespace, scenario.isolation).await {
            Ok(()) => Play::new(self, scenario, rules, &namespace).run().await,
            Err(why) => Err(why),
        };
        self.clean_up(&namespace, scenario.isolation).await;
        played.map_or_else(Outcome::Failed, Outcome::Passed)
    }

    /// Serves the metrics API of hollow nodes on a socket, and waits until the API server passes requests on to it.
    ///
    /// # Errors
    /// When it does not.
    pub async fn serve_metrics(&self) -> Result<()> {
        let surroundings = Surroundings::of(self.client.clone());
        let server =
            tokio::spawn(resource_metrics::serve(surroundings, Box::pin(std::future::pending())));
        let deadline = Instant::now() + SETUP_MOST;
        while !self.has_metrics().await {
            if server.is_finished() {
                return server.await.map_err(|why| why.to_string())?;
            }
            if Instant::now() > deadline {
                return Err("the metrics API does not become available".to_owned());
            }
            sleep(TICK).await;
        }
        Ok(())
    }

    async fn has_metrics(&self) -> bool {
        api::read(&self.client, "/apis/metrics.k8s.io/v1beta1").await.is_ok()
    }

    async fn discover(&self) -> Result<()> {
        let served =
            api::discover(&self.client).await.map_err(|why| format!("discovery: {why}"))?;
        let mut watches = self.watches.lock().await;
        for resource in served.into_iter().map(Arc::new) {
            self.observer.lock().resources.entry(resource.clone()).or_insert_with(|| {
                watches.spawn(self.observer.clone().follow(self.client.clone(), resource));
                None
            });
        }
        eventually(SETUP_MOST, || {
            let observed = self.observer.lock();
            let late = observed.resources.iter().find(|(_, version)| version.is_none());
            late.map_or(Ok(()), |(resource, _)| Err(format!("cannot list {}", resource.kind)))
        })
        .await
    }

    /// Finds a resource, also one that a scenario has just defined.
    pub(crate) async fn resource(&self, word: &str) -> Result<Arc<Resource>> {
        let deadline = Instant::now() + DISCOVERY_MOST;
        while Instant::now() < deadline {
            if let Some(resource) = self.observer.lock().resource(word) {
                return Ok(resource);
            }
            sleep(TICK * 10).await;
            self.discover().await?;
        }
        Err(format!("{word} is not served"))
    }

    async fn prepare(&self, namespace: &str, isolation: Isolation) -> Result<()> {
        match isolation {
            Isolation::NoNodes => self.remove_shared_nodes().await,
            Isolation::Alone | Isolation::Parallel => self.start_shared_nodes().await?,
        }
        self.observer.lock().owned(namespace);
        let create = api::request("POST", "/api/v1/namespaces", JSON);
        let created =
            api::send(&self.client, create, &json!({"metadata": {"name": namespace}})).await;
        created.map_err(|why| format!("create the namespace: {why}"))?;
        eventually(SETUP_MOST, || {
            let mut observed = self.observer.lock();
            let objects = &observed.owned(namespace).objects;
            let mut kinds = ["Namespace", "ServiceAccount", "ConfigMap"].into_iter();
            let missing = kinds.find(|kind| objects.keys().all(|key| key.kind() != *kind));
            missing.map_or(Ok(()), |kind| Err(format!("the namespace got no {kind}")))
        })
        .await?;
        if isolation == Isolation::NoNodes {
            // Agents that have only just started may still be writing to other namespaces.
            sleep(NODES_NOTICED).await;
        }
        let mut observed = self.observer.lock();
        for history in observed.owned(namespace).objects.values_mut() {
            history.before.clone_from(&history.now);
        }
        observed.alone = (isolation != Isolation::Parallel).then(|| namespace.to_owned());
        Ok(())
    }

    async fn start_shared_nodes(&self) -> Result<()> {
        let mut kubelets = self.shared_nodes.lock().await;
        if kubelets.is_none() {
            *kubelets = Some(Kubelets::shared(self));
            for (name, _) in SHARED {
                self.await_node(name).await?;
            }
            sleep(NODES_NOTICED).await;
        }
        Ok(())
    }

    /// Waits until a node is registered and takes pods.
    pub(crate) async fn await_node(&self, name: &str) -> Result<()> {
        let resource = self.resource("nodes").await?;
        let ready = Test::parse("!spec.taints[node.kubernetes.io/not-ready]");
        eventually(SETUP_MOST, || {
            let nodes = self.observer.lock().within(&resource, "");
            let found = nodes.iter().find(|node| name_of(node) == name && ready.passes(node));
            found.map(drop).ok_or(format!("{name} did not become ready"))
        })
        .await
    }

    async fn remove_shared_nodes(&self) {
        let Some(kubelets) = self.shared_nodes.lock().await.take() else { return };
        kubelets.stop().await;
        for (name, _) in SHARED {
            self.delete(&format!("/api/v1/nodes/{name}")).await;
        }
        sleep(NODES_NOTICED).await;
    }

    /// Deletes what a scenario has made, without waiting for its agents to agree.
    async fn clean_up(&self, namespace: &str, isolation: Isolation) {
        self.delete(&format!("/api/v1/namespaces/{namespace}")).await;
        for _ in 0..CLEANUP_ROUNDS {
            let left = self.leftovers(namespace);
            if left.is_empty() {
                break;
            }
            for (key, object) in left {
                self.delete(&key.path()).await;
                if !items_of(&object["metadata"]["finalizers"]).is_empty() {
                    let patch = api::request("PATCH", &key.path(), MERGE_PATCH);
                    let body = json!({"metadata": {"finalizers": null}});
                    drop(api::send(&self.client, patch, &body).await);
                }
            }
            sleep(TICK * 2).await;
        }
        let owned = self.observer.lock().scenarios.remove(namespace).unwrap_or_default();
        let nodes: Vec<_> = owned.objects.iter().filter(|(key, _)| key.kind() == "Node").collect();
        if isolation == Isolation::Parallel || nodes.is_empty() {
            return;
        }
        if nodes.iter().any(|(_, history)| history.before.is_some()) {
            // The next scenario registers them anew.
            self.remove_shared_nodes().await;
        } else {
            sleep(NODES_NOTICED).await;
        }
    }

    fn leftovers(&self, namespace: &str) -> Vec<(Key, Arc<Value>)> {
        let mut observed = self.observer.lock();
        let left = observed.owned(namespace).objects.iter().filter_map(|(key, history)| {
            let object = history.now.clone().filter(|_| history.before.is_none())?;
            let goes_by_itself = match key.kind() {
                "Event" => key.namespace.contains(namespace),
                "Namespace" => object["status"]["phase"] == "Terminating",
                _ => false,
            };
            (!goes_by_itself).then(|| (key.clone(), object))
        });
        left.collect()
    }

    /// Failures are ignored: mostly the object has gone already.
    async fn delete(&self, path: &str) {
        let options = json!({"gracePeriodSeconds": 0, "propagationPolicy": "Background"});
        drop(api::send(&self.client, api::request("DELETE", path, JSON), &options).await);
    }
}
