//! What the zone keeps of a Service. Records are made from it for each query, since ports × endpoints can be huge.

use std::net::IpAddr;
use std::sync::Arc;

use hickory_proto::rr::Name;
use kstore_kubernetes_types::discovery::EndpointSlice;
use kstore_network::cluster::{ServiceView, parse_valid, port_number};

#[derive(Debug, Default)]
pub(crate) struct ServiceNames {
    /// The target of an `ExternalName` Service, which has nothing else.
    pub(crate) alias: Option<Box<Name>>,
    cluster_ips: Vec<Host>,
    /// The ready endpoints.
    pub(crate) endpoints: Vec<Host>,
}

/// An address with its name and ports.
#[derive(Debug)]
pub(crate) struct Host {
    pub(crate) ip: IpAddr,
    /// The label below the Service's name; `None` for a cluster IP.
    pub(crate) label: Option<String>,
    pub(crate) ports: Arc<[Port]>,
}

#[derive(Debug)]
pub(crate) struct Port {
    /// Such as `_http`; `None` if the port has no name.
    pub(crate) name_label: Option<String>,
    /// Such as `_tcp`.
    pub(crate) protocol_label: String,
    pub(crate) number: u16,
}

impl Port {
    fn new(name: Option<&str>, protocol: Option<&str>, number: i32) -> Option<Self> {
        Some(Self {
            name_label: name.filter(|name| !name.is_empty()).map(|name| format!("_{name}")),
            protocol_label: format!("_{}", protocol.unwrap_or("TCP").to_lowercase()),
            number: port_number(number)?,
        })
    }
}

impl ServiceNames {
    /// `None` if the Service has no name: it is headless and has no ready endpoint.
    pub(crate) fn of(view: &ServiceView<'_>) -> Option<Self> {
        if view.spec.type_.as_deref() == Some("ExternalName") {
            let mut target = Name::from_ascii(view.spec.external_name.as_ref()?).ok()?;
            target.set_fqdn(true);
            return Some(Self { alias: Some(Box::new(target)), ..Self::default() });
        }
        let ports = view.spec.ports.iter().flatten();
        let ports: Arc<[Port]> = ports
            .filter_map(|port| Port::new(port.name.as_deref(), port.protocol.as_deref(), port.port))
            .collect();
        let host = |ip| Host { ip, label: None, ports: Arc::clone(&ports) };
        let names = Self {
            alias: None,
            cluster_ips: view.cluster_ips().into_iter().map(host).collect(),
            endpoints: view.slices.iter().copied().flat_map(ready_endpoints).collect(),
        };
        (!names.hosts().is_empty()).then_some(names)
    }

    /// What the name of the Service stands for.
    pub(crate) fn hosts(&self) -> &[Host] {
        if self.cluster_ips.is_empty() { &self.endpoints } else { &self.cluster_ips }
    }
}

/// For `publishNotReadyAddresses` the slices say that all endpoints are ready.
fn ready_endpoints(slice: &EndpointSlice) -> Vec<Host> {
    let ports = slice.ports.iter().flatten();
    let ports: Arc<[Port]> = ports
        .filter_map(|port| Port::new(port.name.as_deref(), port.protocol.as_deref(), port.port?))
        .collect();
    let mut hosts = Vec::new();
    for endpoint in slice.endpoints.iter().flatten() {
        if endpoint.conditions.as_ref().is_none_or(|conditions| conditions.ready != Some(false)) {
            hosts.extend(parse_valid(Some(&endpoint.addresses)).into_iter().map(|ip| Host {
                ip,
                label: Some(endpoint.hostname.clone().unwrap_or_else(|| dashed(ip))),
                ports: Arc::clone(&ports),
            }));
        }
    }
    hosts
}

fn dashed(ip: IpAddr) -> String {
    ip.to_string().replace(['.', ':'], "-")
}

/// The address in a label such as `10-244-0-5`.
pub(crate) fn undashed(label: &str) -> Option<IpAddr> {
    [".", ":"].iter().find_map(|separator| label.replace('-', separator).parse().ok())
}
