//! SPDY/3.1 frames, for a client that opens a few streams and moves data on them.
//!
//! ```text
//!   control   1 | version: 15 | type: 16 | flags: 8 | length: 24 | payload
//!   data      0 | stream: 31             | flags: 8 | length: 24 | payload
//! ```
//!
//! The header blocks of a connection form one zlib stream. Ours consists of stored blocks, and the backend's, which says
//! nothing in Kubernetes' protocols, is skipped: so there is no decompressor that a peer could attack.
//!
//! Deliberately missing: flow control, which Kubernetes' implementation ignores, and streams that the backend opens.

use std::io;

use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _};

use crate::transport::{Source, malformed, read_part};

const CONTROL: u32 = 0x8000_0000;
const VERSION_3: u32 = CONTROL | 3 << 16;
const SYN_STREAM: u32 = VERSION_3 | 1;
const PING: u32 = VERSION_3 | 6;
const GOAWAY: u32 = VERSION_3 | 7;
const FIN: u8 = 1;

/// A zlib header that names SPDY's preset dictionary by its Adler-32.
const ZLIB_HEADER: [u8; 6] = [0x78, 0x20, 0xE3, 0xC6, 0xA7, 0xC2];

/// The frames that open all streams of a connection, given as ascending ids with their `streamType`.
pub(crate) fn open_streams(streams: &[(u32, &'static str)]) -> Vec<u8> {
    let mut frames = Vec::new();
    for (id, stream_type) in streams {
        let mut headers = 1_u32.to_be_bytes().to_vec();
        for text in ["streamtype", stream_type] {
            headers.extend(u32::from(length_of(text.as_bytes())).to_be_bytes());
            headers.extend(text.as_bytes());
        }
        // No associated stream, priority or slot.
        let mut payload = [&id.to_be_bytes()[..], &[0; 6]].concat();
        if frames.is_empty() {
            payload.extend(ZLIB_HEADER);
        }
        payload.extend(stored_block(&headers));
        // An empty block makes the backend's inflater hand out what it has.
        payload.extend(stored_block(&[]));
        frames.extend(frame(SYN_STREAM, 0, &payload));
    }
    frames
}

/// A data frame with at most one read buffer's bytes.
pub(crate) fn data(stream: u32, bytes: &[u8]) -> Vec<u8> {
    frame(stream, 0, bytes)
}

/// The frame that ends our direction of a stream.
pub(crate) fn half_close(stream: u32) -> Vec<u8> {
    frame(stream, FIN, &[])
}

/// A ping, or the answer to one. Ids of clients are odd.
pub(crate) fn ping(id: u32) -> Vec<u8> {
    frame(PING, 0, &id.to_be_bytes())
}

fn frame(first_word: u32, flags: u8, payload: &[u8]) -> Vec<u8> {
    [&first_word.to_be_bytes()[..], &[flags, 0], &length_of(payload).to_be_bytes(), payload]
        .concat()
}

fn stored_block(bytes: &[u8]) -> Vec<u8> {
    let length = length_of(bytes);
    [&[0][..], &length.to_le_bytes(), &(!length).to_le_bytes(), bytes].concat()
}

fn length_of(bytes: &[u8]) -> u16 {
    u16::try_from(bytes.len()).expect("nothing that is sent is longer than a read buffer")
}

/// What a backend has sent.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// A data frame, or a part of a long one.
    Data {
        stream: u32,
        bytes: Vec<u8>,
    },
    Ping(u32),
    GoAway,
    /// A frame that needs no reaction, or a part of it.
    Skipped,
}

/// Reads the frames of a backend.
pub(crate) struct Reader {
    source: Source,
    /// The first word of the frame that is being read.
    first_word: u32,
    /// How much of its payload is still to come.
    remaining: u64,
}

impl Reader {
    pub(crate) fn new(source: Source) -> Self {
        Self { source, first_word: 0, remaining: 0 }
    }

    /// Waits until there is something to read, or the end. Unlike `next` it may be cancelled.
    pub(crate) async fn readable(&mut self) {
        drop(self.source.fill_buf().await);
    }

    /// The next event; the end of the connection is an error.
    pub(crate) async fn next(&mut self) -> io::Result<Event> {
        if self.remaining == 0 {
            self.first_word = self.source.read_u32().await?;
            let length = self.source.read_u32().await? & 0xFF_FFFF;
            if (self.first_word, length) == (PING, 4) {
                return Ok(Event::Ping(self.source.read_u32().await?));
            }
            self.remaining = length.into();
        }
        let bytes = read_part(&mut self.source, &mut self.remaining).await?;
        match self.first_word {
            ..CONTROL if bytes.is_empty() => Ok(Event::Skipped),
            stream @ ..CONTROL => Ok(Event::Data { stream, bytes }),
            GOAWAY => Ok(Event::GoAway),
            control if control & 0xFFFF_0000 == VERSION_3 => Ok(Event::Skipped),
            _ => Err(malformed("a control frame of another version of SPDY")),
        }
    }
}
