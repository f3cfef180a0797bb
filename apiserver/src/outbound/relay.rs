//! What all proxies of the API server share: which headers pass, and how a response gets back to the client.
//!
//! Invariant: a backend sees none of the client's credentials.

use axum::body::Body;
use axum::response::Response;
use http::header::{CONNECTION, CONTENT_LENGTH, TRANSFER_ENCODING};
use http::{HeaderMap, HeaderName};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use kstore_streams::{Bridge, handshake};

use crate::auth::front_proxy::RequestHeaders;

/// So many permits of a proxy are kept for those who run the cluster.
pub(crate) const KEPT_BACK: usize = 32;

/// Headers that are about one connection (RFC 9110, 7.6.1).
const HOP_BY_HOP: [&str; 9] = [
    "connection",
    "keep-alive",
    "proxy-authenticate",
    "proxy-authorization",
    "proxy-connection",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];

/// The client's headers as a backend gets them.
pub(crate) fn request_headers(
    client: &HeaderMap,
    identity: &RequestHeaders,
    bridge: Option<&Bridge<'_>>,
) -> HeaderMap {
    let mut passed = end_to_end(client, |name| {
        identity.is_identity(name)
            || name.as_str().starts_with("x-forwarded-")
            || name == "x-real-ip"
    });
    handshake::remove_bearer_token(&mut passed);
    if let Some((_, upgrade)) = bridge.map(Bridge::backend_request) {
        passed.extend(upgrade);
    }
    passed
}

/// A backend's response as the client gets it. Its body or its session owns the permit.
pub(crate) fn response(
    response: Response<Incoming>,
    bridge: Option<Bridge<'_>>,
    permit: impl Send + 'static,
) -> Result<Response, String> {
    match (response.status().as_u16(), bridge) {
        (..400, Some(bridge)) => Ok(bridge.join(response)?.start(permit)),
        (code @ ..200, None) => Err(format!("invalid upgrade response: status code {code}")),
        _ => {
            let (head, body) = response.into_parts();
            let mut relayed = Response::new(holding(body, permit));
            *relayed.status_mut() = head.status;
            *relayed.headers_mut() = end_to_end(&head.headers, |_| false);
            Ok(relayed)
        }
    }
}

/// A body that owns a permit until it is dropped.
pub(crate) fn holding(body: Incoming, permit: impl Send + 'static) -> Body {
    Body::new(body.map_err(move |error| {
        let _held = &permit;
        error
    }))
}

/// The headers that are passed on.
fn end_to_end(headers: &HeaderMap, is_withheld: impl Fn(&HeaderName) -> bool) -> HeaderMap {
    let mut passed = headers.clone();
    let own =
        headers.keys().filter(|name| HOP_BY_HOP.contains(&name.as_str()) || is_withheld(name));
    let named = handshake::items(headers, CONNECTION).filter_map(|name| name.parse().ok());
    for name in own.cloned().chain(named) {
        passed.remove(name);
    }
    // The body is framed anew, and a length beside chunks did not count.
    if headers.contains_key(TRANSFER_ENCODING) {
        passed.remove(CONTENT_LENGTH);
    }
    passed
}
