//! A client of any server of the Kubernetes API.
//!
//! ```text
//!   kubeconfig ──► Config ──► Client ──► Transport ──► a server, over TLS
//!                                            └───────► a function, in tests
//! ```
//!
//! It sends requests and reads answers; callers build the paths. Everything that is generic in the
//! HTTP library gets its types here, once, so that whoever uses this crate compiles none of it.
//!
//! Deliberately missing: programs that make credentials (`exec`), proxies, upgraded connections.

mod config;
mod remote;
mod tls;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use futures_util::{AsyncBufReadExt as _, StreamExt as _, TryStreamExt as _};
use http::Request;
use kstore_kubernetes_types::meta::Status;
use kstore_kubernetes_types::{Field, json};
use tokio::time::timeout;

pub use config::{Config, Credentials};
pub use tls::{TrustAnyone, config as tls_config};

/// How long an answer may take. Servers end what takes longer than a minute.
const ANSWER_MOST: Duration = Duration::from_secs(70);

/// How long a watch may be silent. Servers send a bookmark each minute, and end a watch in time.
const SILENCE_MOST: Duration = Duration::from_secs(300);

/// How many requests may share a connection of HTTP/2: servers allow a hundred at least.
pub const MULTIPLEXED_MOST: usize = 90;

/// The body of an answer, as it comes in.
pub type Body = BoxStream<'static, io::Result<Bytes>>;

/// What a server says to a request.
pub struct Answer {
    /// The status code.
    pub code: u16,
    /// What follows it.
    pub body: Body,
}

impl std::fmt::Debug for Answer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Answer").field("code", &self.code).finish_non_exhaustive()
    }
}

/// Whoever answers requests. Their URIs are paths with queries.
pub trait Transport: Send + Sync {
    /// Sends a request; ready when the head of the answer is there.
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>>;

    /// A transport to the same server whose requests share one new connection; `None` if it has no connections.
    fn multiplexed(&self) -> Option<Arc<dyn Transport>> {
        None
    }
}

/// Why there is no answer to work with.
#[derive(Debug)]
pub enum Error {
    /// The server refused.
    Refused(Box<Status>),
    /// The server could not be reached, or did not finish, or what it said cannot be read.
    Broken(String),
}

impl std::fmt::Display for Error {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Refused(status) => write!(f, "{} ({})", status.message, status.code),
            Self::Broken(why) => f.write_str(why),
        }
    }
}

impl std::error::Error for Error {}

impl Error {
    /// The status code of a refusal.
    #[must_use]
    pub fn code(&self) -> Option<i32> {
        match self {
            Self::Refused(status) => Some(status.code),
            Self::Broken(_) => None,
        }
    }
}

impl From<json::Mismatch> for Error {
    fn from(why: json::Mismatch) -> Self {
        Self::Broken(format!("read an answer: {why}"))
    }
}

/// The part of a control plane that sends a request. Transports find it among the request's extensions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Actor {
    /// The upstream program whose work it does, such as `kube-scheduler`. Servers record it as the manager of fields.
    pub program: &'static str,
    /// The service account in `kube-system` that upstream has for this work, if any.
    pub account: Option<&'static str>,
}

/// A handle to a server; clones share its connections.
#[derive(Clone)]
pub struct Client {
    transport: Arc<dyn Transport>,
    actor: Option<Actor>,
}

impl std::fmt::Debug for Client {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Client").finish_non_exhaustive()
    }
}

impl Client {
    /// A client of the server that a configuration names. Nothing is asked yet.
    ///
    /// # Errors
    /// When the address, a certificate or a key is none.
    pub fn new(config: &Config) -> Result<Self, String> {
        Ok(Self::over(Arc::new(remote::Remote::new(config)?)))
    }

    /// A client of whoever answers.
    #[must_use]
    pub fn over(transport: Arc<dyn Transport>) -> Self {
        Self { transport, actor: None }
    }

    /// The same server and connections, for requests of one actor.
    #[must_use]
    pub fn acting_as(&self, actor: Actor) -> Self {
        Self { transport: Arc::clone(&self.transport), actor: Some(actor) }
    }

    /// What carries its requests.
    #[must_use]
    pub fn transport(&self) -> &Arc<dyn Transport> {
        &self.transport
    }

    /// A client of the same server whose requests share one new connection, if the server speaks HTTP/2. It is for
    /// [`MULTIPLEXED_MOST`] requests at a time; further ones may have to wait.
    pub async fn multiplexed(&self) -> Self {
        let Some(client) = self.transport.multiplexed().map(Self::over) else {
            return self.clone();
        };
        // Until a connection is known to be HTTP/2, each request opens its own. A failure shows again with the next one.
        if let Ok(first) = Request::get("/version").body(Vec::new()) {
            drop(client.text(first).await);
        }
        client
    }

    /// Sends a request; refusals are answers, too.
    ///
    /// # Errors
    /// When the server cannot be reached.
    pub async fn send(&self, mut request: Request<Vec<u8>>) -> Result<Answer, Error> {
        let mut agent = concat!("kstore/", env!("CARGO_PKG_VERSION")).to_owned();
        if let Some(actor) = self.actor {
            agent = format!("{}/v1.36 {agent}", actor.program);
            request.extensions_mut().insert(actor);
        }
        let agent = agent.parse().expect("the names of programs are plain words");
        request.headers_mut().insert(http::header::USER_AGENT, agent);
        let answer = self.transport.send(request.map(Bytes::from));
        timeout(ANSWER_MOST, answer).await.unwrap_or_else(|_| Err(late()))
    }

    /// The whole body of an answer.
    ///
    /// # Errors
    /// When the server refuses or cannot be reached.
    pub async fn text(&self, request: Request<Vec<u8>>) -> Result<String, Error> {
        let answer = accepted(self.send(request).await?).await?;
        whole(answer.body).await
    }

    /// The object that is answered.
    ///
    /// # Errors
    /// When the server refuses, cannot be reached, or answers something else.
    pub async fn object<T: Field + Default>(&self, request: Request<Vec<u8>>) -> Result<T, Error> {
        Ok(json::parse(&self.text(request).await?)?)
    }

    /// The lines of an answer, as they come in: a watch. A silence that is too long ends it.
    ///
    /// # Errors
    /// When the server refuses or cannot be reached.
    pub async fn lines(&self, request: Request<Vec<u8>>) -> Result<Lines, Error> {
        let answer = accepted(self.send(request).await?).await?;
        Ok(Lines(answer.body.into_async_read().lines().boxed()))
    }
}

/// The lines of a watch.
pub struct Lines(BoxStream<'static, io::Result<String>>);

impl std::fmt::Debug for Lines {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Lines").finish_non_exhaustive()
    }
}

impl Lines {
    /// The next line; `None` at the end.
    ///
    /// # Errors
    /// When the connection broke, or has been silent for too long.
    pub async fn next(&mut self) -> Result<Option<String>, Error> {
        match timeout(SILENCE_MOST, self.0.try_next()).await {
            Ok(line) => line.map_err(|error| Error::Broken(error.to_string())),
            Err(_) => Err(late()),
        }
    }
}

fn late() -> Error {
    Error::Broken("the server has been silent for too long".to_owned())
}

async fn accepted(answer: Answer) -> Result<Answer, Error> {
    if answer.code < 400 {
        return Ok(answer);
    }
    let text = whole(answer.body).await?;
    // Whoever stands between may answer in a form of his own.
    let mut status: Status = json::parse(&text).unwrap_or_default();
    status.code = i32::from(answer.code);
    if status.message.is_empty() {
        status.message = text;
    }
    Err(Error::Refused(Box::new(status)))
}

async fn whole(mut body: Body) -> Result<String, Error> {
    let mut bytes = Vec::new();
    let read = async {
        while let Some(chunk) = body.try_next().await? {
            bytes.extend_from_slice(&chunk);
        }
        io::Result::Ok(())
    };
    match timeout(ANSWER_MOST, read).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => return Err(Error::Broken(error.to_string())),
        Err(_) => return Err(late()),
    }
    String::from_utf8(bytes).map_err(|_| Error::Broken("the answer is no text".to_owned()))
}
