//! The options of the pod network.

use std::path::PathBuf;
use std::str::FromStr;

use kstore_agent_machinery::flags::{Flag, parsed};
use kstore_kubernetes_types::cidr::Cidr;

use crate::cluster::{host_name, list_flag};

/// How packets get to the pods of other nodes. All nodes of a cluster need the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backend {
    /// Routes to nodes in the same subnet, VXLAN to the others.
    Auto,
    /// Routes only, so pods have the full MTU. All nodes must share a subnet.
    Routes,
    /// VXLAN only: for networks that drop packets with the addresses of pods, as most clouds do.
    Vxlan,
}

impl FromStr for Backend {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "auto" => Ok(Self::Auto),
            "routes" => Ok(Self::Routes),
            "vxlan" => Ok(Self::Vxlan),
            _ => Err("must be auto, routes or vxlan"),
        }
    }
}

/// How the pod network runs.
#[derive(Clone, Debug)]
pub struct Options {
    /// The name of this machine's Node.
    pub node_name: String,
    /// Where the container runtime looks for its CNI configuration.
    pub cni_conf_dir: PathBuf,
    /// Where the plugin `host-local` records the addresses that it has given out.
    pub ipam_dir: PathBuf,
    /// Unless empty, only pod CIDRs within these ranges get routes.
    pub cluster_cidrs: Vec<Cidr>,
    /// How packets get to other nodes.
    pub backend: Backend,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            node_name: host_name(),
            cni_conf_dir: "/etc/cni/net.d".into(),
            ipam_dir: "/var/lib/cni/networks".into(),
            cluster_cidrs: Vec::new(),
            backend: Backend::Auto,
        }
    }
}

/// The flags of `kstore pod-network`.
pub const FLAGS: &[Flag<Options>] = &[
    Flag {
        name: "hostname-override",
        value: "NAME",
        help: "the name of this machine's Node (the host name)",
        set: |options, text| parsed(&mut options.node_name, text),
    },
    Flag {
        name: "cni-conf-dir",
        value: "DIR",
        help: "where the runtime reads its CNI configuration (/etc/cni/net.d)",
        set: |options, text| parsed(&mut options.cni_conf_dir, text),
    },
    Flag {
        name: "ipam-dir",
        value: "DIR",
        help: "where the addresses of pods are recorded (/var/lib/cni/networks)",
        set: |options, text| parsed(&mut options.ipam_dir, text),
    },
    Flag {
        name: "cluster-cidr",
        value: "RANGES",
        help: "route only pod CIDRs within these ranges (any)",
        set: |options, text| list_flag(&mut options.cluster_cidrs, text),
    },
    Flag {
        name: "backend",
        value: "NAME",
        help: "between nodes: routes, vxlan, or auto for routes within a subnet (auto)",
        set: |options, text| parsed(&mut options.backend, text),
    },
];
