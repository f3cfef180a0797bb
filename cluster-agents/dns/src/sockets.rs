//! The UDP and TCP sockets of the server.
//!
//! hickory-server reads requests and writes responses, but its socket loops are not used: they bound neither connections
//! nor tasks, and this process's file descriptors are the kubelet's too.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use hickory_server::net::xfer::Protocol;
use kstore_kubernetes_types::cidr::Cidr;
use kstore_network::cluster::{NodeInfo, node_dns};
use kstore_network::connections;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::warn;

use crate::resolver::Resolver;

/// The longest datagram that is read, and the longest query by TCP.
pub(crate) const DATAGRAM_MOST: usize = 4096;

/// TCP connections to one address; then the oldest is closed.
const CONNECTIONS_MOST: usize = 128;

/// How long a TCP client may take to send a query, or to take a response.
const TCP_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause before an address is tried again that could not be bound.
const BIND_PAUSE: Duration = Duration::from_secs(5);

#[derive(Clone)]
struct Server {
    resolver: Arc<Resolver>,
    clients: Arc<[Cidr]>,
}

/// Serves on the node's internal addresses until the tasks are dropped.
pub(crate) fn listen(
    resolver: &Arc<Resolver>,
    node: &NodeInfo,
    allow_from: &[Cidr],
) -> JoinSet<()> {
    let server = Server {
        resolver: Arc::clone(resolver),
        clients: [allow_from, &node.pod_cidrs].concat().into(),
    };
    node.internal_ips.iter().map(|ip| server.clone().serve((*ip, node_dns::PORT).into())).collect()
}

impl Server {
    /// A failure to bind is not fatal: after a restart the Node may still list the machine's previous address.
    async fn serve(self, address: SocketAddr) {
        let (udp, tcp) = loop {
            match tokio::try_join!(UdpSocket::bind(address), TcpListener::bind(address)) {
                Ok(sockets) => break sockets,
                Err(error) => {
                    warn!(%address, %error, "the DNS server cannot listen; will try again")
                }
            }
            sleep(BIND_PAUSE).await;
        };
        let connections = connections::serve(tcp, CONNECTIONS_MOST, |stream, client| {
            let serving = self.clone().serve_connection(stream, client);
            Box::pin(async { drop(serving.await) })
        });
        tokio::join!(self.serve_datagrams(&udp), connections);
    }

    async fn serve_datagrams(&self, socket: &UdpSocket) {
        let mut buffer = vec![0; DATAGRAM_MOST];
        // Only forwarded queries stay in here, and the forwarder bounds those.
        let mut pending = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                Some(()) = pending.next() => {}
                received = socket.recv_from(&mut buffer) => if let Ok((length, client)) = received {
                    pending.push(self.answer_datagram(socket, buffer[..length].to_vec(), client));
                },
            }
        }
    }

    async fn answer_datagram(&self, socket: &UdpSocket, query: Vec<u8>, client: SocketAddr) {
        if self.admits(client)
            && let Some(response) = self.resolver.respond(query, client, Protocol::Udp).await
        {
            // If the socket's buffer is full the client asks again.
            drop(socket.try_send_to(&response, client));
        }
    }

    async fn serve_connection(self, mut stream: TcpStream, client: SocketAddr) -> io::Result<()> {
        if !self.admits(client) {
            return Ok(());
        }
        stream.set_nodelay(true)?;
        loop {
            let query = timeout(TCP_TIMEOUT, read_frame(&mut stream, DATAGRAM_MOST)).await??;
            let Some(response) = self.resolver.respond(query, client, Protocol::Tcp).await else {
                return Ok(());
            };
            timeout(TCP_TIMEOUT, write_frame(&mut stream, &response)).await??;
        }
    }

    fn admits(&self, client: SocketAddr) -> bool {
        self.clients.iter().any(|range| range.contains(Cidr::host(client.ip())))
            || is_this_machine(client).unwrap_or(false)
    }
}

/// An address is the machine's own if the kernel would send from it to reach it. Nothing is sent, and nothing blocks.
fn is_this_machine(client: SocketAddr) -> io::Result<bool> {
    let socket = std::net::UdpSocket::bind(any_address_like(client))?;
    socket.connect(client)?;
    Ok(socket.local_addr()?.ip() == client.ip())
}

pub(crate) fn any_address_like(other: SocketAddr) -> SocketAddr {
    if other.is_ipv4() {
        (Ipv4Addr::UNSPECIFIED, 0).into()
    } else {
        (Ipv6Addr::UNSPECIFIED, 0).into()
    }
}

/// Reads a message behind its length, which may be `most`.
pub(crate) async fn read_frame(stream: &mut TcpStream, most: usize) -> io::Result<Vec<u8>> {
    let length = usize::from(stream.read_u16().await?);
    if length > most {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut message = vec![0; length];
    stream.read_exact(&mut message).await?;
    Ok(message)
}

pub(crate) async fn write_frame(stream: &mut TcpStream, message: &[u8]) -> io::Result<()> {
    let length = u16::try_from(message.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes(), message].concat()).await
}
