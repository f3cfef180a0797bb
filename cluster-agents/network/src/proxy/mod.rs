//! The service proxy: has the kernel send connections to Services on to their endpoints, as kube-proxy does.
//!
//! ```text
//!   Service + slices ──► frontends, endpoints ──► rules ──► state ──► nft, conntrack, health ports
//! ```
//!
//! Changes that arrive while `nft` runs go into the next transaction together.
//!
//! Invariant: the table of an earlier process is replaced only after all Services and slices have been listed.

mod endpoints;
mod frontends;
mod health;
mod options;
mod rules;
mod state;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use kstore_agent_machinery::Surroundings;
use kstore_agent_machinery::world::kinds::Key;
use kstore_kubernetes_types::cidr::Cidr;
use kstore_kubernetes_types::networking::ServiceCIDR;
use tokio::time::Instant;
use tracing::{info, warn};

pub use options::{FLAGS, Options};

use crate::cluster::{Mirror, OwnNode, ServiceWatch, parse_valid};
use crate::netfilter::{Sent, Table, conntrack};
use crate::{blocking, repair_timer};
use health::{Ports, Purpose, Status};
use rules::Networks;
use state::State;

pub(crate) const TABLE: &str = "kstore-proxy";

const SYNC_SECONDS: &str = "kubeproxy_sync_proxy_rules_duration_seconds";
const SYNC_FAILURES: &str = "kubeproxy_sync_proxy_rules_nftables_sync_failures_total";

/// Runs the proxy until the future is dropped; its rules stay. Fails if nftables cannot be used.
#[must_use]
pub fn run(surroundings: Surroundings, options: Options) -> BoxFuture<'static, Result<(), String>> {
    Box::pin(async move {
        let client = &surroundings.client;
        let proxy = Proxy {
            table: Table::open(TABLE).await?,
            node: OwnNode::start(client, &options.node_name).await,
            services: ServiceWatch::start(client).await,
            service_cidrs: Mirror::start(client, None, service_ranges).await,
            state: State::default(),
            ports: Ports::new(surroundings.clone()),
            surroundings,
            options,
        };
        info!(node = proxy.options.node_name, "the service proxy starts");
        proxy.run().await
    })
}

fn service_ranges(object: Arc<ServiceCIDR>) -> Option<Vec<Cidr>> {
    Some(parse_valid(object.spec.as_ref()?.cidrs.as_deref()))
}

struct Proxy {
    surroundings: Surroundings,
    options: Options,
    node: OwnNode,
    services: ServiceWatch,
    service_cidrs: Mirror<ServiceCIDR, Vec<Cidr>>,
    state: State,
    table: Table,
    ports: Ports,
}

impl Proxy {
    async fn run(mut self) -> ! {
        let mut repair = repair_timer();
        self.update_all();
        loop {
            if let Err(error) = self.sync().await {
                warn!(error, "the service proxy cannot sync; will try again");
                self.surroundings.metrics.number(SYNC_FAILURES, &[]).increment();
            }
            self.open_ports();
            tokio::select! {
                keys = self.services.changed() => self.update_services(&keys),
                _ = self.service_cidrs.changed() => self.update_networks(),
                () = self.node.changed() => self.update_all(),
                _ = repair.tick() => self.table.verify(&self.state.rules).await,
            }
        }
    }

    fn update_all(&mut self) {
        self.update_networks();
        self.update_services(&self.services.keys());
    }

    fn update_networks(&mut self) {
        let configured = Some(&self.options.cluster_cidrs).filter(|ranges| !ranges.is_empty());
        self.state.set_networks(&Networks {
            pods: configured.unwrap_or(&self.node.info.pod_cidrs).clone(),
            services: self.service_cidrs.values.values().flatten().copied().collect(),
            masquerade_all: self.options.masquerade_all,
        });
    }

    fn update_services(&mut self, keys: &BTreeSet<Key>) {
        for key in keys {
            self.state.set_service(key, self.services.find(key), &self.node.info);
        }
    }

    async fn sync(&mut self) -> Result<(), String> {
        let (begun, now) = (Instant::now(), self.surroundings.clock.now());
        self.ports
            .status
            .send_modify(|status| status.pending_since = status.pending_since.or(Some(now)));
        let sent = self.table.commit(&mut self.state.rules).await?;
        if sent != Sent::Nothing {
            self.surroundings.metrics.histogram(SYNC_SECONDS, &[]).observe(begun.elapsed());
        }
        if sent == Sent::Everything {
            self.state.recheck_udp();
        }
        self.ports.status.send_replace(Status {
            last_updated: now,
            pending_since: None,
            is_node_leaving: self.node.info.is_leaving,
            checks: self.state.health_checks.clone(),
        });
        let valid = self.state.valid_udp_endpoints();
        if !valid.is_empty() {
            blocking("delete stale UDP flows", move || conntrack::delete_stale_flows(&valid))
                .await?;
            self.state.unchecked_udp.clear();
        }
        Ok(())
    }

    fn open_ports(&mut self) {
        let mut wanted = Vec::new();
        wanted.extend(self.options.healthz_bind_address.map(|address| (address, Purpose::Health)));
        wanted.extend(self.options.metrics_bind_address.map(|address| (address, Purpose::Metrics)));
        for (key, check) in &self.state.health_checks {
            for ip in &self.node.info.internal_ips {
                wanted.push((SocketAddr::new(*ip, check.port), Purpose::Service(key.clone())));
            }
        }
        self.ports.keep_open(wanted);
    }
}
