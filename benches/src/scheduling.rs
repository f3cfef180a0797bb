//! A load for schedulers, after upstream's `scheduler_perf`: nodes without kubelets, and pending pods.
//!
//! It creates them on an empty cluster, prints `prepared`, and watches. Whoever runs it starts the
//! scheduler then, so that the rate of creation does not limit the rate of bindings.

use std::path::PathBuf;
use std::rc::Rc;

use clap::{Args, ValueEnum};
use http::Request;
use kstore_host::Clock as _;
use kstore_host::os::OsClock;
use kstore_kubernetes_client::{Client, Lines};
use serde_json::{Value, json};

use crate::load::{self, Found, Target};
use crate::rest::config_of;

const CLIENTS: usize = 64;
const ZONES: u64 = 3;
const HOST: &str = "kubernetes.io/hostname";
const ZONE: &str = "topology.kubernetes.io/zone";
const NODE_MILLICORES: u64 = 32_000;

/// The name of the namespace, and of the priority class of preemptors.
const NAME: &str = "scheduling";
const PODS: &str = "/api/v1/namespaces/scheduling/pods";

#[derive(Debug, Args)]
pub(crate) struct Plan {
    /// Where the server is and who asks it.
    #[arg(long)]
    kubeconfig: PathBuf,
    /// What the pods ask for.
    #[arg(long, value_enum, default_value_t = Demand::Plain)]
    load: Demand,
    /// How many nodes, in three zones. Each has room for 110 pods.
    #[arg(long, default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(ZONES..))]
    nodes: u64,
    /// How many pending pods.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(2..))]
    pods: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Demand {
    /// CPU and memory.
    Plain,
    /// All must be in one zone.
    Affinity,
    /// No two of a group on a node; a group has half as many pods as there are nodes.
    AntiAffinity,
    /// All must be spread evenly over the zones.
    Spread,
    /// The nodes are full, and each pod has to preempt one.
    Preemption,
}

impl Plan {
    /// How many pods fill a node, if they preempt.
    fn per_node(&self) -> u64 {
        self.pods.div_ceil(self.nodes)
    }

    fn victims(&self) -> u64 {
        if self.load == Demand::Preemption { self.nodes * self.per_node() } else { 0 }
    }

    fn pod(&self, name: &str, app: &str, mut spec: Value) -> Value {
        let cpu = if self.victims() > 0 { NODE_MILLICORES / self.per_node() } else { 100 };
        let requests = json!({"cpu": format!("{cpu}m"), "memory": "500Mi"});
        spec["containers"] =
            json!([{"name": "main", "image": "pause", "resources": {"requests": requests}}]);
        // No kubelet would end a victim.
        spec["terminationGracePeriodSeconds"] = json!(0);
        spec["automountServiceAccountToken"] = json!(false);
        json!({"metadata": {"name": name, "labels": {"app": app}}, "spec": spec})
    }

    fn victim(&self, number: u64) -> Value {
        let spec = json!({"nodeName": format!("node-{}", number % self.nodes)});
        self.pod(&format!("victim-{number}"), "victim", spec)
    }

    fn pending(&self, number: u64) -> Value {
        let group = if self.load == Demand::AntiAffinity { number / (self.nodes / 2) } else { 0 };
        let app = format!("group-{group}");
        let peers = json!({"matchLabels": {"app": app}});
        let required = |key: &str| {
            let term = json!({"topologyKey": key, "labelSelector": peers});
            json!({"requiredDuringSchedulingIgnoredDuringExecution": [term]})
        };
        let spec = match self.load {
            Demand::Plain => json!({}),
            Demand::Affinity => json!({"affinity": {"podAffinity": required(ZONE)}}),
            Demand::AntiAffinity => json!({"affinity": {"podAntiAffinity": required(HOST)}}),
            Demand::Spread => json!({"topologySpreadConstraints": [{
                "maxSkew": 5, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule",
                "labelSelector": peers,
            }]}),
            Demand::Preemption => json!({"priorityClassName": NAME}),
        };
        self.pod(&format!("pod-{number}"), &app, spec)
    }
}

struct Cluster {
    plan: Plan,
    client: Client,
}

impl Cluster {
    async fn write(&self, method: &str, path: &str, body: &Value) -> Result<(), String> {
        let request =
            Request::builder().method(method).uri(path).header("content-type", "application/json");
        let request = request.body(body.to_string().into_bytes()).map_err(|e| e.to_string())?;
        self.client.text(request).await.map(drop).map_err(|e| format!("{method} {path}: {e}"))
    }

    async fn create_namespace(&self) -> Result<(), String> {
        let class = json!({"metadata": {"name": NAME}, "value": 1000});
        self.write("POST", "/apis/scheduling.k8s.io/v1/priorityclasses", &class).await?;
        self.write("POST", "/api/v1/namespaces", &json!({"metadata": {"name": NAME}})).await?;
        let accounts = format!("/api/v1/namespaces/{NAME}/serviceaccounts");
        // A controller may have been faster. Any other failure shows with the first pod.
        drop(self.write("POST", &accounts, &json!({"metadata": {"name": "default"}})).await);
        Ok(())
    }

    async fn create_node(&self, number: u64) -> Result<(), String> {
        let (name, zone) = (format!("node-{number}"), format!("zone-{}", number % ZONES));
        let room = json!({"cpu": format!("{NODE_MILLICORES}m"), "memory": "256Gi", "pods": "110"});
        let node = json!({
            "metadata": {"name": name, "labels": {HOST: name, ZONE: zone}},
            "status": {"capacity": room, "allocatable": room},
        });
        self.write("POST", "/api/v1/nodes", &node).await?;
        // This removes the taint with which every node is admitted.
        self.write("PUT", &format!("/api/v1/nodes/{name}"), &node).await
    }

    /// A watch into which each pending pod comes when it is bound.
    async fn bindings(&self) -> Result<Lines, String> {
        let selectors = "fieldSelector=spec.nodeName!%3D&labelSelector=app!%3Dvictim";
        let request = Request::get(format!("{PODS}?watch=true&timeoutSeconds=86400&{selectors}"));
        let request = request.body(Vec::new()).map_err(|e| e.to_string())?;
        self.client.lines(request).await.map_err(|e| format!("watch pods: {e}"))
    }
}

/// Operations create the nodes, then the victims, then the pending pods.
impl Target for Cluster {
    async fn operation(&self, _client: usize, number: u64) -> Result<Found, String> {
        let Some(number) = number.checked_sub(self.plan.nodes) else {
            return self.create_node(number).await.map(|()| Found::It);
        };
        let pod = match number.checked_sub(self.plan.victims()) {
            None => self.plan.victim(number),
            Some(number) => self.plan.pending(number),
        };
        self.write("POST", PODS, &pod).await.map(|()| Found::It)
    }
}

async fn next_binding(watch: &mut Lines) -> Result<(), String> {
    while let Some(line) = watch.next().await.map_err(|e| format!("watch pods: {e}"))? {
        if line.starts_with(r#"{"type":"ADDED""#) {
            return Ok(());
        }
    }
    Err("the watch ended before all pods were bound".to_owned())
}

pub(crate) async fn run(plan: Plan) -> Result<(), String> {
    let (pods, objects) = (plan.pods, plan.nodes + plan.victims() + plan.pods);
    let cluster = Rc::new(Cluster { client: Client::new(&config_of(&plan.kubeconfig)?)?, plan });
    cluster.create_namespace().await?;
    if let Some(why) = load::run(&cluster, CLIENTS, 0..objects).await?.failure {
        return Err(why);
    }
    let mut watch = cluster.bindings().await?;
    println!("prepared {objects}");
    let clock = OsClock::start();
    let prepared = clock.monotonic();
    next_binding(&mut watch).await?;
    let first = clock.monotonic();
    for _ in 1..pods {
        next_binding(&mut watch).await?;
    }
    let last = clock.monotonic();
    println!("per_second {:.0}", (pods - 1) as f64 / (last - first).as_secs_f64());
    // A scheduler may do much of its work before the first binding, above all if it preempts.
    println!("start_to_last_seconds {:.2}", (last - prepared).as_secs_f64());
    Ok(())
}
