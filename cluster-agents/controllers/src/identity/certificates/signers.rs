//! The built-in signers, and the requests that each of them accepts.

use kstore_pki::{AltName, SigningRequest};

const CLIENT_AUTH: &str = "client auth";
const DIGITAL_SIGNATURE: &str = "digital signature";
const KEY_ENCIPHERMENT: &str = "key encipherment";

/// A built-in signer of certificates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Signer {
    /// `kubernetes.io/kubelet-serving`
    KubeletServing,
    /// `kubernetes.io/kube-apiserver-client-kubelet`
    KubeletClient,
    /// `kubernetes.io/kube-apiserver-client`
    ApiServerClient,
    /// `kubernetes.io/legacy-unknown`
    LegacyUnknown,
}

impl Signer {
    pub(super) fn named(name: &str) -> Option<Self> {
        match name.strip_prefix("kubernetes.io/")? {
            "kubelet-serving" => Some(Self::KubeletServing),
            "kube-apiserver-client-kubelet" => Some(Self::KubeletClient),
            "kube-apiserver-client" => Some(Self::ApiServerClient),
            "legacy-unknown" => Some(Self::LegacyUnknown),
            _ => None,
        }
    }

    /// The first reason to refuse a request, in upstream's words.
    pub(super) fn check(self, request: &SigningRequest, usages: &[String]) -> Result<(), String> {
        let usages: Vec<&str> = usages.iter().map(String::as_str).collect();
        let is_in_nodes = require(
            request.organisations == ["system:nodes"],
            "subject organization is not system:nodes",
        );
        let is_a_node = require(
            request.common_name.starts_with("system:node:"),
            "subject common name does not begin with system:node:",
        );
        let lacks = |kind, name| {
            require(!request.has(kind), &format!("{name} subjectAltNames are not allowed"))
        };
        let has_address = request.has(AltName::Dns) || request.has(AltName::Ip);
        match self {
            Self::KubeletServing => is_in_nodes
                .and(require(has_address, "DNS or IP subjectAltName is required"))
                .and(lacks(AltName::Email, "Email"))
                .and(lacks(AltName::Uri, "URI"))
                .and(kubelet_usages(&usages, [DIGITAL_SIGNATURE, KEY_ENCIPHERMENT, "server auth"]))
                .and(is_a_node),
            Self::KubeletClient => is_in_nodes
                .and(lacks(AltName::Dns, "DNS"))
                .and(lacks(AltName::Email, "Email"))
                .and(lacks(AltName::Ip, "IP"))
                .and(lacks(AltName::Uri, "URI"))
                .and(is_a_node)
                .and(kubelet_usages(&usages, [CLIENT_AUTH, DIGITAL_SIGNATURE, KEY_ENCIPHERMENT])),
            Self::ApiServerClient => client_usages(&usages),
            Self::LegacyUnknown => Ok(()),
        }
    }
}

/// Exactly the expected usages; keys other than RSA do without key encipherment.
fn kubelet_usages(usages: &[&str], expected: [&str; 3]) -> Result<(), String> {
    let matches = usages.iter().all(|usage| expected.contains(usage))
        && expected.iter().all(|usage| usages.contains(usage) || *usage == KEY_ENCIPHERMENT);
    require(matches, &format!("usages did not match [{}]", expected.join(" ")))
}

fn client_usages(usages: &[&str]) -> Result<(), String> {
    let allowed = [CLIENT_AUTH, DIGITAL_SIGNATURE, KEY_ENCIPHERMENT];
    if let Some(usage) = usages.iter().find(|usage| !allowed.contains(usage)) {
        return Err(format!("invalid usage for client certificate: {usage}"));
    }
    require(
        usages.contains(&CLIENT_AUTH),
        "missing required usage for client certificate: client auth",
    )
}

fn require(holds: bool, complaint: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(complaint.to_owned()) }
}
