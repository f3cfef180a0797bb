//! What somebody asks for who wants a certificate (PKCS#10), and what he is given.

use ring::signature::{
    ECDSA_P256_SHA256_ASN1, ECDSA_P256_SHA384_ASN1, ECDSA_P384_SHA256_ASN1, ECDSA_P384_SHA384_ASN1,
    ED25519, RSA_PKCS1_1024_8192_SHA1_FOR_LEGACY_USE_ONLY,
    RSA_PKCS1_1024_8192_SHA256_FOR_LEGACY_USE_ONLY, RSA_PKCS1_1024_8192_SHA512_FOR_LEGACY_USE_ONLY,
    RSA_PKCS1_2048_8192_SHA384, UnparsedPublicKey, VerificationAlgorithm,
};

use super::certificate::{Certificate, ORGANISATION};
use super::der::{Item, Reader, tag};
use super::pem::{self, Block};

/// Texts of few letters.
const PRINTABLE: u8 = 0x13;
const ASCII: u8 = 0x16;

const HEADING: &str = "CERTIFICATE REQUEST";

/// The request in a text. There may be one only: readers that chose different ones would judge one and
/// sign another.
pub(super) fn only_request(text: &str) -> Option<Vec<u8>> {
    if text.matches("-----BEGIN").count() != 1 {
        return None;
    }
    let block = pem::blocks(text).pop()?;
    (block.heading == HEADING && !block.has_headers).then_some(block.bytes)
}

/// The organisations of a request for a certificate, which are the groups of a user; `None` if the text is
/// no such request.
#[must_use]
pub fn requested_organisations(text: &str) -> Option<Vec<String>> {
    let bytes = only_request(text)?;
    let mut info = Reader(&bytes).enter(tag::SEQUENCE)?.enter(tag::SEQUENCE)?;
    // The version.
    info.next()?;
    let mut organisations = Vec::new();
    for set in Reader(info.expect(tag::SEQUENCE)?.content) {
        for attribute in Reader(set.content) {
            let mut parts = Reader(attribute.content);
            let kind = parts.expect(tag::OBJECT_ID)?.content;
            let value = parts.next()?;
            if kind == ORGANISATION {
                organisations.push(plain_text(value)?);
            }
        }
    }
    Some(organisations)
}

/// The text of an attribute. Others read texts in wider letters, too: what cannot be judged here is refused.
pub(super) fn plain_text(value: Item<'_>) -> Option<String> {
    matches!(value.tag, tag::TEXT | PRINTABLE | ASCII).then_some(())?;
    String::from_utf8(value.content.to_vec()).ok()
}

/// Checks that a text is a request for a certificate, signed with the key that it is for.
///
/// # Errors
///
/// What is wrong, in the words of Go's library, which clients see.
pub fn check_request(text: &str) -> Result<(), String> {
    let bytes = only_request(text).ok_or("PEM block type must be CERTIFICATE REQUEST")?;
    let signed = Signed::read(&bytes).ok_or("x509: malformed certificate request")?;
    signed.check().map_err(str::to_owned)
}

/// Checks that a text has certificates and nothing else.
///
/// # Errors
///
/// What is wrong, in upstream's words.
pub fn check_certificates(text: &str) -> Result<(), String> {
    let blocks = pem::blocks(text);
    for Block { heading, has_headers, bytes } in &blocks {
        if *heading != "CERTIFICATE" {
            return Err(format!("only CERTIFICATE PEM blocks are allowed, found {heading:?}"));
        }
        if *has_headers {
            return Err("no PEM block headers are permitted".to_owned());
        }
        if Certificate::parse(bytes).is_none() {
            return Err("x509: malformed certificate".to_owned());
        }
    }
    if blocks.is_empty() {
        return Err("must contain at least one CERTIFICATE PEM block".to_owned());
    }
    Ok(())
}

/// A request with its signature.
struct Signed<'a> {
    info: &'a [u8],
    /// The identifier of the key's algorithm, and of its curve if it has one.
    key: (&'a [u8], &'a [u8]),
    public: &'a [u8],
    algorithm: &'a [u8],
    signature: &'a [u8],
}

impl<'a> Signed<'a> {
    fn read(bytes: &'a [u8]) -> Option<Self> {
        let mut request = Reader(bytes).enter(tag::SEQUENCE)?;
        let info = request.expect(tag::SEQUENCE)?;
        let algorithm = request.enter(tag::SEQUENCE)?.expect(tag::OBJECT_ID)?.content;
        let signature = bits(&mut request)?;
        let mut fields = Reader(info.content);
        fields.expect(tag::INTEGER)?;
        fields.expect(tag::SEQUENCE)?;
        let mut key = fields.enter(tag::SEQUENCE)?;
        let mut identifier = key.enter(tag::SEQUENCE)?;
        let kind = identifier.expect(tag::OBJECT_ID)?.content;
        let curve = identifier.expect(tag::OBJECT_ID).map_or(&[][..], |curve| curve.content);
        let public = bits(&mut key)?;
        Some(Self { info: info.whole, key: (kind, curve), public, algorithm, signature })
    }

    fn check(&self) -> Result<(), &'static str> {
        let (known, complaint) = self.verifier();
        let known = known.ok_or("x509: cannot verify signature: algorithm unimplemented")?;
        let key = UnparsedPublicKey::new(known, self.public);
        key.verify(self.info, self.signature).map_err(|_| complaint)
    }

    /// What checks the signature, and what is said of a wrong one.
    fn verifier(&self) -> (Option<&'static dyn VerificationAlgorithm>, &'static str) {
        match self.key {
            (RSA, _) => (rsa(self.algorithm), "crypto/rsa: verification error"),
            (EC, curve) => (ecdsa(curve, self.algorithm), "x509: ECDSA verification failure"),
            (ED, _) if self.algorithm == ED => {
                (Some(&ED25519), "x509: Ed25519 verification failure")
            }
            _ => (None, ""),
        }
    }
}

/// A text of bits that fills its bytes.
fn bits<'a>(reader: &mut Reader<'a>) -> Option<&'a [u8]> {
    let (unused, bytes) = reader.expect(tag::BIT_STRING)?.content.split_first()?;
    (*unused == 0).then_some(bytes)
}

/// Identifiers of keys.
const RSA: &[u8] = &[0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 0x01, 0x01, 0x01];
const EC: &[u8] = &[0x2A, 0x86, 0x48, 0xCE, 0x3D, 0x02, 0x01];
const ED: &[u8] = &[0x2B, 0x65, 0x70];

/// Identifiers of curves.
const P256: &[u8] = &[0x2A, 0x86, 0x48, 0xCE, 0x3D, 0x03, 0x01, 0x07];
const P384: &[u8] = &[0x2B, 0x81, 0x04, 0x00, 0x22];

/// RSA (PKCS#1 v1.5) by the last byte of the identifier, which says the digest.
fn rsa(algorithm: &[u8]) -> Option<&'static dyn VerificationAlgorithm> {
    let (digest, family) = algorithm.split_last()?;
    if family != &RSA[..RSA.len() - 1] {
        return None;
    }
    Some(match digest {
        0x05 => &RSA_PKCS1_1024_8192_SHA1_FOR_LEGACY_USE_ONLY,
        0x0B => &RSA_PKCS1_1024_8192_SHA256_FOR_LEGACY_USE_ONLY,
        0x0C => &RSA_PKCS1_2048_8192_SHA384,
        0x0D => &RSA_PKCS1_1024_8192_SHA512_FOR_LEGACY_USE_ONLY,
        _ => return None,
    })
}

/// ECDSA, by the curve and the last byte of the identifier, which says the digest.
fn ecdsa(curve: &[u8], algorithm: &[u8]) -> Option<&'static dyn VerificationAlgorithm> {
    let digest = algorithm.strip_prefix(&[0x2A, 0x86, 0x48, 0xCE, 0x3D, 0x04, 0x03])?;
    Some(match (curve, digest) {
        (P256, [2]) => &ECDSA_P256_SHA256_ASN1,
        (P256, [3]) => &ECDSA_P256_SHA384_ASN1,
        (P384, [2]) => &ECDSA_P384_SHA256_ASN1,
        (P384, [3]) => &ECDSA_P384_SHA384_ASN1,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::der::write;

    #[test]
    fn the_groups_of_a_request_are_read() {
        let name = |text: u8, kind: &[u8], value: &str| {
            let pair = [write(tag::OBJECT_ID, &[kind]), write(text, &[value.as_bytes()])];
            write(tag::SET, &[&write(tag::SEQUENCE, &[&pair[0], &pair[1]])])
        };
        let request = |organisation: Vec<u8>| {
            let common_name = name(tag::TEXT, &[0x55, 0x04, 0x03], "ada");
            let subject = write(tag::SEQUENCE, &[&organisation, &common_name]);
            let info = write(tag::SEQUENCE, &[&write(tag::INTEGER, &[&[0]]), &subject]);
            pem::write("CERTIFICATE REQUEST", &write(tag::SEQUENCE, &[&info]))
        };
        let text = request(name(PRINTABLE, ORGANISATION, "system:masters"));
        assert_eq!(requested_organisations(&text), Some(vec!["system:masters".to_owned()]));
        let wide = request(name(0x1E, ORGANISATION, "\0m\0a"));
        assert_eq!(requested_organisations(&wide), None, "letters of two bytes");
        assert_eq!(requested_organisations("nothing"), None);
        assert_eq!(requested_organisations(&text[..60]), None);
        assert_eq!(requested_organisations(&format!("{text}{text}")), None, "which of the two?");
    }
}
