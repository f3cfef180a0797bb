//! Finds the credentials for an image in a pod's pull secrets.

use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine as _};
use kstore_cri::v1::AuthConfig;
use kstore_kubelet_volumes::Data;
use serde_json::Value;

use super::reference::Reference;

/// Each credential may cost a pull for which other pods wait; the least specific ones beyond this number are dropped.
const CREDENTIALS_MOST: usize = 32;

/// The credentials that match one image, each with how specifically.
#[derive(Default)]
pub(super) struct Keyring(Vec<(usize, AuthConfig)>);

impl Keyring {
    /// Takes the matching entries of a `.dockerconfigjson` or `.dockercfg`.
    pub(super) fn add(&mut self, secret: &Data, image: &Reference<'_>) {
        let read = |key| serde_json::from_slice::<Value>(secret.get(key)?).ok();
        let entries = read(".dockerconfigjson").map(|config| config["auths"].clone());
        let Some(Value::Object(entries)) = entries.or_else(|| read(".dockercfg")) else { return };
        let matching = entries.iter().filter_map(|(location, entry)| {
            Some((specificity(location, image)?, credentials(entry)?))
        });
        self.0.extend(matching);
        self.0.sort_by_key(|(specificity, _)| std::cmp::Reverse(*specificity));
        self.0.truncate(CREDENTIALS_MOST);
    }

    /// In the order in which they are tried.
    pub(super) fn into_credentials(self) -> Vec<AuthConfig> {
        self.0.into_iter().map(|(_, credentials)| credentials).collect()
    }
}

fn credentials(entry: &Value) -> Option<AuthConfig> {
    let field = |name| entry[name].as_str().unwrap_or_default();
    let joined = BASE64_STANDARD_NO_PAD.decode(field("auth").trim().trim_end_matches('=')).ok()?;
    let (username, password) = match str::from_utf8(&joined).ok()? {
        "" => (field("username"), field("password")),
        joined => joined.split_once(':')?,
    };
    Some(AuthConfig { username: username.into(), password: password.into(), ..Default::default() })
}

/// How much of an image's name the location of an entry spells out; `None` if it is for other images.
fn specificity(location: &str, image: &Reference<'_>) -> Option<usize> {
    // Clients file the login to the default registry, and no other, as `https://index.HOST/v1/`.
    let default =
        location.strip_prefix("https://index.").and_then(|rest| rest.strip_suffix("/v1/"));
    if default.is_some() && (image.registry.is_none() || image.registry == default) {
        return Some(0);
    }
    let location = location.split_once("://").map_or(location, |(_, rest)| rest);
    let (host, path) = location.split_once('/').unwrap_or((location, ""));
    let path = path.strip_prefix("v1/").or(path.strip_prefix("v2/")).unwrap_or(path);
    let applies = host_matches(host, image.registry?) && image.repository.starts_with(path);
    applies.then(|| host.replace('*', "").len() + path.len())
}

/// A `*` stands for any part of one label; ports have to be equal.
fn host_matches(pattern: &str, host: &str) -> bool {
    let [(pattern, wanted_port), (host, port)] =
        [pattern, host].map(|text| text.split_once(':').unwrap_or((text, "")));
    wanted_port == port
        && pattern.split('.').count() == host.split('.').count()
        && pattern
            .split('.')
            .zip(host.split('.'))
            .all(|(pattern, label)| label_matches(pattern, label))
}

fn label_matches(pattern: &str, label: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('*') else { return pattern == label };
    let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
    let inner = label.strip_prefix(first).and_then(|label| label.strip_suffix(last));
    inner
        .and_then(|inner| {
            middle.split('*').try_fold(inner, |rest, piece| Some(rest.split_once(piece)?.1))
        })
        .is_some()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn users(image: &str) -> Vec<String> {
        let config = json!({"auths": {
            "*.test": {"username": "any"},
            "https://one.test/v2/": {"auth": "aG9zdDpwdw=="},
            "one.test/team": {"username": "team"},
            "one.test:5000": {"username": "port"},
            "https://index.hub.example/v1/": {"username": "default"},
        }});
        let secret = [(".dockerconfigjson".to_owned(), config.to_string().into())].into();
        let mut keyring = Keyring::default();
        keyring.add(&secret, &Reference::parse(image).unwrap());
        keyring.into_credentials().into_iter().map(|credentials| credentials.username).collect()
    }

    #[test]
    fn the_most_specific_credentials_come_first() {
        assert_eq!(users("one.test/team/app"), ["team", "host", "any"]);
        assert_eq!(users("one.test:5000/app"), ["port"]);
        assert_eq!(users("team/app"), ["default"]);
        assert_eq!(users("hub.example/team/app"), ["default"]);
    }

    #[test]
    fn credentials_go_to_no_other_host() {
        for image in ["one.test.example/app", "sub.one.test/app", "x.example/one.test"] {
            assert!(users(image).is_empty(), "{image}");
        }
    }
}
