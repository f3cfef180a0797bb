//! The usages of Kubernetes' certificates API as X.509's key usage and extended key usage.

use super::PkiError;
use super::der::{tag, write};
use super::issue::{CLIENT_AUTH, SERVER_AUTH};

/// In the order of their bits.
const KEY_USAGES: [&str; 9] = [
    "digital signature",
    "content commitment",
    "key encipherment",
    "data encipherment",
    "key agreement",
    "cert sign",
    "crl sign",
    "encipher only",
    "decipher only",
];

const EXTENDED_KEY_USAGES: [(&str, &[u8]); 12] = [
    ("any", &[0x55, 0x1D, 0x25, 0x00]),
    ("server auth", SERVER_AUTH),
    ("client auth", CLIENT_AUTH),
    ("code signing", &key_purpose(3)),
    ("email protection", &key_purpose(4)),
    ("ipsec end system", &key_purpose(5)),
    ("ipsec tunnel", &key_purpose(6)),
    ("ipsec user", &key_purpose(7)),
    ("timestamping", &key_purpose(8)),
    ("ocsp signing", &key_purpose(9)),
    ("microsoft sgc", &[0x2B, 0x06, 0x01, 0x04, 0x01, 0x82, 0x37, 0x0A, 0x03, 0x03]),
    ("netscape sgc", &[0x60, 0x86, 0x48, 0x01, 0x86, 0xF8, 0x42, 0x04, 0x01]),
];

/// An object identifier below `id-kp`.
const fn key_purpose(last: u8) -> [u8; 8] {
    [0x2B, 0x06, 0x01, 0x05, 0x05, 0x07, 0x03, last]
}

/// What a certificate may be used for.
#[derive(Debug, Default)]
pub(super) struct Usages {
    /// The highest bit is the first key usage.
    bits: u16,
    /// Object identifiers as DER, one after the other.
    pub(super) extended: Vec<u8>,
}

impl Usages {
    pub(super) fn parse(names: &[String]) -> Result<Self, PkiError> {
        let mut usages = Self::default();
        let mut extended = std::collections::BTreeSet::new();
        for name in names {
            let name = match name.as_str() {
                "signing" => "digital signature",
                "s/mime" => "email protection",
                name => name,
            };
            if let Some(bit) = KEY_USAGES.iter().position(|known| *known == name) {
                usages.bits |= 0x8000 >> bit;
                continue;
            }
            let row = EXTENDED_KEY_USAGES.iter().position(|(known, _)| *known == name);
            extended.insert(row.ok_or_else(|| PkiError(format!("unknown usage {name:?}")))?);
        }
        for row in extended {
            usages.extended.extend(write(tag::OBJECT_ID, &[EXTENDED_KEY_USAGES[row].1]));
        }
        Ok(usages)
    }

    /// The content of the bit string: the number of unused bits, then the bits. Empty without a key usage.
    pub(super) fn key_usage(&self) -> Vec<u8> {
        let unused = (self.bits.trailing_zeros() % 8) as u8;
        match self.bits.to_be_bytes() {
            [0, 0] => Vec::new(),
            [first, 0] => vec![unused, first],
            [first, second] => vec![unused, first, second],
        }
    }
}
