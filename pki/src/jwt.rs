//! JSON Web Tokens in their compact form: `head.claims.signature`.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::hmac;
use serde_json::{Value, json};

use super::{PkiError, PublicKey, SigningKey};

/// What is longer is not looked at; no token that we make comes near it.
const LONGEST: usize = 16 * 1024;

/// A token that was read. Nothing that it says counts before its signature is checked.
#[derive(Debug)]
pub struct Token<'a> {
    /// How it is signed, by its own account.
    pub head: Value,
    /// What it says of its bearer.
    pub claims: Value,
    message: &'a str,
    signature: Vec<u8>,
}

impl<'a> Token<'a> {
    /// Reads a token; `None` if the text is none.
    #[must_use]
    pub fn parse(text: &'a str) -> Option<Self> {
        if text.len() > LONGEST {
            return None;
        }
        let (message, signature) = text.rsplit_once('.')?;
        let (head, claims) = message.split_once('.')?;
        let signature = URL_SAFE_NO_PAD.decode(signature).ok()?;
        Some(Self { head: decode(head)?, claims: decode(claims)?, message, signature })
    }

    /// Whether a key's private half signed it, by the algorithm of that key.
    #[must_use]
    pub fn is_signed_with(&self, key: &PublicKey) -> bool {
        self.is_good(key.algorithm().name(), |message, signature| key.verifies(message, signature))
    }

    /// Whether it says that it is signed by `method`, and `check` finds its signature to be good.
    pub(super) fn is_good(&self, method: &str, check: impl Fn(&[u8], &[u8]) -> bool) -> bool {
        self.head["alg"] == method && check(self.message.as_bytes(), &self.signature)
    }
}

fn decode(part: &str) -> Option<Value> {
    let bytes = URL_SAFE_NO_PAD.decode(part).ok()?;
    serde_json::from_slice(&bytes).ok().filter(Value::is_object)
}

/// Signs claims.
///
/// # Errors
///
/// If the machine gives no randomness.
pub fn sign(head: &Value, claims: &Value, key: &SigningKey) -> Result<String, PkiError> {
    sign_with(head, claims, |message| key.sign(message))
}

/// An HS256 signature of `content` that leaves the content out: `head..signature` (RFC 7515, appendix F).
#[must_use]
pub fn detached_signature(content: &[u8], key_id: &str, secret: &[u8]) -> String {
    let head = URL_SAFE_NO_PAD.encode(json!({"alg": "HS256", "kid": key_id}).to_string());
    let message = format!("{head}.{}", URL_SAFE_NO_PAD.encode(content));
    let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), message.as_bytes());
    format!("{head}..{}", URL_SAFE_NO_PAD.encode(signature))
}

/// Signs claims by `sign`.
pub(super) fn sign_with(
    head: &Value,
    claims: &Value,
    sign: impl Fn(&[u8]) -> Result<Vec<u8>, PkiError>,
) -> Result<String, PkiError> {
    let encode = |value: &Value| URL_SAFE_NO_PAD.encode(value.to_string());
    let message = format!("{}.{}", encode(head), encode(claims));
    let signature = sign(message.as_bytes())?;
    Ok(format!("{message}.{}", URL_SAFE_NO_PAD.encode(signature)))
}
