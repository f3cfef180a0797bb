//! The gate in front of an API server that knows one token, whose owner may read metrics.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream;
use http::Request;
use kstore_kubernetes_client::{Answer, Error, Transport};

use super::*;

#[derive(Default)]
struct ApiServer {
    is_down: AtomicBool,
}

impl Transport for ApiServer {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
        let spec = &serde_json::from_slice::<Value>(request.body()).unwrap()["spec"];
        let status = json!({
            "authenticated": spec["token"] == "good", "user": {"username": "scraper"},
            "allowed": spec["user"] == "scraper" && spec["resourceAttributes"]["subresource"] == "metrics",
        });
        let body = Box::pin(stream::iter([Ok(json!({"status": status}).to_string().into())]));
        let code = if self.is_down.load(Ordering::Relaxed) { 503 } else { 201 };
        Box::pin(async move { Ok(Answer { code, body }) })
    }
}

fn gate(options: ServerOptions) -> (Gate, Arc<ApiServer>) {
    let api = Arc::new(ApiServer::default());
    (Gate::new(Client::over(api.clone()), options, "node".to_owned()), api)
}

async fn get(gate: &Gate, token: &str, path: &str) -> String {
    let headers =
        HeaderMap::from_iter([(AUTHORIZATION, format!("Bearer {token}").parse().unwrap())]);
    let outcome = match gate.authenticate(None, &headers).await {
        Ok(user) => gate.authorize(&user, &Method::GET, &[path]).await,
        Err(refusal) => Err(refusal),
    };
    outcome.map_or_else(|refusal| refusal.text, |()| "allowed".to_owned())
}

#[tokio::test(start_paused = true)]
async fn a_token_opens_only_what_its_owner_may_read() {
    let (gate, _) = gate(ServerOptions::default());
    assert_eq!(get(&gate, "good", "metrics").await, "allowed");
    assert_eq!(get(&gate, "bad", "metrics").await, "Unauthorized");
    assert_eq!(get(&gate, "", "metrics").await, "Unauthorized");
    assert_eq!(
        get(&gate, "good", "pods").await,
        "Forbidden (user=scraper, verb=get, resource=nodes, subresource(s)=[pods proxy])\n"
    );
}

#[tokio::test(start_paused = true)]
async fn a_wrong_token_does_not_make_its_bearer_anonymous() {
    let (gate, _) = gate(ServerOptions { anonymous_auth: true, ..ServerOptions::default() });
    assert!(get(&gate, "", "exec").await.starts_with("Forbidden (user=system:anonymous"));
    assert_eq!(get(&gate, "bad", "exec").await, "Unauthorized");
}

#[tokio::test(start_paused = true)]
async fn without_the_api_server_only_cached_reviews_count_until_they_expire() {
    let (gate, api) = gate(ServerOptions::default());
    assert_eq!(get(&gate, "good", "metrics").await, "allowed");

    api.is_down.store(true, Ordering::Relaxed);
    assert_eq!(get(&gate, "good", "metrics").await, "allowed");
    assert!(get(&gate, "good", "stats").await.starts_with("Authorization error"));
    tokio::time::advance(Duration::from_secs(121)).await;
    assert_eq!(get(&gate, "good", "metrics").await, "Unauthorized");

    api.is_down.store(false, Ordering::Relaxed);
    assert_eq!(get(&gate, "good", "metrics").await, "allowed");
}
