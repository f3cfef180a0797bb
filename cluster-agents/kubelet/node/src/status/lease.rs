//! The node's Lease: its sign of life, which is cheaper than a status.

use std::time::Duration;

use kstore_agent_machinery::action::PatchKind;
use kstore_agent_machinery::rest::{Failure, FailureKind, JSON};
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::Node;
use kstore_kubernetes_types::meta::MicroTime;
use serde_json::json;
use tokio::time::sleep;
use tracing::warn;

use super::{MAX_PAUSE, MIN_PAUSE};
use crate::NodeManager;

const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
const DURATION_SECONDS: u64 = 40;
const RENEW_PERIOD: Duration = Duration::from_secs(DURATION_SECONDS / 4);

impl NodeManager {
    /// The Node owns the Lease, so there is none without it.
    pub(crate) async fn renew_lease(&self) {
        let (mut node, mut pause) = (self.node(), MIN_PAUSE);
        while let Ok(Some(node)) = node.wait_for(Option::is_some).await.map(|node| node.clone()) {
            if let Err(failure) = self.write_lease(&node).await {
                warn!(error = failure.message, "cannot renew the node's lease");
                sleep(pause).await;
                pause = MAX_PAUSE.min(pause * 2);
            } else {
                sleep(RENEW_PERIOD).await;
                pause = MIN_PAUSE;
            }
        }
    }

    async fn write_lease(&self, node: &Node) -> Result<String, Failure> {
        let (name, now) = (node.name(), MicroTime(self.surroundings.clock.now()));
        let owner = json!({"apiVersion": "v1", "kind": "Node", "name": name, "uid": node.uid()});
        let lease = json!({
            "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
            "metadata": {"name": name, "ownerReferences": [owner]},
            "spec": {"holderIdentity": name, "leaseDurationSeconds": DURATION_SECONDS, "renewTime": now},
        });
        let path = format!("{LEASES}/{name}");
        match self.send("PATCH", &path, PatchKind::Merge.content_type(), &lease).await {
            Err(failure) if failure.kind == FailureKind::NotFound => {
                self.send("POST", LEASES, JSON, &lease).await
            }
            outcome => outcome,
        }
    }
}
