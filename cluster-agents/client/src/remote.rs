//! Requests over TCP and TLS.
//!
//! HTTP/1.1, so that each watch has a connection of its own: a server allows a connection of HTTP/2 a
//! hundred streams or so, and with more kinds than that watches would leave no room for writes. Who has very many
//! watches asks for connections of HTTP/2 ([`Transport::multiplexed`]) and counts their streams.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _};
use http::header::{AUTHORIZATION, HeaderValue};
use http::{Request, Uri};
use http_body_util::{BodyExt as _, Full};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use tokio::time::Instant;

use crate::config::{Config, Credentials, read_text};
use crate::{Answer, Error, Transport, tls};

const CONNECT_MOST: Duration = Duration::from_secs(10);

/// How long an unused connection is kept.
const IDLE_MOST: Duration = Duration::from_secs(90);

/// How long a connection is silent until the operating system asks whether the server is there.
const SILENCE: Duration = Duration::from_secs(30);

/// How long a token from a file is used until the file is read again: it is renewed there.
const TOKEN_AGE_MOST: Duration = Duration::from_secs(60);

pub(crate) struct Remote {
    client: Client<HttpsConnector<HttpConnector>, Full<Bytes>>,
    /// Makes connections that are HTTP/2 if the server speaks it.
    multiplexing: HttpsConnector<HttpConnector>,
    /// `https://host:port`, and the path below which the server lies.
    server: String,
    credentials: Credentials,
    /// The header that says who asks, and when it was made.
    authorization: Mutex<Option<(HeaderValue, Instant)>>,
}

impl Remote {
    pub(crate) fn new(config: &Config) -> Result<Self, String> {
        let server = config.server.trim_end_matches('/').to_owned();
        let parsed: Result<Uri, _> = server.parse();
        if parsed.map_err(|error| format!("{server}: {error}"))?.host().is_none() {
            return Err(format!("{server} is not the address of a server"));
        }
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(CONNECT_MOST));
        tcp.set_keepalive(Some(SILENCE));
        let tls = tls::config(config)?;
        let secure = || {
            let secure = HttpsConnectorBuilder::new().with_tls_config(tls.clone()).https_or_http();
            let Some(name) = &config.server_name else { return Ok::<_, String>(secure) };
            let name = name.clone().try_into().map_err(|_| format!("{name} is not a name"))?;
            Ok(secure.with_server_name_resolver(hyper_rustls::FixedServerNameResolver::new(name)))
        };
        let multiplexing = secure()?.enable_all_versions().wrap_connector(tcp.clone());
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_MOST)
            .build(secure()?.enable_http1().wrap_connector(tcp));
        let credentials = config.credentials.clone();
        Ok(Self { client, multiplexing, server, credentials, authorization: Mutex::new(None) })
    }

    fn authorization(&self) -> Result<Option<HeaderValue>, Error> {
        let mut known =
            self.authorization.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        if let Some((header, made)) = &*known
            && made.elapsed() < TOKEN_AGE_MOST
        {
            return Ok(Some(header.clone()));
        }
        let text = match &self.credentials {
            Credentials::Nothing => return Ok(None),
            Credentials::Header(text) => text.clone(),
            Credentials::TokenFile(path) => {
                format!("Bearer {}", read_text(path).map_err(Error::Broken)?.trim())
            }
        };
        let mut header = HeaderValue::from_str(&text)
            .map_err(|_| Error::Broken("a token holds characters that cannot be sent".into()))?;
        header.set_sensitive(true);
        *known = Some((header.clone(), Instant::now()));
        Ok(Some(header))
    }

    async fn ask(&self, mut request: Request<Bytes>) -> Result<Answer, Error> {
        let address = format!("{}{}", self.server, request.uri());
        *request.uri_mut() =
            address.parse().map_err(|error| Error::Broken(format!("{address}: {error}")))?;
        if let Some(header) = self.authorization()? {
            request.headers_mut().insert(AUTHORIZATION, header);
        }
        let response = self.client.request(request.map(Full::new)).await;
        let response = response.map_err(|error| Error::Broken(causes(&error)))?;
        let code = response.status().as_u16();
        let body = response.into_body().into_data_stream().map_err(io::Error::other).boxed();
        Ok(Answer { code, body })
    }
}

impl Transport for Remote {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
        self.ask(request).boxed()
    }

    fn multiplexed(&self) -> Option<Arc<dyn Transport>> {
        // The pool takes a connection for idle while no stream is opened, however many are running.
        let client = Client::builder(TokioExecutor::new())
            .pool_idle_timeout(None)
            .build(self.multiplexing.clone());
        Some(Arc::new(Self {
            client,
            multiplexing: self.multiplexing.clone(),
            server: self.server.clone(),
            credentials: self.credentials.clone(),
            authorization: Mutex::new(None),
        }))
    }
}

/// An error and what is behind it: the outermost one says only that something failed.
fn causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text += &format!(": {error}");
        cause = error.source();
    }
    text
}
