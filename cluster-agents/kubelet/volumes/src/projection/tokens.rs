//! The service account tokens of one pod, each renewed after 80 % of its life or a day.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::rest;
use kstore_agent_machinery::world::kinds::{Key, Watched as _};
use kstore_kubernetes_types::core::ServiceAccount;
use serde_json::{Value, json};

use crate::locked;
use crate::set_up::SetUp;
use crate::spec::TokenSource;

const DEFAULT_SECONDS: i64 = 3600;
const AGE_MOST: Duration = Duration::from_hours(24);

struct Token {
    /// The status of the TokenRequest: `token` and `expirationTimestamp`.
    status: Value,
    renew_at: Timestamp,
}

/// By audience and requested seconds of life.
#[derive(Default)]
pub(crate) struct Tokens(Mutex<BTreeMap<(String, i64), Token>>);

impl Tokens {
    /// Forgets the tokens that are due, so that whoever still needs one gets a new one.
    pub(crate) fn forget_due(&self, now: Timestamp) {
        locked(&self.0).retain(|_, token| now < token.renew_at);
    }

    /// How long until the next token is due.
    pub(crate) fn next_due(&self, now: Timestamp) -> Option<Duration> {
        let first = locked(&self.0).values().map(|token| token.renew_at).min()?;
        Some(first.duration_since(now).try_into().unwrap_or_default())
    }
}

impl SetUp<'_> {
    /// The status of a TokenRequest for a token that is bound to the pod.
    pub(crate) async fn token(&self, source: &TokenSource) -> Result<Value, String> {
        let seconds = source.expiration_seconds.unwrap_or(DEFAULT_SECONDS);
        let key = (source.audience.clone(), seconds);
        if let Some(token) = locked(&self.tokens.0).get(&key) {
            return Ok(token.status.clone());
        }
        let account = Key::new(self.pod.namespace(), &self.spec.pod.service_account_name);
        let path = ServiceAccount::resource().path_of(&account) + "/token";
        let request = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {
            "audiences": (!source.audience.is_empty()).then_some([&source.audience]),
            "expirationSeconds": seconds,
            "boundObjectRef":
                {"apiVersion": "v1", "kind": "Pod", "name": self.pod.name(), "uid": self.pod.uid()},
        }});
        let answer = rest::exchange(&self.node.client, "POST", &path, &request).await;
        let answer =
            answer.map_err(|failure| format!("failed to fetch token: {}", failure.message))?;
        // The server may grant less. Its clock is not compared with the node's.
        let granted = answer["spec"]["expirationSeconds"].as_i64().unwrap_or(seconds);
        let age = Duration::from_secs(granted.unsigned_abs().max(60) / 5 * 4).min(AGE_MOST);
        let status = answer["status"].clone();
        let token = Token { status: status.clone(), renew_at: self.node.clock.now() + age };
        locked(&self.tokens.0).insert(key, token);
        Ok(status)
    }
}
