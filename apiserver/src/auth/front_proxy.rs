//! Request-header authentication: a front proxy proves itself with a client certificate and names the user in
//! headers.
//!
//! ```text
//!   an operator's proxy ── --requestheader-* ──► this server ── X-Remote-* ──► extension API server
//! ```
//!
//! Invariant: no header of a client that could name a user reaches an extension API server.

use std::collections::BTreeMap;

use http::{HeaderMap, HeaderName, HeaderValue};
use kstore_objects::object::{self, Object};
use kstore_pki::Pair;
use kstore_streams::query::percent_encoded;
use serde_json::json;

use super::User;
use super::authentication::add_authenticated;
use super::impersonation::unescape;

const USER: &str = "X-Remote-User";
const UID: &str = "X-Remote-Uid";
const GROUP: &str = "X-Remote-Group";
const EXTRA: &str = "X-Remote-Extra-";

/// The certificates and headers of front proxies.
#[derive(Debug, Clone, Default)]
pub struct FrontProxy {
    /// What this server shows to extension API servers.
    pub client: Option<Pair>,
    /// Who vouches for front proxies: certificates in PEM; empty for nobody.
    pub authorities: String,
    /// The common names that their certificates may have; empty for any.
    pub allowed_names: Vec<String>,
    /// In which headers they name the user.
    pub headers: RequestHeaders,
}

/// The headers in which a front proxy names a user.
#[derive(Debug, Clone, Default)]
pub struct RequestHeaders {
    /// For the name; the first with a value counts.
    pub username: Vec<String>,
    /// For the uid, likewise.
    pub uid: Vec<String>,
    /// For groups; all count.
    pub group: Vec<String>,
    /// What the headers for extras begin with.
    pub extra_prefixes: Vec<String>,
}

impl FrontProxy {
    /// Adds the `requestheader-*` entries to the config map `extension-apiserver-authentication`.
    pub(crate) fn publish(&self, config_map: &mut Object) {
        if self.authorities.is_empty() {
            return;
        }
        let data = object::map_mut(config_map, &["data"]);
        data.insert("requestheader-client-ca-file".to_owned(), self.authorities.as_str().into());
        let lists = [
            ("allowed-names", &self.allowed_names),
            ("extra-headers-prefix", &self.headers.extra_prefixes),
            ("group-headers", &self.headers.group),
            ("username-headers", &self.headers.username),
        ];
        let uid = Some(("uid-headers", &self.headers.uid)).filter(|(_, list)| !list.is_empty());
        for (name, list) in lists.into_iter().chain(uid) {
            data.insert(format!("requestheader-{name}"), json!(list).to_string().into());
        }
        data.sort_keys();
    }

    /// The user that a verified proxy with this common name speaks for, if it may and does.
    pub(crate) fn user(&self, proxy: &str, headers: &HeaderMap) -> Option<User> {
        if !self.allowed_names.is_empty() && !self.allowed_names.iter().any(|name| name == proxy) {
            return None;
        }
        let text = |value: &HeaderValue| String::from_utf8_lossy(value.as_bytes()).into_owned();
        let values = |names: &[String]| -> Vec<String> {
            let all = names.iter().flat_map(|name| headers.get_all(name));
            all.filter(|value| !value.is_empty()).map(text).collect()
        };
        let mut extra: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (name, value) in headers {
            if let Some(key) = self.headers.extra_key(name.as_str()) {
                extra.entry(unescape(key)).or_default().push(text(value));
            }
        }
        let mut user = User {
            name: values(&self.headers.username).into_iter().next()?,
            uid: values(&self.headers.uid).into_iter().next().unwrap_or_default(),
            groups: values(&self.headers.group),
            extra: extra.into_iter().collect(),
        };
        add_authenticated(&mut user);
        Some(user)
    }
}

impl RequestHeaders {
    /// Those that this server sends.
    #[must_use]
    pub fn standard() -> Self {
        let [username, uid, group, extra_prefixes] =
            [USER, UID, GROUP, EXTRA].map(|name| vec![name.to_owned()]);
        Self { username, uid, group, extra_prefixes }
    }

    fn extra_key<'a>(&self, header: &'a str) -> Option<&'a str> {
        self.extra_prefixes.iter().find_map(|prefix| {
            let (start, key) = header.split_at_checked(prefix.len())?;
            start.eq_ignore_ascii_case(prefix).then_some(key)
        })
    }

    /// Whether a header carries credentials or names a user.
    pub(crate) fn is_identity(&self, header: &HeaderName) -> bool {
        let header = header.as_str();
        let mut configured = self.username.iter().chain(&self.uid).chain(&self.group);
        header == "authorization"
            || header.starts_with("impersonate-")
            // CGI and WSGI read an underscore as a hyphen.
            || header.replace('_', "-").starts_with("x-remote-")
            || configured.any(|name| name.eq_ignore_ascii_case(header))
            || self.extra_key(header).is_some()
    }
}

/// Names a user in the standard headers.
pub(crate) fn name_user(user: &User, headers: &mut HeaderMap) -> Result<(), String> {
    let mut add = |name: &str, text: &str| {
        // The receiver would trim blanks, and take the user for another.
        let value = HeaderValue::from_str(text).ok().filter(|_| text.trim_ascii() == text);
        let header = HeaderName::try_from(name).ok().zip(value);
        let added = header.and_then(|(name, value)| headers.try_append(name, value).ok());
        added.map(drop).ok_or_else(|| format!("invalid header field value for {name:?}"))
    };
    add(USER, &user.name)?;
    if !user.uid.is_empty() {
        add(UID, &user.uid)?;
    }
    user.groups.iter().try_for_each(|group| add(GROUP, group))?;
    for (key, values) in &user.extra {
        let name = format!("{EXTRA}{}", percent_encoded(key));
        values.iter().try_for_each(|value| add(&name, value))?;
    }
    Ok(())
}
