//! The cluster's DNS server: schema 1.1.0 from watches, and a caching forwarder for all other names.
//!
//! ```text
//!   pod ─► kube-dns:53 ─(proxy)─► node:10053 ─► sockets ─► resolver ─┬─► zone ◄── Services, EndpointSlices
//!                                                                    └─► forward ─► cache, the host's name servers
//! ```
//!
//! Each node runs one for its own pods.
//!
//! Invariant: nothing is answered before all Services have been listed, and nothing to a client from elsewhere.

mod cache;
mod forward;
mod options;
mod resolver;
mod service;
mod sockets;
#[cfg(test)]
mod tests;
mod zone;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use kstore_agent_machinery::Surroundings;
use kstore_agent_machinery::world::kinds::Key;
use kstore_kubernetes_types::cidr::Cidr;
use kstore_network::cluster::{OwnNode, ServiceWatch, node_dns};
use serde_json::{Value, json};
use tracing::info;

pub use options::{FLAGS, Options};

use resolver::Resolver;
use zone::Zone;

/// How often `resolv.conf` is read.
const RELOAD_PERIOD: Duration = Duration::from_secs(10);

/// The conventional address of the Service `kube-dns`: the tenth of the service range.
#[must_use]
pub fn cluster_ip(service_range: Cidr) -> Option<IpAddr> {
    let tenth = (0..10).try_fold(Cidr::host(service_range.first()), |host, _| host.following())?;
    service_range.contains(tenth).then(|| tenth.first())
}

/// The Service `kube-dns`, which each node's proxy sends to that node's server.
#[must_use]
pub fn service(cluster_ip: IpAddr) -> Value {
    let ports = node_dns::SERVICE_PORTS.map(|(name, protocol)| {
        json!({
            "name": name,
            "protocol": protocol,
            "port": node_dns::SERVICE_PORT,
            "targetPort": node_dns::PORT,
        })
    });
    json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {
            "namespace": node_dns::NAMESPACE,
            "name": node_dns::NAME,
            "labels": {node_dns::LABEL: node_dns::NAME},
            "annotations": {node_dns::ANNOTATION: "true"},
        },
        "spec": {"clusterIP": cluster_ip.to_string(), "ports": ports},
    })
}

/// Serves until the future is dropped. Fails if the cluster domain is no name.
#[must_use]
pub fn run(surroundings: Surroundings, options: Options) -> BoxFuture<'static, Result<(), String>> {
    Box::pin(async move {
        let resolver = Arc::new(Resolver::new(Zone::new(&options.cluster_domain)?));
        let mut node = OwnNode::start(&surroundings.client, &options.node_name).await;
        let mut services = ServiceWatch::start(&surroundings.client).await;
        update(&resolver, &services, &services.keys());
        resolver.forwarder.set_upstreams(options.read_upstreams().await);
        let mut listeners = sockets::listen(&resolver, &node.info, &options.allow_from);
        info!(domain = options.cluster_domain, port = node_dns::PORT, "the DNS server starts");
        let mut reload = tokio::time::interval(RELOAD_PERIOD);
        reload.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                keys = services.changed() => update(&resolver, &services, &keys),
                _ = reload.tick() => resolver.forwarder.set_upstreams(options.read_upstreams().await),
                Some(Err(panic)) = listeners.join_next() => return Err(format!("serve DNS: {panic}")),
                () = node.changed() => {
                    listeners.shutdown().await;
                    listeners = sockets::listen(&resolver, &node.info, &options.allow_from);
                }
            }
        }
    })
}

fn update(resolver: &Resolver, services: &ServiceWatch, keys: &BTreeSet<Key>) {
    for key in keys {
        let names = services.find(key).as_ref().and_then(service::ServiceNames::of);
        resolver.zone().set_service(key, names);
    }
}
