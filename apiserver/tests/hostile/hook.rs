//! A webhook on loopback that answers whatever a test tells it to, and a server that calls it.

use std::sync::Arc;

use axum::body::Body;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::{Request, Response};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use kstore_host::Clock as _;
use kstore_host::os::OsClock;
use kstore_pki::{Authority, Pair, SubjectNames};
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot};
use tokio_rustls::TlsAcceptor;

use crate::bench::{Answered, Bench, admin};

/// A call that waits for its answer. Dropping it closes the connection.
pub(crate) struct Call {
    pub(crate) review: Value,
    answer: oneshot::Sender<Body>,
}

impl Call {
    /// The review around a response, with the right uid.
    pub(crate) fn review_with(&self, mut response: Value) -> Value {
        let review = &self.review;
        response["uid"] = review["request"]["uid"].clone();
        json!({"apiVersion": review["apiVersion"], "kind": review["kind"], "response": response})
    }

    pub(crate) fn respond(self, response: Value) {
        let text = self.review_with(response).to_string();
        self.send(text);
    }

    pub(crate) fn allow(self) {
        self.respond(json!({"allowed": true}));
    }

    pub(crate) fn send(self, body: impl Into<Body>) {
        drop(self.answer.send(body.into()));
    }
}

/// A response with a patch.
pub(crate) fn patching(patch: &Value) -> Value {
    json!({"allowed": true, "patchType": "JSONPatch", "patch": STANDARD.encode(patch.to_string())})
}

pub(crate) struct Hook {
    calls: mpsc::Receiver<Call>,
    /// A `clientConfig` with its URL and authority.
    pub(crate) client: Value,
    /// Its own certificate, as a `caBundle`.
    pub(crate) certificate: String,
    pub(crate) port: u16,
}

impl Hook {
    /// A webhook whose certificate is good for loopback and for the service `default/hook`.
    pub(crate) async fn start() -> Self {
        let now = OsClock::start().wall().as_secs().try_into().unwrap();
        let authority = Authority::create(now).unwrap();
        let names = SubjectNames {
            dns: vec!["hook.default.svc".to_owned()],
            addresses: vec![[127, 0, 0, 1].into()],
        };
        let pair = authority.serving(&names, now).unwrap();
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = socket.local_addr().unwrap().port();
        let (sender, calls) = mpsc::channel(64);
        tokio::spawn(serve(socket, acceptor(&pair), sender));
        let bundle = STANDARD.encode(&authority.pair().certificate);
        let client = json!({"url": format!("https://127.0.0.1:{port}"), "caBundle": bundle});
        Self { calls, client, certificate: STANDARD.encode(&pair.certificate), port }
    }

    pub(crate) async fn called(&mut self) -> Call {
        self.calls.recv().await.unwrap()
    }

    /// Answers calls until a request is over.
    pub(crate) async fn during<T>(
        &mut self,
        request: impl Future<Output = T>,
        mut each: impl AsyncFnMut(Call),
    ) -> T {
        let mut request = Box::pin(request);
        loop {
            tokio::select! {
                answered = &mut request => return answered,
                call = self.called() => each(call).await,
            }
        }
    }
}

fn acceptor(pair: &Pair) -> TlsAcceptor {
    let certificate = CertificateDer::from_pem_slice(pair.certificate.as_bytes()).unwrap();
    let key = PrivateKeyDer::from_pem_slice(pair.key.as_bytes()).unwrap();
    let config =
        ServerConfig::builder().with_no_client_auth().with_single_cert(vec![certificate], key);
    Arc::new(config.unwrap()).into()
}

async fn serve(socket: TcpListener, acceptor: TlsAcceptor, calls: mpsc::Sender<Call>) {
    while let Ok((stream, _)) = socket.accept().await {
        stream.set_nodelay(true).unwrap();
        let Ok(stream) = acceptor.accept(stream).await else { continue };
        let calls = calls.clone();
        let service = service_fn(move |request: Request<Incoming>| {
            let calls = calls.clone();
            async move {
                let body = request.into_body().collect().await.unwrap().to_bytes();
                let (answer, answered) = oneshot::channel();
                drop(
                    calls
                        .send(Call { review: serde_json::from_slice(&body).unwrap(), answer })
                        .await,
                );
                answered.await.map(Response::new)
            }
        });
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
    }
}

pub(crate) const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

impl Bench {
    /// A request of an administrator; a PATCH is a merge patch.
    pub(crate) async fn send(&self, method: &str, path: &str, body: &Value) -> Answered {
        let media =
            if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let request = Request::builder().method(method).uri(path).header("content-type", media);
        Box::pin(self.ask(Some(&admin()), request.body(body.to_string().into()).unwrap())).await
    }

    /// The same, for one that must succeed.
    pub(crate) async fn must(&self, method: &str, path: &str, body: &Value) -> Value {
        let answered = self.send(method, path, body).await;
        assert!(answered.code < 300, "{method} {path}: {}", answered.json());
        answered.json()
    }

    /// Registers a `mutating` or `validating` webhook for all writes to a resource; the answer is its path.
    pub(crate) async fn register(&self, phase: &str, resource: &str, client: &Value) -> String {
        let rule = json!({"operations": ["*"], "apiGroups": ["*"], "apiVersions": ["*"], "resources": [resource]});
        let webhook = json!({
            "name": "a.example.com", "clientConfig": client, "rules": [rule], "timeoutSeconds": 30,
            "sideEffects": "None", "admissionReviewVersions": ["v1"],
        });
        let path = format!("/apis/admissionregistration.k8s.io/v1/{phase}webhookconfigurations");
        self.must("POST", &path, &json!({"metadata": {"name": "a"}, "webhooks": [webhook]})).await;
        format!("{path}/a")
    }

    /// Goes on once a path answers with a code.
    pub(crate) async fn until(&self, path: &str, code: u16) {
        let begun = tokio::time::Instant::now();
        while self.send("GET", path, &json!({})).await.code != code {
            assert!(begun.elapsed().as_secs() < 120, "{path} never answers {code}");
            tokio::task::yield_now().await;
        }
    }
}
