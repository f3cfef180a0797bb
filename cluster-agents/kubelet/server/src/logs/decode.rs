//! The CRI log format: a record on each line. `P` marks a part of a line that goes on in the next record.
//!
//! ```text
//!   2026-11-21T07:46:26.945279396Z stdout F text
//! ```

use jiff::Timestamp;

use super::request::LogOptions;

/// A longer record is cut. Runtimes split lines at 16 KiB unless they are told otherwise.
const RECORD_BYTES: usize = 1 << 20;

/// Turns the bytes of a log file into what the container wrote.
pub(super) struct Decoder {
    options: LogOptions,
    /// The record that is being read, without its newline.
    record: Vec<u8>,
    at_line_start: bool,
    /// How many more bytes may be given out.
    allowance: usize,
}

impl Decoder {
    pub(super) fn new(options: LogOptions) -> Self {
        let allowance = options.limit_bytes.unwrap_or(usize::MAX);
        Self { options, record: Vec::new(), at_line_start: true, allowance }
    }

    pub(super) fn is_at_limit(&self) -> bool {
        self.allowance == 0
    }

    /// The text of the records that these bytes complete. Malformed records are left out.
    pub(super) fn decode(&mut self, bytes: &[u8]) -> Vec<u8> {
        let mut text = Vec::new();
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            let complete = piece.strip_suffix(b"\n");
            self.record.extend_from_slice(complete.unwrap_or(piece));
            self.record.truncate(RECORD_BYTES);
            if complete.is_some() {
                self.write_record(&mut text);
                self.record.clear();
            }
        }
        text.truncate(self.allowance);
        self.allowance -= text.len();
        text
    }

    fn write_record(&mut self, text: &mut Vec<u8>) {
        let Some(Record { time, is_partial, content }) = Record::parse(&self.record) else {
            return;
        };
        if self.options.since.is_some_and(|since| time < since) {
            return;
        }
        if self.options.timestamps && self.at_line_start {
            text.extend_from_slice(format!("{time:.9} ").as_bytes());
        }
        text.extend_from_slice(content);
        self.at_line_start = !is_partial;
        if self.at_line_start {
            text.push(b'\n');
        }
    }
}

struct Record<'a> {
    time: Timestamp,
    is_partial: bool,
    content: &'a [u8],
}

impl<'a> Record<'a> {
    fn parse(line: &'a [u8]) -> Option<Self> {
        let mut fields = line.splitn(4, |byte| *byte == b' ');
        let time = std::str::from_utf8(fields.next()?).ok()?.parse().ok()?;
        let (_stream, tags) = (fields.next()?, fields.next()?);
        Some(Self { time, is_partial: tags.starts_with(b"P"), content: fields.next()? })
    }
}
