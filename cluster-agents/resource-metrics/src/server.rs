//! An extension API server for the metrics API, on loopback: the API server has to run on the same machine.
//!
//! Invariant: only the API server's front proxy is answered. It has authorized each request that it passes on.

use std::convert::Infallible;
use std::error::Error;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use http::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use kstore_agent_machinery::Surroundings;
use kstore_agent_machinery::action::PatchKind;
use kstore_agent_machinery::rest::{self, Failure, FailureKind};
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::core::ConfigMap;
use kstore_pki::{Authority, Certificate, Pair, SubjectNames};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::{GROUP, MetricsApi, VERSION};

const NAME: &str = "hollow-metrics";
const SERVICE: &str = "/api/v1/namespaces/kube-system/services/hollow-metrics";
const API_SERVICE: &str = "/apis/apiregistration.k8s.io/v1/apiservices/v1beta1.metrics.k8s.io";
const AUTHENTICATION: &str =
    "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication";

/// Further connections are closed at once.
const CONNECTIONS_MOST: usize = 256;
const HANDSHAKE_MOST: Duration = Duration::from_secs(10);

/// How often, with a [`PAUSE`] in between, an API server that has just started is asked for its front proxy.
const ATTEMPTS: usize = 50;
const PAUSE: Duration = Duration::from_millis(200);

type Fallible<T> = Result<T, Box<dyn Error + Send + Sync>>;

/// Registers the metrics API, serves it until `until` is ready, and withdraws it: an unavailable APIService would keep
/// namespaces from being deleted.
///
/// # Errors
/// When the API server has no front proxy or refuses the registration, or another server provides the metrics API.
#[must_use]
pub fn serve(
    surroundings: Surroundings,
    until: BoxFuture<'static, ()>,
) -> BoxFuture<'static, Result<(), String>> {
    Box::pin(async move {
        run(&surroundings, until).await.map_err(|why| format!("serve {GROUP}: {why}"))
    })
}

async fn run(surroundings: &Surroundings, until: BoxFuture<'static, ()>) -> Fallible<()> {
    let (client, now) = (&surroundings.client, surroundings.clock.now().as_second());
    let authority = Authority::create_named(NAME, now)?;
    let mut names = SubjectNames::default();
    names.add(&format!("{NAME}.kube-system.svc"));
    let gate = Gate::new(&authority.serving(&names, now)?, authentication(client).await?)?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let port = listener.local_addr()?.port();
    register(client, port, &authority.pair().certificate).await.map_err(|why| why.message)?;
    tokio::select! {
        biased;
        () = until => {}
        () = accept(&listener, Arc::new(gate), MetricsApi::new(surroundings.clone())) => {}
    }
    Ok(withdraw(client, port).await.map_err(|why| why.message)?)
}

async fn authentication(client: &Client) -> Result<ConfigMap, String> {
    for _ in 1..ATTEMPTS {
        if let Ok(found) = rest::get(client, AUTHENTICATION).await {
            return Ok(found);
        }
        sleep(PAUSE).await;
    }
    rest::get(client, AUTHENTICATION).await.map_err(|why| why.message)
}

/// The service that the APIService points to, if there is one.
async fn registered(client: &Client) -> Result<Option<Value>, Failure> {
    match rest::exchange(client, "GET", API_SERVICE, &Value::Null).await {
        Ok(found) => Ok(Some(found["spec"]["service"].clone())),
        Err(why) if why.kind == FailureKind::NotFound => Ok(None),
        Err(why) => Err(why),
    }
}

async fn register(client: &Client, port: u16, authority: &str) -> Result<(), Failure> {
    if let Some(other) = registered(client).await?.filter(|service| service["name"] != NAME) {
        return Err(Failure::other(format!("the service {} provides it already", other["name"])));
    }
    let service = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": NAME},
        "spec": {"type": "ExternalName", "externalName": "127.0.0.1"},
    });
    let api_service = json!({
        "apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService",
        "metadata": {"name": format!("{VERSION}.{GROUP}")},
        "spec": {
            "group": GROUP, "version": VERSION, "groupPriorityMinimum": 100, "versionPriority": 100,
            "service": {"namespace": "kube-system", "name": NAME, "port": port},
            "caBundle": STANDARD.encode(authority),
        },
    });
    for (path, object) in [(SERVICE, service), (API_SERVICE, api_service)] {
        let path = format!("{path}?force=true&fieldManager={NAME}");
        rest::send(client, "PATCH", &path, PatchKind::Apply(NAME).content_type(), &object).await?;
    }
    Ok(())
}

/// Leaves the registration alone if another process has taken it over.
async fn withdraw(client: &Client, port: u16) -> Result<(), Failure> {
    if registered(client).await?.is_some_and(|it| it["name"] == NAME && it["port"] == port) {
        for path in [API_SERVICE, SERVICE] {
            rest::exchange(client, "DELETE", path, &Value::Null).await?;
        }
    }
    Ok(())
}

async fn accept(listener: &TcpListener, gate: Arc<Gate>, api: MetricsApi) {
    let mut connections = JoinSet::new();
    loop {
        let Ok((socket, _)) = listener.accept().await else {
            sleep(PAUSE).await;
            continue;
        };
        while connections.try_join_next().is_some() {}
        if connections.len() < CONNECTIONS_MOST {
            connections.spawn(converse(socket, Arc::clone(&gate), api.clone()));
        }
    }
}

async fn converse(socket: TcpStream, gate: Arc<Gate>, api: MetricsApi) {
    let Some(stream) = gate.admit(socket).await else { return };
    let service = service_fn(move |request: Request<Incoming>| {
        api.answer(request.map(drop)).map(Ok::<_, Infallible>)
    });
    // The proxy reports a broken connection to its own client.
    drop(http1::Builder::new().serve_connection(TokioIo::new(stream), service).await);
}

/// Lets in only clients with the certificate of a front proxy.
struct Gate {
    tls: TlsAcceptor,
    /// The common names of front proxies; empty for any.
    allowed_names: Vec<String>,
}

impl Gate {
    fn new(own: &Pair, authentication: ConfigMap) -> Fallible<Self> {
        let data = authentication.data.unwrap_or_default();
        let authorities =
            data.get("requestheader-client-ca-file").ok_or("the API server has no front proxy")?;
        let allowed_names = data.get("requestheader-allowed-names").map_or("[]", String::as_str);
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(
            CertificateDer::pem_slice_iter(authorities.as_bytes()).flatten(),
        );
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let verifier =
            WebPkiClientVerifier::builder_with_provider(roots.into(), Arc::clone(&provider));
        let chain = vec![CertificateDer::from_pem_slice(own.certificate.as_bytes())?];
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_client_cert_verifier(verifier.build()?)
            .with_single_cert(chain, PrivateKeyDer::from_pem_slice(own.key.as_bytes())?)?;
        let allowed_names = serde_json::from_str::<Option<_>>(allowed_names)?.unwrap_or_default();
        Ok(Self { tls: Arc::new(config).into(), allowed_names })
    }

    async fn admit(&self, socket: TcpStream) -> Option<TlsStream<TcpStream>> {
        socket.set_nodelay(true).ok()?;
        let stream = timeout(HANDSHAKE_MOST, self.tls.accept(socket)).await.ok()?.ok()?;
        let name =
            Certificate::parse(stream.get_ref().1.peer_certificates()?.first()?)?.common_name;
        (self.allowed_names.is_empty() || self.allowed_names.contains(&name)).then_some(stream)
    }
}
