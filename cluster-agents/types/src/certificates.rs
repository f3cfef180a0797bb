//! Group `certificates.k8s.io`.

use std::collections::BTreeMap;

use crate::meta::Time;
use crate::record::{object, record};

object! {
    /// A request for a certificate, which is approved and then signed.
    CertificateSigningRequest in "certificates.k8s.io" "v1", "certificatesigningrequests" {
        spec: CertificateSigningRequestSpec = "spec",
        status: CertificateSigningRequestStatus = "status",
    }
}

record! {
    /// Who asks which signer for what. `request` is PEM in base64.
    CertificateSigningRequestSpec {
        request: String = "request",
        signer_name: String = "signerName",
        expiration_seconds: Option<i32> = "expirationSeconds",
        usages: Vec<String> = "usages",
        username: String = "username",
        uid: Option<String> = "uid",
        groups: Option<Vec<String>> = "groups",
        extra: Option<BTreeMap<String, Vec<String>>> = "extra",
    }

    /// The verdict, and the certificate as PEM in base64.
    CertificateSigningRequestStatus {
        conditions: Vec<CertificateSigningRequestCondition> = "conditions",
        certificate: Option<String> = "certificate",
    }

    /// `Approved`, `Denied` or `Failed`.
    CertificateSigningRequestCondition {
        type_: String = "type",
        status: String = "status",
        reason: Option<String> = "reason",
        message: Option<String> = "message",
        last_update_time: Option<Time> = "lastUpdateTime",
    }
}
