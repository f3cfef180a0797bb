//! Sessions that move bytes without reading them.

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;
use tokio::io::AsyncBufReadExt as _;

use crate::transport::{Sink, Socket, Source, run_both, split};
use crate::websocket::{self, BINARY};

/// Turns bytes into what is written for them.
pub(crate) type Framing = fn(&[u8]) -> Vec<u8>;

/// Copies bytes both ways.
pub(crate) async fn copy(client: Box<dyn Socket>, backend: Box<dyn Socket>) {
    let ((from_client, client), (from_backend, backend)) = (split(client), split(backend));
    let input = async {
        let mut rest = pump(from_client, &backend, <[u8]>::to_vec).await;
        backend.close().await;
        // If it is the backend that has gone, the client may take its time to read the output.
        drop(tokio::io::copy_buf(&mut rest, &mut tokio::io::sink()).await);
    };
    let output = async {
        pump(from_backend, &client, <[u8]>::to_vec).await;
        client.close().await;
    };
    run_both(input, output).await;
}

/// Copies bytes both ways, where the client's travel in WebSocket messages.
pub(crate) async fn unwrap_websocket(client: Box<dyn Socket>, backend: Box<dyn Socket>) {
    let ((from_client, client), (from_backend, backend)) = (split(client), split(backend));
    let input = async {
        let mut messages = websocket::Reader::new(from_client, &client);
        while let Ok(part) = messages.next().await {
            backend.send(&part.bytes).await;
        }
        backend.close().await;
    };
    let output = async {
        pump(from_backend, &client, |bytes| websocket::frame(BINARY, bytes)).await;
        websocket::close(&client).await;
    };
    run_both(input, output).await;
}

/// Sends an empty message, which tells clients that the stream is open, and then one for each chunk.
pub(crate) async fn send_messages(
    client: Box<dyn Socket>,
    mut chunks: BoxStream<'static, Bytes>,
    framing: Framing,
) {
    let (from_client, client) = split(client);
    let input = async {
        let mut messages = websocket::Reader::new(from_client, &client);
        while messages.next().await.is_ok() {}
    };
    let output = async {
        client.send(&framing(&[])).await;
        while client.is_open().await
            && let Some(chunk) = chunks.next().await
        {
            client.send(&framing(&chunk)).await;
        }
        websocket::close(&client).await;
    };
    run_both(input, output).await;
}

/// Copies until either side ends, and gives the source back.
async fn pump(mut source: Source, sink: &Sink, framing: Framing) -> Source {
    while sink.is_open().await
        && let Ok(bytes @ [_, ..]) = source.fill_buf().await
    {
        let length = bytes.len();
        sink.send(&framing(bytes)).await;
        source.consume(length);
    }
    source
}
