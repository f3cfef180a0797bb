//! The serving certificate, and which client certificates are accepted.

use std::error::Error;
use std::sync::Arc;

use jiff::Timestamp;
use kstore_pki::{Authority, Pair, PkiError, SubjectNames};
use rustls::crypto::ring::default_provider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use tokio_rustls::TlsAcceptor;

use crate::ServerOptions;

pub(crate) fn acceptor(
    options: &ServerOptions,
    node_name: &str,
    now: Timestamp,
) -> Result<TlsAcceptor, String> {
    let pair = match (options.tls_certificate.clone(), options.tls_private_key.clone()) {
        (Some(certificate), Some(key)) => Pair { certificate, key },
        (None, None) => self_signed(node_name, now.as_second())
            .map_err(|why| format!("make the kubelet's serving certificate: {why}"))?,
        _ => return Err("--tls-cert-file and --tls-private-key-file go together".to_owned()),
    };
    let config = config(&pair, options.client_ca.as_deref());
    Ok(Arc::new(config.map_err(|why| format!("set up the kubelet's TLS: {why}"))?).into())
}

/// A certificate from an authority that is made for it and forgotten.
fn self_signed(node_name: &str, now: i64) -> Result<Pair, PkiError> {
    let mut names = SubjectNames::default();
    names.add(node_name);
    Authority::create_named(&format!("{node_name}-ca@{now}"), now)?.serving(&names, now)
}

fn config(pair: &Pair, client_ca: Option<&str>) -> Result<ServerConfig, Box<dyn Error>> {
    let certificates =
        |pem: &str| CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>();
    let provider = Arc::new(default_provider());
    let verifier = match client_ca {
        None => WebPkiClientVerifier::no_client_auth(),
        Some(pem) => {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(certificates(pem)?);
            WebPkiClientVerifier::builder_with_provider(roots.into(), Arc::clone(&provider))
                .allow_unauthenticated()
                .build()?
        }
    };
    let key = PrivateKeyDer::from_pem_slice(pair.key.as_bytes())?;
    Ok(ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_client_cert_verifier(verifier)
        .with_single_cert(certificates(&pair.certificate)?, key)?)
}
