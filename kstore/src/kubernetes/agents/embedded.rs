//! All agents in the process of the API server. Their requests take its whole pipeline, authorisation and admission
//! included, but no socket and no TLS.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::TryStreamExt as _;
use futures_util::future::{BoxFuture, pending};
use http::Request;
use kstore_apiserver::EmbeddedApi;
use kstore_apiserver::auth::User;
use kstore_apiserver::auth::authentication::PeerUser;
use kstore_apiserver::server::Server;
use kstore_cluster_agents::resource_metrics::{MetricsApi, discovery};
use kstore_cluster_agents::{Agents, Surroundings, controllers};
use kstore_host::os::OsDisk;
use kstore_kubernetes_client::{Actor, Answer, Client, Error, Transport};
use tokio::task::JoinSet;

use crate::kubernetes::files::read_named;

/// How long agents rest after a lost lease or a panic. The API server goes on, so the object that caused it can be deleted.
const RESTART: Duration = Duration::from_secs(5);

const METRICS: &str = "metrics-server";

/// The controllers' flags that name keys, and the files that the API server keeps them in.
const KEYS: [(&str, &str); 4] = [
    ("root-ca-file", "ca.crt"),
    ("cluster-signing-cert-file", "ca.crt"),
    ("cluster-signing-key-file", "ca.key"),
    ("service-account-private-key-file", "sa.key"),
];

/// The agents; they end when this is dropped.
pub(crate) struct Embedded {
    _supervisor: JoinSet<()>,
    _metrics_api: Option<Arc<EmbeddedApi>>,
}

impl Embedded {
    /// Starts them with the keys that lie in `dir`.
    pub(crate) fn start(
        server: Arc<Server>,
        dir: &Path,
        mut agents: Agents,
    ) -> Result<Self, String> {
        let options = agents.controllers.get_or_insert_default();
        for flag in controllers::FLAGS {
            if let Some((_, file)) = KEYS.iter().find(|(name, _)| *name == flag.name) {
                (flag.set)(options, &read_named(&OsDisk, &dir.join(file))?)?;
            }
        }
        let client = Client::over(Arc::new(InProcess(Arc::clone(&server))));
        let metrics_api = agents.hollow.is_empty().then(|| serve_metrics(&server, &client));
        let mut supervisor = JoinSet::new();
        supervisor.spawn(supervise(Surroundings::of(client), agents));
        Ok(Self { _supervisor: supervisor, _metrics_api: metrics_api })
    }
}

/// Answers `metrics.k8s.io` with the kubelets' figures, until the result is dropped.
fn serve_metrics(server: &Server, client: &Client) -> Arc<EmbeddedApi> {
    let client = client.acting_as(Actor { program: METRICS, account: None });
    let api = MetricsApi::new(Surroundings::of(client));
    server.embed(&discovery(), Box::new(move |request| api.answer(request)))
}

async fn supervise(surroundings: Surroundings, agents: Agents) {
    let mut running = JoinSet::new();
    loop {
        running.spawn(kstore_cluster_agents::run(surroundings.clone(), agents.clone(), pending()));
        let why = running.join_next().await;
        tracing::error!(?why, "the agents have ended, and will start again");
        tokio::time::sleep(RESTART).await;
    }
}

struct InProcess(Arc<Server>);

impl Transport for InProcess {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
        Box::pin(async move {
            let peer = PeerUser { user: user(request.extensions().get()), expires: i64::MAX };
            let response =
                kstore_apiserver::http::answer(&self.0, Some(&peer), request.map(Into::into)).await;
            let code = response.status().as_u16();
            let body = response.into_body().into_data_stream().map_err(std::io::Error::other);
            Ok(Answer { code, body: Box::pin(body) })
        })
    }
}

/// The user who sends such a request on upstream: policies and webhooks tell controllers by these names.
fn user(actor: Option<&Actor>) -> User {
    let mut groups = vec!["system:authenticated".to_owned()];
    let name = match actor {
        Some(Actor { account: Some(account), .. }) => {
            groups.extend(
                ["system:serviceaccounts", "system:serviceaccounts:kube-system"].map(str::to_owned),
            );
            format!("system:serviceaccount:kube-system:{account}")
        }
        Some(Actor { program: "kubelet", .. }) => "kstore:hollow".to_owned(),
        Some(Actor { program: METRICS, .. }) => {
            // It asks kubelets through the proxy path, and that right alone opens every container.
            groups.push("system:masters".to_owned());
            "kstore:metrics".to_owned()
        }
        Some(Actor { program, .. }) => format!("system:{program}"),
        // The shared watches.
        None => "system:kube-controller-manager".to_owned(),
    };
    User { name, uid: String::new(), groups, extra: Vec::new() }
}
