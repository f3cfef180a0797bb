//! What connections to kubelets and pods share: certificates, the choice of a node's address, and a bound on their number.

use std::sync::Arc;

use kstore_host::process::most_connections;
use kstore_objects::object::{self, Object, objects};
use kstore_pki::Pair;
use rustls::ClientConfig;

use super::permits::Permits;
use super::{bad_request, failure};
use crate::auth::lookup::Answer;
use crate::outbound::{Endpoint, Trust};

/// The order that kubeadm sets: host names of nodes seldom resolve.
const ADDRESS_TYPES: [&str; 5] =
    ["InternalIP", "ExternalIP", "Hostname", "InternalDNS", "ExternalDNS"];

const KUBELET_PORT: u16 = 10250;

/// How the server reaches kubelets.
#[derive(Debug, Clone, Default)]
pub struct KubeletOptions {
    /// The certificate that it presents.
    pub client: Option<Pair>,
    /// Who vouches for kubelets, as PEM. Without it their certificates are not verified, as on upstream.
    pub authorities: Option<String>,
    /// Types of node addresses in the order of preference; if empty, `InternalIP` comes first.
    pub address_types: Vec<String>,
    /// The port of a kubelet whose node names none, if it is not 10250.
    pub port: Option<u16>,
}

#[derive(Debug)]
pub(crate) struct Connector {
    address_types: Vec<String>,
    port: u16,
    pub(super) kubelet_tls: Arc<ClientConfig>,
    /// For `insecureSkipTLSVerifyBackend`.
    pub(super) unverified_kubelet_tls: Arc<ClientConfig>,
    /// For pods: verifies nothing, and presents no certificate.
    pub(super) anonymous_tls: Arc<ClientConfig>,
    pub(super) permits: Permits,
}

impl Connector {
    pub(crate) fn new(options: KubeletOptions) -> Result<Self, String> {
        let KubeletOptions { client, authorities, mut address_types, port } = options;
        if address_types.is_empty() {
            address_types.extend(ADDRESS_TYPES.map(str::to_owned));
        }
        let trust = authorities.map_or(Trust::Anybody, |pem| Trust::Bundle(pem.into_bytes()));
        let tls = |trust: Trust, client: Option<&Pair>| {
            trust.config(client).map(Arc::new).map_err(|why| format!("TLS to kubelets: {why}"))
        };
        Ok(Self {
            address_types,
            port: port.unwrap_or(KUBELET_PORT),
            kubelet_tls: tls(trust, client.as_ref())?,
            unverified_kubelet_tls: tls(Trust::Anybody, client.as_ref())?,
            anonymous_tls: tls(Trust::Anybody, None)?,
            // A session has two sockets, and the listener no longer counts the client's.
            permits: Permits::new(most_connections() / 4),
        })
    }

    /// Host and port of a node's kubelet.
    pub(super) fn kubelet_address<'a>(&self, node: &'a Object) -> Answer<(&'a str, u16)> {
        let name = object::name(node);
        if is_hollow(node) {
            return Err(bad_request(format!(
                "node {name} is hollow: it has no kubelet and runs no processes"
            )));
        }
        let of_type = |wanted: &String| {
            objects(node, &["status", "addresses"]).find(|it| object::text(it, &["type"]) == wanted)
        };
        let address = self.address_types.iter().find_map(of_type);
        let address = address
            .ok_or_else(|| failure(format!("no preferred addresses found for node {name}")))?;
        let port = object::number(node, &["status", "daemonEndpoints", "kubeletEndpoint", "Port"]);
        let port = port.and_then(|port| u16::try_from(port).ok()).filter(|port| *port != 0);
        Ok((object::text(address, &["address"]), port.unwrap_or(self.port)))
    }

    pub(super) async fn kubelet(&self, node: &Object, tls: &Arc<ClientConfig>) -> Answer<Endpoint> {
        let (host, port) = self.kubelet_address(node)?;
        Endpoint::resolve(host, port, Some(tls)).await.map_err(failure)
    }
}

pub(super) fn is_hollow(node: &Object) -> bool {
    object::text(node, &["metadata", "labels", "kstore.io/hollow"]) == "true"
}
