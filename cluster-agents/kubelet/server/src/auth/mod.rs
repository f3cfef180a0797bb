//! Authentication and authorisation, both delegated to the API server.
//!
//! Invariant: a review that fails allows nothing and is not cached.

mod cache;
#[cfg(test)]
mod tests;

use std::time::Duration;

use http::header::AUTHORIZATION;
use http::{HeaderMap, Method, StatusCode};
use kstore_agent_machinery::rest::{self, Failure};
use kstore_kubernetes_client::Client;
use kstore_pki::Certificate;
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use crate::reply::Refusal;
use crate::{AuthorizationMode, ServerOptions};
use cache::Cache;

/// How many reviews of one kind are under way at a time; others wait.
const CONCURRENT_REVIEWS: usize = 4;

/// Who asks, as a `UserInfo` of the API.
#[derive(Debug)]
pub(crate) struct User(Value);

/// Decides who asks, and whether they may.
pub(crate) struct Gate {
    options: ServerOptions,
    node_name: String,
    tokens: Reviews,
    access: Reviews,
}

impl Gate {
    pub(crate) fn new(client: Client, options: ServerOptions, node_name: String) -> Self {
        let tokens = Reviews::new(client.clone(), "authentication.k8s.io/v1", "TokenReview");
        let access = Reviews::new(client, "authorization.k8s.io/v1", "SubjectAccessReview");
        Self { options, node_name, tokens, access }
    }

    pub(crate) async fn authenticate(
        &self,
        certificate: Option<&Certificate>,
        headers: &HeaderMap,
    ) -> Result<User, Refusal> {
        let certificate = certificate.filter(|it| !it.common_name.is_empty());
        let token = bearer_token(headers).filter(|_| self.options.token_webhook);
        let user = match (certificate, token) {
            (Some(Certificate { common_name, organisations, user_ids, .. }), _) => {
                let groups =
                    [organisations.as_slice(), &["system:authenticated".to_owned()]].concat();
                Some(json!({"username": common_name, "uid": user_ids.first(), "groups": groups}))
            }
            (None, Some(token)) => self.owner_of(token).await,
            (None, None) if self.options.anonymous_auth => {
                Some(json!({"username": "system:anonymous", "groups": ["system:unauthenticated"]}))
            }
            (None, None) => None,
        };
        user.map(User).ok_or_else(|| Refusal::new(StatusCode::UNAUTHORIZED, "Unauthorized"))
    }

    async fn owner_of(&self, token: &str) -> Option<Value> {
        let status =
            self.tokens.status(json!({"token": token}), |_| self.options.token_ttl).await.ok()?;
        (status["authenticated"] == true).then(|| status["user"].clone())
    }

    /// Allows a request if the user may act on one of the node's subresources that cover its path.
    pub(crate) async fn authorize(
        &self,
        user: &User,
        method: &Method,
        path: &[&str],
    ) -> Result<(), Refusal> {
        if self.options.authorization_mode == AuthorizationMode::AlwaysAllow {
            return Ok(());
        }
        let (name, verb) = (user.0["username"].as_str().unwrap_or_default(), verb(method));
        let asked = format!("user={name}, verb={verb}, resource=nodes");
        for subresource in subresources(path) {
            let failed = |_| {
                Refusal::internal(format!(
                    "Authorization error ({asked}, subresource={subresource})"
                ))
            };
            if self.is_allowed(user, verb, subresource).await.map_err(failed)? {
                return Ok(());
            }
        }
        let tried = subresources(path).join(" ");
        Err(Refusal::new(
            StatusCode::FORBIDDEN,
            format!("Forbidden ({asked}, subresource(s)=[{tried}])\n"),
        ))
    }

    async fn is_allowed(
        &self,
        User(user): &User,
        verb: &str,
        subresource: &str,
    ) -> Result<bool, Failure> {
        let spec = json!({
            "user": user["username"], "uid": user["uid"], "groups": user["groups"], "extra": user["extra"],
            "resourceAttributes": {
                "verb": verb, "version": "v1", "resource": "nodes",
                "subresource": subresource, "name": self.node_name,
            },
        });
        let ttl = |status: &Value| match status["allowed"] {
            Value::Bool(true) => self.options.authorized_ttl,
            _ => self.options.unauthorized_ttl,
        };
        Ok(self.access.status(spec, ttl).await?["allowed"] == true)
    }
}

fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.trim().split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some(token)
}

fn verb(method: &Method) -> &'static str {
    match *method {
        Method::GET => "get",
        Method::POST => "create",
        Method::PUT => "update",
        Method::PATCH => "patch",
        Method::DELETE => "delete",
        _ => "",
    }
}

fn subresources(path: &[&str]) -> &'static [&'static str] {
    match path {
        ["pods" | "runningpods", ..] => &["pods", "proxy"],
        ["healthz", ..] => &["healthz", "proxy"],
        ["configz", ..] => &["configz", "proxy"],
        ["stats", ..] => &["stats"],
        ["metrics", ..] => &["metrics"],
        _ => &["proxy"],
    }
}

/// One kind of review. Each has its own cache and queue, so that a flood of wrong tokens does not hold up the API server,
/// which comes with a certificate.
struct Reviews {
    client: Client,
    api_version: &'static str,
    kind: &'static str,
    cache: Cache,
    turns: Semaphore,
}

impl Reviews {
    fn new(client: Client, api_version: &'static str, kind: &'static str) -> Self {
        Self {
            client,
            api_version,
            kind,
            cache: Cache::default(),
            turns: Semaphore::new(CONCURRENT_REVIEWS),
        }
    }

    /// The status of a review, which is cached for as long as `ttl` says.
    async fn status(
        &self,
        spec: Value,
        ttl: impl Fn(&Value) -> Duration,
    ) -> Result<Value, Failure> {
        let Self { client, api_version, kind, cache, turns } = self;
        if let Some(status) = cache.get(&spec) {
            return Ok(status);
        }
        let _turn = turns.acquire().await;
        let path = format!("/apis/{api_version}/{}s", kind.to_lowercase());
        let review = json!({"apiVersion": api_version, "kind": kind, "spec": spec});
        let answer = rest::exchange(client, "POST", &path, &review).await;
        let answer =
            answer.inspect_err(|it| tracing::warn!(why = it.message, "a {kind} failed"))?;
        let status = &answer["status"];
        cache.insert(&spec, status.clone(), ttl(status));
        Ok(status.clone())
    }
}
