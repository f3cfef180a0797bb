//! Bootstrap tokens, `ID.SECRET`, with which a machine asks for its first certificate. Each is described by the secret
//! `kube-system/bootstrap-token-ID`, and stops working when that is deleted.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kstore_objects::object::{self, Object};
use kstore_objects::schema::time;

use super::User;
use super::authentication::token_digest;
use super::lookup::{Lookup, core};

/// The group of all such users. Their extra groups lie below it.
const GROUP: &str = "system:bootstrappers";

/// The id and the secret of a well-formed token.
#[must_use]
pub fn split(token: &str) -> Option<(&str, &str)> {
    let is_part = |part: &str, length| part.len() == length && part.chars().all(is_plain);
    token.split_once('.').filter(|(id, secret)| is_part(id, 6) && is_part(secret, 16))
}

/// Whether a token may put its user into this group.
#[must_use]
pub fn is_extra_group(group: &str) -> bool {
    let name = group.strip_prefix(GROUP).and_then(|rest| rest.strip_prefix(':'));
    name.is_some_and(|name| {
        name.len() <= 256
            && name.ends_with(is_plain)
            && name.chars().all(|letter| is_plain(letter) || ":-".contains(letter))
    })
}

fn is_plain(letter: char) -> bool {
    letter.is_ascii_lowercase() || letter.is_ascii_digit()
}

/// The user of a valid token.
pub(super) async fn authenticate(token: &str, now: i64, lookup: &dyn Lookup) -> Option<User> {
    let (id, secret) = split(token)?;
    let name = format!("bootstrap-token-{id}");
    let stored = lookup.get(core("secrets"), "kube-system", &name).await.ok()??;
    user(&stored, id, secret, now)
}

fn user(stored: &Object, id: &str, secret: &str, now: i64) -> Option<User> {
    let value = |key| {
        let bytes = STANDARD.decode(object::text(stored, &["data", key])).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    };
    let (expiration, extra_groups) = (value("expiration"), value("auth-extra-groups"));
    let mut groups: Vec<String> = extra_groups.split_terminator(',').map(str::to_owned).collect();
    let is_valid = object::text(stored, &["type"]) == "bootstrap.kubernetes.io/token"
        && !object::is_deleting(stored)
        && value("token-id") == id
        // Comparing digests takes a time that says nothing about the secret.
        && token_digest(&value("token-secret")) == token_digest(secret)
        && value("usage-bootstrap-authentication") == "true"
        && (expiration.is_empty() || time::parse(&expiration).is_some_and(|(end, _)| now < end))
        && groups.iter().all(|group| is_extra_group(group));
    groups.push(GROUP.to_owned());
    groups.sort();
    groups.dedup();
    is_valid.then(|| User { name: format!("system:bootstrap:{id}"), groups, ..User::default() })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The user of a good token one minute after 1970, if its secret also says this.
    fn user_with(key: &str, value: &str) -> Option<User> {
        let mut stored = json!({"type": "bootstrap.kubernetes.io/token"});
        for (key, value) in [
            ("token-id", "abcdef"),
            ("token-secret", "0123456789abcdef"),
            ("usage-bootstrap-authentication", "true"),
            (key, value),
        ] {
            stored["data"][key] = STANDARD.encode(value).into();
        }
        user(stored.as_object().unwrap(), "abcdef", "0123456789abcdef", 60)
    }

    #[test]
    fn a_token_is_a_user_among_the_bootstrappers() {
        let user = user_with("auth-extra-groups", "system:bootstrappers:a").unwrap();
        assert_eq!(user.name, "system:bootstrap:abcdef");
        assert_eq!(user.groups, ["system:bootstrappers", "system:bootstrappers:a"]);
        assert!(user_with("expiration", "1970-01-01T00:02:00Z").is_some());
    }

    #[test]
    fn a_token_that_is_wrong_expired_or_claims_a_foreign_group_is_refused() {
        for (key, value) in [
            ("token-secret", "0123456789abcdeg"),
            ("token-id", "abcdeg"),
            ("usage-bootstrap-authentication", "false"),
            ("expiration", "1970-01-01T00:00:30Z"),
            ("expiration", "tomorrow"),
            ("auth-extra-groups", "system:bootstrappers:a,system:masters"),
        ] {
            assert_eq!(user_with(key, value), None, "{key}: {value}");
        }
    }
}
