//! Bootstrap tokens, and the secrets that make them valid.

use std::str::FromStr;
use std::time::Duration;

use kstore_apiserver::auth::bootstrap_token;
use kstore_host::Random as _;
use kstore_host::os::OsRandom;
use kstore_objects::schema::time;
use serde_json::{Value, json};

pub(super) const SECRET_TYPE: &str = "bootstrap.kubernetes.io/token";
pub(super) const USAGES: [&str; 2] = ["authentication", "signing"];

#[derive(Clone)]
pub(super) struct Token {
    pub(super) id: String,
    pub(super) secret: String,
}

/// What a token is good for.
#[derive(Default)]
pub(super) struct Grant {
    /// Zero means for ever.
    pub(super) ttl: Duration,
    pub(super) usages: Vec<String>,
    pub(super) groups: Vec<String>,
    pub(super) description: String,
}

impl Token {
    pub(super) fn generate() -> Self {
        let letter = |_| char::from_digit((OsRandom.next_u64() % 36) as u32, 36);
        let word = |length: usize| (0..length).filter_map(letter).collect();
        Self { id: word(6), secret: word(16) }
    }

    pub(super) fn to_secret(&self, grant: &Grant, now: i64) -> Value {
        let mut data = json!({"token-id": self.id, "token-secret": self.secret});
        if !grant.ttl.is_zero() {
            data["expiration"] =
                time::format(now.saturating_add_unsigned(grant.ttl.as_secs())).into();
        }
        for usage in &grant.usages {
            data[format!("usage-bootstrap-{usage}")] = "true".into();
        }
        for (key, text) in
            [("auth-extra-groups", &grant.groups.join(",")), ("description", &grant.description)]
        {
            if !text.is_empty() {
                data[key] = text.as_str().into();
            }
        }
        json!({
            "apiVersion": "v1", "kind": "Secret", "type": SECRET_TYPE,
            "metadata": {"namespace": "kube-system", "name": format!("bootstrap-token-{}", self.id)},
            "stringData": data,
        })
    }
}

impl FromStr for Token {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (id, secret) = bootstrap_token::split(text)
            .ok_or("a bootstrap token has the form [a-z0-9]{6}.[a-z0-9]{16}")?;
        Ok(Self { id: id.to_owned(), secret: secret.to_owned() })
    }
}

impl std::fmt::Display for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}.{}", self.id, self.secret)
    }
}
