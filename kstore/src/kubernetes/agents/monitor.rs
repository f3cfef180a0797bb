//! `/metrics` and `/healthz` of an agent's process: one short request for each connection.

use std::io;
use std::time::Duration;

use kstore_cluster_agents::Metrics;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// Connections at a time; others wait to be accepted.
const CONNECTIONS_MOST: usize = 16;

/// How much of a request is read.
const HEAD_MOST: u64 = 16 << 10;

/// After this a connection is closed.
const PATIENCE: Duration = Duration::from_secs(5);

pub(super) async fn serve(listener: TcpListener, metrics: Metrics) {
    let mut connections = JoinSet::new();
    loop {
        if connections.len() >= CONNECTIONS_MOST {
            connections.join_next().await;
        }
        match listener.accept().await {
            Ok((stream, _)) => {
                drop(connections.spawn(timeout(PATIENCE, answer(stream, metrics.clone()))))
            }
            Err(_) => sleep(PATIENCE).await,
        }
    }
}

async fn answer(mut stream: TcpStream, metrics: Metrics) -> io::Result<()> {
    let mut head = BufReader::new((&mut stream).take(HEAD_MOST)).lines();
    let request = head.next_line().await?.unwrap_or_default();
    while head.next_line().await?.is_some_and(|header| !header.is_empty()) {}
    let (status, body) = match request.split([' ', '?']).nth(1) {
        Some("/metrics") => ("200 OK", metrics.text()),
        Some("/healthz" | "/livez" | "/readyz") => ("200 OK", "ok".to_owned()),
        _ => ("404 Not Found", "404 page not found\n".to_owned()),
    };
    let length = body.len();
    let answer = format!(
        "HTTP/1.1 {status}\r\nContent-Type: text/plain; version=0.0.4\r\n\
         Content-Length: {length}\r\nConnection: close\r\n\r\n{body}"
    );
    stream.write_all(answer.as_bytes()).await
}
