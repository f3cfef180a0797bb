//! WebSocket frames (RFC 6455), for a server without extensions. Messages are passed on in parts as they arrive.
//!
//! ```text
//!   fin: 1 | reserved: 3 | opcode: 4 | masked: 1 | length: 7, 7+16 or 7+64 | mask: 32, from clients | payload
//! ```

use std::io;

use tokio::io::AsyncReadExt as _;

use crate::transport::{Sink, Source, malformed, read_part};

const FIN: u8 = 0x80;
const RESERVED: u8 = 0x70;
const MASKED: u8 = 0x80;

const CONTINUATION: u8 = 0;
pub(crate) const TEXT: u8 = 1;
pub(crate) const BINARY: u8 = 2;
pub(crate) const CLOSE: u8 = 8;
pub(crate) const PING: u8 = 9;
pub(crate) const PONG: u8 = 10;

const NORMAL_CLOSURE: u16 = 1000;

/// A whole message of a server.
pub(crate) fn frame(opcode: u8, payload: &[u8]) -> Vec<u8> {
    let mut frame = vec![FIN | opcode];
    match u16::try_from(payload.len()).map(u16::to_be_bytes) {
        Ok([0, short @ ..126]) => frame.push(short),
        Ok([high, low]) => frame.extend([126, high, low]),
        Err(_) => {
            frame.push(127);
            frame.extend((payload.len() as u64).to_be_bytes());
        }
    }
    frame.extend_from_slice(payload);
    frame
}

/// Tells a client that no more messages come.
pub(crate) async fn close(client: &Sink) {
    client.send(&frame(CLOSE, &NORMAL_CLOSURE.to_be_bytes())).await;
    client.close().await;
}

/// Some bytes of a text or binary message.
#[derive(Debug)]
pub(crate) struct Part {
    pub(crate) starts_message: bool,
    pub(crate) bytes: Vec<u8>,
}

/// Reads the messages of a client, and answers its pings and its close.
pub(crate) struct Reader<'a> {
    source: Source,
    answers: &'a Sink,
    /// The mask of the frame that is being read, rotated to its next byte.
    mask: [u8; 4],
    /// How much of its payload is still to come.
    remaining: u64,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(source: Source, answers: &'a Sink) -> Self {
        Self { source, answers, mask: [0; 4], remaining: 0 }
    }

    /// The next part; the end of the connection is an error.
    pub(crate) async fn next(&mut self) -> io::Result<Part> {
        loop {
            let opcode = if self.remaining == 0 { self.header().await? } else { CONTINUATION };
            match opcode {
                CONTINUATION | TEXT | BINARY => {
                    let bytes = self.payload().await?;
                    return Ok(Part { starts_message: opcode != CONTINUATION, bytes });
                }
                PING => self.answers.send(&frame(PONG, &self.control_payload().await?)).await,
                PONG => drop(self.control_payload().await?),
                CLOSE => {
                    close(self.answers).await;
                    return Err(io::ErrorKind::ConnectionAborted.into());
                }
                _ => return Err(malformed("an unknown opcode")),
            }
        }
    }

    /// Reads the header of a frame and returns its opcode.
    async fn header(&mut self) -> io::Result<u8> {
        let [first, second] = self.source.read_u16().await?.to_be_bytes();
        if first & RESERVED != 0 || second & MASKED == 0 {
            return Err(malformed("a frame with reserved bits or without a mask"));
        }
        self.remaining = match second & !MASKED {
            126 => self.source.read_u16().await?.into(),
            127 => self.source.read_u64().await?,
            short => short.into(),
        };
        self.source.read_exact(&mut self.mask).await?;
        Ok(first & !FIN)
    }

    async fn payload(&mut self) -> io::Result<Vec<u8>> {
        let mut bytes = read_part(&mut self.source, &mut self.remaining).await?;
        for (at, byte) in bytes.iter_mut().enumerate() {
            *byte ^= self.mask[at % 4];
        }
        self.mask.rotate_left(bytes.len() % 4);
        Ok(bytes)
    }

    async fn control_payload(&mut self) -> io::Result<Vec<u8>> {
        if self.remaining > 125 {
            return Err(malformed("a control frame that is too long"));
        }
        let mut bytes = Vec::new();
        while self.remaining > 0 {
            bytes.extend(self.payload().await?);
        }
        Ok(bytes)
    }
}
