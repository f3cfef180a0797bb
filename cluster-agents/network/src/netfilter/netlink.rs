//! A blocking client of netfilter's netlink interface, as far as counting rules and deleting flows need one.
//!
//! ```text
//!   message:    length u32, type u16, flags u16, sequence u32, port u32 │ family u8, 3 bytes │ attributes
//!   attribute:  length u16, type u16 │ value, padded to 4 bytes
//! ```
#![expect(clippy::host_endian_bytes, reason = "netlink headers are in the host's byte order")]

use std::io;
use std::os::fd::OwnedFd;

use rustix::io::{Errno, read, retry_on_intr, write};
use rustix::net::{AddressFamily, SocketFlags, SocketType, netlink, socket_with};

// From linux/netlink.h.
const NLMSG_ERROR: u16 = 2;
const NLMSG_DONE: u16 = 3;
const NLM_F_REQUEST: u16 = 0x1;
const NLM_F_ACK: u16 = 0x4;
const NLM_F_DUMP: u16 = 0x300;
const NLA_TYPE_MASK: u16 = 0x3fff;
pub(super) const NLA_F_NESTED: u16 = 0x8000;

const MESSAGE_HEADER: usize = 16;
const FAMILY_HEADER: usize = 4;
const ATTRIBUTE_HEADER: usize = 4;
const ALIGNMENT: usize = 4;

/// The kernel sends datagrams of at most 32 KiB.
const BUFFER: usize = 64 * 1024;

pub(super) struct Request {
    type_: u16,
    flags: u16,
    body: Vec<u8>,
}

impl Request {
    pub(super) fn single(type_: u16, family: u8) -> Self {
        Self { type_, flags: NLM_F_REQUEST | NLM_F_ACK, body: vec![family, 0, 0, 0] }
    }

    pub(super) fn dump(type_: u16, family: u8) -> Self {
        Self { flags: NLM_F_REQUEST | NLM_F_DUMP, ..Self::single(type_, family) }
    }

    pub(super) fn with(mut self, type_: u16, value: &[u8]) -> Self {
        let length =
            u16::try_from(ATTRIBUTE_HEADER + value.len()).expect("names and tuples are short");
        self.body.extend([&length.to_ne_bytes(), &type_.to_ne_bytes(), value].concat());
        self.body.resize(self.body.len().next_multiple_of(ALIGNMENT), 0);
        self
    }

    pub(super) fn with_text(self, type_: u16, text: &str) -> Self {
        self.with(type_, format!("{text}\0").as_bytes())
    }

    fn encode(&self) -> Vec<u8> {
        let length = u32::try_from(MESSAGE_HEADER + self.body.len()).expect("requests are short");
        let (type_, flags) = (self.type_.to_ne_bytes(), self.flags.to_ne_bytes());
        [&length.to_ne_bytes()[..], &type_, &flags, &[0; 8], &self.body].concat()
    }
}

pub(super) struct Socket {
    descriptor: OwnedFd,
    buffer: Vec<u8>,
}

impl Socket {
    pub(super) fn open() -> io::Result<Self> {
        let protocol = Some(netlink::NETFILTER);
        let descriptor =
            socket_with(AddressFamily::NETLINK, SocketType::RAW, SocketFlags::CLOEXEC, protocol)?;
        Ok(Self { descriptor, buffer: vec![0; BUFFER] })
    }

    /// Shows `see` the family and the attributes of each answer. What does not exist has no answers, and is no error.
    pub(super) fn ask(
        &mut self,
        request: &Request,
        see: &mut dyn FnMut(u8, &[u8]),
    ) -> io::Result<()> {
        write(&self.descriptor, &request.encode())?;
        loop {
            let length = retry_on_intr(|| read(&self.descriptor, &mut self.buffer[..]))?;
            let mut rest = &self.buffer[..length];
            while !rest.is_empty() {
                let (type_, head, attributes) = next_message(&mut rest).ok_or(Errno::BADMSG)?;
                if matches!(type_, NLMSG_ERROR | NLMSG_DONE) {
                    let code = i32::from_ne_bytes(head).saturating_neg();
                    let is_fine = code == 0 || code == Errno::NOENT.raw_os_error();
                    return if is_fine { Ok(()) } else { Err(io::Error::from_raw_os_error(code)) };
                }
                see(head[0], attributes);
            }
        }
    }
}

/// The type, the family header (in a last message the error code) and the attributes.
fn next_message<'a>(rest: &mut &'a [u8]) -> Option<(u16, [u8; FAMILY_HEADER], &'a [u8])> {
    let (length, behind) = rest.split_first_chunk()?;
    let length = usize::try_from(u32::from_ne_bytes(*length)).ok()?;
    let type_ = u16::from_ne_bytes(*behind.first_chunk()?);
    let (head, attributes) = rest.get(MESSAGE_HEADER..length)?.split_first_chunk()?;
    *rest = rest.get(length.next_multiple_of(ALIGNMENT)..).unwrap_or_default();
    Some((type_, *head, attributes))
}

/// The types and values of a list of attributes.
pub(super) fn attributes(mut rest: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    std::iter::from_fn(move || {
        let (length, behind) = rest.split_first_chunk()?;
        let length = usize::from(u16::from_ne_bytes(*length));
        let type_ = u16::from_ne_bytes(*behind.first_chunk()?) & NLA_TYPE_MASK;
        let value = rest.get(ATTRIBUTE_HEADER..length)?;
        rest = rest.get(length.next_multiple_of(ALIGNMENT)..).unwrap_or_default();
        Some((type_, value))
    })
}

/// The value at a path of nested attributes.
pub(super) fn find<'a>(list: &'a [u8], path: &[u16]) -> Option<&'a [u8]> {
    path.iter().try_fold(list, |list, wanted| {
        attributes(list).find(|(type_, _)| type_ == wanted).map(|(_, value)| value)
    })
}

/// The same, if it has `N` bytes.
pub(super) fn fixed<const N: usize>(list: &[u8], path: &[u16]) -> Option<[u8; N]> {
    find(list, path)?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_read_as_it_was_written_and_a_part_of_it_is_not() {
        let bytes = Request::dump(7, 2).with_text(1, "table").with(2, &[0, 53]).encode();
        let (type_, head, list) = next_message(&mut &bytes[..]).unwrap();
        assert_eq!((type_, head[0], fixed(list, &[2])), (7, 2, Some([0, 53])));
        assert!((0..bytes.len()).all(|cut| next_message(&mut &bytes[..cut]).is_none()));
    }
}
