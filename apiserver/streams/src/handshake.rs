//! The HTTP headers with which a connection is upgraded.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use http::header::{
    CONNECTION, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_PROTOCOL, UPGRADE,
};
use http::{HeaderMap, HeaderName, HeaderValue};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};

/// The header in which the protocol on top of SPDY is negotiated.
pub(crate) const STREAM_PROTOCOL: HeaderName = HeaderName::from_static("x-stream-protocol-version");

/// Browsers cannot set headers on a WebSocket, and send their token as a subprotocol with this prefix.
const BEARER_PROTOCOL: &str = "base64url.bearer.authorization.k8s.io.";

/// RFC 6455, 1.3.
const ACCEPT_GUID: &[u8] = b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

/// The items of a header that is a list.
pub fn items(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let lists = headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
    lists.flat_map(|list| list.split(',')).map(str::trim).filter(|item| !item.is_empty())
}

pub(crate) fn is_upgrade(headers: &HeaderMap) -> bool {
    items(headers, CONNECTION).any(|option| option.eq_ignore_ascii_case("upgrade"))
}

/// Whether a request asks for a WebSocket.
#[must_use]
pub fn is_websocket(headers: &HeaderMap) -> bool {
    is_upgrade(headers)
        && items(headers, UPGRADE).any(|protocol| protocol.eq_ignore_ascii_case("websocket"))
        && headers.contains_key(SEC_WEBSOCKET_KEY)
}

/// The subprotocols that a WebSocket client offers, without its token.
pub(crate) fn subprotocols(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    items(headers, SEC_WEBSOCKET_PROTOCOL).filter(|name| !name.starts_with(BEARER_PROTOCOL))
}

/// The token among the subprotocols of a WebSocket request.
#[must_use]
pub fn bearer_token(headers: &HeaderMap) -> Option<String> {
    let mut offered = items(headers, SEC_WEBSOCKET_PROTOCOL);
    let encoded = offered.find_map(|name| name.strip_prefix(BEARER_PROTOCOL))?;
    String::from_utf8(URL_SAFE_NO_PAD.decode(encoded).ok()?).ok().filter(|_| is_websocket(headers))
}

/// Takes the token out of the subprotocols.
pub fn remove_bearer_token(headers: &mut HeaderMap) {
    match HeaderValue::try_from(subprotocols(headers).collect::<Vec<_>>().join(", ")) {
        Ok(others) if !others.is_empty() => headers.insert(SEC_WEBSOCKET_PROTOCOL, others),
        _ => headers.remove(SEC_WEBSOCKET_PROTOCOL),
    };
}

/// The headers of a request or a response that belong to its upgrade. They hold no credentials.
pub(crate) fn upgrade_headers(all: &HeaderMap) -> HeaderMap {
    let mut kept = HeaderMap::from_iter([(CONNECTION, HeaderValue::from_static("Upgrade"))]);
    for (name, value) in all {
        if name == UPGRADE || name == STREAM_PROTOCOL || name.as_str().starts_with("sec-websocket-")
        {
            kept.append(name, value.clone());
        }
    }
    remove_bearer_token(&mut kept);
    kept
}

/// The headers that ask for SPDY with a protocol on top.
pub(crate) fn request_spdy(protocol: &'static str) -> HeaderMap {
    let all = [(CONNECTION, "Upgrade"), (UPGRADE, "SPDY/3.1"), (STREAM_PROTOCOL, protocol)];
    all.into_iter().map(|(name, value)| (name, HeaderValue::from_static(value))).collect()
}

/// The headers that accept a WebSocket request.
pub(crate) fn accept_websocket(request: &HeaderMap, subprotocol: Option<&str>) -> HeaderMap {
    let key = request.get(SEC_WEBSOCKET_KEY).map(HeaderValue::as_bytes).unwrap_or_default();
    let proof = STANDARD.encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, &[key, ACCEPT_GUID].concat()));
    let always = [(CONNECTION, "Upgrade"), (UPGRADE, "websocket"), (SEC_WEBSOCKET_ACCEPT, &proof)];
    let all = always.into_iter().chain(subprotocol.map(|name| (SEC_WEBSOCKET_PROTOCOL, name)));
    all.filter_map(|(name, value)| Some((name, value.parse().ok()?))).collect()
}
