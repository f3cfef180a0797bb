//! Connections: the API's port with TLS, and the health port without.
//!
//! Invariant: one address, such as a pod's, cannot take all connections.

use std::collections::BTreeMap;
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
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use crate::reply::Refusal;
use crate::{Server, ServerOptions, routes};

/// With so many connections open, the next waits to be accepted.
const CONNECTIONS: usize = 1024;

/// With so many from one address, the next from there is closed.
const CONNECTIONS_PER_ADDRESS: usize = 256;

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
    let (mut tasks, mut peers) = (JoinSet::new(), BTreeMap::new());
    loop {
        tokio::select! {
            accepted = listener.accept(), if tasks.len() < CONNECTIONS => {
                let Ok((socket, peer)) = accepted else {
                    sleep(PAUSE).await;
                    continue;
                };
                if peers.values().filter(|ip| **ip == peer.ip()).count() < CONNECTIONS_PER_ADDRESS {
                    let task = tasks.spawn(connection(socket, tls.clone(), Arc::clone(server)));
                    peers.insert(task.id(), peer.ip());
                }
            }
            Some(ended) = tasks.join_next_with_id() => {
                peers.remove(&ended.map_or_else(|panic| panic.id(), |(id, ())| id));
            }
        }
    }
}

async fn connection(socket: TcpStream, tls: Option<TlsAcceptor>, server: Arc<Server>) {
    drop(socket.set_nodelay(true));
    rustix::net::sockopt::set_socket_keepalive(&socket, true).ok();
    let Some(tls) = tls else { return serve(Box::new(socket), &Port::Health, &server).await };
    let Ok(Ok(stream)) = timeout(HANDSHAKE, tls.accept(socket)).await else { return };
    let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
    let certificate = chain.first().and_then(|leaf| Certificate::parse(leaf)).map(Box::new);
    serve(Box::new(stream), &Port::Api(certificate), &server).await;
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
