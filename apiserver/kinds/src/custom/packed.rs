//! JSON that is kept compressed, for schemas: most are never used, and they are mostly prose.

use std::io::Write as _;

use flate2::Compression;
use flate2::write::{DeflateDecoder, DeflateEncoder};
use serde_json::Value;

/// A fast level: a definition is packed before it is served.
const LEVEL: Compression = Compression::new(2);

#[derive(Debug)]
pub(super) struct Packed(Box<[u8]>);

impl Packed {
    pub(super) fn new(json: &str) -> Self {
        let mut encoder = DeflateEncoder::new(Vec::new(), LEVEL);
        let bytes = encoder.write_all(json.as_bytes()).and_then(|()| encoder.finish());
        // A copy: the allocator does not give the unused end of a vector back.
        Self(bytes.expect("writing to memory cannot fail").as_slice().into())
    }

    pub(super) fn unpack(&self) -> Value {
        let mut decoder = DeflateDecoder::new(Vec::new());
        let json = decoder.write_all(&self.0).and_then(|()| decoder.finish());
        serde_json::from_slice(&json.expect("`new` compressed it")).unwrap_or_default()
    }
}
