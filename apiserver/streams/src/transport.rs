//! Connections: a single HTTP request on one, and how a pair of upgraded ones ends.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader, ReadHalf, WriteHalf,
};
use tokio::sync::Mutex;
use tokio::time::timeout;

/// After this time a session is cut, since its peers may have vanished without a word.
pub const LONGEST_SESSION: Duration = Duration::from_secs(24 * 3600);

/// How many bytes are read at a time.
const BUFFER: usize = 32 << 10;

/// How long a client may take to read the rest and close. A socket that is closed earlier answers the client's next ping
/// with a reset, which discards output that is still on its way.
const CLIENT_LINGER: Duration = Duration::from_secs(60);

/// How long a backend may go on after the client has closed.
const BACKEND_LINGER: Duration = Duration::from_secs(5);

/// The body of a request or a response.
pub type Body = UnsyncBoxBody<Bytes, io::Error>;

/// A connection, with or without TLS.
pub trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

/// Sends one HTTP/1.1 request. The connection is closed with the response, unless it is upgraded.
pub async fn exchange(
    socket: Box<dyn Socket>,
    request: Request<Body>,
) -> Result<Response<Incoming>, hyper::Error> {
    let handshake = http1::Builder::new()
        .title_case_headers(true)
        .max_buf_size(2 * BUFFER)
        .handshake(TokioIo::new(socket));
    let (mut sender, connection) = handshake.await?;
    tokio::spawn(connection.with_upgrades());
    sender.send_request(request).await
}

/// The reading half of a connection.
pub(crate) type Source = BufReader<ReadHalf<Box<dyn Socket>>>;

/// The writing half of a connection. After a failure it discards what it is given: the peer's last bytes may still be
/// unread, and the reading half finds the end behind them.
pub(crate) struct Sink(Mutex<Option<WriteHalf<Box<dyn Socket>>>>);

pub(crate) fn split(socket: Box<dyn Socket>) -> (Source, Sink) {
    let (read, write) = tokio::io::split(socket);
    (BufReader::with_capacity(BUFFER, read), Sink(Mutex::new(Some(write))))
}

impl Sink {
    /// Writes bytes, with nobody else's in between.
    pub(crate) async fn send(&self, bytes: &[u8]) {
        let mut open = self.0.lock().await;
        if let Some(half) = open.as_mut()
            && (half.write_all(bytes).await.is_err() || half.flush().await.is_err())
        {
            *open = None;
        }
    }

    /// Whether it still writes.
    pub(crate) async fn is_open(&self) -> bool {
        self.0.lock().await.is_some()
    }

    /// Tells the peer that nothing more comes.
    pub(crate) async fn close(&self) {
        if let Some(mut half) = self.0.lock().await.take() {
            drop(half.shutdown().await);
        }
    }
}

/// The next bytes of a payload of which `remaining` are still to come. Empty only if none are.
pub(crate) async fn read_part(source: &mut Source, remaining: &mut u64) -> io::Result<Vec<u8>> {
    if *remaining == 0 {
        return Ok(Vec::new());
    }
    let buffered = source.fill_buf().await?;
    let length = buffered.len().min(usize::try_from(*remaining).unwrap_or(usize::MAX));
    if length == 0 {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    let part = buffered[..length].to_vec();
    source.consume(length);
    *remaining -= length as u64;
    Ok(part)
}

/// Runs both directions of a session until one ends, and then the other for a bounded time.
pub(crate) async fn run_both(
    from_client: impl Future<Output = ()>,
    from_backend: impl Future<Output = ()>,
) {
    tokio::pin!(from_client, from_backend);
    tokio::select! {
        () = &mut from_client => drop(timeout(BACKEND_LINGER, from_backend).await),
        () = &mut from_backend => drop(timeout(CLIENT_LINGER, from_client).await),
    }
}

/// The error for a peer that breaks its protocol.
pub(crate) fn malformed(what: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}
