//! Forwards an authorised request to a backend in the name of its user, and streams the response back.
//!
//! Invariant: the backend sees none of the client's credentials, and the client follows no redirect of the backend.

use std::sync::Arc;

use axum::body::Body;
use axum::response::Response;
use http::header::{CONTENT_LENGTH, LOCATION};
use http::request::Parts;
use http::{Method, Request};
use kstore_objects::status::Status;
use kstore_streams::Bridge;
use tokio::sync::{OwnedSemaphorePermit, SemaphorePermit};

use super::Backend;
use crate::auth::User;
use crate::auth::lookup::Answer;
use crate::http::answer;
use crate::http::info::{Info, Query};
use crate::outbound::relay::{self, KEPT_BACK};
use crate::server::Server;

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
    let bridge = Bridge::of(parts);
    *request.headers_mut() =
        relay::request_headers(&parts.headers, &server.front_proxy.headers, bridge.as_ref());
    if matches!(parts.method, Method::GET | Method::HEAD) {
        // Everybody may read discovery, and a body that never ends would hold the permits.
        *request.body_mut() = Body::empty();
        request.headers_mut().remove(CONTENT_LENGTH);
    }
    Ok(match backend.send(server, user, request).await {
        Ok(response)
            if response.status().is_redirection() && response.headers().contains_key(LOCATION) =>
        {
            page(502, "the backend attempted to redirect this request, which is not permitted")
        }
        Ok(response) => relay::response(response, bridge, connection)
            .unwrap_or_else(|why| page(503, &format!("{why}\n"))),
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

fn page(code: u16, text: &str) -> Response {
    answer::bytes(code, "text/plain; charset=utf-8", text.to_owned())
}
