//! What scenarios cannot show: failing writes, configurations, extenders, large and changing clusters.

mod binding;
mod churn;
mod configuration;
mod extenders;
mod huge_pods;

use kstore_agent_machinery::Controller;
use kstore_agent_machinery::metrics::Metrics;
use kstore_agent_testing::Server;
use serde_json::{Value, json};

use crate::SchedulerOptions;

fn options(mut file: Value) -> Result<SchedulerOptions, String> {
    file["apiVersion"] = json!("kubescheduler.config.k8s.io/v1");
    file["kind"] = json!("KubeSchedulerConfiguration");
    SchedulerOptions::of_configuration(&file)
}

fn pod(name: &str, cpu: &str, mut spec: Value) -> Value {
    spec["containers"] = json!([{"name": "main", "resources": {"requests": {"cpu": cpu}}}]);
    json!({"kind": "Pod", "metadata": {"name": name}, "spec": spec})
}

struct Cluster {
    server: Server,
    scheduler: Vec<Controller>,
}

impl Cluster {
    fn new(objects: impl IntoIterator<Item = Value>) -> Self {
        Self::configured(&SchedulerOptions::default(), objects)
    }

    fn configured(options: &SchedulerOptions, objects: impl IntoIterator<Item = Value>) -> Self {
        let scheduler = crate::agent(options, &Metrics::default()).unwrap().controllers;
        Self { server: Server::with(objects), scheduler }
    }

    fn settle(&mut self) {
        self.server.settle(&mut self.scheduler);
    }

    fn wait(&mut self, seconds: i64) {
        self.server.advance(seconds);
        self.settle();
    }

    /// Creates a pod; returns its node, which is empty if it gets none.
    fn schedule(&mut self, pod: Value) -> String {
        let name = self.server.put(pod);
        self.settle();
        self.node_of(&name)
    }

    fn field(&self, pod: &str, pointer: &str) -> String {
        let pod = self.server.find("Pod", pod).unwrap();
        pod.pointer(pointer).and_then(Value::as_str).unwrap_or_default().to_owned()
    }

    fn node_of(&self, pod: &str) -> String {
        self.field(pod, "/spec/nodeName")
    }

    fn message(&self, pod: &str) -> String {
        self.field(pod, "/status/conditions/0/message")
    }
}
