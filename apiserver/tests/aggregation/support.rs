//! An API server with a front-proxy certificate, and a small extension API server that misbehaves on request.

use std::net::Ipv4Addr;
use std::sync::{Arc, LazyLock};

use axum::body::Body;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::{Method, Request};
use http_body_util::BodyExt as _;
use kstore_apiserver::auth::front_proxy::{FrontProxy, RequestHeaders};
use kstore_apiserver::http::{Listener, answer};
use kstore_apiserver::storage::Storage;
use kstore_host::Clock as _;
use kstore_host::os::OsClock;
use kstore_pki::{Authority, SubjectNames, pem};
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::server::WebPkiClientVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use serde_json::{Value, json};
use tokio::io::{AsyncBufRead, AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, copy, split};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio_rustls::client::TlsStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::Bench;
use crate::memory::MemoryStorage;
use crate::rest_cases::Api;

pub(crate) const API_SERVICES: &str = "/apis/apiregistration.k8s.io/v1/apiservices";
pub(crate) const NAME: &str = "v1.fish.example.com";
pub(crate) const FISH: &str = "/apis/fish.example.com/v1";
const HOST: &str = "fish.default.svc";

/// Signs all certificates here.
static AUTHORITY: LazyLock<Authority> = LazyLock::new(|| Authority::create(now()).unwrap());

fn now() -> i64 {
    OsClock::start().wall().as_secs().try_into().unwrap()
}

pub(crate) fn front_proxy(name: &str) -> FrontProxy {
    let mut headers = RequestHeaders::standard();
    headers.username.push("X-Who".to_owned());
    FrontProxy {
        client: Some(AUTHORITY.client(name, &[], now()).unwrap()),
        authorities: AUTHORITY.pair().certificate.clone(),
        allowed_names: vec![name.to_owned()],
        headers,
    }
}

fn roots() -> Arc<RootCertStore> {
    let mut roots = RootCertStore::empty();
    roots.add(pem::certificate(&AUTHORITY.pair().certificate).unwrap().into()).unwrap();
    Arc::new(roots)
}

/// TLS of a server that insists on a client certificate.
fn server_tls() -> Arc<ServerConfig> {
    let names = SubjectNames { dns: vec![HOST.to_owned()], addresses: Vec::new() };
    let pair = AUTHORITY.serving(&names, now()).unwrap();
    let chain = vec![pem::certificate(&pair.certificate).unwrap().into()];
    let key = PrivateKeyDer::from_pem_slice(pair.key.as_bytes()).unwrap();
    let verifier = WebPkiClientVerifier::builder(roots()).build().unwrap();
    let builder = ServerConfig::builder().with_client_cert_verifier(verifier);
    Arc::new(builder.with_single_cert(chain, key).unwrap())
}

pub(crate) fn ok(body: &str) -> String {
    format!("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}", body.len())
}

pub(crate) async fn read_head(stream: &mut (impl AsyncBufRead + Unpin)) -> String {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") && stream.read_line(&mut head).await.unwrap_or(0) > 0 {}
    head
}

/// Starts a backend that answers discovery with these bytes; the answer is its port.
pub(crate) async fn backend(discovery: String) -> u16 {
    let socket = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let port = socket.local_addr().unwrap().port();
    let acceptor = TlsAcceptor::from(server_tls());
    tokio::spawn(async move {
        while let Ok((stream, _)) = socket.accept().await {
            let (handshake, discovery) = (acceptor.accept(stream), discovery.clone());
            tokio::spawn(async move {
                let mut stream = BufReader::new(handshake.await?);
                let head = read_head(&mut stream).await;
                stream.write_all(response(&head, discovery).as_bytes()).await?;
                stream.flush().await?;
                // Whatever follows the head comes back.
                let (mut from, mut to) = split(stream);
                copy(&mut from, &mut to).await
            });
        }
    });
    port
}

fn response(head: &str, discovery: String) -> String {
    let path = head.split([' ', '?']).nth(1).unwrap_or_default();
    let reference = |name: &str| json!({"$ref": format!("#/definitions/{name}")});
    match path.strip_prefix(FISH).unwrap_or(path) {
        "" => discovery,
        "/hang" => String::new(),
        "/garbage" => "\0 no HTTP\r\n\r\n".to_owned(),
        "/redirect" => "HTTP/1.1 302 Found\r\nLocation: https://example.com\r\n\r\n".to_owned(),
        "/large" => ok(&"x".repeat(20 << 20)),
        "/stream" => "HTTP/1.1 200 OK\r\n\r\n{\"type\":\"ADDED\"}\n".to_owned(),
        "/echo" => "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 7\r\n\r\n".to_owned(),
        "/upgrade" => "HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n".to_owned(),
        // It plays a kubelet, too.
        "/containerLogs/default/p/redirect" => response("GET /redirect ", discovery),
        "/exec/default/p/main" => response("GET /upgrade ", discovery) + head,
        "/openapi/v3" => {
            let link = json!({"serverRelativeURL": format!("/openapi/v3{FISH}?hash=1")});
            ok(&json!({"paths": {&FISH[1..]: link, "api/v1": link}}).to_string())
        }
        "/openapi/v2" => {
            let item = json!({"get": {"responses": {"200": {"schema": reference("Cod")}}}});
            let cod = json!({"allOf": [reference("Cod"), reference("io.k8s.api.core.v1.Pod")]});
            let paths = json!({format!("{FISH}/cods"): item, "/api/v1/cods": item});
            let definitions = json!({"Cod": cod, "io.k8s.api.core.v1.Pod": {}});
            ok(&json!({"paths": paths, "definitions": definitions}).to_string())
        }
        _ => ok(head),
    }
}

/// An API server, asked by an administrator.
pub(crate) struct Cluster {
    pub(crate) bench: Arc<Bench>,
    pub(crate) api: Api,
}

impl Cluster {
    pub(crate) async fn new() -> Self {
        Self::on(Arc::new(MemoryStorage::default()), front_proxy("first"), "first").await
    }

    pub(crate) async fn on(storage: Arc<dyn Storage>, proxy: FrontProxy, name: &str) -> Self {
        let bench = Arc::new(Bench::on(storage, proxy).await);
        Self { api: Api::new(bench.clone(), name).await, bench }
    }

    /// With an APIService whose backend answers discovery with these bytes.
    pub(crate) async fn with_backend(discovery: String) -> Self {
        let cluster = Self::new().await;
        let spec = json!({"type": "ExternalName", "externalName": "127.0.0.1"});
        let service = json!({"metadata": {"name": "fish"}, "spec": spec});
        cluster.create("/api/v1/namespaces/default/services", service).await;
        cluster.register(backend(discovery).await).await;
        cluster
    }

    pub(crate) async fn register(&self, port: u16) {
        let spec = json!({
            "group": "fish.example.com", "version": "v1",
            "groupPriorityMinimum": 17_900, "versionPriority": 1,
            "service": {"namespace": "default", "name": "fish", "port": port},
            "caBundle": STANDARD.encode(&AUTHORITY.pair().certificate),
        });
        self.create(API_SERVICES, json!({"metadata": {"name": NAME}, "spec": spec})).await;
    }

    pub(crate) async fn create(&self, path: &str, object: Value) {
        let (code, made) = self.api.ask(Method::POST, path, object).await;
        assert_eq!(code, 201, "{made}");
    }

    pub(crate) async fn patch(&self, path: &str, patch: Value) {
        let (code, made) = self.api.patch(path, "application/merge-patch+json", patch).await;
        assert_eq!(code, 200, "{made}");
    }

    /// Waits until the APIService's condition has a reason; the answer is its message.
    pub(crate) async fn until(&self, reason: &str) -> String {
        let mut watch = self.api.watch(&watch_of(NAME)).await;
        loop {
            let condition = &watch.next().await["object"]["status"]["conditions"][0];
            if condition["reason"] == reason {
                return condition["message"].as_str().unwrap().to_owned();
            }
        }
    }

    pub(crate) async fn text(&self, path: &str, headers: &[(&str, &str)]) -> (u16, String) {
        let request = headers.iter().fold(Request::get(path), |all, one| all.header(one.0, one.1));
        let request = request.body(Body::empty()).unwrap();
        let response = answer(&self.bench.server, Some(&self.bench.admin), request).await;
        let code = response.status().as_u16();
        let body = response.into_body().collect().await.unwrap().to_bytes();
        (code, String::from_utf8(body.into()).unwrap())
    }

    pub(crate) async fn json(&self, path: &str) -> Value {
        self.api.ask(Method::GET, path, Value::Null).await.1
    }

    /// The backend's version in aggregated discovery.
    pub(crate) async fn discovered(&self) -> Value {
        let accept = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
        let (_, text) = self.text("/apis", &[("accept", accept)]).await;
        let group = &serde_json::from_str::<Value>(&text).unwrap()["items"][1];
        assert_eq!(group["metadata"]["name"], "fish.example.com");
        group["versions"][0].clone()
    }

    /// An administrator's connection over a real socket.
    pub(crate) async fn connect(&self, stop: watch::Receiver<bool>) -> TlsStream<TcpStream> {
        let socket = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let stream = TcpStream::connect(socket.local_addr().unwrap()).await.unwrap();
        tokio::spawn(Listener::new(socket, server_tls()).serve(self.bench.server.clone(), stop));
        let pair = AUTHORITY.client("admin", &["system:masters"], now()).unwrap();
        let chain = vec![pem::certificate(&pair.certificate).unwrap().into()];
        let key = PrivateKeyDer::from_pem_slice(pair.key.as_bytes()).unwrap();
        let tls = ClientConfig::builder().with_root_certificates(roots());
        let tls = Arc::new(tls.with_client_auth_cert(chain, key).unwrap());
        TlsConnector::from(tls).connect(HOST.try_into().unwrap(), stream).await.unwrap()
    }
}

pub(crate) fn watch_of(name: &str) -> String {
    format!("{API_SERVICES}?watch=1&fieldSelector=metadata.name%3D{name}")
}
