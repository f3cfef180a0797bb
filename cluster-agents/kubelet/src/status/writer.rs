//! Keeps a pod's status in the API equal to the kubelet's, and deletes the pod when it has terminated.
//!
//! It runs beside the pod's worker, so containers are looked after while the API server is away. Of several changes only the
//! newest is written.

use std::sync::Arc;
use std::time::Duration;

use kstore_agent_machinery::action::PatchKind;
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::rest::{self, Failure, FailureKind};
use kstore_agent_machinery::world::kinds::{Watched as _, version_of};
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::core::{Pod, PodStatus};
use kstore_kubernetes_types::json;
use serde_json::{Value, json};
use tracing::warn;

use super::patch;
use crate::context::Context;
use crate::pods::PodHandle;

const RETRY_FIRST: Duration = Duration::from_millis(200);
const RETRY_MOST: Duration = Duration::from_secs(10);

#[derive(Default)]
struct Writer {
    /// The answer to the last write, until the watch has caught up with it.
    answered: Option<Arc<Pod>>,
    /// What the last write left undone: the server drops it, so it is not sent again.
    futile: Option<Value>,
    has_deleted: bool,
}

pub(crate) async fn run(context: &Context, handle: &PodHandle) {
    let (mut assignments, mut reports) = (handle.assignment.subscribe(), handle.report.subscribe());
    let (mut writer, mut pause) = (Writer::default(), RETRY_FIRST);
    loop {
        if let Err(failure) = Box::pin(writer.sync(context, handle)).await {
            if failure.kind == FailureKind::Other && pause == RETRY_FIRST {
                warn!(pod = %handle.spec(), error = failure.message, "cannot write a pod's status");
            }
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(RETRY_MOST);
            continue;
        }
        pause = RETRY_FIRST;
        tokio::select! {
            _ = assignments.changed() => {}
            _ = reports.changed() => {}
        }
    }
}

impl Writer {
    async fn sync(&mut self, context: &Context, handle: &PodHandle) -> Result<(), Failure> {
        let _permit = context.status_writes.acquire().await;
        let (assignment, report) =
            (handle.assignment.borrow().clone(), handle.report.borrow().clone());
        let (Some(watched), Some(own)) = (assignment.published, report.status) else {
            return Ok(());
        };
        self.answered.take_if(|pod| version_of(&pod.metadata) <= version_of(&watched.metadata));
        let mut pod = self.answered.clone().unwrap_or(watched);
        let missing =
            |pod: &Pod| patch::between(pod.status.as_ref().unwrap_or(&PodStatus::default()), &own);
        if let Some(patch) = missing(&pod).filter(|patch| Some(patch) != self.futile.as_ref()) {
            let written = Arc::new(write(&context.client, &pod, &patch).await?);
            self.futile = missing(&written).filter(|left| *left == patch);
            pod = Arc::clone(self.answered.insert(written));
        }
        let may_go = pod.is_deleting() && pods::is_finished(&pod) && report.is_released;
        if may_go && !self.has_deleted {
            delete(&context.client, &pod).await?;
            self.has_deleted = true;
        }
        Ok(())
    }
}

/// The uid keeps the patch from a later pod of the same name.
async fn write(client: &Client, pod: &Pod, status: &Value) -> Result<Pod, Failure> {
    let path = format!("{}/status", Pod::resource().path_of(&pod.key()));
    let patch = json!({"metadata": {"uid": pod.uid()}, "status": status});
    let answer =
        rest::send(client, "PATCH", &path, PatchKind::Strategic.content_type(), &patch).await?;
    json::parse(&answer).map_err(Failure::other)
}

/// Deletes exactly this pod, without a grace period.
pub(crate) async fn delete(client: &Client, pod: &Pod) -> Result<(), Failure> {
    let options = json!({"gracePeriodSeconds": 0, "preconditions": {"uid": pod.uid()}});
    let path = Pod::resource().path_of(&pod.key());
    match rest::send(client, "DELETE", &path, rest::JSON, &options).await {
        Err(failure) if failure.kind == FailureKind::Other => Err(failure),
        _ => Ok(()),
    }
}
