//! TLS connections to any address, checked against one server name.

use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::future::BoxFuture;
use http::Uri;
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use rustls::{CertificateError, ClientConfig};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// How long connecting and the handshake may take. The pool goes on connecting after a request has given up.
pub(super) const CONNECT: Duration = Duration::from_secs(30);

/// Opens the connections of a client.
#[derive(Debug, Clone)]
pub(super) struct Connector {
    tls: Arc<ClientConfig>,
    name: ServerName<'static>,
}

impl Connector {
    pub(super) fn new(tls: Arc<ClientConfig>, name: &str) -> Result<Self, String> {
        let name = ServerName::try_from(name.to_owned()).map_err(|why| format!("{name}: {why}"))?;
        Ok(Self { tls, name })
    }

    async fn open(self, address: &str) -> Result<Stream, String> {
        let socket =
            TcpStream::connect(address).await.map_err(|why| dial_failure(address, &why))?;
        drop(socket.set_nodelay(true));
        self.secure(socket).await
    }

    pub(super) async fn secure(self, socket: TcpStream) -> Result<Stream, String> {
        let stream = TlsConnector::from(self.tls).connect(self.name, socket).await;
        stream.map(Stream).map_err(|error| handshake_failure(&error))
    }
}

pub(super) fn dial_failure(address: &str, error: &io::Error) -> String {
    match error.kind() {
        ErrorKind::ConnectionRefused => format!("dial tcp {address}: connect: connection refused"),
        _ => format!("dial tcp {address}: {error}"),
    }
}

fn handshake_failure(error: &io::Error) -> String {
    const REFUSED: &str = "tls: failed to verify certificate: x509";
    match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        )) => format!("{REFUSED}: certificate signed by unknown authority"),
        Some(rustls::Error::InvalidCertificate(why)) => format!("{REFUSED}: {why}"),
        _ => format!("tls: {error}"),
    }
}

impl tower::Service<Uri> for Connector {
    type Response = TokioIo<Stream>;
    type Error = String;
    type Future = BoxFuture<'static, Result<TokioIo<Stream>, String>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), String>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let connector = self.clone();
        let address =
            format!("{}:{}", uri.host().unwrap_or_default(), uri.port_u16().unwrap_or(443));
        Box::pin(async move {
            let opened = timeout(CONNECT, connector.open(&address)).await;
            opened.map_err(|_| format!("dial tcp {address}: i/o timeout"))?.map(TokioIo::new)
        })
    }
}

/// A connection as the pool wants it.
#[derive(Debug)]
pub(super) struct Stream(TlsStream<TcpStream>);

impl Connection for Stream {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buffer).map(|read| match read {
            // Python's servers, among others, end a body by closing the socket without TLS's own notice.
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(()),
            read => read,
        })
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}
