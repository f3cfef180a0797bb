//! From a client's upgrade request, by way of the backend's answer, to a running session.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use http::request::Parts;
use http::{HeaderMap, Method, Response, StatusCode};
use hyper::body::Incoming;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tokio::time::timeout;

use crate::handshake::{self, STREAM_PROTOCOL};
use crate::remote_command::{self, Stdio};
use crate::transport::{LONGEST_SESSION, Socket};
use crate::tunnel::{self, Framing};
use crate::websocket::{self, BINARY, TEXT};

/// What happens between the two connections.
#[derive(Debug, Clone, Copy)]
enum Mode {
    Copy,
    RemoteCommand(Stdio),
    PortForward,
}

impl Mode {
    /// The client's WebSocket subprotocol and the backend's protocol on SPDY, if this mode converts between them.
    fn protocols(self) -> Option<(&'static str, &'static str)> {
        match self {
            Self::Copy => None,
            Self::RemoteCommand(_) => Some(("v5.channel.k8s.io", "v4.channel.k8s.io")),
            Self::PortForward => Some(("SPDY/3.1+portforward.k8s.io", "portforward.k8s.io")),
        }
    }
}

/// A client's request to upgrade its connection, on its way to a backend.
#[derive(Debug)]
pub struct Bridge<'a> {
    request: &'a Parts,
    client: OnUpgrade,
    mode: Mode,
}

impl<'a> Bridge<'a> {
    /// A bridge that copies bytes; `None` if the request is no upgrade.
    #[must_use]
    pub fn of(request: &'a Parts) -> Option<Self> {
        let client = request.extensions.get::<OnUpgrade>()?.clone();
        handshake::is_upgrade(&request.headers).then_some(Self {
            request,
            client,
            mode: Mode::Copy,
        })
    }

    /// For exec and attach: translates if the client offers `v5.channel.k8s.io`.
    #[must_use]
    pub fn for_remote_command(self, stdio: Stdio) -> Self {
        self.if_offered(Mode::RemoteCommand(stdio))
    }

    /// For port-forward: unwraps if the client offers SPDY inside a WebSocket.
    #[must_use]
    pub fn for_port_forward(self) -> Self {
        self.if_offered(Mode::PortForward)
    }

    fn if_offered(self, mode: Mode) -> Self {
        let headers = &self.request.headers;
        let is_offered = |(wanted, _)| handshake::subprotocols(headers).any(|name| name == wanted);
        if handshake::is_websocket(headers) && mode.protocols().is_some_and(is_offered) {
            return Self { mode, ..self };
        }
        self
    }

    /// The method and the upgrade headers of the request to the backend.
    #[must_use]
    pub fn backend_request(&self) -> (Method, HeaderMap) {
        match self.mode.protocols() {
            Some((_, on_spdy)) => (Method::POST, handshake::request_spdy(on_spdy)),
            None => {
                (self.request.method.clone(), handshake::upgrade_headers(&self.request.headers))
            }
        }
    }

    /// Joins the connections, unless the backend has not switched to what was asked for.
    pub fn join(self, response: Response<Incoming>) -> Result<Switched, String> {
        let Self { request, client, mode } = self;
        if response.status() != StatusCode::SWITCHING_PROTOCOLS {
            let code = response.status().as_u16();
            return Err(format!("invalid upgrade response: status code {code}"));
        }
        let headers = match (mode.protocols(), response.headers().get(STREAM_PROTOCOL)) {
            (None, _) => handshake::upgrade_headers(response.headers()),
            (Some((subprotocol, on_spdy)), Some(chosen)) if chosen == on_spdy => {
                handshake::accept_websocket(&request.headers, Some(subprotocol))
            }
            (Some((_, on_spdy)), _) => return Err(format!("the backend does not speak {on_spdy}")),
        };
        let backend = hyper::upgrade::on(response);
        let session = Box::pin(async move {
            let (Some(client), Some(backend)) = (socket(client).await, socket(backend).await)
            else {
                return;
            };
            match mode {
                Mode::Copy => tunnel::copy(client, backend).await,
                Mode::RemoteCommand(stdio) => {
                    remote_command::translate(client, backend, stdio).await
                }
                Mode::PortForward => tunnel::unwrap_websocket(client, backend).await,
            }
        });
        Ok(Switched { headers, session })
    }
}

/// Sends chunks, such as those of a log, to a WebSocket client; `None` if it offers only unknown subprotocols.
#[must_use]
pub fn stream_over_websocket(
    request: &Parts,
    chunks: BoxStream<'static, Bytes>,
) -> Option<Switched> {
    const BASE64: &str = "base64.binary.k8s.io";
    let client = Bridge::of(request)?.client;
    let mut offered = handshake::subprotocols(&request.headers).peekable();
    let chosen = match offered.peek() {
        Some(_) => Some(offered.find(|name| ["binary.k8s.io", BASE64].contains(name))?),
        None => None,
    };
    let framing: Framing = match chosen {
        Some(BASE64) => |bytes| websocket::frame(TEXT, STANDARD.encode(bytes).as_bytes()),
        _ => |bytes| websocket::frame(BINARY, bytes),
    };
    let session = Box::pin(async move {
        if let Some(client) = socket(client).await {
            tunnel::send_messages(client, chunks, framing).await;
        }
    });
    Some(Switched { headers: handshake::accept_websocket(&request.headers, chosen), session })
}

async fn socket(upgrade: OnUpgrade) -> Option<Box<dyn Socket>> {
    Some(Box::new(TokioIo::new(upgrade.await.ok()?)))
}

/// An accepted upgrade.
pub struct Switched {
    headers: HeaderMap,
    session: BoxFuture<'static, ()>,
}

impl Switched {
    /// Starts the session, which owns `permit` until it ends, and returns the response for the client.
    pub fn start<B: Default>(self, permit: impl Send + 'static) -> Response<B> {
        tokio::spawn(async move {
            timeout(LONGEST_SESSION, self.session).await.ok();
            drop(permit);
        });
        let mut response = Response::default();
        *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
        *response.headers_mut() = self.headers;
        response
    }
}

impl std::fmt::Debug for Switched {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Switched").field("headers", &self.headers).finish_non_exhaustive()
    }
}
