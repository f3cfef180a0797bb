//! The options of the DNS server.

use std::net::SocketAddr;
use std::path::PathBuf;

use kstore_agent_machinery::flags::{Flag, parsed};
use kstore_kubernetes_types::cidr::Cidr;
use kstore_network::cluster::{host_name, list_flag};

/// How the DNS server runs.
#[derive(Clone, Debug)]
pub struct Options {
    /// The name of this machine's Node.
    pub node_name: String,
    /// The zone of the cluster.
    pub cluster_domain: String,
    /// The file that lists the name servers for all other names.
    pub resolv_conf: PathBuf,
    /// Name servers to use instead.
    pub upstreams: Vec<SocketAddr>,
    /// Clients that are answered besides this machine and its Node's pod CIDRs.
    pub allow_from: Vec<Cidr>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            node_name: host_name(),
            cluster_domain: "cluster.local".to_owned(),
            resolv_conf: "/etc/resolv.conf".into(),
            upstreams: Vec::new(),
            allow_from: Vec::new(),
        }
    }
}

/// The flags of `kstore dns`.
pub const FLAGS: &[Flag<Options>] = &[
    Flag {
        name: "hostname-override",
        value: "NAME",
        help: "the name of this machine's Node (the host name)",
        set: |options, text| parsed(&mut options.node_name, text),
    },
    Flag {
        name: "cluster-domain",
        value: "NAME",
        help: "the zone of the cluster (cluster.local)",
        set: |options, text| parsed(&mut options.cluster_domain, text),
    },
    Flag {
        name: "resolv-conf",
        value: "PATH",
        help: "lists the name servers for all other names (/etc/resolv.conf)",
        set: |options, text| parsed(&mut options.resolv_conf, text),
    },
    Flag {
        name: "upstream",
        value: "IP:PORT,...",
        help: "name servers to use instead of those in --resolv-conf",
        set: |options, text| list_flag(&mut options.upstreams, text),
    },
    Flag {
        name: "allow-from",
        value: "RANGES",
        help: "clients to answer besides this machine and its Node's pod CIDRs",
        set: |options, text| list_flag(&mut options.allow_from, text),
    },
];

impl Options {
    /// The name servers as of now; none on a machine that is offline.
    pub(crate) async fn read_upstreams(&self) -> Vec<SocketAddr> {
        if !self.upstreams.is_empty() {
            return self.upstreams.clone();
        }
        let text = tokio::fs::read(&self.resolv_conf).await.unwrap_or_default();
        String::from_utf8_lossy(&text).lines().filter_map(name_server).collect()
    }
}

fn name_server(line: &str) -> Option<SocketAddr> {
    let address = line.trim_start().strip_prefix("nameserver")?.split_whitespace().next()?;
    Some(SocketAddr::new(address.parse().ok()?, 53))
}
