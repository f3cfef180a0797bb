//! Enforces NetworkPolicies for the pods of this node.
//!
//! Pods and namespaces are watched only while the cluster has a policy. Each change has the whole table computed, and
//! the difference sent.
//!
//! Invariant: while a pod of this node is isolated, addresses on the bridge that no pod has reported are isolated too.
//! So a pod is never open between its start and the report of its address.

mod budget;
mod matching;
mod objects;
mod rules;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use kstore_agent_machinery::objects::labels::Labels;
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::core::{Namespace, Pod};
use tokio::time::{Instant, sleep};
use tracing::warn;

use crate::cluster::{Mirror, OwnNode};
use crate::netfilter::{Ruleset, Table};
use crate::{REPAIR_PERIOD, repair_timer};
use matching::Cluster;
use objects::{NetworkPolicy, PodInfo};

pub(super) const TABLE: &str = "kstore-policy";

/// After computing the table the enforcer rests this many times as long, which bounds its share of a core.
const REST_FACTOR: u32 = 4;

pub(super) struct Enforcer {
    client: Client,
    node: OwnNode,
    policies: Mirror<NetworkPolicy>,
    subjects: Option<Subjects>,
    table: Table,
    rules: Ruleset,
    /// The rest that is due.
    rest: Duration,
}

/// What policies select.
struct Subjects {
    namespaces: Mirror<Namespace, Labels>,
    pods: Mirror<Pod, PodInfo>,
}

impl Subjects {
    async fn start(client: &Client) -> Self {
        let labels =
            |namespace: Arc<Namespace>| Some(namespace.metadata.labels.clone().unwrap_or_default());
        Self {
            namespaces: Mirror::start(client, None, labels).await,
            pods: Mirror::start(client, None, PodInfo::of).await,
        }
    }

    async fn changed(subjects: Option<&mut Self>) {
        let Some(subjects) = subjects else { return std::future::pending().await };
        tokio::select! {
            _ = subjects.namespaces.changed() => {}
            _ = subjects.pods.changed() => {}
        }
    }
}

impl Enforcer {
    /// Returns when the present policies are in force.
    pub(super) async fn start(client: Client, node: OwnNode) -> Result<Self, String> {
        let mut enforcer = Self {
            table: Table::open(TABLE).await?,
            policies: Mirror::start(&client, None, Some).await,
            client,
            node,
            subjects: None,
            rules: Ruleset::default(),
            rest: Duration::ZERO,
        };
        enforcer.update().await;
        while let Err(error) = enforcer.table.commit(&mut enforcer.rules).await {
            warn!(error, "NetworkPolicies cannot be enforced; the pod network waits");
            sleep(REPAIR_PERIOD).await;
            enforcer.update().await;
        }
        Ok(enforcer)
    }

    pub(super) async fn run(mut self) -> ! {
        let mut repair = repair_timer();
        loop {
            tokio::select! {
                _ = self.policies.changed() => self.update().await,
                () = Subjects::changed(self.subjects.as_mut()) => self.update().await,
                () = self.node.changed() => self.update().await,
                _ = repair.tick() => self.table.verify(&self.rules).await,
            }
            if let Err(error) = self.table.commit(&mut self.rules).await {
                warn!(error, "NetworkPolicies cannot be enforced; will try again");
            }
            sleep(std::mem::take(&mut self.rest)).await;
        }
    }

    async fn update(&mut self) {
        self.policies.catch_up();
        if self.policies.values.is_empty() {
            self.subjects = None;
            return self.rules.replace(Vec::new());
        }
        let subjects = match &mut self.subjects {
            Some(subjects) => subjects,
            absent => absent.insert(Subjects::start(&self.client).await),
        };
        subjects.namespaces.catch_up();
        subjects.pods.catch_up();
        let begun = Instant::now();
        self.rules.replace(rules::items(&Cluster {
            node: &self.node.info,
            policies: &self.policies.values,
            namespaces: &subjects.namespaces.values,
            pods: &subjects.pods.values,
        }));
        self.rest = begun.elapsed() * REST_FACTOR;
    }
}
