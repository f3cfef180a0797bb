//! Forwards an authorised request to a backend in the name of its user, and streams the response back.
//!
//! Invariant: the backend sees none of the client's credentials, and the client follows no redirect of the backend.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::response::Response;
use http::header::{
    CONNECTION, CONTENT_LENGTH, LOCATION, SEC_WEBSOCKET_PROTOCOL, TRANSFER_ENCODING, UPGRADE,
};
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use kstore_objects::status::Status;
use tokio::io::{AsyncWriteExt as _, copy, split};
use tokio::sync::{OwnedSemaphorePermit, SemaphorePermit};
use tokio::time::timeout;

use super::Backend;
use crate::auth::User;
use crate::auth::lookup::Answer;
use crate::http::answer;
use crate::http::info::{Info, Query};
use crate::server::Server;

/// After this time a watch or an upgraded connection is cut.
pub(crate) const LONGEST: Duration = Duration::from_secs(24 * 3600);

/// So many permits are kept for those who run the cluster.
const KEPT_BACK: usize = 32;

/// How long the end of an upgraded connection may take.
const CLOSING: Duration = Duration::from_secs(5);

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

/// Whether the response may outlast the timeout of requests.
pub(crate) fn is_long_running(info: &Info) -> bool {
    matches!(&*info.verb, "watch" | "proxy")
        || matches!(&*info.subresource, "attach" | "exec" | "log" | "portforward" | "proxy")
}

/// The backend's response, once its head is there. The caller bounds the time.
pub(crate) async fn forward(
    server: &Server,
    backend: &Backend,
    user: &User,
    parts: &Parts,
    query: &Query,
    body: Body,
) -> Answer<Response> {
    if !backend.is_available() {
        return Ok(page(503, "service unavailable\n"));
    }
    let (_unanswered, connection) = permits(server, backend, user).ok_or_else(|| {
        Status::too_many_requests("Too many requests, please try again later.", 1)
    })?;
    let target = format!("{}{}", parts.uri.path(), query.encoded());
    let request = Request::builder().method(&parts.method).uri(target).body(body);
    let mut request = request.map_err(|why| Status::bad_request(why.to_string()))?;
    *request.headers_mut() = end_to_end(&parts.headers, |name| {
        server.front_proxy.headers.is_identity(name)
            || name.as_str().starts_with("x-forwarded-")
            || name == "x-real-ip"
    });
    remove_bearer_protocol(request.headers_mut());
    if matches!(parts.method, Method::GET | Method::HEAD) {
        // Everybody may read discovery, and a body that never ends would hold the permits.
        *request.body_mut() = Body::empty();
        request.headers_mut().remove(CONTENT_LENGTH);
    }
    let wants_upgrade = connection_options(&parts.headers).any(|it| it == UPGRADE);
    let upgrade = parts.extensions.get::<OnUpgrade>().filter(|_| wants_upgrade).cloned();
    if upgrade.is_some() {
        keep_upgrade(&parts.headers, request.headers_mut());
    }
    Ok(match backend.send(server, user, request).await {
        Ok(response) => relay(response, upgrade, connection),
        Err(why) => page(503, &format!("error trying to reach service: {why}\n")),
    })
}

/// The permits to wait for a backend and to have a connection; the last are for those who run the cluster.
fn permits<'a>(
    server: &Server,
    backend: &'a Backend,
    user: &User,
) -> Option<(SemaphorePermit<'a>, OwnedSemaphorePermit)> {
    let connections = Arc::clone(&server.aggregator.connections);
    let free = connections.available_permits().min(backend.unanswered.available_permits());
    if free <= KEPT_BACK && !user.runs_cluster() {
        return None;
    }
    backend.unanswered.try_acquire().ok().zip(connections.try_acquire_owned().ok())
}

/// Browsers send their token as a WebSocket subprotocol.
fn remove_bearer_protocol(headers: &mut HeaderMap) {
    let lists =
        headers.get_all(SEC_WEBSOCKET_PROTOCOL).into_iter().filter_map(|it| it.to_str().ok());
    let mut protocols: Vec<&str> = lists.flat_map(|list| list.split(',')).map(str::trim).collect();
    protocols.retain(|name| !name.starts_with("base64url.bearer.authorization.k8s.io."));
    match HeaderValue::try_from(protocols.join(", ")) {
        Ok(others) if !others.is_empty() => headers.insert(SEC_WEBSOCKET_PROTOCOL, others),
        _ => headers.remove(SEC_WEBSOCKET_PROTOCOL),
    };
}

fn relay(
    mut response: Response<Incoming>,
    upgrade: Option<OnUpgrade>,
    connection: OwnedSemaphorePermit,
) -> Response {
    let status = response.status();
    let mut headers = end_to_end(response.headers(), |_| false);
    let body = match (status.as_u16(), upgrade) {
        (101, Some(client)) => {
            keep_upgrade(response.headers(), &mut headers);
            tokio::spawn(timeout(
                LONGEST,
                tunnel(client, hyper::upgrade::on(&mut response), connection),
            ));
            Body::empty()
        }
        (code @ ..200, None) | (code @ ..400, Some(_)) => {
            return page(503, &format!("invalid upgrade response: status code {code}\n"));
        }
        (300..400, None) if headers.contains_key(LOCATION) => {
            return page(
                502,
                "the backend attempted to redirect this request, which is not permitted",
            );
        }
        _ => Body::new(response.into_body().map_err(move |error| {
            // The body owns the permit until it is dropped.
            let _held = &connection;
            error
        })),
    };
    let mut relayed = Response::new(body);
    (*relayed.status_mut(), *relayed.headers_mut()) = (status, headers);
    relayed
}

/// Copies bytes both ways until either side ends.
async fn tunnel(client: OnUpgrade, backend: OnUpgrade, _connection: OwnedSemaphorePermit) {
    let Ok((client, backend)) = tokio::try_join!(client, backend) else { return };
    let (mut from_client, mut to_client) = split(TokioIo::new(client));
    let (mut from_backend, mut to_backend) = split(TokioIo::new(backend));
    tokio::select! {
        _ = copy(&mut from_client, &mut to_backend) => {}
        _ = copy(&mut from_backend, &mut to_client) => {}
    }
    drop(
        timeout(CLOSING, async { tokio::join!(to_client.shutdown(), to_backend.shutdown()) }).await,
    );
}

fn page(code: u16, text: &str) -> Response {
    answer::bytes(code, "text/plain; charset=utf-8", text.to_owned())
}

/// The headers that `Connection` names.
fn connection_options(headers: &HeaderMap) -> impl Iterator<Item = HeaderName> {
    let lists = headers.get_all(CONNECTION).into_iter().filter_map(|value| value.to_str().ok());
    lists.flat_map(|list| list.split(',')).filter_map(|name| name.trim().parse().ok())
}

/// The headers that are passed on.
fn end_to_end(headers: &HeaderMap, is_withheld: impl Fn(&HeaderName) -> bool) -> HeaderMap {
    let mut passed = headers.clone();
    let own =
        headers.keys().filter(|name| HOP_BY_HOP.contains(&name.as_str()) || is_withheld(name));
    for name in own.cloned().chain(connection_options(headers)) {
        passed.remove(name);
    }
    // The body is framed anew, and a length beside chunks did not count.
    if headers.contains_key(TRANSFER_ENCODING) {
        passed.remove(CONTENT_LENGTH);
    }
    passed
}

fn keep_upgrade(from: &HeaderMap, to: &mut HeaderMap) {
    to.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
    to.extend(from.get(UPGRADE).map(|protocol| (UPGRADE, protocol.clone())));
}
