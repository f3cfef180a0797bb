//! The network of a node: the service [`proxy`], and the [`pod_network`] with its NetworkPolicies.
//!
//! ```text
//!   watches (cluster) ──► pure functions ──► Ruleset ──► one nft transaction (netfilter)
//!                                       └──► Plan ─────► routes and links by rtnetlink
//! ```
//!
//! The kernel carries the traffic, so it goes on while these agents are down.
//!
//! Invariant: no rule reads or writes a packet mark or a connection mark.
//! Invariant: text from the API reaches `nft` only as a parsed address or number, or through `netfilter::identifier`.

pub mod cluster;
pub mod connections;
mod netfilter;
pub mod pod_network;
pub mod proxy;

use std::time::Duration;

use futures_util::future::BoxFuture;
use serde_json::{Value, json};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

/// How often the kernel is checked for changes by others, and failures are tried again.
const REPAIR_PERIOD: Duration = Duration::from_secs(5);

/// The ClusterRole rules that the proxy, the pod network and the DNS server need.
#[must_use]
pub fn rbac_rules() -> Value {
    let read = |group: &str, resources: &[&str]| json!({"apiGroups": [group], "resources": resources, "verbs": ["list", "watch"]});
    json!([
        read("", &["namespaces", "nodes", "pods", "services"]),
        read("discovery.k8s.io", &["endpointslices"]),
        read("networking.k8s.io", &["networkpolicies", "servicecidrs"]),
    ])
}

/// Removes the tables, routes and links of the proxy and the pod network from this machine.
#[must_use]
pub fn clean_up() -> BoxFuture<'static, Result<(), String>> {
    Box::pin(async {
        let pod_network = pod_network::clean_up().await;
        netfilter::delete_table(proxy::TABLE).await.and(pod_network)
    })
}

fn repair_timer() -> Interval {
    let mut timer = interval_at(Instant::now() + REPAIR_PERIOD, REPAIR_PERIOD);
    timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
    timer
}

/// Runs system calls that block off the async threads; `doing` begins the error message.
async fn blocking<T: Send + 'static>(
    doing: &str,
    work: impl FnOnce() -> std::io::Result<T> + Send + 'static,
) -> Result<T, String> {
    let result = tokio::task::spawn_blocking(work).await.unwrap_or_else(|error| Err(error.into()));
    result.map_err(|error| format!("{doing}: {error}"))
}
