//! Asks the host's name servers about names outside the cluster.
//!
//! Each query has a socket of its own and a random id, and an answer counts only if it repeats the id and the question.
//! So a pod cannot easily poison the cache that it shares with the others.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hickory_proto::op::{Message, MessageType};
use kstore_host::Random as _;
use kstore_host::os::OsRandom;
use tokio::net::{TcpStream, UdpSocket};
use tokio::time::{Instant, timeout};
use tracing::debug;

use crate::cache::{Cache, is_conclusive};
use crate::sockets::{DATAGRAM_MOST, any_address_like, read_frame, write_frame};

/// Queries that may wait for an answer. A client may have as many as there are free places; further ones fail at once.
const PENDING_MOST: usize = 256;

/// Places beyond those, for clients that have fewer than [`MODEST`] queries waiting.
const RESERVE: usize = 256;
const MODEST: usize = 4;

/// How long one server has before the next is asked. Clients usually wait five seconds in all.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(crate) struct Forwarder(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    upstreams: Vec<SocketAddr>,
    /// The server that answered last, which is asked first.
    preferred: Option<SocketAddr>,
    cache: Cache,
    /// The client of each pending query.
    pending: Vec<IpAddr>,
}

/// A place among the pending queries.
struct Permit<'a>(&'a Forwarder, IpAddr);

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        let pending = &mut self.0.state().pending;
        if let Some(place) = pending.iter().position(|client| *client == self.1) {
            pending.swap_remove(place);
        }
    }
}

impl Forwarder {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set_upstreams(&self, upstreams: Vec<SocketAddr>) {
        self.state().upstreams = upstreams;
    }

    /// The answer to a query whose id is 0; `None` if no server has answered.
    pub(crate) async fn ask(&self, query: &Message, client: IpAddr) -> Option<Message> {
        let key = query.to_vec().ok()?;
        if let Some(answer) = self.state().cache.find(&key, Instant::now()) {
            return Some(answer);
        }
        let _permit = self.admit(client)?;
        let mut failure = None;
        for server in self.attempts() {
            match timeout(ATTEMPT_TIMEOUT, exchange(server, query.clone())).await {
                Ok(Ok(answer)) if is_conclusive(&answer) => {
                    let mut state = self.state();
                    state.preferred = Some(server);
                    state.cache.insert(key, &answer, Instant::now());
                    return Some(answer);
                }
                Ok(Ok(answer)) => failure = Some(answer),
                Ok(Err(error)) => debug!(%server, %error, "a name server cannot be asked"),
                Err(_) => debug!(%server, "a name server does not answer"),
            }
        }
        failure
    }

    fn admit(&self, client: IpAddr) -> Option<Permit<'_>> {
        let pending = &mut self.state().pending;
        let of_client = pending.iter().filter(|other| **other == client).count();
        let places = if of_client < MODEST { PENDING_MOST + RESERVE } else { PENDING_MOST };
        if pending.len() + of_client >= places {
            return None;
        }
        pending.push(client);
        Some(Permit(self, client))
    }

    fn attempts(&self) -> Vec<SocketAddr> {
        let state = self.state();
        let mut servers = state.upstreams.clone();
        servers.sort_by_key(|server| Some(*server) != state.preferred);
        servers
    }
}

/// By UDP, and again by TCP if the answer is truncated.
async fn exchange(server: SocketAddr, mut query: Message) -> io::Result<Message> {
    let mut id = [0; 2];
    OsRandom.fill(&mut id);
    query.metadata.id = u16::from_be_bytes(id);
    let bytes = query.to_vec().map_err(io::Error::other)?;
    let socket = UdpSocket::bind(any_address_like(server)).await?;
    socket.connect(server).await?;
    socket.send(&bytes).await?;
    let mut buffer = vec![0; DATAGRAM_MOST];
    loop {
        let length = socket.recv(&mut buffer).await?;
        match answer_to(&query, &buffer[..length]) {
            Some(answer) if answer.metadata.truncation => break,
            Some(answer) => return Ok(answer),
            None => {}
        }
    }
    drop(socket);
    let mut stream = TcpStream::connect(server).await?;
    write_frame(&mut stream, &bytes).await?;
    let frame = read_frame(&mut stream, u16::MAX.into()).await?;
    answer_to(&query, &frame).ok_or_else(|| io::ErrorKind::InvalidData.into())
}

fn answer_to(query: &Message, bytes: &[u8]) -> Option<Message> {
    Message::from_vec(bytes).ok().filter(|answer| {
        answer.metadata.id == query.metadata.id
            && answer.metadata.message_type == MessageType::Response
            && answer.queries == query.queries
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn greedy_clients_cannot_take_all_places() {
        let forwarder = &Forwarder::default();
        let greedy = |host| std::iter::from_fn(move || forwarder.admit([10, 0, 0, host].into()));
        let permits = Vec::from_iter((0..50).flat_map(greedy));
        assert!(forwarder.admit([10, 0, 1, 1].into()).is_some());
        drop(permits);
        assert!(forwarder.state().pending.is_empty());
    }
}
