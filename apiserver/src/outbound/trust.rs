//! Which server certificates a client accepts.

use std::sync::{Arc, LazyLock};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kstore_objects::object::{self, Object};
use kstore_pki::{Certificate, Pair};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{
    WebPkiSupportedAlgorithms, ring, verify_tls12_signature, verify_tls13_signature,
};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};

/// Which server certificates are accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Trust {
    /// The certificates of a PEM bundle, and those that they have signed.
    Bundle(Vec<u8>),
    /// Those signed by the machine's authorities.
    System,
    /// Every certificate.
    Anybody,
}

impl Trust {
    /// What the members `caBundle` and `insecureSkipTLSVerify` of an object ask for.
    pub(crate) fn of(settings: &Object) -> Self {
        match object::text(settings, &["caBundle"]) {
            "" if object::flag(settings, &["insecureSkipTLSVerify"]) => Self::Anybody,
            "" => Self::System,
            bundle => Self::Bundle(STANDARD.decode(bundle).unwrap_or_default()),
        }
    }

    pub(crate) fn config(&self, identity: Option<&Pair>) -> Result<ClientConfig, String> {
        let provider = Arc::new(ring::default_provider());
        let algorithms = provider.signature_verification_algorithms;
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Verifier {
                roots: self.roots()?,
                algorithms,
            }));
        let Some(pair) = identity else { return Ok(builder.with_no_client_auth()) };
        let key = PrivateKeyDer::from_pem_slice(pair.key.as_bytes())
            .map_err(|error| format!("the client's key: {error}"))?;
        builder
            .with_client_auth_cert(certificates(pair.certificate.as_bytes()), key)
            .map_err(|error| format!("the client's certificate: {error}"))
    }

    fn roots(&self) -> Result<Option<Arc<Roots>>, String> {
        static SYSTEM: LazyLock<Arc<Roots>> = LazyLock::new(|| {
            Roots::read(kstore_host::os::system_authorities().unwrap_or_default().as_bytes())
        });
        match self {
            Self::Anybody => Ok(None),
            Self::System => Ok(Some(Arc::clone(&SYSTEM))),
            Self::Bundle(pem) => match Roots::read(pem) {
                roots if roots.certificates.is_empty() => {
                    Err("unable to load root certificates: unable to parse bytes as PEM block"
                        .to_owned())
                }
                roots => Ok(Some(roots)),
            },
        }
    }
}

fn certificates(pem: &[u8]) -> Vec<CertificateDer<'static>> {
    CertificateDer::pem_slice_iter(pem).map_while(Result::ok).collect()
}

#[derive(Debug)]
struct Roots {
    certificates: Vec<CertificateDer<'static>>,
    anchors: RootCertStore,
}

impl Roots {
    fn read(pem: &[u8]) -> Arc<Self> {
        let (certificates, mut anchors) = (certificates(pem), RootCertStore::empty());
        anchors.add_parsable_certificates(certificates.iter().cloned());
        Arc::new(Self { certificates, anchors })
    }
}

/// Verifies as Go does: unlike rustls it accepts a server certificate that is itself in the bundle, which is what
/// envtest and self-signed webhooks rely on.
#[derive(Debug)]
struct Verifier {
    /// `None` accepts every certificate, even one whose key is too old for its signature to be checked.
    roots: Option<Arc<Roots>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(roots) = &self.roots else { return Ok(ServerCertVerified::assertion()) };
        let parsed = ParsedCertificate::try_from(leaf)?;
        if roots.certificates.contains(leaf) {
            let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
            if !Certificate::parse(leaf).ok_or(CertificateError::BadEncoding)?.is_valid_at(now) {
                return Err(CertificateError::Expired.into());
            }
        } else {
            let algorithms = self.algorithms.all;
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &roots.anchors,
                chain,
                now,
                algorithms,
            )
            .map_err(|error| match error {
                // rustls refuses a self-signed authority for being one before it looks for its issuer.
                Error::InvalidCertificate(CertificateError::Other(why))
                    if why.to_string() == "CaUsedAsEndEntity" =>
                {
                    CertificateError::UnknownIssuer.into()
                }
                other => other,
            })?;
        }
        verify_server_name(&parsed, name).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if self.roots.is_none() {
            return Ok(HandshakeSignatureValid::assertion());
        }
        verify_tls12_signature(message, leaf, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if self.roots.is_none() {
            return Ok(HandshakeSignatureValid::assertion());
        }
        verify_tls13_signature(message, leaf, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
