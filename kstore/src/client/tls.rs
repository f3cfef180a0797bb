//! TLS between the client and an endpoint.

use std::path::Path;
use std::sync::Arc;

use kstore_host::os::OsDisk;
use kstore_host::os::SYSTEM_AUTHORITIES;
use kstore_kubernetes_client::TrustAnyone;
use tonic::transport::{Certificate, ClientTlsConfig, Endpoint, Identity};

use super::failure::Failure;
use super::settings::TlsFiles;

/// Makes an endpoint encrypted.
pub(crate) fn secure(endpoint: Endpoint, files: &TlsFiles) -> Result<Endpoint, Failure> {
    let mut config = ClientTlsConfig::new();
    if !files.server_name.is_empty() {
        config = config.domain_name(files.server_name.as_str());
    }
    match (files.certificate.as_str(), files.key.as_str()) {
        ("", "") => {}
        (certificate, key) if certificate.is_empty() || key.is_empty() => {
            return Err(Failure::arguments(format!(
                "KeyFile and CertFile must both be present[key: {key}, cert: {certificate}]"
            )));
        }
        (certificate, key) => {
            config = config.identity(Identity::from_pem(read(certificate)?, read(key)?));
        }
    }
    let bad = |error: tonic::transport::Error| {
        Failure::arguments(format!("bad TLS settings: {}", causes(&error)))
    };
    if files.trust_anyone {
        return endpoint
            .tls_config_with_verifier(config, Arc::new(TrustAnyone::default()))
            .map_err(bad);
    }
    let authorities = if files.ca.is_empty() {
        SYSTEM_AUTHORITIES.iter().find_map(|path| read(path).ok())
    } else {
        Some(read(&files.ca)?)
    };
    if let Some(pem) = authorities {
        config = config.ca_certificate(Certificate::from_pem(pem));
    }
    endpoint.tls_config(config).map_err(bad)
}

fn causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text += &format!(": {error}");
        cause = error.source();
    }
    text
}

pub(crate) fn read(path: &str) -> Result<Vec<u8>, Failure> {
    /// Bounds what a wrong name can cost; bundles of authorities are a tenth of it.
    const LARGEST: u64 = 16 << 20;
    let read = kstore_host::read_file(&OsDisk, Path::new(path), LARGEST);
    read.map_err(|error: std::io::Error| {
        let why = match error.kind() {
            std::io::ErrorKind::NotFound => "no such file or directory".to_owned(),
            std::io::ErrorKind::PermissionDenied => "permission denied".to_owned(),
            _ => error.to_string(),
        };
        Failure::arguments(format!("open {path}: {why}"))
    })
}
