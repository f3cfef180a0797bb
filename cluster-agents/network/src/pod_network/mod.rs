//! The default pod network: a bridge on each node, routes or VXLAN between nodes, and NetworkPolicies.
//!
//! ```text
//!   pod ── veth ── kstore0 ─┬─ route via the node ───► pods of a node in the same subnet
//!                           ├─ kstore-vxlan ─────────► pods of any other node
//!                           └─ masquerade ───────────► everything else
//! ```
//!
//! The container runtime connects pods to the bridge, by the standard CNI plugins and a file that is written here.
//!
//! Invariant: that file is written only after NetworkPolicies are enforced.

mod cni;
mod links;
mod options;
mod plan;
mod policy;
mod routes;
mod rules;

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use kstore_agent_machinery::Surroundings;
use kstore_agent_machinery::world::kinds::Key;
use kstore_kubernetes_types::core::Node;
use rtnetlink::Handle;
use tracing::{info, warn};

pub use cni::{CONFLIST, PLUGINS};
pub use options::{Backend, FLAGS, Options};

use crate::cluster::{Mirror, NodeInfo, OwnNode};
use crate::netfilter::{Ruleset, Table, delete_table};
use crate::{blocking, repair_timer};
use plan::Plan;
use policy::Enforcer;

const TABLE: &str = "kstore-pod-network";
const BRIDGE: &str = "kstore0";
const VXLAN_DEVICE: &str = "kstore-vxlan";
const VXLAN_PORT: u16 = 8472;

/// Runs until the future is dropped; links, routes and rules stay. Fails if the machine cannot filter the traffic of pods.
#[must_use]
pub fn run(surroundings: Surroundings, options: Options) -> BoxFuture<'static, Result<(), String>> {
    Box::pin(async move {
        let client = &surroundings.client;
        let table = Table::open(TABLE).await?;
        blocking("load the kernel module br_netfilter", cni::prepare_kernel).await?;
        let mut node = OwnNode::start(client, &options.node_name).await;
        while node.info.pod_cidrs.is_empty() {
            info!(node = options.node_name, "the pod network waits for the Node's spec.podCIDRs");
            node.changed().await;
        }
        let enforcer = Enforcer::start(client.clone(), node).await?;
        let nodes = Mirror::start(client, None, NodeInfo::of).await;
        info!(node = options.node_name, "the pod network starts");
        let network = PodNetwork { options, nodes, table, rules: Ruleset::default() };
        tokio::select! {
            never = enforcer.run() => never,
            never = network.run() => never,
        }
    })
}

pub(crate) async fn clean_up() -> Result<(), String> {
    let netlink = connect()?;
    for name in [BRIDGE, VXLAN_DEVICE] {
        links::delete(&netlink, name).await.map_err(|error| format!("delete {name}: {error}"))?;
    }
    routes::sync(&netlink, &BTreeMap::new(), None).await?;
    delete_table(TABLE).await?;
    delete_table(policy::TABLE).await
}

/// The task of the connection ends when the handle is dropped.
fn connect() -> Result<Handle, String> {
    let (connection, handle, _) =
        rtnetlink::new_connection().map_err(|error| format!("open rtnetlink: {error}"))?;
    tokio::spawn(connection);
    Ok(handle)
}

struct PodNetwork {
    options: Options,
    nodes: Mirror<Node, NodeInfo>,
    table: Table,
    rules: Ruleset,
}

impl PodNetwork {
    async fn run(mut self) -> ! {
        let mut repair = repair_timer();
        loop {
            if let Err(error) = self.sync().await {
                warn!(error, "the pod network cannot sync; will try again");
            }
            tokio::select! {
                _ = self.nodes.changed() => {}
                _ = repair.tick() => self.table.verify(&self.rules).await,
            }
        }
    }

    async fn sync(&mut self) -> Result<(), String> {
        let own = self.nodes.values.get(&Key::new("", &self.options.node_name));
        // Running pods keep their network if the Node is deleted.
        let Some(own) = own.filter(|own| !own.pod_cidrs.is_empty()) else { return Ok(()) };
        let netlink = connect()?;
        let uplink = links::uplink(&netlink, &own.internal_ips)
            .await
            .map_err(|error| format!("read the interfaces: {error}"))?
            .ok_or("no interface has the Node's InternalIP")?;
        let plan =
            Plan::new(own, &Vec::from_iter(self.nodes.values.values()), &uplink, &self.options);
        self.rules.replace(rules::items(&plan));
        self.table.commit(&mut self.rules).await?;
        configure_cni(&plan, &self.options).await?;
        let vxlan = links::ensure_vxlan(&netlink, &plan).await;
        routes::sync(&netlink, &plan.paths, *vxlan.as_ref().unwrap_or(&None)).await?;
        vxlan.map(drop).map_err(|error| format!("set up {VXLAN_DEVICE}: {error}"))
    }
}

async fn configure_cni(plan: &Plan, options: &Options) -> Result<(), String> {
    let (pod_cidrs, dir) = (plan.pod_cidrs.clone(), options.cni_conf_dir.clone());
    let text = cni::conflist(&pod_cidrs, plan.mtu, &options.ipam_dir);
    blocking("set sysctls", move || cni::set_sysctls(&pod_cidrs)).await?;
    blocking("write the CNI configuration", move || cni::write_conflist(&dir, &text)).await
}
