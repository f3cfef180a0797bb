//! Reads a backend's discovery and OpenAPI documents.
//!
//! Invariant: whatever a backend answers, aggregated discovery keeps the types that clients decode.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use http::Request;
use http::header::ACCEPT;
use http_body_util::{BodyExt as _, Limited};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::{Instant, timeout_at};

use super::Backend;
use crate::auth::{MASTERS, User};
use crate::openapi::RemoteSchemas;
use crate::server::Server;

/// How long a backend may take for a document (upstream's number).
const PATIENCE: Duration = Duration::from_secs(5);

/// A longer document, or one with more resources, counts as unreadable.
const MOST_BYTES: usize = 4 << 20;
const MOST_RESOURCES: usize = 20_000;

/// A document of a backend: an error unless it answers with success, and `None` if the body cannot be read.
pub(super) async fn fetch(
    server: &Server,
    backend: &Backend,
    path: &str,
) -> Result<Option<Bytes>, String> {
    let user = User {
        name: "system:kube-aggregator".to_owned(),
        groups: vec![MASTERS.to_owned()],
        ..User::default()
    };
    let url = backend.client(server)?.url(path);
    let failing = |why: String| format!("failing or missing response from {url}: {why}");
    let request = Request::get(path).header(ACCEPT, "application/json").body(Body::empty());
    let request = request.map_err(|why| why.to_string())?;
    let deadline = Instant::now() + PATIENCE;
    let response = timeout_at(deadline, backend.send(server, &user, request))
        .await
        .unwrap_or_else(|_| Err("context deadline exceeded".to_owned()))
        .map_err(|why| failing(format!("Get {url:?}: {why}")))?;
    if !response.status().is_success() {
        return Err(failing(format!("bad status from {url}: {}", response.status().as_u16())));
    }
    let body = timeout_at(deadline, Limited::new(response.into_body(), MOST_BYTES).collect()).await;
    Ok(body.ok().and_then(Result::ok).map(|body| body.to_bytes()))
}

/// What a backend publishes of OpenAPI now; what cannot be fetched stays as it was.
pub(super) async fn schemas(server: &Server, backend: &Backend) -> Arc<RemoteSchemas> {
    let path = backend.path();
    let before = backend.findings().schemas;
    let (old_third, old_second) =
        before.map(|it| (it.third.clone(), it.second.clone())).unwrap_or_default();
    let index = fetch(server, backend, "/openapi/v3").await.ok().flatten();
    let third = index.and_then(|index| url_in_index(&index, &path));
    // The hash in the URL says whether the backend's types have changed.
    let second = if third.is_some() && third == old_third && old_second.is_some() {
        old_second
    } else {
        fetch(server, backend, "/openapi/v2").await.ok().flatten().or(old_second)
    };
    Arc::new(RemoteSchemas { path, third: third.or(old_third), second })
}

/// The URL of a path's document, unless it would send clients elsewhere.
fn url_in_index(index: &[u8], path: &str) -> Option<String> {
    #[derive(Deserialize)]
    struct Index {
        paths: BTreeMap<String, Link>,
    }
    #[derive(Deserialize)]
    struct Link {
        #[serde(rename = "serverRelativeURL")]
        url: String,
    }
    let url = serde_json::from_slice::<Index>(index).ok()?.paths.remove(path)?.url;
    (url.split('?').next()?.strip_prefix("/openapi/v3/") == Some(path)).then_some(url)
}

#[derive(Deserialize)]
struct ResourceList {
    resources: Option<Vec<Resource>>,
}

/// An item of an `APIResourceList`.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Resource {
    name: String,
    #[serde(default)]
    singular_name: String,
    #[serde(default)]
    namespaced: bool,
    #[serde(default)]
    group: String,
    #[serde(default)]
    version: String,
    #[serde(default)]
    kind: String,
    verbs: Option<Vec<String>>,
    short_names: Option<Vec<String>>,
    categories: Option<Vec<String>>,
}

impl Resource {
    fn response_kind(&self) -> Value {
        json!({"group": self.group, "version": self.version, "kind": self.kind})
    }

    fn aggregated(&self) -> Value {
        let mut value = json!({
            "resource": self.name,
            "responseKind": self.response_kind(),
            "scope": if self.namespaced { "Namespaced" } else { "Cluster" },
            "singularResource": self.singular_name,
            "verbs": self.verbs,
        });
        for (field, names) in [("shortNames", &self.short_names), ("categories", &self.categories)]
        {
            if let Some(names) = names.as_ref().filter(|names| !names.is_empty()) {
                value[field] = json!(names);
            }
        }
        value
    }
}

/// The resources of an `APIResourceList` as aggregated discovery lists them; `None` if it is unreadable.
pub(super) fn resources(list: &[u8]) -> Option<Arc<[Value]>> {
    let listed = serde_json::from_slice::<ResourceList>(list).ok()?.resources.unwrap_or_default();
    if listed.len() > MOST_RESOURCES {
        return None;
    }
    let whole = listed.iter().filter(|one| !one.name.contains('/'));
    let mut all: BTreeMap<&str, Value> = whole.map(|one| (&*one.name, one.aggregated())).collect();
    for one in &listed {
        let Some((name, subresource)) = one.name.split_once('/') else { continue };
        // Custom metrics are subresources of resources that are not served.
        let parent = all.entry(name).or_insert_with(|| {
            Resource { name: name.to_owned(), namespaced: one.namespaced, ..Resource::default() }
                .aggregated()
        });
        let part = json!({
            "subresource": subresource, "responseKind": one.response_kind(), "verbs": one.verbs,
        });
        match &mut parent["subresources"] {
            Value::Array(parts) => parts.push(part),
            none => *none = json!([part]),
        }
    }
    Some(all.into_values().collect())
}
