//! NetworkPolicies, and what they read of pods.

use std::net::IpAddr;
use std::sync::Arc;

use jiff::Timestamp;
use kstore_agent_machinery::objects::labels::Labels;
use kstore_agent_machinery::objects::pods;
use kstore_kubernetes_types::core::{ContainerPort, Pod};
use kstore_kubernetes_types::meta::{IntOrString, LabelSelector};
use kstore_kubernetes_types::{object, record};

use crate::cluster::{node_dns, port_number};
use crate::netfilter::Protocol;

object! {
    /// Isolates pods, and lists the connections that they may still have.
    NetworkPolicy in "networking.k8s.io" "v1", "networkpolicies" {
        spec: PolicySpec = "spec",
    }
}

record! {
    /// The pods of a policy, and its rules.
    PolicySpec {
        pod_selector: LabelSelector = "podSelector",
        policy_types: Vec<String> = "policyTypes",
        ingress: Vec<Rule> = "ingress",
        egress: Vec<Rule> = "egress",
    }

    /// Allows connections with one of the peers on one of the ports. An empty list means all.
    Rule {
        from: Vec<Peer> = "from",
        to: Vec<Peer> = "to",
        ports: Vec<Port> = "ports",
    }

    /// Pods or addresses at the other end.
    Peer {
        pod_selector: Option<LabelSelector> = "podSelector",
        namespace_selector: Option<LabelSelector> = "namespaceSelector",
        ip_block: Option<IpBlock> = "ipBlock",
    }

    /// A range with holes.
    IpBlock {
        cidr: String = "cidr",
        except: Vec<String> = "except",
    }

    /// A port of the receiving end, by number, range or name.
    Port {
        protocol: Option<String> = "protocol",
        port: Option<IntOrString> = "port",
        end_port: Option<i32> = "endPort",
    }
}

/// What is kept of a pod.
#[derive(Debug, Default, PartialEq)]
pub(super) struct PodInfo {
    pub(super) node: String,
    pub(super) created: Option<Timestamp>,
    pub(super) labels: Labels,
    pub(super) ips: Vec<IpAddr>,
    pub(super) ports: Vec<NamedPort>,
}

#[derive(Debug, PartialEq)]
pub(super) struct NamedPort {
    pub(super) name: String,
    pub(super) protocol: Protocol,
    pub(super) number: u16,
}

impl PodInfo {
    /// `None` for pods that are not on the pod network. The address of a finished pod may be another's by now.
    pub(super) fn of(pod: Arc<Pod>) -> Option<Self> {
        let spec = pod.spec.as_ref()?;
        if spec.host_network == Some(true) || pods::is_finished(&pod) {
            return None;
        }
        let sidecars = spec.init_containers.iter().flatten().filter(|init| pods::is_sidecar(init));
        let containers = spec.containers.iter().chain(sidecars);
        let ports = containers.flat_map(|container| container.ports.iter().flatten());
        let ips = pod.status.iter().flat_map(|status| status.pod_ips.iter().flatten());
        Some(Self {
            node: spec.node_name.clone()?,
            created: pods::created(&*pod),
            labels: pod.metadata.labels.clone().unwrap_or_default(),
            ips: ips.filter_map(|ip| ip.ip.parse().ok()).collect(),
            ports: ports.filter_map(NamedPort::of).collect(),
        })
    }

    /// The pod that the node's DNS server passes for, so that policies that were written for CoreDNS hold.
    pub(super) fn of_node_dns() -> Self {
        let ports = node_dns::SERVICE_PORTS.iter().filter_map(|(name, protocol)| {
            let protocol = Protocol::parse(Some(protocol))?;
            Some(NamedPort { name: (*name).to_owned(), protocol, number: node_dns::SERVICE_PORT })
        });
        let labels = [(node_dns::LABEL.to_owned(), node_dns::NAME.to_owned())].into();
        Self { labels, ports: ports.collect(), ..Self::default() }
    }
}

impl NamedPort {
    fn of(port: &ContainerPort) -> Option<Self> {
        Some(Self {
            name: port.name.clone()?,
            protocol: Protocol::parse(port.protocol.as_deref())?,
            number: port_number(port.container_port)?,
        })
    }
}
