//! Exec and attach: translates `v5.channel.k8s.io` on a WebSocket to `v4.channel.k8s.io` on SPDY.
//!
//! The first byte of a WebSocket message names its channel; on SPDY each channel is a stream. The contents are the same:
//! a `Status` as JSON on the error channel, terminal sizes as JSON on the resize channel. Runtimes do not speak v5, whose
//! one addition is a message that closes a channel.

use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::spdy::{self, Event};
use crate::transport::{Sink, Socket, run_both, split};
use crate::websocket::{self, BINARY};

const STDIN: u8 = 0;
const STDOUT: u8 = 1;
const STDERR: u8 = 2;
const ERROR: u8 = 3;
const RESIZE: u8 = 4;
/// The message's second byte is the channel that is closed.
const CLOSE: u8 = 255;

/// A backend that is silent for this long is pinged, so that nobody on the way drops the connection as idle.
const SILENCE: Duration = Duration::from_secs(30);

/// A longer status is cut. It may quote the command, which is shorter than a URL.
const STATUS_BYTES: usize = 256 << 10;

/// What the client is told if the backend ends without a status. Clients take a missing status for success.
const CUT_OFF: &str = r#"{"metadata":{},"status":"Failure","message":"the connection to the container was closed before the command ended","reason":"InternalError","code":500}"#;

/// Which streams of a process a client wants.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Stdio {
    /// Standard input.
    pub stdin: bool,
    /// Standard output.
    pub stdout: bool,
    /// Standard error. On a terminal it is part of standard output.
    pub stderr: bool,
    /// Whether the process has a terminal.
    pub tty: bool,
}

impl Stdio {
    /// The SPDY streams that the backend waits for.
    fn streams(self) -> Vec<(u32, &'static str)> {
        let all = [
            (self.stdin, STDIN, "stdin"),
            (self.stdout, STDOUT, "stdout"),
            (self.stderr && !self.tty, STDERR, "stderr"),
            (true, ERROR, "error"),
            (self.tty, RESIZE, "resize"),
        ];
        let wanted = all.into_iter().filter(|(is_wanted, ..)| *is_wanted);
        wanted.map(|(_, channel, name)| (stream_of(channel), name)).collect()
    }

    fn takes_input_on(self, channel: u8) -> bool {
        (channel == STDIN && self.stdin) || (channel == RESIZE && self.tty)
    }

    fn first_output(self) -> u8 {
        match self {
            Self { stdout: true, .. } => STDOUT,
            Self { stderr: true, tty: false, .. } => STDERR,
            _ => ERROR,
        }
    }
}

fn stream_of(channel: u8) -> u32 {
    2 * u32::from(channel) + 1
}

fn message(channel: u8, bytes: &[u8]) -> Vec<u8> {
    websocket::frame(BINARY, &[&[channel], bytes].concat())
}

/// Runs one session.
pub(crate) async fn translate(client: Box<dyn Socket>, backend: Box<dyn Socket>, stdio: Stdio) {
    let ((from_client, client), (from_backend, backend)) = (split(client), split(backend));
    backend.send(&spdy::open_streams(&stdio.streams())).await;
    // An empty message tells clients that the session is open.
    client.send(&message(stdio.first_output(), &[])).await;
    // Output must flow while input waits for the backend, so pings queue apart. One that finds no room is dropped.
    let (pings, mut queued_pings) = mpsc::channel(1);
    let send_pings = async {
        while let Some(id) = queued_pings.recv().await {
            backend.send(&spdy::ping(id)).await;
        }
        std::future::pending().await
    };
    let input = forward_input(websocket::Reader::new(from_client, &client), &backend, stdio);
    let output = forward_output(spdy::Reader::new(from_backend), &client, pings);
    tokio::select! {
        () = run_both(input, output) => {}
        () = send_pings => {}
    }
}

async fn forward_input(mut client: websocket::Reader<'_>, backend: &Sink, stdio: Stdio) {
    let mut channel = None;
    while let Ok(part) = client.next().await {
        let mut bytes = part.bytes.as_slice();
        if part.starts_message || channel.is_none() {
            channel = bytes.split_off_first().copied();
        }
        match (channel, bytes) {
            (Some(CLOSE), &[closed]) if stdio.takes_input_on(closed) => {
                backend.send(&spdy::half_close(stream_of(closed))).await;
            }
            (Some(channel), [_, ..]) if stdio.takes_input_on(channel) => {
                backend.send(&spdy::data(stream_of(channel), bytes)).await;
            }
            _ => {}
        }
    }
    backend.close().await;
}

async fn forward_output(mut backend: spdy::Reader, client: &Sink, pings: mpsc::Sender<u32>) {
    let mut status = Vec::new();
    while client.is_open().await {
        while timeout(SILENCE, backend.readable()).await.is_err() {
            pings.try_send(1).ok();
        }
        match backend.next().await {
            Ok(Event::Data { stream, bytes }) => {
                match [STDOUT, STDERR, ERROR].into_iter().find(|it| stream_of(*it) == stream) {
                    Some(ERROR) if status.len() < STATUS_BYTES => status.extend(bytes),
                    Some(ERROR) | None => {}
                    Some(channel) => client.send(&message(channel, &bytes)).await,
                }
            }
            Ok(Event::Ping(id)) if id % 2 == 0 => drop(pings.try_send(id)),
            Ok(Event::Ping(_) | Event::Skipped) => {}
            Ok(Event::GoAway) | Err(_) => break,
        }
    }
    // Some clients read the status from a single message, and nothing after it.
    client
        .send(&message(ERROR, if status.is_empty() { CUT_OFF.as_bytes() } else { &status }))
        .await;
    websocket::close(client).await;
}
