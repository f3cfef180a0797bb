//! `NodeMetrics` and `PodMetrics` of the objects that a query selects. What has no figures is left out.
//!
//! Invariant: a kubelet is believed only about the containers of pods that are bound to its node.

use std::collections::BTreeMap;

use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::rest::{self, Failure};
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::core::{Container, Node, Pod};
use kstore_kubernetes_types::meta::{ObjectMeta, Time};
use serde_json::{Value, json};

use crate::scrape::{Figures, Subject};
use crate::usage::{Measurement, Usage};
use crate::{API_VERSION, MetricsApi, hollow};

impl MetricsApi {
    pub(crate) async fn pod_metrics(
        &self,
        namespace: &str,
        query: &str,
    ) -> Result<Vec<Value>, Failure> {
        let mut running: Vec<Pod> = self.list(namespace, query).await?;
        running.retain(|pod| pods::phase(pod) == "Running");
        let real = running.iter().filter(|pod| !hollow::runs_hollow(pod));
        let nodes = real.filter_map(pods::node).map(str::to_owned).collect();
        let figures = self.kubelets.figures(&self.surroundings.client, nodes).await;
        let now = self.surroundings.clock.now();
        let item = |pod: &Pod| {
            let containers = if hollow::runs_hollow(pod) {
                hollow::of_containers(pod)
                    .into_iter()
                    .map(|(name, it)| (name, it.at(now)))
                    .collect()
            } else {
                measured(pod, figures.get(pods::node(pod)?)?)
            };
            let oldest = containers.iter().map(|(_, it)| *it).min_by_key(|it| it.time)?;
            let containers = containers
                .iter()
                .map(|(name, it)| json!({"name": name, "usage": it.usage.to_json()}));
            Some(self.item(pod, oldest, "containers", &containers.collect()))
        };
        Ok(running.iter().filter_map(item).collect())
    }

    pub(crate) async fn node_metrics(&self, query: &str) -> Result<Vec<Value>, Failure> {
        let nodes: Vec<Node> = self.list("", query).await?;
        let (hollow, real): (Vec<&Node>, Vec<&Node>) =
            nodes.iter().partition(|node| node.label("kstore.io/hollow") == Some("true"));
        let real = real.iter().map(|node| node.name().to_owned()).collect();
        let figures = self.kubelets.figures(&self.surroundings.client, real).await;
        let (pretended, now) = (self.hollow_usage(&hollow).await?, self.surroundings.clock.now());
        let item = |node: &Node| {
            let measurement = match pretended.get(node.name()) {
                Some(usage) => usage.at(now),
                None => *figures.get(node.name())?.get(&Subject::default())?,
            };
            Some(self.item(node, measurement, "usage", &measurement.usage.to_json()))
        };
        Ok(nodes.iter().filter_map(item).collect())
    }

    /// A hollow node uses what its pods use.
    async fn hollow_usage<'a>(
        &self,
        nodes: &[&'a Node],
    ) -> Result<BTreeMap<&'a str, Usage>, Failure> {
        let mut used: BTreeMap<_, _> =
            nodes.iter().map(|node| (node.name(), Usage::default())).collect();
        let query = match nodes {
            [] => return Ok(used),
            [only] => format!("fieldSelector=spec.nodeName%3D{}", only.name()),
            _ => "fieldSelector=status.phase%3DRunning".to_owned(),
        };
        for pod in self.list::<Pod>("", &query).await? {
            if let Some(total) = used.get_mut(pods::node(&pod).unwrap_or_default()) {
                hollow::of_containers(&pod).into_iter().for_each(|(_, usage)| total.add(usage));
            }
        }
        Ok(used)
    }

    async fn list<K: Watched>(&self, namespace: &str, query: &str) -> Result<Vec<K>, Failure> {
        let path = format!("{}?{query}", K::resource().path(namespace));
        rest::list(&self.surroundings.client, &path).await
    }

    fn item<K: Watched>(&self, object: &K, when: Measurement, field: &str, usage: &Value) -> Value {
        let ObjectMeta { name, namespace, labels, .. } = object.metadata().clone();
        let creation_timestamp = Some(Time(self.surroundings.clock.now()));
        let metadata =
            ObjectMeta { name, namespace, labels, creation_timestamp, ..ObjectMeta::default() };
        json!({
            "apiVersion": API_VERSION, "kind": format!("{}Metrics", K::KIND), "metadata": metadata,
            "timestamp": Time(when.time), "window": format!("{}s", when.window.as_secs_f64()),
            field: usage,
        })
    }
}

/// The containers and sidecars of a pod.
pub(crate) fn long_running(pod: &Pod) -> Vec<&Container> {
    let Some(spec) = &pod.spec else { return Vec::new() };
    let sidecars = spec.init_containers.iter().flatten().filter(|it| pods::is_sidecar(it));
    spec.containers.iter().chain(sidecars).collect()
}

fn measured<'a>(pod: &'a Pod, figures: &Figures) -> Vec<(&'a str, Measurement)> {
    let namespace = pod.metadata.namespace.as_deref().unwrap_or_default();
    let subject = |name| [namespace, pod.name(), name].map(str::to_owned);
    let names = long_running(pod).into_iter().map(|container| container.name.as_str());
    names.filter_map(|name| Some((name, *figures.get(&subject(name))?))).collect()
}
