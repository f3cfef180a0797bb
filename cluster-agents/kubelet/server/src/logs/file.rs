//! Reads a log file block by block, and goes on with its successor when it is rotated. Everything here blocks.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};

use super::decode::Decoder;
use super::request::LogOptions;

const BLOCK: usize = 32 << 10;

/// What one read has brought.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Progress {
    /// Output of the container, which may be empty.
    Text(Vec<u8>),
    /// Nothing for now.
    Waiting,
    Done,
}

/// Where reading stops.
#[derive(Clone, Copy)]
enum Stop {
    /// At the length that the file had when it was opened: a container may write faster than a client reads.
    AtOffset(u64),
    AtEnd,
    Never,
}

pub(super) struct LogFile {
    path: PathBuf,
    file: File,
    offset: u64,
    /// The file that has taken this one's path.
    successor: Option<File>,
    stop: Stop,
    decoder: Decoder,
}

impl LogFile {
    pub(super) fn open(path: &Path, options: LogOptions) -> io::Result<Self> {
        let file = open_regular(path)?;
        let length = file.metadata()?.len();
        let offset =
            options.tail_lines.map_or(Ok(0), |lines| start_of_tail(&file, length, lines))?;
        let stop = if options.follow { Stop::Never } else { Stop::AtOffset(length) };
        Ok(Self {
            path: path.to_owned(),
            file,
            offset,
            successor: None,
            stop,
            decoder: Decoder::new(options),
        })
    }

    /// Notes that the container writes no more.
    pub(super) fn stop_at_end(&mut self) {
        self.stop = Stop::AtEnd;
    }

    pub(super) fn read(&mut self) -> io::Result<Progress> {
        if self.decoder.is_at_limit() {
            return Ok(Progress::Done);
        }
        let end = if let Stop::AtOffset(end) = self.stop { end } else { u64::MAX };
        let mut block = block_of_at_most(end - self.offset);
        let length = self.file.read_at(&mut block, self.offset)?;
        self.offset += length as u64;
        match (length, self.stop) {
            (0, Stop::AtOffset(_)) => Ok(Progress::Done),
            (0, _) => self.follow_rotation(),
            _ => Ok(Progress::Text(self.decoder.decode(&block[..length]))),
        }
    }

    /// The runtime creates the new file before it lets go of the old one, which is therefore read once more.
    fn follow_rotation(&mut self) -> io::Result<Progress> {
        if let Some(successor) = self.successor.take() {
            (self.file, self.offset) = (successor, 0);
            return Ok(Progress::Text(Vec::new()));
        }
        if let Ok(current) = open_regular(&self.path)
            && current.metadata()?.ino() != self.file.metadata()?.ino()
        {
            self.successor = Some(current);
        }
        Ok(match (&self.successor, self.stop) {
            (None, Stop::AtEnd) => Progress::Done,
            _ => Progress::Waiting,
        })
    }
}

/// A pod that mounts the log directory can put a link or a pipe in a log's place.
fn open_regular(path: &Path) -> io::Result<File> {
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let file = File::from(rustix::fs::open(path, flags, Mode::empty())?);
    if file.metadata()?.is_file() { Ok(file) } else { Err(io::Error::other("not a regular file")) }
}

/// The offset of the last `lines` complete lines before `end`.
fn start_of_tail(file: &File, mut end: u64, mut lines: u64) -> io::Result<u64> {
    while end > 0 {
        let mut block = block_of_at_most(end);
        end -= block.len() as u64;
        file.read_exact_at(&mut block, end)?;
        for (at, _) in block.iter().enumerate().rev().filter(|(_, byte)| **byte == b'\n') {
            if lines == 0 {
                return Ok(end + at as u64 + 1);
            }
            lines -= 1;
        }
    }
    Ok(0)
}

fn block_of_at_most(bytes: u64) -> Vec<u8> {
    vec![0; usize::try_from(bytes).map_or(BLOCK, |bytes| bytes.min(BLOCK))]
}
