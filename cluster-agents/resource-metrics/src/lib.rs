//! The resource metrics API, `metrics.k8s.io/v1beta1`: what metrics-server does upstream.
//!
//! ```text
//!   kubectl top, autoscalers ──► API server ──► MetricsApi ──► items ──► kubelets: /metrics/resource, by the node proxy
//!                                                                   └──► hollow: what annotations and requests say
//! ```
//!
//! kstore's API server calls [`MetricsApi`] in its own process; [`serve`] offers it to any API server on this machine.
//! It does nothing between requests: each reads the pods or nodes that it is about, and asks their kubelets.

mod hollow;
mod items;
mod kubelets;
mod scrape;
mod server;
#[cfg(test)]
mod tests;
mod usage;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use http::{Method, Request, Response, StatusCode, header};
use kstore_agent_machinery::{Surroundings, rest};
use kstore_objects::status::{Resource, Status};
use serde_json::{Value, json};

use kubelets::Kubelets;
pub use server::serve;

const GROUP: &str = "metrics.k8s.io";
const VERSION: &str = "v1beta1";
const API_VERSION: &str = "metrics.k8s.io/v1beta1";

/// The API; clones share what is known of kubelets.
#[derive(Clone, Debug)]
pub struct MetricsApi {
    surroundings: Surroundings,
    kubelets: Arc<Kubelets>,
}

impl MetricsApi {
    /// The client must be allowed to list pods and nodes, and to get `nodes/proxy`.
    #[must_use]
    pub fn new(surroundings: Surroundings) -> Self {
        Self { surroundings, kubelets: Arc::default() }
    }

    /// Answers a request that the API server has authorized, with JSON.
    #[must_use]
    pub fn answer(&self, request: Request<()>) -> BoxFuture<'static, Response<String>> {
        let api = self.clone();
        Box::pin(async move { respond(route(&api, &request).await) })
    }
}

fn respond(outcome: Result<Value, Box<Status>>) -> Response<String> {
    let (code, body) = match outcome {
        Ok(body) => (200, body),
        Err(status) => (status.code, status.to_value()),
    };
    let mut response = Response::new(body.to_string());
    *response.status_mut() = StatusCode::from_u16(code).unwrap_or(StatusCode::BAD_GATEWAY);
    response
        .headers_mut()
        .insert(header::CONTENT_TYPE, header::HeaderValue::from_static(rest::JSON));
    response
}

async fn route(api: &MetricsApi, request: &Request<()>) -> Result<Value, Box<Status>> {
    let path: Vec<&str> = request.uri().path().trim_matches('/').split('/').collect();
    let ["apis", GROUP, VERSION, path @ ..] = path.as_slice() else {
        return Err(Status::no_such_path().into());
    };
    // The segments go into requests with more rights than the caller has, so they must be plain names.
    if path.iter().any(|name| name.is_empty() || name.starts_with('.') || name.contains('%')) {
        return Err(Status::no_such_path().into());
    }
    let parameters: Vec<&str> = request.uri().query().unwrap_or_default().split('&').collect();
    if request.method() != Method::GET
        || parameters.iter().any(|it| matches!(*it, "watch=true" | "watch=1"))
    {
        return Err(
            Status::new(405, "MethodNotAllowed", "metrics can only be read and listed").into()
        );
    }
    let (namespace, plural, name) = match *path {
        [] => return Ok(discovery()),
        [plural @ ("nodes" | "pods")] => ("", plural, None),
        ["nodes", name] => ("", "nodes", Some(name)),
        ["namespaces", namespace, "pods"] => (namespace, "pods", None),
        ["namespaces", namespace, "pods", name] => (namespace, "pods", Some(name)),
        _ => return Err(Status::no_such_path().into()),
    };
    let query = selectors(parameters, name);
    let (kind, items) = match plural {
        "nodes" => ("NodeMetricsList", api.node_metrics(&query).await),
        _ => ("PodMetricsList", api.pod_metrics(namespace, &query).await),
    };
    let items = items.map_err(|why| match why.code {
        Some(400) => Status::bad_request(why.message),
        _ => Status::unavailable(why.message),
    })?;
    let Some(name) = name else {
        return Ok(
            json!({"apiVersion": API_VERSION, "kind": kind, "metadata": {}, "items": items}),
        );
    };
    let found = items.into_iter().find(|item| item["metadata"]["name"] == name);
    found.ok_or_else(|| Status::not_found(Resource { group: GROUP, name: plural }, name).into())
}

/// The query that selects the same pods or nodes from the API server.
fn selectors(mut parameters: Vec<&str>, name: Option<&str>) -> String {
    if let Some(name) = name {
        return format!("fieldSelector=metadata.name%3D{}", name.replace('&', "%26"));
    }
    parameters.retain(|it| it.starts_with("labelSelector=") || it.starts_with("fieldSelector="));
    parameters.join("&")
}

/// The `APIResourceList` of the API.
#[must_use]
pub fn discovery() -> Value {
    let verbs = ["get", "list"];
    json!({"apiVersion": "v1", "kind": "APIResourceList", "groupVersion": API_VERSION, "resources": [
        {"name": "nodes", "singularName": "", "kind": "NodeMetrics", "namespaced": false, "verbs": verbs},
        {"name": "pods", "singularName": "", "kind": "PodMetrics", "namespaced": true, "verbs": verbs},
    ]})
}
