//! One request on a connection of its own, for servers that come and go: kubelets and pods.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use axum::body::Body;
use http::header::HOST;
use http::{HeaderValue, Request, Response};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use kstore_streams::{Socket, exchange};
use rustls::ClientConfig;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

use super::connect::{CONNECT, Connector, dial_failure};
use super::root_cause;

/// A server whose name is resolved once, so that the addresses that are checked are those that are dialled.
#[derive(Debug)]
pub(crate) struct Endpoint {
    host: String,
    /// Host and port.
    pub(crate) authority: String,
    pub(crate) addresses: Vec<SocketAddr>,
    /// `None` for plain HTTP.
    tls: Option<Arc<ClientConfig>>,
}

impl Endpoint {
    pub(crate) async fn resolve(
        host: &str,
        port: u16,
        tls: Option<&Arc<ClientConfig>>,
    ) -> Result<Self, String> {
        let found = lookup_host((host, port)).await;
        let addresses = found.map_err(|why| format!("dial tcp: lookup {host}: {why}"))?.collect();
        let authority =
            if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
        Ok(Self { host: host.to_owned(), authority, addresses, tls: tls.cloned() })
    }

    /// Sends a request whose URI is a path with a query. Only connecting has a time limit.
    pub(crate) async fn send(
        &self,
        mut request: Request<Body>,
    ) -> Result<Response<Incoming>, String> {
        let host = HeaderValue::try_from(&self.authority).map_err(|why| why.to_string())?;
        request.headers_mut().entry(HOST).or_insert(host);
        let socket = timeout(CONNECT, self.open()).await;
        let socket = socket.map_err(|_| format!("dial tcp {}: i/o timeout", self.authority))??;
        let request = request.map(|body| body.map_err(io::Error::other).boxed_unsync());
        exchange(socket, request).await.map_err(|error| root_cause(&error))
    }

    async fn open(&self) -> Result<Box<dyn Socket>, String> {
        let socket = TcpStream::connect(self.addresses.as_slice()).await;
        let socket = socket.map_err(|why| dial_failure(&self.authority, &why))?;
        drop(socket.set_nodelay(true));
        let Some(tls) = &self.tls else { return Ok(Box::new(socket)) };
        Ok(Box::new(Connector::new(Arc::clone(tls), &self.host)?.secure(socket).await?))
    }
}
