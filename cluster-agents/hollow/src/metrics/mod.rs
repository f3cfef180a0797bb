//! The resource metrics API, `metrics.k8s.io/v1beta1`, for all hollow nodes of a cluster and their pods.
//!
//! ```text
//!   kubectl top, autoscalers ──► API server ──► serve (HTTPS on loopback) ──► answer ──► reads pods and nodes
//! ```
//!
//! It keeps no state: each request reads the objects that it is about from the API server.

mod server;
mod usage;

use std::collections::BTreeMap;

use http::{Method, Request, Response, StatusCode, header};
use kstore_agent_machinery::Surroundings;
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::rest::{self, Failure};
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::core::{Node, Pod};
use kstore_kubernetes_types::meta::{ObjectMeta, Time};
use kstore_objects::status::{Resource, Status};
use serde_json::{Value, json};

pub use server::serve;
use usage::Usage;

const GROUP: &str = "metrics.k8s.io";
const VERSION: &str = "v1beta1";
const API_VERSION: &str = "metrics.k8s.io/v1beta1";

/// Answers a request that the API server has authorized, with JSON.
pub async fn answer(surroundings: &Surroundings, request: &Request<()>) -> Response<String> {
    let (code, body) = match route(surroundings, request).await {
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

async fn route(surroundings: &Surroundings, request: &Request<()>) -> Result<Value, Box<Status>> {
    let path: Vec<&str> = request.uri().path().trim_matches('/').split('/').collect();
    let ["apis", GROUP, VERSION, path @ ..] = path.as_slice() else {
        return Err(Status::no_such_path().into());
    };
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
        "nodes" => ("NodeMetricsList", node_metrics(surroundings, &query).await),
        _ => ("PodMetricsList", pod_metrics(surroundings, namespace, &query).await),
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

fn discovery() -> Value {
    let verbs = ["get", "list"];
    json!({"apiVersion": "v1", "kind": "APIResourceList", "groupVersion": API_VERSION, "resources": [
        {"name": "nodes", "singularName": "", "kind": "NodeMetrics", "namespaced": false, "verbs": verbs},
        {"name": "pods", "singularName": "", "kind": "PodMetrics", "namespaced": true, "verbs": verbs},
    ]})
}

async fn list<K: Watched>(
    surroundings: &Surroundings,
    namespace: &str,
    query: &str,
) -> Result<Vec<K>, Failure> {
    rest::list(&surroundings.client, &format!("{}?{query}", K::resource().path(namespace))).await
}

async fn pod_metrics(
    surroundings: &Surroundings,
    namespace: &str,
    query: &str,
) -> Result<Vec<Value>, Failure> {
    let mut items = Vec::new();
    for pod in list::<Pod>(surroundings, namespace, query).await? {
        let containers = usage::of_containers(&pod);
        if !containers.is_empty() {
            let containers = containers
                .iter()
                .map(|(name, usage)| json!({"name": name, "usage": usage.to_json()}));
            items.push(item(surroundings, &pod, "containers", &containers.collect()));
        }
    }
    Ok(items)
}

/// A node uses what its pods use.
async fn node_metrics(surroundings: &Surroundings, query: &str) -> Result<Vec<Value>, Failure> {
    let mut nodes: Vec<Node> = list(surroundings, "", query).await?;
    nodes.retain(|node| node.label("kstore.io/hollow") == Some("true"));
    let query = match nodes.as_slice() {
        [] => return Ok(Vec::new()),
        [only] => format!("fieldSelector=spec.nodeName%3D{}", only.name()),
        _ => "fieldSelector=status.phase%3DRunning".to_owned(),
    };
    let mut used: BTreeMap<String, Usage> = BTreeMap::new();
    for pod in list::<Pod>(surroundings, "", &query).await? {
        let total = used.entry(pods::node(&pod).unwrap_or_default().to_owned()).or_default();
        usage::of_containers(&pod).into_iter().for_each(|(_, usage)| total.add(usage));
    }
    let usage = |node: &Node| used.get(node.name()).copied().unwrap_or_default().to_json();
    Ok(nodes.iter().map(|node| item(surroundings, node, "usage", &usage(node))).collect())
}

/// The figures are those of this moment, so an autoscaler can use them as soon as a pod is ready.
fn item<K: Watched>(
    surroundings: &Surroundings,
    object: &K,
    field: &str,
    figures: &Value,
) -> Value {
    let (meta, now) = (object.metadata().clone(), Time(surroundings.clock.now()));
    let metadata = ObjectMeta {
        name: meta.name,
        namespace: meta.namespace,
        labels: meta.labels,
        creation_timestamp: Some(now.clone()),
        ..ObjectMeta::default()
    };
    json!({
        "apiVersion": API_VERSION, "kind": format!("{}Metrics", K::KIND), "metadata": metadata,
        "timestamp": now, "window": "0s", field: figures,
    })
}
