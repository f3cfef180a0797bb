//! How hollow nodes are described, and the flags of `kstore hollow`.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use kstore_agent_machinery::flags::{BOOL, Flag, optional, parsed};
use kstore_agent_machinery::objects::quantity;

/// A hollow node as its user describes it.
#[derive(Clone, Debug, PartialEq)]
pub struct HollowOptions {
    /// Name of the node.
    pub name: String,
    /// Address of the node; it need not answer.
    pub address: IpAddr,
    /// First address and prefix length of the network that pods get their addresses from. Nodes of one process
    /// may share it.
    pub pod_network: (Ipv4Addr, u8),
    /// CPUs that it claims to have.
    pub cpus: u32,
    /// Memory that it claims to have, as a quantity: `32Gi`.
    pub memory: String,
    /// Pods that it takes.
    pub pods: u32,
    /// Labels of the node besides the usual ones.
    pub labels: BTreeMap<String, String>,
    /// Whether a cloud controller manager initialises it and sets its addresses.
    pub external_cloud: bool,
    /// Whether pods of jobs succeed after a second, unless their annotations say otherwise.
    pub completes_jobs: bool,
    /// Whether its process serves the metrics API.
    pub serves_metrics: bool,
}

impl HollowOptions {
    /// A node of 32 CPUs and 256 Gi that takes 10,000 pods.
    #[must_use]
    pub fn named(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            address: IpAddr::V4(Ipv4Addr::LOCALHOST),
            pod_network: (Ipv4Addr::new(10, 244, 0, 0), 16),
            cpus: 32,
            memory: "256Gi".to_owned(),
            pods: 10_000,
            labels: BTreeMap::new(),
            external_cloud: false,
            completes_jobs: false,
            serves_metrics: false,
        }
    }
}

/// Nodes that are alike but for their names and zones.
#[derive(Clone, Debug)]
pub struct Fleet {
    model: HollowOptions,
    /// With a count, names get numbers.
    count: Option<u16>,
    zones: u16,
}

impl Default for Fleet {
    fn default() -> Self {
        let model = HollowOptions { completes_jobs: true, ..HollowOptions::named("hollow") };
        Self { model, count: None, zones: 0 }
    }
}

impl Fleet {
    /// Each of its nodes.
    #[must_use]
    pub fn nodes(&self) -> Vec<HollowOptions> {
        let node = |number: u16| {
            let mut node = self.model.clone();
            if self.count.is_some() {
                node.name += &format!("-{number}");
            }
            if let Some(zone) = number.checked_rem(self.zones) {
                node.labels
                    .insert("topology.kubernetes.io/zone".to_owned(), format!("zone-{zone}"));
            }
            node
        };
        (0..self.count.unwrap_or(1)).map(node).collect()
    }
}

/// The flags that describe a fleet.
pub const FLAGS: &[Flag<Fleet>] = &[
    Flag {
        name: "node-name",
        value: "NAME",
        help: "what the node is called (hollow)",
        set: |fleet, text| parsed(&mut fleet.model.name, text),
    },
    Flag {
        name: "nodes",
        value: "N",
        help: "so many nodes, called NAME-0, NAME-1, ...",
        set: |fleet, text| optional(&mut fleet.count, text),
    },
    Flag {
        name: "zones",
        value: "N",
        help: "spread them over zone-0, zone-1, ...",
        set: |fleet, text| parsed(&mut fleet.zones, text),
    },
    Flag {
        name: "cpus",
        value: "N",
        help: "CPUs of each node (32)",
        set: |fleet, text| parsed(&mut fleet.model.cpus, text),
    },
    Flag {
        name: "memory",
        value: "QUANTITY",
        help: "memory of each node (256Gi)",
        set: set_memory,
    },
    Flag {
        name: "max-pods",
        value: "N",
        help: "pods that each node takes (10000)",
        set: |fleet, text| parsed(&mut fleet.model.pods, text),
    },
    Flag {
        name: "node-labels",
        value: "KEY=VALUE,...",
        help: "more labels of each node",
        set: set_labels,
    },
    Flag {
        name: "pod-cidr",
        value: "CIDR",
        help: "addresses of the pods of all these nodes (10.244.0.0/16)",
        set: set_network,
    },
    Flag {
        name: "cloud-provider",
        value: "external",
        help: "wait for a cloud controller manager",
        set: set_cloud,
    },
    Flag {
        name: "metrics",
        value: BOOL,
        help: "serve metrics.k8s.io; needs an administrator's kubeconfig (false)",
        set: |fleet, text| parsed(&mut fleet.model.serves_metrics, text),
    },
    Flag {
        name: "complete-jobs",
        value: BOOL,
        help: "pods of jobs succeed after a second (true)",
        set: |fleet, text| parsed(&mut fleet.model.completes_jobs, text),
    },
];

fn set_memory(fleet: &mut Fleet, text: &str) -> Result<(), String> {
    quantity::parse(text).ok_or("expected a quantity such as 16Gi")?;
    parsed(&mut fleet.model.memory, text)
}

fn set_labels(fleet: &mut Fleet, text: &str) -> Result<(), String> {
    for label in text.split(',') {
        let (key, value) = label.split_once('=').ok_or("expected KEY=VALUE")?;
        fleet.model.labels.insert(key.to_owned(), value.to_owned());
    }
    Ok(())
}

fn set_network(fleet: &mut Fleet, text: &str) -> Result<(), String> {
    let (first, bits) = text.split_once('/').ok_or("expected a network such as 10.128.0.0/10")?;
    parsed(&mut fleet.model.pod_network.0, first)?;
    parsed(&mut fleet.model.pod_network.1, bits)
}

fn set_cloud(fleet: &mut Fleet, text: &str) -> Result<(), String> {
    fleet.model.external_cloud = text == "external";
    if fleet.model.external_cloud || text.is_empty() {
        Ok(())
    } else {
        Err("only external is known".to_owned())
    }
}
