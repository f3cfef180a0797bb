//! Certificates as bytes: the fields of X.509, in their order, and the signature.
//!
//! ```text
//!   Certificate = { body, algorithm, signature }
//!   body = { version 3, serial, algorithm, issuer, from..to, subject, key, extensions }
//! ```
//!
//! We write only these few forms, and read others' elsewhere.

use kstore_host::calendar::{DAY, date_of};
use ring::digest::{SHA256, digest};
use ring::rand::SystemRandom;
use ring::signature::{
    ECDSA_P256_SHA256_ASN1_SIGNING, ECDSA_P384_SHA384_ASN1_SIGNING, Ed25519KeyPair,
    RSA_PKCS1_SHA256,
};

use super::certificate::{
    ADDRESS, COMMON_NAME, DNS_NAME, ORGANISATION, SUBJECT_ALT_NAME, SUBJECT_KEY_ID,
};
use super::der::{tag, write};
use super::signing::{Algorithm, read_ecdsa, read_rsa};
use super::token_key::Signer;
use super::usages::Usages;
use super::{PkiError, SubjectNames, pem};

/// The `AlgorithmIdentifier`s of signatures.
const ECDSA_SHA256: &[u8] =
    &[0x30, 0x0A, 0x06, 0x08, 0x2A, 0x86, 0x48, 0xCE, 0x3D, 0x04, 0x03, 0x02];
const ECDSA_SHA384: &[u8] =
    &[0x30, 0x0A, 0x06, 0x08, 0x2A, 0x86, 0x48, 0xCE, 0x3D, 0x04, 0x03, 0x03];
const RSA_SHA256: &[u8] =
    &[0x30, 0x0D, 0x06, 0x09, 0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 0x01, 0x01, 0x0B, 0x05, 0x00];
const ED25519: &[u8] = &[0x30, 0x05, 0x06, 0x03, 0x2B, 0x65, 0x70];

const VERSION_3: &[u8] = &[0xA0, 0x03, 0x02, 0x01, 0x02];

const KEY_USAGE: &[u8] = &[0x55, 0x1D, 0x0F];
const BASIC_CONSTRAINTS: &[u8] = &[0x55, 0x1D, 0x13];
const AUTHORITY_KEY_ID: &[u8] = &[0x55, 0x1D, 0x23];
const EXTENDED_KEY_USAGE: &[u8] = &[0x55, 0x1D, 0x25];
pub(super) const SERVER_AUTH: &[u8] = &[0x2B, 0x06, 0x01, 0x05, 0x05, 0x07, 0x03, 0x01];
pub(super) const CLIENT_AUTH: &[u8] = &[0x2B, 0x06, 0x01, 0x05, 0x05, 0x07, 0x03, 0x02];

/// `[0]` of an authority's key id.
const KEY_ID: u8 = 0x80;

/// The last second of the years that are written with two digits.
const LAST_SHORT_YEAR: i64 = 2_524_607_999;

/// What a certificate is for.
#[derive(Debug, Clone, Copy)]
pub(super) enum Purpose<'a> {
    /// It signs others, which name its key by this id.
    Authority(&'a [u8]),
    /// A server of these names shows it.
    Server(&'a SubjectNames),
    /// A client shows it.
    Client,
    /// What a signing request asks for: usages, and alternative names as DER.
    Requested(&'a Usages, &'a [u8]),
}

/// The private key of an authority.
pub(super) struct IssuerKey {
    pub(super) signer: Signer,
    algorithm: &'static [u8],
}

impl IssuerKey {
    /// The first key of a PEM file.
    pub(super) fn from_pem(text: &str) -> Result<Self, PkiError> {
        let found = pem::read(text).into_iter().find_map(|(kind, bytes)| {
            let ecdsa = |curve| {
                let pair = read_ecdsa(kind, &bytes, curve, &SystemRandom::new())?;
                Some(Signer::Ecdsa(Box::new(pair)))
            };
            let rsa =
                read_rsa(kind, &bytes).map(|pair| Signer::Rsa(Box::new(pair), &RSA_PKCS1_SHA256));
            let ed25519 = Ed25519KeyPair::from_pkcs8_maybe_unchecked(&bytes).ok();
            let readings = [
                (ecdsa(&ECDSA_P256_SHA256_ASN1_SIGNING), ECDSA_SHA256),
                (ecdsa(&ECDSA_P384_SHA384_ASN1_SIGNING), ECDSA_SHA384),
                (rsa, RSA_SHA256),
                (ed25519.map(Signer::Ed25519), ED25519),
            ];
            readings
                .into_iter()
                .find_map(|(signer, algorithm)| Some(Self { signer: signer?, algorithm }))
        });
        found.ok_or_else(|| {
            PkiError::new("the authority's key is none of ECDSA P-256, P-384, RSA, Ed25519")
        })
    }
}

/// A certificate that is not signed yet.
#[derive(Debug)]
pub(super) struct Draft<'a> {
    pub(super) serial: [u8; 16],
    /// The issuer's name as DER.
    pub(super) issuer: &'a [u8],
    /// How the issuer names its key; empty if it does not.
    pub(super) issuer_key_id: &'a [u8],
    /// The subject's name as DER.
    pub(super) subject: &'a [u8],
    /// In seconds since 1970.
    pub(super) from: i64,
    pub(super) to: i64,
    /// The subject's public key with its algorithm, as DER.
    pub(super) key_info: &'a [u8],
    pub(super) purpose: Purpose<'a>,
}

/// A subject's name as DER: groups first, as upstream's tools write them.
pub(super) fn name(common_name: &str, groups: &[&str]) -> Vec<u8> {
    let attribute = |kind: &[u8], text: &str| {
        let kind = write(tag::OBJECT_ID, &[kind]);
        let text = write(tag::TEXT, &[text.as_bytes()]);
        write(tag::SET, &[&write(tag::SEQUENCE, &[&kind, &text])])
    };
    let mut parts: Vec<u8> =
        groups.iter().flat_map(|group| attribute(ORGANISATION, group)).collect();
    parts.extend(attribute(COMMON_NAME, common_name));
    write(tag::SEQUENCE, &[&parts])
}

/// How a key is named: a part of its digest (RFC 7093).
pub(super) fn key_id(key: &[u8]) -> Vec<u8> {
    digest(&SHA256, key).as_ref()[..20].to_vec()
}

/// The `SubjectPublicKeyInfo` of a point of P-256.
pub(super) fn key_info(point: &[u8]) -> Vec<u8> {
    let bits = write(tag::BIT_STRING, &[&[0], point]);
    write(tag::SEQUENCE, &[Algorithm::Es256.identifier(), &bits])
}

/// Signs a certificate.
pub(super) fn issue(draft: &Draft<'_>, key: &IssuerKey) -> Result<Vec<u8>, PkiError> {
    let body = write(
        tag::SEQUENCE,
        &[
            VERSION_3,
            &write(tag::INTEGER, &[&draft.serial]),
            key.algorithm,
            draft.issuer,
            &write(tag::SEQUENCE, &[&moment(draft.from)?, &moment(draft.to)?]),
            draft.subject,
            draft.key_info,
            &write(tag::MEMBER_3, &[&extensions(draft)]),
        ],
    );
    signed(&body, key)
}

/// The body of a certificate or of a signing request, with its signature.
pub(super) fn signed(body: &[u8], key: &IssuerKey) -> Result<Vec<u8>, PkiError> {
    let signature =
        key.signer.sign(body).map_err(|_| PkiError::new("a certificate could not be signed"))?;
    let signature = write(tag::BIT_STRING, &[&[0], &signature]);
    Ok(write(tag::SEQUENCE, &[body, key.algorithm, &signature]))
}

fn extensions(draft: &Draft<'_>) -> Vec<u8> {
    let mut all = Vec::new();
    let mut add = |kind: &[u8], critical: bool, value: &[u8]| {
        let critical = if critical { write(tag::BOOLEAN, &[&[0xFF]]) } else { Vec::new() };
        let kind = write(tag::OBJECT_ID, &[kind]);
        let value = write(tag::OCTETS, &[value]);
        all.extend(write(tag::SEQUENCE, &[&kind, &critical, &value]));
    };
    // A bit string counts from the left: 0 signatures, 5 certificates, 6 lists of revoked ones.
    let usage = match draft.purpose {
        Purpose::Authority(_) => vec![1, 0b1000_0110],
        Purpose::Server(_) | Purpose::Client => vec![7, 0b1000_0000],
        Purpose::Requested(usages, _) => usages.key_usage(),
    };
    if !usage.is_empty() {
        add(KEY_USAGE, true, &write(tag::BIT_STRING, &[&usage]));
    }
    let purpose = |id: &[u8]| write(tag::SEQUENCE, &[&write(tag::OBJECT_ID, &[id])]);
    match draft.purpose {
        Purpose::Authority(key_id) => {
            let yes = write(tag::BOOLEAN, &[&[0xFF]]);
            add(BASIC_CONSTRAINTS, true, &write(tag::SEQUENCE, &[&yes]));
            add(SUBJECT_KEY_ID, false, &write(tag::OCTETS, &[key_id]));
        }
        Purpose::Server(names) => {
            add(EXTENDED_KEY_USAGE, false, &purpose(SERVER_AUTH));
            add(BASIC_CONSTRAINTS, true, &write(tag::SEQUENCE, &[]));
            add(SUBJECT_ALT_NAME, false, &alt_names(names));
        }
        Purpose::Client => {
            add(EXTENDED_KEY_USAGE, false, &purpose(CLIENT_AUTH));
            add(BASIC_CONSTRAINTS, true, &write(tag::SEQUENCE, &[]));
        }
        Purpose::Requested(usages, names) => {
            if !usages.extended.is_empty() {
                add(EXTENDED_KEY_USAGE, false, &write(tag::SEQUENCE, &[&usages.extended]));
            }
            add(BASIC_CONSTRAINTS, true, &write(tag::SEQUENCE, &[]));
            if !names.is_empty() {
                // RFC 5280 wants the names critical if the subject is empty.
                let critical = draft.subject == [tag::SEQUENCE, 0];
                add(SUBJECT_ALT_NAME, critical, &write(tag::SEQUENCE, &[names]));
            }
        }
    }
    // Some clients insist on it for everything that an authority signs.
    let signed_by_other = !matches!(draft.purpose, Purpose::Authority(_));
    if signed_by_other && !draft.issuer_key_id.is_empty() {
        let id = write(KEY_ID, &[draft.issuer_key_id]);
        add(AUTHORITY_KEY_ID, false, &write(tag::SEQUENCE, &[&id]));
    }
    write(tag::SEQUENCE, &[&all])
}

pub(super) fn alt_names(names: &SubjectNames) -> Vec<u8> {
    let mut all = Vec::new();
    for name in &names.dns {
        all.extend(write(DNS_NAME, &[name.as_bytes()]));
    }
    for address in &names.addresses {
        all.extend(match address {
            std::net::IpAddr::V4(address) => write(ADDRESS, &[&address.octets()]),
            std::net::IpAddr::V6(address) => write(ADDRESS, &[&address.octets()]),
        });
    }
    write(tag::SEQUENCE, &[&all])
}

/// A time: with two digits of the year as long as that is clear.
fn moment(seconds: i64) -> Result<Vec<u8>, PkiError> {
    let (day, clock) = (seconds.div_euclid(DAY), seconds.rem_euclid(DAY));
    let (year, month, day) = date_of(day)
        .ok_or_else(|| PkiError::new("a certificate cannot count beyond the year 9999"))?;
    let (hour, minute, second) = (clock / 3600, clock / 60 % 60, clock % 60);
    let digits = format!("{year:04}{month:02}{day:02}{hour:02}{minute:02}{second:02}Z");
    Ok(if (0..=LAST_SHORT_YEAR).contains(&seconds) {
        write(tag::SHORT_TIME, &[&digits.as_bytes()[2..]])
    } else {
        write(tag::LONG_TIME, &[digits.as_bytes()])
    })
}
