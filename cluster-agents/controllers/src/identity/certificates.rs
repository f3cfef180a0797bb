//! The life of a CertificateSigningRequest.
//!
//! ```text
//!   pending ──► Approved (approving, or a person) ──► issued or Failed (signing) ──► deleted (cleaner)
//!          └──► Denied (a person) ─────────────────────────────────────────────────┘
//! ```

pub(super) mod approving;
pub(super) mod cleaner;
pub(super) mod signers;
pub(super) mod signing;

use kstore_kubernetes_types::certificates::{
    CertificateSigningRequest, CertificateSigningRequestCondition,
};
use kstore_pki::SigningRequest;

use super::secrets;

/// The API server lets `Approved`, `Denied` and `Failed` be true only.
fn has_condition(request: &CertificateSigningRequest, name: &str) -> bool {
    request.status.conditions.iter().any(|condition| condition.type_ == name)
}

/// The API server fills in the times.
fn with_condition(
    request: &CertificateSigningRequest,
    name: &str,
    reason: &str,
    message: String,
) -> CertificateSigningRequest {
    let mut changed = request.clone();
    changed.status.conditions.push(CertificateSigningRequestCondition {
        type_: name.to_owned(),
        status: "True".to_owned(),
        reason: Some(reason.to_owned()),
        message: Some(message),
        ..Default::default()
    });
    changed
}

/// Whether it has neither a certificate nor a refusal.
fn is_open(request: &CertificateSigningRequest) -> bool {
    request.status.certificate.is_none()
        && !has_condition(request, "Denied")
        && !has_condition(request, "Failed")
}

fn content(request: &CertificateSigningRequest) -> Option<SigningRequest> {
    SigningRequest::parse(&secrets::decode(&request.spec.request)?)
}
