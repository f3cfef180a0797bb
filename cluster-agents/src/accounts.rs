//! `--use-service-account-credentials`: each controller writes with a token of its own service account.
//!
//! Upstream's role of the controller manager may watch everything and ask for these tokens, and little else.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::header::AUTHORIZATION;
use http::{HeaderValue, Request};
use kstore_agent_machinery::rest::{self, Failure, FailureKind};
use kstore_kubernetes_client::{Actor, Answer, Client, Error, Transport};
use serde_json::json;
use tokio::sync::Mutex;
use tokio::time::Instant;

const ACCOUNTS: &str = "/api/v1/namespaces/kube-system/serviceaccounts";

/// A token is asked for an hour, and used for half of it.
const LIFETIME: Duration = Duration::from_secs(3600);

/// A client that sends the requests of controllers by `anonymous`, which has no credentials, with tokens that `own` obtains.
#[must_use]
pub fn with_service_accounts(own: Client, anonymous: Client) -> Client {
    Client::over(Arc::new(Accounts { own, anonymous, tokens: Mutex::default() }))
}

struct Accounts {
    own: Client,
    anonymous: Client,
    tokens: Mutex<BTreeMap<&'static str, (HeaderValue, Instant)>>,
}

impl Accounts {
    async fn send_as(
        &self,
        account: &'static str,
        mut request: Request<Bytes>,
    ) -> Result<Answer, Error> {
        let no_token = |failure: Failure| {
            Error::Broken(format!("get a token of {account}: {}", failure.message))
        };
        request.headers_mut().insert(AUTHORIZATION, self.token(account).await.map_err(no_token)?);
        let answer = self.anonymous.transport().send(request).await?;
        // The account has been deleted, or the server's keys have changed.
        if answer.code == 401 {
            self.tokens.lock().await.remove(account);
        }
        Ok(answer)
    }

    async fn token(&self, account: &'static str) -> Result<HeaderValue, Failure> {
        let mut tokens = self.tokens.lock().await;
        if let Some((token, _)) =
            tokens.get(account).filter(|(_, issued)| issued.elapsed() < LIFETIME / 2)
        {
            return Ok(token.clone());
        }
        let token = match self.issue(account).await {
            Err(failure) if failure.kind == FailureKind::NotFound => {
                let new = json!({"metadata": {"name": account}});
                match rest::exchange(&self.own, "POST", ACCOUNTS, &new).await {
                    Err(failure) if failure.kind != FailureKind::AlreadyExists => {
                        return Err(failure);
                    }
                    _ => self.issue(account).await?,
                }
            }
            issued => issued?,
        };
        tokens.insert(account, (token.clone(), Instant::now()));
        Ok(token)
    }

    async fn issue(&self, account: &str) -> Result<HeaderValue, Failure> {
        let request = json!({
            "apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest",
            "spec": {"expirationSeconds": LIFETIME.as_secs()},
        });
        let answer =
            rest::exchange(&self.own, "POST", &format!("{ACCOUNTS}/{account}/token"), &request)
                .await?;
        let token = answer["status"]["token"].as_str().unwrap_or_default();
        let mut header =
            HeaderValue::try_from(format!("Bearer {token}")).map_err(Failure::other)?;
        header.set_sensitive(true);
        Ok(header)
    }
}

impl Transport for Accounts {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
        match request.extensions().get::<Actor>().and_then(|actor| actor.account) {
            Some(account) => Box::pin(self.send_as(account, request)),
            None => self.own.transport().send(request),
        }
    }

    fn multiplexed(&self) -> Option<Arc<dyn Transport>> {
        self.own.transport().multiplexed()
    }
}
