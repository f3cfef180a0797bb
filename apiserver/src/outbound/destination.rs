//! Where a request goes: to a host, or to a service of the cluster.
//!
//! A service is reached at one of its ready endpoints, so that the API server's machine needs no proxy; without any,
//! at its cluster IP.

use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};

use http::uri::Authority;
use kstore_objects::object::{self, Object, objects};
use kstore_objects::status::Resource;
use serde_json::Value;

use crate::auth::lookup::{Lookup, core};

pub(crate) const SLICES: Resource<'static> =
    Resource { group: "discovery.k8s.io", name: "endpointslices" };
pub(crate) const SERVICE_LABEL: [&str; 3] = ["metadata", "labels", "kubernetes.io/service-name"];

/// A server.
#[derive(Debug)]
pub(crate) enum Destination {
    /// The host and port of a URL.
    Host(Authority),
    Service(Service),
}

/// A port of a service.
#[derive(Debug)]
pub(crate) struct Service {
    namespace: String,
    name: String,
    port: i64,
    /// Endpoints are used in turn.
    requests: AtomicUsize,
}

impl Destination {
    /// The service of a reference with `namespace`, `name` and `port`.
    pub(crate) fn service(reference: &Object) -> Self {
        Self::Service(Service {
            namespace: object::text(reference, &["namespace"]).to_owned(),
            name: object::text(reference, &["name"]).to_owned(),
            port: object::number(reference, &["port"]).unwrap_or(443),
            requests: AtomicUsize::new(0),
        })
    }

    /// The name that the server's certificate must have.
    pub(super) fn server_name(&self) -> String {
        match self {
            Self::Host(authority) => authority.host().trim_matches(['[', ']']).to_owned(),
            Self::Service(Service { namespace, name, .. }) => format!("{name}.{namespace}.svc"),
        }
    }

    /// The value of the `Host` header.
    pub(super) fn authority(&self) -> String {
        match self {
            Self::Host(authority) => authority.to_string(),
            Self::Service(service) => format!("{}:{}", self.server_name(), service.port),
        }
    }

    /// Host and port for the next request.
    pub(crate) async fn address(&self, lookup: &dyn Lookup) -> Result<String, String> {
        match self {
            Self::Host(authority) => Ok(authority.to_string()),
            Self::Service(service) => service.address(lookup).await,
        }
    }
}

impl Service {
    async fn address(&self, lookup: &dyn Lookup) -> Result<String, String> {
        let Self { namespace, name, port, requests } = self;
        let service = lookup.get(core("services"), namespace, name).await;
        let service = service.map_err(|status| status.message)?;
        let service = service.ok_or_else(|| format!("service {name:?} not found"))?;
        let spec = |field| object::text(&service, &["spec", field]);
        if spec("type") == "ExternalName" {
            return Ok(format!("{}:{port}", spec("externalName")));
        }
        let served = objects(&service, &["spec", "ports"])
            .find(|served| object::number(served, &["port"]) == Some(*port))
            .ok_or_else(|| format!("no service port {port} found for service {name:?}"))?;
        let slices = lookup.list(SLICES, namespace).await.map_err(|status| status.message)?;
        let own = slices.iter().filter(|slice| object::text(slice, &SERVICE_LABEL) == name);
        let mut all: Vec<_> =
            own.flat_map(|slice| ready_endpoints(slice, object::text(served, &["name"]))).collect();
        // A service of two families is reached by its first.
        let cluster_ip = socket(spec("clusterIP"), *port);
        all.retain(|one| cluster_ip.is_none_or(|first| first.is_ipv4() == one.is_ipv4()));
        let turn = requests.fetch_add(1, Ordering::Relaxed).checked_rem(all.len());
        let chosen = turn.map(|at| all[at]).or(cluster_ip).map(|address| address.to_string());
        chosen.ok_or_else(|| format!("no endpoints available for service {name:?}"))
    }
}

/// The ready endpoints of a slice at the port of a name.
pub(crate) fn ready_endpoints(slice: &Object, port: &str) -> Vec<SocketAddr> {
    let named = objects(slice, &["ports"]).find(|one| object::text(one, &["name"]) == port);
    let Some(port) = named.and_then(|one| object::number(one, &["port"])) else {
        return Vec::new();
    };
    objects(slice, &["endpoints"])
        .filter(|one| object::at(one, &["conditions", "ready"]) != Some(&Value::Bool(false)))
        .filter_map(|one| socket(object::list(one, &["addresses"]).first()?.as_str()?, port))
        .collect()
}

fn socket(address: &str, port: i64) -> Option<SocketAddr> {
    Some(SocketAddr::new(address.parse::<IpAddr>().ok()?, port.try_into().ok()?))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::auth::lookup::Model;

    fn members(value: Value) -> Object {
        serde_json::from_value(value).unwrap()
    }

    #[tokio::test]
    async fn a_service_is_reached_at_its_ready_endpoints_in_turn_or_else_at_its_cluster_ip() {
        let named = json!({"namespace": "a", "name": "hook"});
        let (destination, mut cluster) =
            (Destination::service(&members(named.clone())), Model::default());
        assert_eq!(destination.address(&cluster).await.unwrap_err(), "service \"hook\" not found");

        let spec = json!({"clusterIP": "10.96.0.9", "ports": [{"name": "tls", "port": 443}]});
        cluster.put(core("services"), members(json!({"metadata": named, "spec": spec})));
        assert_eq!(destination.address(&cluster).await.unwrap(), "10.96.0.9:443");

        let slice = json!({
            "metadata": {"namespace": "a", "name": "x", "labels": {SERVICE_LABEL[2]: "hook"}},
            "ports": [{"name": "metrics", "port": 80}, {"name": "tls", "port": 9443}],
            "endpoints": [
                {"addresses": ["10.0.0.1"]},
                {"addresses": ["10.0.0.2"], "conditions": {"ready": false}},
                {"addresses": ["10.0.0.3"], "conditions": {"ready": true}},
            ],
        });
        cluster.put(SLICES, members(slice));
        for wanted in ["10.0.0.3:9443", "10.0.0.1:9443", "10.0.0.3:9443"] {
            assert_eq!(destination.address(&cluster).await.unwrap(), wanted);
        }
    }
}
