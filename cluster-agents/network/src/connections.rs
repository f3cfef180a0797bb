//! Accepts a bounded number of TCP connections, for servers that any pod can reach.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinSet};

/// The pause after a failed `accept`, whose usual cause is a lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Runs `handle` for each connection until the future is dropped.
///
/// Beyond `most` connections the oldest is closed, so idle connections cannot lock other clients out.
pub async fn serve(
    listener: TcpListener,
    most: usize,
    handle: impl Fn(TcpStream, SocketAddr) -> BoxFuture<'static, ()>,
) {
    let mut tasks = JoinSet::new();
    let mut by_age: VecDeque<AbortHandle> = VecDeque::new();
    loop {
        let Ok((stream, client)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        while tasks.try_join_next().is_some() {}
        by_age.retain(|task| !task.is_finished());
        if by_age.len() >= most
            && let Some(oldest) = by_age.pop_front()
        {
            oldest.abort();
        }
        by_age.push_back(tasks.spawn(handle(stream, client)));
    }
}
