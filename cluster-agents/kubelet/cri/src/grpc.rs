//! gRPC over a unix socket, as container runtimes and CSI drivers speak it.
//!
//! Messages cross [`Transport`] encoded, so that gRPC's generic code is compiled once, in `kstore-proto`.

use std::fmt;
use std::future::ready;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt as _, StreamExt as _, TryFutureExt as _, TryStreamExt as _};
use hyper_util::rt::TokioIo;
use kstore_proto::codec::{decode, encode};
use kstore_proto::failure::{is_interrupted, never_sent};
use kstore_proto::wire::Wire;
use prost::Message;
use tokio::net::UnixStream;
use tonic::transport::Endpoint;
use tonic::{Code, Status};

/// The largest response that is accepted, as in upstream's kubelet.
const MAX_RESPONSE_BYTES: usize = 16 << 20;

/// A failed call. It prints as in Go, because events and statuses of pods quote it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// `Unavailable` if the connection could not be made, or broke.
    pub code: Code,
    /// The server's description.
    pub message: String,
}

impl Error {
    /// An error with a code and a description.
    pub fn new(code: Code, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    /// Whether the server does not know the object of the call.
    #[must_use]
    pub fn is_not_found(&self) -> bool {
        self.code == Code::NotFound
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "rpc error: code = {:?} desc = {}", self.code, self.message)
    }
}

impl std::error::Error for Error {}

impl From<Status> for Error {
    fn from(status: Status) -> Self {
        let is_broken = never_sent(&status) || is_interrupted(&status);
        Self::new(if is_broken { Code::Unavailable } else { status.code() }, status.message())
    }
}

/// Carries encoded messages to a server. A path is `/package.Service/Method`.
pub trait Transport: Send + Sync {
    /// Calls a method that has one response. Dropping the future cancels the call.
    fn unary(&self, path: &'static str, request: Bytes)
    -> BoxFuture<'static, Result<Bytes, Error>>;

    /// Calls a method that responds with a stream.
    fn listen(&self, path: &'static str, _: Bytes) -> BoxStream<'static, Result<Bytes, Error>> {
        stream::iter([Err(Error::new(Code::Unimplemented, path))]).boxed()
    }
}

impl Transport for Wire {
    fn unary(
        &self,
        path: &'static str,
        request: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, Error>> {
        Self::unary(self, path, request).err_into().boxed()
    }

    fn listen(
        &self,
        path: &'static str,
        request: Bytes,
    ) -> BoxStream<'static, Result<Bytes, Error>> {
        self.stream(path, stream::iter([request]).boxed()).try_flatten_stream().err_into().boxed()
    }
}

/// A handle to one server; clones share the connection.
#[derive(Clone)]
pub struct Connection(Arc<dyn Transport>);

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection").finish_non_exhaustive()
    }
}

impl Connection {
    /// Connects at the first call, and again at the first call after the connection broke. No call is repeated.
    #[must_use]
    pub fn unix(socket: &Path) -> Self {
        let socket = socket.to_owned();
        let connector = tower::service_fn(move |_| dial(socket.as_path().into()).boxed());
        let channel =
            Endpoint::from_static("http://localhost").connect_with_connector_lazy(connector);
        Self::over(Arc::new(Wire::new(channel).taking_at_most(MAX_RESPONSE_BYTES)))
    }

    /// A plain connection to a container's `host:port`, for probes. It takes small responses only.
    pub fn tcp(address: &str) -> Result<Self, String> {
        let endpoint = Endpoint::from_shared(format!("http://{address}"));
        let channel = endpoint.map_err(|error| error.to_string())?.connect_lazy();
        Ok(Self::over(Arc::new(Wire::new(channel).taking_at_most(4 << 10))))
    }

    /// A connection to whatever answers.
    #[must_use]
    pub fn over(transport: Arc<dyn Transport>) -> Self {
        Self(transport)
    }

    /// Calls a method, and cancels the call with `DeadlineExceeded` after `timeout`.
    pub async fn call<A: Message + Default>(
        &self,
        path: &'static str,
        request: &impl Message,
        timeout: Duration,
    ) -> Result<A, Error> {
        Ok(decode(self.call_encoded(path, encode(request), timeout).await?)?)
    }

    fn call_encoded(
        &self,
        path: &'static str,
        request: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, Error>> {
        let late = |_| Err(Error::new(Code::DeadlineExceeded, "context deadline exceeded"));
        tokio::time::timeout(timeout, self.0.unary(path, request)).unwrap_or_else(late).boxed()
    }

    /// Calls a method that takes nothing and responds with a stream.
    pub(crate) fn listen<A: Message + Default + 'static>(
        &self,
        path: &'static str,
    ) -> BoxStream<'static, Result<A, Error>> {
        let responses = self.0.listen(path, Bytes::new());
        responses.and_then(|response| ready(decode(response).map_err(Error::from))).boxed()
    }
}

async fn dial(socket: Box<Path>) -> Result<TokioIo<UnixStream>, String> {
    let stream = UnixStream::connect(&socket).await;
    stream.map(TokioIo::new).map_err(|error| format!("dial unix {}: {error}", socket.display()))
}
