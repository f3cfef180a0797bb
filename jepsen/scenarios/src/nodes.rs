//! The hollow nodes on which scenarios run.

use std::sync::Arc;

use kstore_cluster_agents::{Agents, Error, HollowOptions, Surroundings};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::Cluster;
use crate::path::plain;

/// The nodes that scenarios share, with their zones.
pub(crate) const SHARED: [(&str, &str); 3] =
    [("node-1", "zone-a"), ("node-2", "zone-a"), ("node-3", "zone-b")];

/// Plays nodes until it is dropped.
#[derive(Debug)]
pub(crate) struct Kubelets(JoinSet<Result<(), Error>>);

impl Kubelets {
    pub(crate) fn shared(cluster: &Cluster) -> Self {
        let in_zone = |zone| json!({"labels": {"topology.kubernetes.io/zone": zone}});
        Self::start(cluster, SHARED.map(|(name, zone)| options(name, &in_zone(zone))).into())
    }

    pub(crate) fn one(cluster: &Cluster, name: &str, settings: &Value) -> Self {
        Self::start(cluster, vec![options(name, settings)])
    }

    fn start(cluster: &Cluster, hollow: Vec<HollowOptions>) -> Self {
        let clock = cluster.clock.clone();
        let surroundings = Surroundings { clock, ..Surroundings::of(cluster.client.clone()) };
        let agents = Agents { hollow, ..Agents::default() };
        let kill = Arc::clone(&cluster.kill_kubelets);
        Self(JoinSet::from_iter([async move {
            loop {
                let killed = Arc::clone(&kill).notified_owned();
                kstore_cluster_agents::run(surroundings.clone(), agents.clone(), killed).await?;
            }
        }]))
    }

    pub(crate) async fn stop(mut self) {
        self.0.shutdown().await;
    }
}

fn options(name: &str, settings: &Value) -> HollowOptions {
    let number = |field: &str, default| plain(&settings[field]).parse().unwrap_or(default);
    let labels = settings["labels"].as_object().into_iter().flatten();
    HollowOptions {
        cpus: number("cpus", 32),
        pods: number("pods", 10_000),
        memory: settings["memory"].as_str().unwrap_or("256Gi").to_owned(),
        labels: labels.map(|(key, value)| (key.clone(), plain(value))).collect(),
        ..HollowOptions::named(name)
    }
}
