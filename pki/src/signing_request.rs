//! The parts of a certificate signing request (PKCS#10) that go into the certificate.
//!
//! Invariant: the subject is written anew from its standard attributes, and of the requested extensions only
//! alternative names are kept. So a requester can smuggle in neither a user id nor the right to sign.

use ring::rand::SystemRandom;

use super::authority::generate;
use super::certificate::{ADDRESS, COMMON_NAME, DNS_NAME, ORGANISATION, SUBJECT_ALT_NAME};
use super::der::{Item, Reader, tag, write};
use super::issue::{self, IssuerKey};
use super::request::{check_request, only_request, plain_text};
use super::{PkiError, SubjectNames, pem};

const EXTENSION_REQUEST: &[u8] = &[0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 0x01, 0x09, 0x0E];
const SERIAL_NUMBER: &[u8] = &[0x55, 0x04, 0x05];

/// The attributes below 2.5.4 that a subject keeps, in Go's order: country, province, locality, street, postal
/// code, organisation, unit, common name, serial number.
const STANDARD_ATTRIBUTES: [u8; 9] = [6, 8, 7, 9, 17, 10, 11, 3, 5];

/// A kind of subject alternative name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum AltName {
    /// A host name.
    Dns = DNS_NAME,
    /// An e-mail address.
    Email = 0x81,
    /// An IP address.
    Ip = ADDRESS,
    /// A URI.
    Uri = 0x86,
}

/// A certificate signing request whose signature was checked.
#[derive(Debug, Clone, Default)]
pub struct SigningRequest {
    /// The subject's common name; the last if there are several.
    pub common_name: String,
    /// The subject's organisations.
    pub organisations: Vec<String>,
    pub(super) subject: Vec<u8>,
    pub(super) key_info: Vec<u8>,
    /// Names as DER, one after the other.
    pub(super) alt_names: Vec<u8>,
}

impl SigningRequest {
    /// A request for a new P-256 key, and that key; both as PEM.
    ///
    /// # Errors
    ///
    /// If the machine gives no randomness.
    pub fn create(
        common_name: &str,
        groups: &[&str],
        names: &SubjectNames,
    ) -> Result<(String, String), PkiError> {
        let (_, key_pem) = generate(&SystemRandom::new())?;
        let key = IssuerKey::from_pem(&key_pem)?;
        let info = write(
            tag::SEQUENCE,
            &[
                &write(tag::INTEGER, &[&[0]]),
                &issue::name(common_name, groups),
                &issue::key_info(key.signer.public()),
                &write(tag::MEMBER_0, &[&extension_request(names)]),
            ],
        );
        Ok((pem::write("CERTIFICATE REQUEST", &issue::signed(&info, &key)?), key_pem))
    }

    /// Reads a request from PEM; `None` if it is malformed or not signed with its own key.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        check_request(text).ok()?;
        Self::from_der(&only_request(text)?)
    }

    /// Whether it asks for an alternative name of this kind.
    #[must_use]
    pub fn has(&self, kind: AltName) -> bool {
        Reader(&self.alt_names).any(|name| name.tag == kind as u8)
    }

    fn from_der(bytes: &[u8]) -> Option<Self> {
        let mut info = Reader(bytes).enter(tag::SEQUENCE)?.enter(tag::SEQUENCE)?;
        info.expect(tag::INTEGER)?;
        let mut request = Self::default();
        request.read_subject(&info.enter(tag::SEQUENCE)?)?;
        request.key_info = info.expect(tag::SEQUENCE)?.whole.to_vec();
        let names = requested_names(info).unwrap_or(Reader(&[]));
        for kind in [AltName::Dns, AltName::Email, AltName::Ip, AltName::Uri] {
            let of_kind = names.clone().filter(|name| name.tag == kind as u8);
            request.alt_names.extend(of_kind.flat_map(|name| name.whole));
        }
        Some(request)
    }

    fn read_subject(&mut self, sets: &Reader<'_>) -> Option<()> {
        let mut subject = Vec::new();
        for last in STANDARD_ATTRIBUTES {
            let id: &[u8] = &[0x55, 0x04, last];
            let attributes = sets.clone().flat_map(|set| Reader(set.content));
            let mut set = Vec::new();
            for value in attributes.filter_map(|attribute| behind(id, attribute)?.next()) {
                match id {
                    COMMON_NAME => self.common_name = plain_text(value)?,
                    ORGANISATION => self.organisations.push(plain_text(value)?),
                    _ => {}
                }
                if matches!(id, COMMON_NAME | SERIAL_NUMBER) {
                    set.clear();
                }
                set.push(write(tag::SEQUENCE, &[&write(tag::OBJECT_ID, &[id]), value.whole]));
            }
            if !set.is_empty() {
                set.sort();
                subject.extend(write(tag::SET, &[&set.concat()]));
            }
        }
        self.subject = write(tag::SEQUENCE, &[&subject]);
        Some(())
    }
}

/// The attribute that asks for alternative names; empty if there are none.
fn extension_request(names: &SubjectNames) -> Vec<u8> {
    if *names == SubjectNames::default() {
        return Vec::new();
    }
    let entry =
        |id: &[u8], value: &[u8]| write(tag::SEQUENCE, &[&write(tag::OBJECT_ID, &[id]), value]);
    let extension = entry(SUBJECT_ALT_NAME, &write(tag::OCTETS, &[&issue::alt_names(names)]));
    entry(EXTENSION_REQUEST, &write(tag::SET, &[&write(tag::SEQUENCE, &[&extension])]))
}

/// The rest of a sequence that begins with the object identifier `id`.
fn behind<'a>(id: &[u8], sequence: Item<'a>) -> Option<Reader<'a>> {
    let mut parts = Reader(sequence.content);
    (parts.expect(tag::OBJECT_ID)?.content == id).then_some(parts)
}

/// The alternative names in the attributes that end a request.
fn requested_names(mut info: Reader<'_>) -> Option<Reader<'_>> {
    let mut attribute =
        info.enter(tag::MEMBER_0)?.find_map(|item| behind(EXTENSION_REQUEST, item))?;
    let mut extensions = attribute.enter(tag::SET)?.enter(tag::SEQUENCE)?;
    let mut extension = extensions.find_map(|item| behind(SUBJECT_ALT_NAME, item))?;
    Reader(extension.find(|item| item.tag == tag::OCTETS)?.content).enter(tag::SEQUENCE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Authority, Certificate, pem};

    /// For O=dev, CN=ada, emailAddress=smuggled, with DNS:n1, IP:10.0.0.1 and CA:TRUE.
    const REQUEST: &str = "-----BEGIN CERTIFICATE REQUEST-----
MIHpMIGcAgEAMDUxDDAKBgNVBAoMA2RldjEMMAoGA1UEAwwDYWRhMRcwFQYJKoZI
hvcNAQkBFghzbXVnZ2xlZDAqMAUGAytlcAMhADIC2u5LUgEGb2KRUI45OdVomNvx
n19tNP54z5UgWEl+oDQwMgYJKoZIhvcNAQkOMSUwIzATBgNVHREEDDAKggJuMYcE
CgAAATAMBgNVHRMEBTADAQH/MAUGAytlcANBAEFsLUq0bcwPyZSDaMYFnK+sNQhg
zEwzhupJ3MWyW10Qn7klKRw9sA3zg86imZla6PmZ3SrgD6eLjwe8mIPJqgs=
-----END CERTIFICATE REQUEST-----";

    #[test]
    fn a_created_request_is_signed_and_says_what_was_asked_for() {
        let mut names = SubjectNames::default();
        names.add("192.0.2.1");
        let (text, _) = SigningRequest::create("system:node:a", &["system:nodes"], &names).unwrap();
        let request = SigningRequest::parse(&text).unwrap();
        assert_eq!(request.common_name, "system:node:a");
        assert_eq!(request.organisations, ["system:nodes"]);
        assert!(request.has(AltName::Ip) && !request.has(AltName::Dns));
    }

    #[test]
    fn a_certificate_has_the_requested_names_and_nothing_else() {
        let request = SigningRequest::parse(REQUEST).unwrap();
        let text = Authority::create(0).unwrap().grant(&request, &[], 0..=60).unwrap();
        let bytes = pem::certificate(&text).unwrap();
        let certificate = Certificate::parse(&bytes).unwrap();
        assert_eq!(certificate.common_name, "ada");
        assert_eq!([certificate.organisations, certificate.dns_names], [["dev"], ["n1"]]);
        let has = |part: &[u8]| bytes.windows(part.len()).any(|window| window == part);
        let is_authority = write(tag::SEQUENCE, &[&write(tag::BOOLEAN, &[&[0xFF]])]);
        assert!(!has(b"smuggled") && !has(&is_authority));
    }

    #[test]
    fn fuzz_signing_requests() {
        let corpus = [only_request(REQUEST).unwrap()];
        kstore_testkit::fuzz::fuzz("signing request", 2000, &corpus, |bytes| {
            drop(SigningRequest::from_der(bytes));
        });
    }
}
