//! Requests that the API server sends itself: to webhooks, aggregated API servers, kubelets and pods.
//!
//! ```text
//!   Destination ─► address (a URL's host, or an endpoint of a service) ─► pooled TLS connection ─► HTTP/1.1
//! ```
//!
//! Errors are worded as Go words them, because people search for these texts and installers wait for them to stop.
//!
//! Invariant: redirects are not followed.

mod connect;
mod destination;
mod endpoint;
pub(crate) mod relay;
mod trust;
pub(crate) mod webhook;

use std::error::Error;
use std::time::Duration;

use axum::body::Body;
use http::header::HOST;
use http::{HeaderValue, Request, Response, Uri, Version};
use hyper::body::Incoming;
use hyper_util::client::legacy;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use kstore_pki::Pair;

use crate::auth::lookup::Lookup;

use connect::Connector;
pub(crate) use destination::{Destination, SERVICE_LABEL, SLICES, ready_endpoints};
pub(crate) use endpoint::Endpoint;
pub(crate) use trust::Trust;

/// How long an idle connection is kept. Servers close theirs after 5 to 90 seconds, and a request that is sent at
/// that moment is lost.
const IDLE: Duration = Duration::from_secs(4);

/// How many idle connections to one address are kept; others are closed.
const IDLE_CONNECTIONS: usize = 64;

/// A client of one destination, with its connections.
#[derive(Debug)]
pub(crate) struct Client {
    destination: Destination,
    http: legacy::Client<Connector, Body>,
}

impl Client {
    /// A client that presents `identity` if the server asks for a certificate. Nothing is connected yet.
    pub(crate) fn new(
        destination: Destination,
        trust: &Trust,
        identity: Option<&Pair>,
    ) -> Result<Self, String> {
        let connector = Connector::new(trust.config(identity)?.into(), &destination.server_name())?;
        let http = legacy::Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE)
            .pool_max_idle_per_host(IDLE_CONNECTIONS)
            .build(connector);
        Ok(Self { destination, http })
    }

    /// The URL of a path, as error messages show it.
    pub(crate) fn url(&self, path: &str) -> String {
        format!("https://{}{path}", self.destination.authority())
    }

    /// Sends a request, of whose URI only path and query count. The caller bounds the time and the answer's size.
    pub(crate) async fn send(
        &self,
        lookup: &dyn Lookup,
        mut request: Request<Body>,
    ) -> Result<Response<Incoming>, String> {
        let address = self.destination.address(lookup).await?;
        let path = request.uri().path_and_query().map_or("/", |path| path.as_str());
        let uri = Uri::builder().scheme("https").authority(address).path_and_query(path).build();
        *request.uri_mut() = uri.map_err(|error| error.to_string())?;
        *request.version_mut() = Version::HTTP_11;
        let host = HeaderValue::try_from(self.destination.authority());
        request.headers_mut().insert(HOST, host.map_err(|error| error.to_string())?);
        self.http.request(request).await.map_err(|error| root_cause(&error))
    }
}

fn root_cause(error: &(dyn Error + 'static)) -> String {
    let is_cut_off = error.downcast_ref().is_some_and(hyper::Error::is_incomplete_message);
    match error.source() {
        Some(source) => root_cause(source),
        None if is_cut_off => "EOF".to_owned(),
        None => error.to_string(),
    }
}
