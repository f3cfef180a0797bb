//! The node's part of expanding a volume: after the resizer has grown the disk, the driver grows the file system.

use kstore_agent_machinery::action::{self, Mood, Note, reference};
use kstore_agent_machinery::objects::volumes;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_cri::{Code, Error};
use kstore_kubernetes_types::core::PersistentVolumeClaim;
use kstore_kubernetes_types::meta::Time;
use serde_json::{Value, json};

use super::publish::Publication;
use super::wire;
use crate::SOURCE;
use crate::persistent::Binding;
use crate::set_up::failed;

const OPERATION: &str = "MountVolume.NodeExpandVolume";
const PENDING: &str = "FileSystemResizePending";
const FAILED: &str = "NodeResizeError";

impl Publication<'_> {
    /// Expands the volume if its claim waits for that. After a failure the pod goes on with the old size.
    pub(super) async fn resize(&self, binding: &Binding) {
        if !is_due(binding, &binding.claim) {
            return;
        }
        // Another pod of the node may have been first.
        let _only_call = self.record.is_staged.lock().await;
        let claim = self.set_up.node.fetch(self.set_up.pod.namespace(), binding.claim.name()).await;
        let Some(claim) = claim.ok().filter(|claim| is_due(binding, claim)) else { return };
        let (node, name) = (self.set_up.node, binding.volume.name());
        let (mood, reason, message) = match self.expand(binding, action::value(&claim)).await {
            Ok(()) => {
                let message = format!("{OPERATION} succeeded for volume {name:?} {}", node.name);
                (Mood::Normal, "FileSystemResizeSuccessful", message)
            }
            Err(why) => (Mood::Warning, "VolumeResizeFailed", failed(OPERATION, name)(why)),
        };
        for about in [reference(self.set_up.pod), reference(&binding.claim)] {
            (node.events)(Note::new(about, mood, SOURCE, reason, message.clone()));
        }
    }

    async fn expand(&self, binding: &Binding, claim: Value) -> Result<(), String> {
        let bytes = i64::try_from(binding.terms().size / 1000).unwrap_or(i64::MAX);
        let request = wire::Expand {
            handle: self.source.volume_handle.clone(),
            path: self.record.target.display().to_string(),
            bytes: Some(wire::Number { value: bytes }),
            staging_path: self.staging_path().unwrap_or_default(),
            access: Some(self.access()),
            secrets: self.secrets(self.source.node_expand_secret_ref.as_ref()).await?,
        };
        let begun = json!({"allocatedResourceStatuses": {"storage": "NodeResizeInProgress"}});
        let claim = self.patch_status(binding, &claim, begun).await?;
        let outcome = self.driver.expand(&request).await;
        let status = match &outcome {
            Ok(()) => json!({
                "capacity": action::value(&binding.volume)["spec"]["capacity"],
                "allocatedResourceStatuses": {"storage": null},
                "conditions": conditions_but(&claim, &[PENDING, FAILED, "Resizing", "ControllerResizeError"]),
            }),
            Err(error) => after_failure(&claim, error, &Time(self.set_up.node.clock.now())),
        };
        self.patch_status(binding, &claim, status).await?;
        outcome.map_err(|error| error.to_string())
    }

    /// Fails if the claim has changed since it was read.
    async fn patch_status(
        &self,
        binding: &Binding,
        claim: &Value,
        status: Value,
    ) -> Result<Value, String> {
        let path = PersistentVolumeClaim::resource().path_of(&binding.claim.key()) + "/status";
        let version = &claim["metadata"]["resourceVersion"];
        let patch = json!({"metadata": {"resourceVersion": version}, "status": status});
        self.set_up
            .node
            .patch(&path, &patch)
            .await?
            .parse()
            .map_err(|_| "the claim is not JSON".into())
    }
}

fn is_due(binding: &Binding, claim: &PersistentVolumeClaim) -> bool {
    let size = volumes::storage(claim.status.as_ref().and_then(|status| status.capacity.as_ref()));
    size < binding.terms().size && waits_for_node(&action::value(claim))
}

fn waits_for_node(claim: &Value) -> bool {
    match claim["status"]["allocatedResourceStatuses"]["storage"].as_str() {
        Some(state) => matches!(state, "NodeResizePending" | "NodeResizeInProgress"),
        // Older resizers set the condition only.
        None => conditions(claim).any(|condition| condition["type"] == PENDING),
    }
}

fn after_failure(claim: &Value, error: &Error, now: &Time) -> Value {
    let state = match error.code {
        Code::InvalidArgument | Code::OutOfRange | Code::NotFound => "NodeResizeInfeasible",
        _ => "NodeResizeInProgress",
    };
    let message = format!("failed to expand pvc with {error}");
    let mut conditions = conditions_but(claim, &[FAILED]);
    conditions.push(
        json!({"type": FAILED, "status": "True", "lastTransitionTime": now, "message": message}),
    );
    json!({"allocatedResourceStatuses": {"storage": state}, "conditions": conditions})
}

fn conditions(claim: &Value) -> impl Iterator<Item = &Value> {
    claim["status"]["conditions"].as_array().into_iter().flatten()
}

fn conditions_but(claim: &Value, types: &[&str]) -> Vec<Value> {
    conditions(claim)
        .filter(|condition| types.iter().all(|type_| condition["type"] != *type_))
        .cloned()
        .collect()
}
