//! The key of etcd's tokens: one method to sign and to check, named by whoever runs the members.
//!
//! ```text
//!   RS256 RS384 RS512   RSA, PKCS#1 v1.5       ES256 ES384   ECDSA on P-256, P-384
//!   PS256 PS384 PS512   RSA, PSS               EdDSA         Ed25519
//!   HS256 HS384 HS512   HMAC: any bytes are a key, and who can check can sign
//! ```
//!
//! Deliberately missing: ES512. Its curve, P-521, is not in ring.
//!
//! Invariant: a token is checked by the method that the key was opened for, whatever the token says.

use std::fmt;

use ring::hmac;
use ring::rand::SystemRandom;
use ring::signature::{
    self as ring_signature, EcdsaKeyPair, EcdsaSigningAlgorithm, Ed25519KeyPair, KeyPair as _,
    RsaEncoding, RsaKeyPair, UnparsedPublicKey, VerificationAlgorithm,
};
use rustls_pki_types::pem::SectionKind;
use serde_json::{Value, json};

use super::der::{Reader, tag};
use super::signing::{read_ecdsa, read_rsa};
use super::{Certificate, PkiError, jwt, pem};

/// The heads of `SubjectPublicKeyInfo`: the kinds of keys.
const RSA: &[u8] =
    &[0x30, 0x0D, 0x06, 0x09, 0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 0x01, 0x01, 0x01, 0x05, 0x00];
const P256: &[u8] = &[
    0x30, 0x13, 0x06, 0x07, 0x2A, 0x86, 0x48, 0xCE, 0x3D, 0x02, 0x01, 0x06, 0x08, 0x2A, 0x86, 0x48,
    0xCE, 0x3D, 0x03, 0x01, 0x07,
];
const P384: &[u8] = &[
    0x30, 0x10, 0x06, 0x07, 0x2A, 0x86, 0x48, 0xCE, 0x3D, 0x02, 0x01, 0x06, 0x05, 0x2B, 0x81, 0x04,
    0x00, 0x22,
];
const ED25519: &[u8] = &[0x30, 0x05, 0x06, 0x03, 0x2B, 0x65, 0x70];

/// How tokens are signed.
#[derive(Clone, Copy)]
enum Method {
    Rsa(&'static dyn RsaEncoding, &'static dyn VerificationAlgorithm),
    Ecdsa(&'static EcdsaSigningAlgorithm, &'static dyn VerificationAlgorithm, &'static [u8]),
    Ed25519,
    Hmac(hmac::Algorithm),
}

impl Method {
    fn find(name: &str) -> Option<Self> {
        use ring_signature::{
            ECDSA_P256_SHA256_FIXED, ECDSA_P256_SHA256_FIXED_SIGNING, ECDSA_P384_SHA384_FIXED,
            ECDSA_P384_SHA384_FIXED_SIGNING, RSA_PKCS1_2048_8192_SHA256,
            RSA_PKCS1_2048_8192_SHA384, RSA_PKCS1_2048_8192_SHA512, RSA_PKCS1_SHA256,
            RSA_PKCS1_SHA384, RSA_PKCS1_SHA512, RSA_PSS_2048_8192_SHA256, RSA_PSS_2048_8192_SHA384,
            RSA_PSS_2048_8192_SHA512, RSA_PSS_SHA256, RSA_PSS_SHA384, RSA_PSS_SHA512,
        };
        Some(match name {
            "RS256" => Self::Rsa(&RSA_PKCS1_SHA256, &RSA_PKCS1_2048_8192_SHA256),
            "RS384" => Self::Rsa(&RSA_PKCS1_SHA384, &RSA_PKCS1_2048_8192_SHA384),
            "RS512" => Self::Rsa(&RSA_PKCS1_SHA512, &RSA_PKCS1_2048_8192_SHA512),
            "PS256" => Self::Rsa(&RSA_PSS_SHA256, &RSA_PSS_2048_8192_SHA256),
            "PS384" => Self::Rsa(&RSA_PSS_SHA384, &RSA_PSS_2048_8192_SHA384),
            "PS512" => Self::Rsa(&RSA_PSS_SHA512, &RSA_PSS_2048_8192_SHA512),
            "ES256" => {
                Self::Ecdsa(&ECDSA_P256_SHA256_FIXED_SIGNING, &ECDSA_P256_SHA256_FIXED, P256)
            }
            "ES384" => {
                Self::Ecdsa(&ECDSA_P384_SHA384_FIXED_SIGNING, &ECDSA_P384_SHA384_FIXED, P384)
            }
            "EdDSA" => Self::Ed25519,
            "HS256" => Self::Hmac(hmac::HMAC_SHA256),
            "HS384" => Self::Hmac(hmac::HMAC_SHA384),
            "HS512" => Self::Hmac(hmac::HMAC_SHA512),
            _ => return None,
        })
    }

    fn signer(self, kind: SectionKind, bytes: &[u8]) -> Option<Signer> {
        match self {
            Self::Rsa(encoding, _) => {
                read_rsa(kind, bytes).map(|pair| Signer::Rsa(Box::new(pair), encoding))
            }
            Self::Ecdsa(algorithm, ..) => {
                let pair = read_ecdsa(kind, bytes, algorithm, &SystemRandom::new());
                pair.map(|pair| Signer::Ecdsa(Box::new(pair)))
            }
            Self::Ed25519 if kind == SectionKind::PrivateKey => {
                Ed25519KeyPair::from_pkcs8_maybe_unchecked(bytes).ok().map(Signer::Ed25519)
            }
            Self::Ed25519 | Self::Hmac(_) => None,
        }
    }

    /// The public key in a section of a PEM file.
    fn checker(self, kind: SectionKind, bytes: &[u8]) -> Option<Vec<u8>> {
        let info = match kind {
            SectionKind::PublicKey => bytes.to_vec(),
            SectionKind::Certificate => Certificate::parse(bytes)?.public_key_info,
            _ => return None,
        };
        let head = match self {
            Self::Rsa(..) => RSA,
            Self::Ecdsa(_, _, head) => head,
            Self::Ed25519 => ED25519,
            Self::Hmac(_) => return None,
        };
        let mut fields = Reader(&info).enter(tag::SEQUENCE)?;
        (fields.expect(tag::SEQUENCE)?.whole == head).then_some(())?;
        let (unused, key) = fields.expect(tag::BIT_STRING)?.content.split_first()?;
        (*unused == 0).then(|| key.to_vec())
    }
}

/// A private key with the method that it signs by.
pub(super) enum Signer {
    Rsa(Box<RsaKeyPair>, &'static dyn RsaEncoding),
    Ecdsa(Box<EcdsaKeyPair>),
    Ed25519(Ed25519KeyPair),
}

impl Signer {
    pub(super) fn public(&self) -> &[u8] {
        match self {
            Self::Rsa(pair, _) => pair.public_key().as_ref(),
            Self::Ecdsa(pair) => pair.public_key().as_ref(),
            Self::Ed25519(pair) => pair.public_key().as_ref(),
        }
    }

    pub(super) fn sign(&self, message: &[u8]) -> Result<Vec<u8>, ring::error::Unspecified> {
        let random = SystemRandom::new();
        match self {
            Self::Rsa(pair, encoding) => {
                let mut signature = vec![0; pair.public().modulus_len()];
                pair.sign(*encoding, &random, message, &mut signature)?;
                Ok(signature)
            }
            Self::Ecdsa(pair) => Ok(pair.sign(&random, message)?.as_ref().to_vec()),
            Self::Ed25519(pair) => Ok(pair.sign(message).as_ref().to_vec()),
        }
    }
}

/// What a key can do.
enum Halves {
    /// Both, by one secret.
    Secret(hmac::Key),
    /// It checks, and signs unless the private half is missing.
    Pair { public: Vec<u8>, check: &'static dyn VerificationAlgorithm, signer: Option<Signer> },
}

/// Signs and checks tokens by one method.
pub struct TokenKey {
    method: String,
    halves: Halves,
}

impl fmt::Debug for TokenKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TokenKey").field("method", &self.method).finish_non_exhaustive()
    }
}

impl TokenKey {
    /// Makes a key of what is in the files of its halves, of which one may be missing. For HMAC the secret is the whole
    /// file of the private half, and the other one counts for nothing.
    ///
    /// # Errors
    ///
    /// If the method is unknown, or a file holds no key for it, or they do not belong together.
    pub fn open(
        name: &str,
        public: Option<&[u8]>,
        private: Option<&[u8]>,
    ) -> Result<Self, PkiError> {
        let unknown = || match name {
            "" => PkiError::new("sign-method is missing"),
            "ES512" => PkiError::new("sign-method ES512 is not supported: use ES384 or EdDSA"),
            _ => PkiError::new(format!("there is no sign-method \"{name}\"")),
        };
        let method = Method::find(name).ok_or_else(unknown)?;
        let wrong = |half| PkiError::new(format!("{half} holds no key for {name}"));
        let halves = if let Method::Hmac(algorithm) = method {
            let secret = private.filter(|secret| !secret.is_empty());
            let secret = secret.ok_or_else(|| PkiError::new(format!("{name} needs priv-key")))?;
            Halves::Secret(hmac::Key::new(algorithm, secret))
        } else {
            let signer = private.map(|text| {
                let signer = first(text, |kind, bytes| method.signer(kind, bytes));
                signer.ok_or_else(|| wrong("priv-key"))
            });
            let signer = signer.transpose()?;
            let given = public.map(|text| {
                let key = first(text, |kind, bytes| method.checker(kind, bytes));
                key.ok_or_else(|| wrong("pub-key"))
            });
            let given = given.transpose()?;
            let own = signer.as_ref().map(|signer| signer.public().to_vec());
            if own.is_some() && given.is_some() && own != given {
                return Err(PkiError::new("pub-key and priv-key do not belong together"));
            }
            let missing = || PkiError::new(format!("{name} needs pub-key or priv-key"));
            let check = match method {
                Method::Rsa(_, check) | Method::Ecdsa(_, check, _) => check,
                Method::Ed25519 | Method::Hmac(_) => &ring_signature::ED25519,
            };
            Halves::Pair { public: own.or(given).ok_or_else(missing)?, check, signer }
        };
        Ok(Self { method: name.to_owned(), halves })
    }

    /// Whether it has what signing takes.
    #[must_use]
    pub fn can_sign(&self) -> bool {
        !matches!(self.halves, Halves::Pair { signer: None, .. })
    }

    /// A token with these claims.
    ///
    /// # Errors
    ///
    /// If the private half is missing, or the machine gives no randomness.
    pub fn issue(&self, claims: &Value) -> Result<String, PkiError> {
        let failed = || PkiError::new("a token could not be signed");
        jwt::sign_with(&json!({"alg": self.method, "typ": "JWT"}), claims, |message| {
            match &self.halves {
                Halves::Secret(key) => Ok(hmac::sign(key, message).as_ref().to_vec()),
                Halves::Pair { signer, .. } => {
                    signer.as_ref().and_then(|signer| signer.sign(message).ok()).ok_or_else(failed)
                }
            }
        })
    }

    /// What a token says, if this key signed it.
    #[must_use]
    pub fn claims(&self, token: &str) -> Option<Value> {
        let token = jwt::Token::parse(token)?;
        let is_good = token.is_good(&self.method, |message, signature| match &self.halves {
            Halves::Secret(key) => hmac::verify(key, message, signature).is_ok(),
            Halves::Pair { public, check, .. } => {
                UnparsedPublicKey::new(*check, public).verify(message, signature).is_ok()
            }
        });
        is_good.then_some(token.claims)
    }
}

/// What is made of the first section of a PEM file of which something can be made.
fn first<T>(text: &[u8], make: impl Fn(SectionKind, &[u8]) -> Option<T>) -> Option<T> {
    let text = String::from_utf8_lossy(text);
    pem::read(&text).iter().find_map(|(kind, bytes)| make(*kind, bytes))
}

#[cfg(test)]
mod tests {
    use super::super::der;
    use super::*;

    /// A key pair in PEM form: private, then public.
    fn pair(method: &str) -> (String, String) {
        let random = SystemRandom::new();
        let (private, head) = match method {
            "EdDSA" => (Ed25519KeyPair::generate_pkcs8(&random).unwrap(), ED25519),
            _ => {
                let Some(Method::Ecdsa(algorithm, _, head)) = Method::find(method) else {
                    panic!()
                };
                (EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap(), head)
            }
        };
        let private = pem::write("PRIVATE KEY", private.as_ref());
        let key = TokenKey::open(method, None, Some(private.as_bytes())).unwrap();
        let Halves::Pair { public, .. } = key.halves else { panic!() };
        let info = der::write(tag::BIT_STRING, &[&[0], &public]);
        (private, pem::write("PUBLIC KEY", &der::write(tag::SEQUENCE, &[head, &info])))
    }

    #[test]
    fn what_one_half_signed_the_other_checks() {
        for method in ["ES256", "ES384", "EdDSA"] {
            let (private, public) = pair(method);
            let (private, public) = (private.as_bytes(), public.as_bytes());
            let signer = TokenKey::open(method, Some(public), Some(private)).unwrap();
            let token = signer.issue(&json!({"username": "a"})).unwrap();
            let checker = TokenKey::open(method, Some(public), None).unwrap();
            assert_eq!(checker.claims(&token), Some(json!({"username": "a"})), "{method}");
            assert!(signer.can_sign() && !checker.can_sign());
            assert!(checker.issue(&json!({})).is_err());
            let stranger = TokenKey::open(method, Some(pair(method).1.as_bytes()), None).unwrap();
            assert_eq!(stranger.claims(&token), None);
            let why = TokenKey::open(method, Some(public), Some(pair(method).0.as_bytes()));
            assert!(why.unwrap_err().0.contains("do not belong together"));
        }
    }

    #[test]
    fn a_secret_signs_and_checks_by_its_own_method_only() {
        let key = |method| TokenKey::open(method, None, Some(b"secret\n")).unwrap();
        let token = key("HS256").issue(&json!({"username": "a"})).unwrap();
        assert!(key("HS256").claims(&token).is_some());
        assert_eq!(key("HS512").claims(&token), None);
        assert!(TokenKey::open("HS256", Some(b"public"), None).is_err());
        assert!(!format!("{:?}", key("HS256")).contains("secret"));
    }

    #[test]
    fn a_public_key_is_no_secret_of_whoever_says_so_in_a_token() {
        let (_, public) = pair("ES256");
        let forger = TokenKey::open("HS256", None, Some(public.as_bytes())).unwrap();
        let forged = forger.issue(&json!({"username": "root"})).unwrap();
        let checker = TokenKey::open("ES256", Some(public.as_bytes()), None).unwrap();
        assert_eq!(checker.claims(&forged), None);
    }

    #[test]
    fn what_cannot_be_is_named() {
        let (private, _) = pair("ES256");
        let why = |method, private: &str| {
            TokenKey::open(method, None, Some(private.as_bytes())).unwrap_err().0
        };
        assert!(why("ES512", &private).contains("not supported"));
        assert!(why("none", &private).contains("no sign-method"));
        assert!(why("ES384", &private).contains("holds no key for ES384"));
        assert!(why("RS256", "garbage").contains("holds no key for RS256"));
    }
}
