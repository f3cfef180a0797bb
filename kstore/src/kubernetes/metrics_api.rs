//! `metrics.k8s.io` inside the API server of a control plane that has real nodes.

use std::sync::Arc;

use kstore_apiserver::EmbeddedApi;
use kstore_apiserver::server::Server;
use kstore_cluster_agents::Surroundings;
use kstore_cluster_agents::resource_metrics::{MetricsApi, discovery};
use kstore_kubernetes_client::Client;

/// Serves it until the result is dropped. `admin` reads pods, nodes and kubelets for it.
#[must_use]
pub(crate) fn serve(server: &Server, admin: Client) -> Arc<EmbeddedApi> {
    let api = MetricsApi::new(Surroundings::of(admin));
    server.embed(&discovery(), Box::new(move |request| api.answer(request)))
}
