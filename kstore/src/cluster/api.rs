//! Calls of the Kubernetes API on JSON trees, and retries.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kstore_agent_machinery::rest::{self, FailureKind};
use kstore_kubernetes_client::Client;
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout_at};

pub(super) use crate::node::find;

/// How long a step of `init` or `join` is retried.
pub(super) const STEP_TIMEOUT: Duration = Duration::from_secs(300);

const RETRY_PERIOD: Duration = Duration::from_millis(250);

/// How often a step that keeps failing says why.
const REPORT_PERIOD: Duration = Duration::from_secs(10);

pub(super) const SECRETS: &str = "/api/v1/namespaces/kube-system/secrets";
pub(super) const NODES: &str = "/api/v1/nodes";

/// Repeats an attempt until it succeeds. After `limit` the last error is returned.
pub(super) async fn retry<T>(
    step: &str,
    limit: Duration,
    mut attempt: impl AsyncFnMut() -> Result<T, String>,
) -> Result<T, String> {
    let (deadline, mut reported) = (Instant::now() + limit, Instant::now());
    let mut why = "no answer".to_owned();
    while Instant::now() < deadline {
        match timeout_at(deadline, attempt()).await {
            Ok(Ok(value)) => return Ok(value),
            Ok(Err(error)) => why = error,
            Err(_) => break,
        }
        if reported.elapsed() >= REPORT_PERIOD {
            tracing::warn!(why, "still trying to {step}");
            reported = Instant::now();
        }
        sleep(RETRY_PERIOD).await;
    }
    Err(format!("{step}: {why}"))
}

pub(super) async fn call(
    client: &Client,
    method: &str,
    path: &str,
    body: &Value,
) -> Result<Value, String> {
    rest::exchange(client, method, path, body).await.map_err(|failure| failure.message)
}

pub(super) async fn get(client: &Client, path: &str) -> Result<Value, String> {
    call(client, "GET", path, &Value::Null).await
}

/// Creates or replaces a config map, a secret, or an object of RBAC.
pub(super) async fn put(client: &Client, object: &Value) -> Result<Value, String> {
    let group = match text(&object["apiVersion"]) {
        "v1" => "/api/v1".to_owned(),
        version => format!("/apis/{version}"),
    };
    let scope = match text(&object["metadata"]["namespace"]) {
        "" => group,
        namespace => format!("{group}/namespaces/{namespace}"),
    };
    let collection = format!("{scope}/{}s", text(&object["kind"]).to_lowercase());
    match rest::exchange(client, "POST", &collection, object).await {
        Err(failure) if failure.kind == FailureKind::AlreadyExists => {
            let path = format!("{collection}/{}", text(&object["metadata"]["name"]));
            call(client, "PUT", &path, object).await
        }
        created => created.map_err(|failure| failure.message),
    }
}

/// A string field; empty if it is absent.
pub(super) fn text(field: &Value) -> &str {
    field.as_str().unwrap_or_default()
}

/// A list field; empty if it is absent.
pub(super) fn items(field: &Value) -> &[Value] {
    field.as_array().map_or(&[], Vec::as_slice)
}

/// The text in a base64 field; empty if it is absent or malformed.
pub(super) fn decoded(field: &Value) -> String {
    String::from_utf8(STANDARD.decode(text(field)).unwrap_or_default()).unwrap_or_default()
}
