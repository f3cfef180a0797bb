//! What `kstore up` runs beside the store and the API server: scheduler, controllers, and a node.

use std::net::{IpAddr, SocketAddr};

use http::Request;
use kstore_cluster_agents::{Agents, ControllerOptions, SchedulerOptions, flags, hollow};
use kstore_kubernetes_client::Client;
use kstore_pki::Authority;

use super::config::{self, Config};
use super::flags::Given;
use super::greeting;
use crate::kubernetes::{ApiConfig, Maker, config_of};
use crate::node;

/// Upstream's kubelet runs no pod on a disk that is 85 % full, as that of a workstation often is.
const EVICTION: &str = "eviction-hard=memory.available<100Mi,nodefs.available<2Gi,imagefs.available<2Gi,nodefs.inodesFree<5%";

/// The node of `kstore up`.
#[derive(Debug)]
pub(crate) enum UpNode {
    /// It runs containers.
    Real(Box<node::Flags>),
    /// It runs none: on request, or because the machine lacks these things.
    Hollow { lacks: Vec<String> },
    /// Nodes are somebody else's.
    Absent,
}

impl UpNode {
    /// By `--node`, and by what the machine has.
    pub(super) fn choose(given: &Given, mut flags: node::Flags) -> Result<Self, String> {
        flags.kubelet_arg.insert(0, EVICTION.to_owned());
        // Pods that were real must not be reported as running by a hollow node.
        let was_real = config::data_dir(given).join("node").exists();
        match given.value("node").unwrap_or("auto") {
            "none" => Ok(Self::Absent),
            "hollow" => Ok(Self::Hollow { lacks: Vec::new() }),
            // Containers would outlive a cluster in memory.
            "auto" if given.switch("in-memory")? => Ok(Self::Hollow { lacks: Vec::new() }),
            "auto" if !was_real => match node::lacks(&flags) {
                lacks if lacks.is_empty() => Ok(Self::Real(flags.into())),
                lacks => Ok(Self::Hollow { lacks }),
            },
            "auto" | "real" => node::require(&flags).map(|()| Self::Real(flags.into())),
            other => {
                Err(format!("invalid value \"{other}\" for --node: auto, real, hollow or none"))
            }
        }
    }

    /// Lets the pods of a real node reach the API server.
    pub(super) fn open(&self, api: &mut ApiConfig, given: &Given) -> Result<(), String> {
        if let (Self::Real(flags), None) = (self, given.value("bind-address")) {
            api.listen.set_ip([0, 0, 0, 0].into());
            if let IpAddr::V4(address) = flags.address()? {
                api.advertise = Some(address);
            }
        }
        Ok(())
    }

    pub(super) fn agents(&self, api: &ApiConfig) -> Result<Agents, String> {
        let mut controllers = ControllerOptions::default();
        let mut agents =
            Agents { scheduler: Some(SchedulerOptions::default()), ..Agents::default() };
        if let Self::Hollow { .. } = self {
            agents.hollow = hollow::Fleet::default().nodes();
        } else {
            controllers.node_ipam.allocate = true;
            flags::parsed(&mut controllers.node_ipam.cluster_cidrs, node::POD_RANGE)?;
            flags::parsed(&mut controllers.node_ipam.service_cidrs, &api.services)?;
        }
        Ok(Agents { controllers: Some(controllers), ..agents })
    }
}

/// Greets the user and runs the real node, if this process is `kstore up`. `keys` are the API server's.
pub(super) async fn run(
    config: &Config,
    address: SocketAddr,
    keys: Maker<'_>,
) -> Result<(), String> {
    let (Some(own), Some(api)) = (&config.up, &config.api) else { return Ok(()) };
    let UpNode::Real(flags) = own else {
        greeting::greet(config, address).await;
        return Ok(());
    };
    let mut access = config_of(api.kubeconfig.as_deref().ok_or("there is no kubeconfig")?)?;
    let admin = Client::new(&access)?;
    node::install(admin.clone(), &api.services).await?;
    remove_hollow_node(&admin).await?;
    let authority = keys.pair("ca")?.ok_or("there is no certificate authority")?;
    let settings = node::Settings {
        dir: config.data_dir.join("node"),
        name: flags.name(),
        address: flags.address()?,
        authority: authority.certificate.clone(),
        pod_ranges: node::POD_RANGE.to_owned(),
        flags: (**flags).clone(),
    };
    let user = format!("system:node:{}", settings.name);
    let identity = Authority::load(authority)
        .and_then(|authority| authority.client(&user, &["system:nodes"], keys.now))
        .map_err(|why| format!("make the node's certificate: {why}"))?;
    access.identity = Some((identity.certificate, identity.key));
    let running = node::start(Client::new(&access)?, settings).await?;
    greeting::greet(config, address).await;
    running.await
}

/// Deletes the hollow node of an earlier start, so that its pods are made again on the real one.
async fn remove_hollow_node(admin: &Client) -> Result<(), String> {
    let request = Request::delete("/api/v1/nodes/hollow").body(Vec::new());
    match admin.text(request.map_err(|error| error.to_string())?).await {
        Err(error) if error.code() != Some(404) => Err(format!("delete the hollow node: {error}")),
        _ => Ok(()),
    }
}
