//! The options of the proxy, under kube-proxy's flag names.

use std::net::{Ipv4Addr, SocketAddr};

use kstore_agent_machinery::flags::{BOOL, Flag, optional, parsed};
use kstore_kubernetes_types::cidr::Cidr;

use crate::cluster::{host_name, list_flag};

/// How the proxy runs.
#[derive(Clone, Debug)]
pub struct Options {
    /// The name of this machine's Node.
    pub node_name: String,
    /// The sources that count as pods; if empty, the Node's pod CIDRs.
    pub cluster_cidrs: Vec<Cidr>,
    /// Whether connections from pods to cluster IPs are masqueraded, too.
    pub masquerade_all: bool,
    /// Where `/healthz` and `/livez` are served.
    pub healthz_bind_address: Option<SocketAddr>,
    /// Where `/metrics` and `/proxyMode` are served.
    pub metrics_bind_address: Option<SocketAddr>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            node_name: host_name(),
            cluster_cidrs: Vec::new(),
            masquerade_all: false,
            healthz_bind_address: Some((Ipv4Addr::UNSPECIFIED, 10256).into()),
            metrics_bind_address: Some((Ipv4Addr::LOCALHOST, 10249).into()),
        }
    }
}

/// The flags of `kstore proxy`.
pub const FLAGS: &[Flag<Options>] = &[
    Flag {
        name: "hostname-override",
        value: "NAME",
        help: "the name of this machine's Node (the host name)",
        set: |options, text| parsed(&mut options.node_name, text),
    },
    Flag {
        name: "cluster-cidr",
        value: "RANGES",
        help: "the sources that count as pods (the Node's pod CIDRs)",
        set: |options, text| list_flag(&mut options.cluster_cidrs, text),
    },
    Flag {
        name: "masquerade-all",
        value: BOOL,
        help: "masquerade all connections to cluster IPs (false)",
        set: |options, text| parsed(&mut options.masquerade_all, text),
    },
    Flag {
        name: "healthz-bind-address",
        value: "IP:PORT",
        help: "where /healthz is served; empty for nowhere (0.0.0.0:10256)",
        set: |options, text| address_or_none(&mut options.healthz_bind_address, text),
    },
    Flag {
        name: "metrics-bind-address",
        value: "IP:PORT",
        help: "where /metrics is served; empty for nowhere (127.0.0.1:10249)",
        set: |options, text| address_or_none(&mut options.metrics_bind_address, text),
    },
];

fn address_or_none(option: &mut Option<SocketAddr>, text: &str) -> Result<(), String> {
    *option = None;
    if text.is_empty() { Ok(()) } else { optional(option, text) }
}
