//! Connections: the API's port with TLS, and the health port without.
//!
//! Invariant: clients without a certificate, such as pods, cannot take the API server's connections.

use std::convert::Infallible;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use http::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use kstore_pki::Certificate;
use kstore_streams::Socket;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use crate::pool::Pool;
use crate::reply::Refusal;
use crate::{Server, ServerOptions, routes};

/// How many connections there may be with a verified client certificate, and how many others.
const CERTIFIED: usize = 2048;
const STRANGERS: usize = 256;

const HANDSHAKE: Duration = Duration::from_secs(10);

/// How long a connection may wait for the headers of a request. Clients keep idle ones for 90 seconds.
const IDLE: Duration = Duration::from_secs(100);

/// Bounds the head of a request, and what is buffered of a response.
const BUFFER: usize = 128 << 10;

/// How long to wait after accepting failed.
const PAUSE: Duration = Duration::from_millis(100);

/// At which port a connection has arrived.
enum Port {
    /// With the client's verified certificate, if it has one.
    Api(Option<Box<Certificate>>),
    Health,
}

pub(crate) async fn run(
    options: &ServerOptions,
    tls: TlsAcceptor,
    server: Arc<Server>,
) -> Result<(), String> {
    let api = bind(options.address, options.port).await?;
    let health = async {
        if options.healthz_port != 0 {
            match bind(options.healthz_bind_address, options.healthz_port).await {
                Ok(listener) => accept(listener, None, &server).await,
                Err(why) => tracing::warn!(why, "the kubelet has no health port"),
            }
        }
    };
    tokio::join!(accept(api, Some(tls), &server), health);
    Ok(())
}

/// As in Go, `0.0.0.0` means both families where the machine has them.
async fn bind(address: IpAddr, port: u16) -> Result<TcpListener, String> {
    if address.is_unspecified()
        && let Ok(listener) = TcpListener::bind((Ipv6Addr::UNSPECIFIED, port)).await
        && rustix::net::sockopt::ipv6_v6only(&listener) == Ok(false)
    {
        return Ok(listener);
    }
    let address = SocketAddr::new(address, port);
    TcpListener::bind(address).await.map_err(|why| format!("listen on {address}: {why}"))
}

async fn accept(listener: TcpListener, tls: Option<TlsAcceptor>, server: &Arc<Server>) {
    let (mut strangers, mut certified) = (Pool::new(STRANGERS), Pool::new(CERTIFIED));
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((socket, peer)) => {
                    strangers.spawn(peer.ip(), stranger(socket, tls.clone(), Arc::clone(server)));
                }
                Err(_) => sleep(PAUSE).await,
            },
            Some(outcome) = strangers.next() => {
                if let Some((peer, socket, port)) = outcome {
                    let server = Arc::clone(server);
                    certified.spawn(peer, async move { serve(socket, &port, &server).await });
                }
            }
            Some(()) = certified.next() => {}
        }
    }
}

/// Serves a new connection, or hands it back if its client shows a certificate.
async fn stranger(
    socket: TcpStream,
    tls: Option<TlsAcceptor>,
    server: Arc<Server>,
) -> Option<(IpAddr, Box<dyn Socket>, Port)> {
    let peer = socket.peer_addr().ok()?.ip();
    drop(socket.set_nodelay(true));
    rustix::net::sockopt::set_socket_keepalive(&socket, true).ok();
    let Some(tls) = tls else {
        serve(Box::new(socket), &Port::Health, &server).await;
        return None;
    };
    let stream = Box::new(timeout(HANDSHAKE, tls.accept(socket)).await.ok()?.ok()?);
    let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
    let Some(certificate) = chain.first().and_then(|leaf| Certificate::parse(leaf)) else {
        serve(stream, &Port::Api(None), &server).await;
        return None;
    };
    Some((peer, stream, Port::Api(Some(Box::new(certificate)))))
}

async fn serve(socket: Box<dyn Socket>, port: &Port, server: &Server) {
    let service = service_fn(|request: Request<Incoming>| async move {
        let (request, _) = request.into_parts();
        let reply = match port {
            Port::Api(certificate) => {
                routes::answer(server, certificate.as_deref(), &request).await
            }
            Port::Health if request.uri.path() == "/healthz" => routes::health(server),
            Port::Health => Err(Refusal::no_such_path()),
        };
        Ok::<_, Infallible>(reply.unwrap_or_else(Refusal::into_response))
    });
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(IDLE).max_buf_size(BUFFER);
    drop(http.serve_connection(TokioIo::new(socket), service).with_upgrades().await);
}
