//! URLs, as Go reads those of requests.

use std::collections::BTreeMap;
use std::sync::Arc;

use kstore_objects::schema::json::quote;
use kstore_objects::structural::fits_format;

use crate::value::{Failure, Found, Key, Map, Value};

/// The parts of a URL.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Url {
    scheme: String,
    host: String,
    path: String,
    query: String,
}

pub(super) fn is_url(text: &str) -> bool {
    fits_format("uri", text)
}

impl Url {
    pub(super) fn parse(text: &str) -> Result<Self, Failure> {
        if !is_url(text) {
            let why = if text.is_empty() { "empty url" } else { "invalid URI for request" };
            let text = quote(text);
            return Err(Failure::new(format!(
                "URL parse error during conversion from string: parse {text}: {why}"
            )));
        }
        let text = text.split('#').next().unwrap_or_default();
        let (before, query) = text.split_once('?').unwrap_or((text, ""));
        let (scheme, rest) = match before.split_once(':') {
            Some((scheme, rest)) if !before.starts_with('/') => (scheme, rest),
            _ => ("", before),
        };
        let (host, path) = match rest.strip_prefix("//") {
            Some(rest) => rest.split_at(rest.find('/').unwrap_or(rest.len())),
            // What follows the scheme in `mailto:ada` is no path.
            None if !scheme.is_empty() && !rest.starts_with('/') => ("", ""),
            None => ("", rest),
        };
        let host = host.rsplit_once('@').map_or(host, |(_, host)| host);
        Ok(Self {
            scheme: scheme.to_lowercase(),
            host: host.to_owned(),
            path: path.to_owned(),
            query: query.to_owned(),
        })
    }

    /// How long it is, about.
    pub(crate) fn length(&self) -> usize {
        self.host.len() + self.path.len() + self.query.len()
    }

    /// The host without its port, and the port.
    fn host_and_port(&self) -> (&str, &str) {
        let after_address = self.host.rfind(']').map_or(0, |end| end + 1);
        let (host, port) = match self.host[after_address..].rfind(':') {
            Some(colon) => {
                let colon = after_address + colon;
                (&self.host[..colon], &self.host[colon + 1..])
            }
            None => (self.host.as_str(), ""),
        };
        (host.trim_start_matches('[').trim_end_matches(']'), port)
    }

    /// Names and their values.
    fn queries<'a>(&self) -> Value<'a> {
        let mut all: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for pair in self.query.split('&').filter(|pair| !pair.is_empty() && !pair.contains(';')) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            if let (Some(name), Some(value)) = (unescaped(name), unescaped(value)) {
                all.entry(name).or_default().push(value);
            }
        }
        let entry = |(name, values): (String, Vec<String>)| {
            (Key::Text(name.as_str().into()), (Value::text(&name), Value::texts(values)))
        };
        Value::Map(Map::Made(Arc::new(all.into_iter().map(entry).collect())))
    }
}

fn unescaped(text: &str) -> Option<String> {
    let mut made = Vec::new();
    let mut bytes = text.bytes();
    while let Some(byte) = bytes.next() {
        made.push(match byte {
            b'+' => b' ',
            b'%' => {
                let digits = [bytes.next()?, bytes.next()?];
                u8::from_str_radix(std::str::from_utf8(&digits).ok()?, 16).ok()?
            }
            other => other,
        });
    }
    Some(String::from_utf8_lossy(&made).into_owned())
}

/// A path as it was written if that is a valid encoding, or else encoded anew.
fn escaped_path(path: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.~$&+,/:;=@".contains(&byte);
    if path.bytes().all(|byte| is_plain(byte) || b"!'()*[]%".contains(&byte)) {
        return path.to_owned();
    }
    let decoded = unescaped(&path.replace('+', "%2B")).unwrap_or_default();
    let encode =
        |byte| if is_plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") };
    decoded.bytes().map(encode).collect()
}

pub(super) fn call<'a>(name: &str, url: &Url) -> Found<'a> {
    Ok(match name {
        "getScheme" => Value::text(&url.scheme),
        "getHost" => Value::text(&url.host),
        "getHostname" => Value::text(url.host_and_port().0),
        "getPort" => Value::text(url.host_and_port().1),
        "getEscapedPath" => Value::text(escaped_path(&url.path)),
        "getQuery" => url.queries(),
        _ => return Err(Failure::no_overload()),
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_path_with_spaces_is_escaped_and_one_that_is_escaped_stays() {
        assert_eq!(super::escaped_path("/a b+%41/"), "/a%20b+A/");
        assert_eq!(super::escaped_path("/a%2Fb(c)"), "/a%2Fb(c)");
    }
}
