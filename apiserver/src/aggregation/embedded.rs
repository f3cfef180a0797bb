//! An extension API that this process answers itself, such as the resource metrics of `kstore up`.
//!
//! It has no APIService, so nothing stays behind after a crash, and each API server answers by itself.
//!
//! Invariant: an APIService of the same group and version takes its place.

use std::sync::{Arc, PoisonError};

use futures_util::future::BoxFuture;
use http::{Request, Response};
use serde_json::Value;
use tokio::sync::Semaphore;

use super::{Aggregator, Known, documents};
use crate::server::Server;

/// Further requests wait: a handler may send requests that take the places of those who run the cluster.
const CONCURRENT: usize = 16;

/// Answers a request that has been authorised. It sees the method, the path and the query.
pub type Handler = Box<dyn Fn(Request<()>) -> BoxFuture<'static, Response<String>> + Send + Sync>;

/// An API that is served until this is dropped.
pub struct EmbeddedApi {
    /// What its APIService would be called.
    pub(super) name: String,
    /// `/apis/<group>/<version>`.
    root: String,
    /// As aggregated discovery lists them.
    pub(crate) resources: Arc<[Value]>,
    handler: Handler,
    turns: Semaphore,
}

impl EmbeddedApi {
    /// The caller bounds the time.
    pub(crate) async fn answer(&self, request: Request<()>) -> Response<String> {
        let _turn = self.turns.acquire().await;
        (self.handler)(request).await
    }
}

impl std::fmt::Debug for EmbeddedApi {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("EmbeddedApi").field(&self.name).finish()
    }
}

impl Server {
    /// Serves the API that an `APIResourceList` describes, in place of any that was embedded before.
    #[must_use]
    pub fn embed(&self, resource_list: &Value, handler: Handler) -> Arc<EmbeddedApi> {
        let group_version = resource_list["groupVersion"].as_str().unwrap_or_default();
        let (group, version) = group_version.split_once('/').unwrap_or_default();
        let api = Arc::new(EmbeddedApi {
            name: format!("{version}.{group}"),
            root: format!("/apis/{group}/{version}"),
            resources: documents::resources(resource_list.to_string().as_bytes())
                .unwrap_or_default(),
            handler,
            turns: Semaphore::new(CONCURRENT),
        });
        let mut known = self.aggregator.known.write().unwrap_or_else(PoisonError::into_inner);
        known.embedded = Arc::downgrade(&api);
        api
    }
}

impl Known {
    pub(super) fn embedded(&self) -> Option<Arc<EmbeddedApi>> {
        self.embedded.upgrade().filter(|api| !self.entries.contains_key(&api.name))
    }
}

impl Aggregator {
    /// The embedded API, if it answers at a path.
    pub(crate) fn embedded_at(&self, path: &str) -> Option<Arc<EmbeddedApi>> {
        let api = self.known().embedded()?;
        let rest = path.strip_prefix(api.root.as_str())?;
        (rest.is_empty() || rest.starts_with('/')).then_some(api)
    }
}
