//! Sessions between a scripted client and a scripted backend, in virtual time.

use std::io::Cursor;

use flate2::{Decompress, FlushDecompress};
use http::HeaderMap;
use kstore_testkit::fuzz::fuzz;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex, join, sink};

use crate::remote_command::translate;
use crate::websocket::{BINARY, CLOSE, PING, PONG, frame};
use crate::{Socket, Stdio, handshake, spdy, tunnel};

const TERMINAL: Stdio = Stdio { stdin: true, stdout: true, stderr: true, tty: true };
const STREAMS: [(u32, &str); 4] = [(1, "stdin"), (3, "stdout"), (7, "error"), (9, "resize")];

struct Peer(DuplexStream);

impl Peer {
    fn new() -> (Self, Box<dyn Socket>) {
        let (own, other) = duplex(1 << 20);
        (Self(own), Box::new(other))
    }

    async fn sends(&mut self, bytes: &[u8]) {
        self.0.write_all(bytes).await.unwrap();
    }

    async fn gets(&mut self, wanted: &[u8]) {
        let mut got = vec![0; wanted.len()];
        self.0.read_exact(&mut got).await.unwrap();
        assert_eq!(got, wanted);
    }

    async fn rest(&mut self) -> String {
        let mut got = Vec::new();
        self.0.read_to_end(&mut got).await.unwrap();
        String::from_utf8_lossy(&got).into_owned()
    }
}

/// A frame as clients send it.
fn masked(opcode: u8, payload: &[u8]) -> Vec<u8> {
    let (mut bytes, mask) = (frame(opcode, payload), [1, 2, 3, 4]);
    bytes.truncate(bytes.len() - payload.len());
    bytes[1] |= 0x80;
    bytes.extend(mask);
    bytes.extend(payload.iter().zip(mask.iter().cycle()).map(|(byte, mask)| byte ^ mask));
    bytes
}

async fn open_terminal() -> (Peer, Peer) {
    let ((mut client, near), (mut backend, far)) = (Peer::new(), Peer::new());
    tokio::spawn(translate(near, far, TERMINAL));
    backend.gets(&spdy::open_streams(&STREAMS)).await;
    client.gets(&frame(BINARY, b"\x01")).await;
    (client, backend)
}

#[tokio::test(start_paused = true)]
async fn a_command_gets_input_sizes_and_the_end_of_input_and_gives_output_and_a_status() {
    let (mut client, mut backend) = open_terminal().await;
    for message in [&b"\x00ls"[..], b"\x01not an input", b"\x04{}", b"\xff\x00"] {
        client.sends(&masked(BINARY, message)).await;
    }
    backend.gets(&[spdy::data(1, b"ls"), spdy::data(9, b"{}"), spdy::half_close(1)].concat()).await;

    backend
        .sends(&[spdy::data(3, b"bin"), spdy::data(7, b"{"), spdy::data(7, b"}")].concat())
        .await;
    drop(backend);
    client.gets(&[frame(BINARY, b"\x01bin"), frame(BINARY, b"\x03{}")].concat()).await;
    client.gets(&frame(CLOSE, b"\x03\xe8")).await;
}

#[tokio::test(start_paused = true)]
async fn a_backend_that_breaks_off_is_not_taken_for_a_command_that_succeeded() {
    let (mut client, _) = open_terminal().await;
    assert!(client.rest().await.contains(r#""status":"Failure""#));
}

#[tokio::test(start_paused = true)]
async fn pings_are_answered_and_a_silent_backend_is_pinged() {
    let (mut client, mut backend) = open_terminal().await;
    client.sends(&masked(PING, b"hi")).await;
    client.gets(&frame(PONG, b"hi")).await;
    backend.sends(&spdy::ping(2)).await;
    backend.gets(&[spdy::ping(2), spdy::ping(1)].concat()).await;
}

#[tokio::test(start_paused = true)]
async fn a_tunnel_unwraps_messages_of_every_length() {
    let ((mut client, near), (mut backend, far)) = (Peer::new(), Peer::new());
    tokio::spawn(tunnel::unwrap_websocket(near, far));
    for length in [0, 125, 126, 65_535, 65_536, 100_001] {
        let payload: Vec<u8> = (0..251).cycle().take(length).collect();
        client.sends(&masked(BINARY, &payload)).await;
        backend.gets(&payload).await;
    }
    backend.sends(b"back").await;
    client.gets(&frame(BINARY, b"back")).await;
    client.sends(&masked(CLOSE, b"")).await;
    assert_eq!(backend.rest().await, "");
}

#[tokio::test(start_paused = true)]
async fn output_arrives_though_the_backend_takes_no_more_input() {
    let ((mut client, near), (mut backend, far)) = (Peer::new(), Peer::new());
    backend.sends(b"last words").await;
    drop(backend);
    client.sends(b"too late").await;
    tokio::spawn(tunnel::copy(near, far));
    assert_eq!(client.rest().await, "last words");
}

#[test]
fn a_header_block_is_deflated_data() {
    let (frame, mut headers) = (spdy::open_streams(&STREAMS[..1]), Vec::with_capacity(64));
    Decompress::new(false)
        .decompress_vec(&frame[24..], &mut headers, FlushDecompress::Sync)
        .unwrap();
    assert_eq!(headers, b"\0\0\0\x01\0\0\0\x0astreamtype\0\0\0\x05stdin");
}

#[test]
fn a_handshake_is_accepted_as_in_the_rfc_and_forwarded_without_credentials() {
    let request = HeaderMap::from_iter(
        [
            ("connection", "keep-alive, Upgrade"),
            ("upgrade", "WebSocket"),
            ("authorization", "Bearer secret"),
            ("sec-websocket-key", "dGhlIHNhbXBsZSBub25jZQ=="),
            ("sec-websocket-protocol", "base64url.bearer.authorization.k8s.io.YWJj, chat"),
        ]
        .map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())),
    );
    let accepted = handshake::accept_websocket(&request, None);
    assert_eq!(accepted["sec-websocket-accept"], "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
    assert_eq!(handshake::bearer_token(&request).unwrap(), "abc");
    let forwarded = handshake::upgrade_headers(&request);
    assert_eq!(forwarded["sec-websocket-protocol"], "chat");
    assert!(!forwarded.contains_key("authorization"));
}

#[test]
fn fuzz_a_session_ends_whatever_its_peers_send() {
    let corpus = [
        [masked(BINARY, &[0; 200]), masked(PING, b"hi"), masked(BINARY, b"\xff\x00")].concat(),
        [masked(BINARY, b""), masked(0, b"\x04{}"), masked(CLOSE, b"\x03\xe8")].concat(),
        [spdy::open_streams(&STREAMS), spdy::data(3, b"out"), spdy::ping(2)].concat(),
        [spdy::data(7, b"{}"), spdy::half_close(7)].concat(),
    ];
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().unwrap();
    fuzz("stream frames", 5000, &corpus, |bytes| {
        let peer = || Box::new(join(Cursor::new(bytes.to_vec()), sink()));
        runtime.block_on(translate(peer(), peer(), TERMINAL));
    });
}
