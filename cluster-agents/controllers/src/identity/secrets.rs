//! The values of secrets, which the API carries in base64.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kstore_kubernetes_types::core::Secret;

/// The value of a key, unless it is empty.
pub(super) fn value(secret: &Secret, key: &str) -> Option<String> {
    decode(secret.data.as_ref()?.get(key)?).filter(|value| !value.is_empty())
}

pub(super) fn decode(base64: &str) -> Option<String> {
    Some(String::from_utf8_lossy(&STANDARD.decode(base64).ok()?).into_owned())
}

pub(super) fn encode(text: &str) -> String {
    STANDARD.encode(text)
}
