//! Where a proxied request goes.
//!
//! Invariant: a service leads only to pods of its own namespace, whatever its endpoints say: users write those.

use std::net::IpAddr;
use std::sync::Arc;

use kstore_objects::object::{self, Object, objects};
use kstore_objects::status::Status;

use super::bad_request;
use crate::auth::lookup::{Answer, Lookup, core};

/// How many endpoints of a service are checked for one request; after that it has none.
const CANDIDATES: usize = 100;

/// The longest name of a service's port.
const PORT_NAME_BYTES: usize = 63;

/// The name in a proxy's path: `name`, `name:port` or `scheme:name:port`.
#[derive(Debug)]
pub(super) struct ProxyName<'a> {
    whole: &'a str,
    pub(super) is_https: bool,
    pub(super) name: &'a str,
    port: &'a str,
}

impl<'a> ProxyName<'a> {
    pub(super) fn parse(whole: &'a str) -> Option<Self> {
        let (scheme, name, port) = match *whole.split(':').collect::<Vec<_>>() {
            [name] => ("", name, ""),
            [name, port] => ("", name, port),
            [scheme @ ("" | "http" | "https"), name, port] => (scheme, name, port),
            _ => return None,
        };
        // The name is repeated in each link of a page, so it must not be padded with zeros.
        (!name.is_empty() && port.len() <= PORT_NAME_BYTES).then_some(Self {
            whole,
            is_https: scheme == "https",
            name,
            port,
        })
    }

    pub(super) fn port_number(&self) -> Answer<Option<u16>> {
        let given = Some(self.port).filter(|port| !port.is_empty()).map(str::parse).transpose();
        given.map_err(|_| bad_request(format!("invalid port {:?}", self.port)))
    }
}

/// An object of the core group, or 404.
pub(super) async fn existing(
    lookup: &dyn Lookup,
    resource: &str,
    namespace: &str,
    name: &str,
) -> Answer<Arc<Object>> {
    let found = lookup.get(core(resource), namespace, name).await?;
    Ok(found.ok_or_else(|| Status::not_found(core(resource), name))?)
}

/// A pod's address, with the port that is named or else the first that it declares.
pub(super) async fn pod(
    lookup: &dyn Lookup,
    namespace: &str,
    named: &ProxyName<'_>,
) -> Answer<(String, u16)> {
    let pod = existing(lookup, "pods", namespace, named.name).await?;
    let address = pod_ips(&pod).next().ok_or_else(not_allowed)?.to_owned();
    let declared = objects(&pod, &["spec", "containers"])
        .flat_map(|container| objects(container, &["ports"]))
        .find_map(|port| port_in(port, "containerPort"));
    Ok((
        address,
        named.port_number()?.or(declared).unwrap_or(if named.is_https { 443 } else { 80 }),
    ))
}

/// One of a service's ready endpoints, chosen by a random number.
pub(super) async fn service(
    lookup: &dyn Lookup,
    namespace: &str,
    named: &ProxyName<'_>,
    random: u64,
) -> Answer<(String, u16)> {
    let port_name = service_port_name(lookup, namespace, named).await?;
    let endpoints = existing(lookup, "endpoints", namespace, named.name).await?;
    let mut candidates = Vec::new();
    for subset in objects(&endpoints, &["subsets"]) {
        let port = objects(subset, &["ports"]).find(|it| object::text(it, &["name"]) == port_name);
        if let Some(port) = port.and_then(|it| port_in(it, "port")) {
            candidates.extend(objects(subset, &["addresses"]).map(|address| (address, port)));
        }
    }
    let first = usize::try_from(random >> 32).ok().and_then(|it| it.checked_rem(candidates.len()));
    candidates.rotate_left(first.unwrap_or(0));
    for (address, port) in candidates.into_iter().take(CANDIDATES) {
        let (ip, pod) =
            (object::text(address, &["ip"]), object::text(address, &["targetRef", "name"]));
        let pod = lookup.get(core("pods"), namespace, pod).await?;
        if pod.is_some_and(|pod| pod_ips(&pod).any(|own| own == ip)) {
            return Ok((ip.to_owned(), port));
        }
    }
    Err(Box::new(Status::unavailable(format!(
        "no endpoints available for service {:?}",
        named.whole
    ))))
}

async fn service_port_name(
    lookup: &dyn Lookup,
    namespace: &str,
    named: &ProxyName<'_>,
) -> Answer<String> {
    let Ok(number) = named.port.parse() else { return Ok(named.port.to_owned()) };
    let service = existing(lookup, "services", namespace, named.name).await?;
    let port = objects(&service, &["spec", "ports"]).find(|it| port_in(it, "port") == Some(number));
    let missing = || {
        Status::unavailable(format!("no service port {number} found for service {:?}", named.name))
    };
    Ok(object::text(port.ok_or_else(missing)?, &["name"]).to_owned())
}

fn pod_ips(pod: &Object) -> impl Iterator<Item = &str> {
    objects(pod, &["status", "podIPs"]).map(|it| object::text(it, &["ip"]))
}

fn port_in(port: &Object, member: &str) -> Option<u16> {
    object::number(port, &[member])?.try_into().ok()
}

/// Whether an address is global unicast. Others would reach the server's own machine or its cloud's metadata.
pub(super) fn is_allowed(address: IpAddr) -> bool {
    let address = address.to_canonical();
    let is_on_link = match address {
        IpAddr::V4(address) => address.is_link_local() || address.is_broadcast(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    !(is_on_link || address.is_loopback() || address.is_unspecified() || address.is_multicast())
}

pub(super) fn not_allowed() -> Box<Status> {
    bad_request("address not allowed")
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;
    use crate::auth::lookup::Model;

    #[tokio::test]
    async fn a_service_leads_only_to_addresses_of_pods_in_its_namespace() {
        let mut cluster = Model::default();
        let metadata = json!({"namespace": "a", "name": "web"});
        let addresses = json!([
            {"ip": "10.9.9.9"},
            {"ip": "10.9.9.9", "targetRef": metadata},
            {"ip": "10.0.0.1", "targetRef": metadata},
        ]);
        for (resource, member, value) in [
            ("pods", "status", json!({"podIPs": [{"ip": "10.0.0.1"}]})),
            ("services", "spec", json!({"ports": [{"name": "http", "port": 80}]})),
            (
                "endpoints",
                "subsets",
                json!([{"addresses": addresses, "ports": [{"name": "http", "port": 8080}]}]),
            ),
        ] {
            cluster.put(
                core(resource),
                from_value(json!({"metadata": metadata, member: value})).unwrap(),
            );
        }
        let find = async |name| service(&cluster, "a", &ProxyName::parse(name).unwrap(), 0).await;
        assert_eq!(find("web:80").await.unwrap(), ("10.0.0.1".to_owned(), 8080));
        assert_eq!(find("https:web:http").await.unwrap().1, 8080);
        assert_eq!(find("web").await.unwrap_err().code, 503);
        assert_eq!(find("web:81").await.unwrap_err().code, 503);
    }

    #[test]
    fn a_port_cannot_be_padded_to_blow_up_rewritten_pages() {
        assert!(ProxyName::parse(&format!("web:{:0>3500}", 80)).is_none());
    }

    #[test]
    fn the_servers_own_machine_and_link_are_out_of_reach() {
        for address in
            ["127.0.0.2", "0.0.0.0", "169.254.169.254", "::1", "::ffff:127.0.0.1", "fe80::1"]
        {
            assert!(!is_allowed(address.parse().unwrap()), "{address}");
        }
        assert!(is_allowed("10.244.0.2".parse().unwrap()));
    }
}
