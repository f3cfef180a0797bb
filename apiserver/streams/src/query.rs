//! The query of a URL, which the API server and the kubelet must read alike.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// All but the unreserved characters of RFC 3986.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The names and values of a query, decoded, in order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Query(Vec<(String, String)>);

impl Query {
    /// Reads what follows the `?`.
    #[must_use]
    pub fn parse(text: &str) -> Self {
        let text = text.replace('+', " ");
        let pairs = text.split('&').filter(|pair| !pair.is_empty());
        let pairs = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        Self(pairs.map(|(name, value)| (percent_decoded(name), percent_decoded(value))).collect())
    }

    /// Adds a value.
    pub fn push(&mut self, name: &str, value: &str) {
        self.0.push((name.to_owned(), value.to_owned()));
    }

    /// The query with its `?`, encoded so that every server reads what was read here.
    #[must_use]
    pub fn encoded(&self) -> String {
        let mut text = String::new();
        for (name, value) in &self.0 {
            text.push(if text.is_empty() { '?' } else { '&' });
            text.push_str(&format!("{}={}", percent_encoded(name), percent_encoded(value)));
        }
        text
    }

    /// The first value of a name; empty if there is none.
    #[must_use]
    pub fn get(&self, name: &str) -> &str {
        self.0.iter().find(|(own, _)| own == name).map_or("", |(_, value)| value)
    }

    /// Every value of a name.
    pub fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.0.iter().filter(move |(own, _)| own == name).map(|(_, value)| value.as_str())
    }

    /// Whether a switch is on: there, and neither `false` nor `0`.
    #[must_use]
    pub fn is_on(&self, name: &str) -> bool {
        let is_off = |value: &str| value == "0" || value.eq_ignore_ascii_case("false");
        self.all(name).next().is_some_and(|value| !is_off(value))
    }
}

/// A text as one segment of a path, or as a name or a value of a query.
#[must_use]
pub fn percent_encoded(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// A path with only those characters escaped that cannot stand in one.
#[must_use]
pub fn percent_encoded_path(path: &str) -> String {
    let pieces = path.split_inclusive(|_| true);
    pieces
        .map(|it| if "/:@$&+,;=".contains(it) { it.to_owned() } else { percent_encoded(it) })
        .collect()
}

/// Undoes percent-encoding; what is no valid escape stays as it is.
#[must_use]
pub fn percent_decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}
