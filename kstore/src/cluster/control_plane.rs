//! A control plane: a member, an API server, scheduler and controllers under leader election, and a node.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use clap::{Args, value_parser};
use kstore_cluster_agents::{Agents, ControllerOptions, Leadership, SchedulerOptions, controllers};
use kstore_host::Random as _;
use kstore_host::os::OsRandom;
use kstore_kubernetes_client::Client;
use serde_json::json;
use tokio::time::sleep;

use super::api::{self, NODES, STEP_TIMEOUT, retry};
use super::certificates;
use super::directory::{ADMIN_CONF, Directory, PKI, STORE};
use super::machine::Machine;
use super::state::{ControlPlane, Stage, State};
use super::text::say;
use crate::kubernetes::set_flag;
use crate::node;
use crate::server::{self, in_shell};

/// How often a failed node is started again, and a Node is checked for its marks.
const CHECK_PERIOD: Duration = Duration::from_secs(10);

/// The label and the taint of a control plane's node.
const ROLE: &str = "node-role.kubernetes.io/control-plane";

/// The annotation by which new control planes find the store.
const STORE_URL: &str = "kubeadm.kubernetes.io/etcd.advertise-client-urls";

#[derive(Args)]
pub(super) struct ControlPlaneFlags {
    /// where other machines reach this control plane (the node's address)
    #[arg(long, value_name = "IP")]
    apiserver_advertise_address: Option<Ipv4Addr>,
    /// the port of its API server
    #[arg(long, value_name = "PORT", default_value = "6443", value_parser = value_parser!(u16).range(1..))]
    apiserver_bind_port: u16,
    /// the port of its store for etcd's clients
    #[arg(long, value_name = "PORT", default_value = "2379", value_parser = value_parser!(u16).range(1..))]
    etcd_client_port: u16,
    /// the port of its store for other members
    #[arg(long, value_name = "PORT", default_value = "2380", value_parser = value_parser!(u16).range(1..))]
    etcd_peer_port: u16,
    /// let ordinary pods run on this control plane
    #[arg(long)]
    no_taint: bool,
    /// a flag of kstore server; may be repeated
    #[arg(long, value_name = "NAME=VALUE")]
    server_arg: Vec<String>,
    /// a flag of kstore controller-manager; may be repeated
    #[arg(long, value_name = "NAME=VALUE")]
    controller_manager_arg: Vec<String>,
}

impl ControlPlaneFlags {
    pub(super) fn addresses(&self, machine: &Machine) -> Result<ControlPlane, String> {
        let address = match (self.apiserver_advertise_address, machine.node.address()) {
            (Some(address), _) | (None, Ok(IpAddr::V4(address))) if !address.is_unspecified() => {
                address
            }
            _ => {
                return Err("--apiserver-advertise-address needs an IPv4 address of this machine"
                    .to_owned());
            }
        };
        Ok(ControlPlane {
            address,
            api_port: self.apiserver_bind_port,
            client_port: self.etcd_client_port,
            peer_port: self.etcd_peer_port,
            peers: None,
        })
    }

    /// Runs a prepared control plane until a signal. `complete` does what remains of `init` or `join` once the API
    /// server answers, and returns what to tell the user.
    pub(super) fn run(
        &self,
        machine: &Machine,
        state: &State,
        complete: impl AsyncFn(&Client) -> Result<String, String>,
    ) -> Result<(), String> {
        let (directory, url) = (&machine.directory, state.plane()?.api_url());
        certificates::renew_due(directory, state)?;
        let admin = certificates::super_admin(directory, &url)?;
        let set_up = async {
            let mut news = String::new();
            if state.stage != Stage::Complete {
                let (configure, mark) =
                    (async || complete(&admin).await, async || self.mark(&admin, state).await);
                news = retry("configure the cluster", STEP_TIMEOUT, configure).await?;
                retry("mark this node as a control plane", STEP_TIMEOUT, mark).await?;
                state.clone().enter(Stage::Complete, directory)?;
            }
            let kubeconfig = in_shell(&directory.path(ADMIN_CONF));
            say(&format!(
                "{news}This control plane serves on {url}. To use the cluster, type\n\n  export KUBECONFIG={kubeconfig}\n"
            ));
            loop {
                sleep(CHECK_PERIOD).await;
                if let Err(why) = self.mark_if_new(&admin, state).await {
                    tracing::debug!(why, "this node is not marked as a control plane");
                }
            }
        };
        let beside = async {
            // Before the node, which reads the address of the Service kube-dns only when it starts.
            install_add_ons(&admin, &state.cluster.service_cidr).await;
            let client = machine.connect(state)?;
            tokio::select! {
                failed = set_up => failed,
                failed = keep_node_running(machine, client, state) => failed,
            }
        };
        server::serve_beside(self.server_config(directory, state)?, Box::pin(beside))
    }

    fn server_config(
        &self,
        directory: &Directory,
        state: &State,
    ) -> Result<server::Config, String> {
        let plane = state.plane()?;
        let mut flags = member_flags(directory, state)?;
        flags.extend([
            format!("bind-address={}", plane.bind_address()),
            format!("secure-port={}", plane.api_port),
            format!("service-cluster-ip-range={}", state.cluster.service_cidr),
        ]);
        flags.extend_from_slice(&self.server_arg);
        let mut config = server::configure(&flags)?;
        let api = config.api.as_mut().ok_or("a control plane needs an API server")?;
        api.advertise = Some(plane.address);
        api.dir = directory.path(PKI);
        api.kubeconfig = None;
        api.own.accepts_bootstrap_tokens = true;
        config.agents = Some(self.agents(state)?);
        Ok(config)
    }

    fn agents(&self, state: &State) -> Result<Agents, String> {
        let controllers = "*,bootstrapsigner,tokencleaner".to_owned();
        let mut options = ControllerOptions { controllers, ..ControllerOptions::default() };
        options.node_ipam.allocate = true;
        options.node_ipam.cluster_cidrs.clone_from(&state.cluster.pod_network_cidr);
        options.node_ipam.service_cidrs.clone_from(&state.cluster.service_cidr);
        for argument in &self.controller_manager_arg {
            let (name, value) = argument.split_once('=').unwrap_or((argument, "true"));
            let flag = controllers::FLAGS.iter().find(|flag| flag.name == name);
            set_flag(
                flag.ok_or_else(|| format!("the controller manager has no flag {name}"))?,
                &mut options,
                value,
            )?;
        }
        // Wrong options end the command here, instead of restarting the agents for ever.
        controllers::agent(&options)?;
        let identity = format!("{}_{:016x}", state.name, OsRandom.next_u64());
        Ok(Agents {
            scheduler: Some(SchedulerOptions::default()),
            controllers: Some(options),
            leadership: Leadership::Elected { identity },
            ..Agents::default()
        })
    }

    /// A Node that was deleted registers again without its marks.
    async fn mark_if_new(&self, admin: &Client, state: &State) -> Result<(), String> {
        let node = api::get(admin, &format!("{NODES}/{}", state.name)).await?;
        if node["metadata"]["annotations"][STORE_URL].is_null() {
            self.mark(admin, state).await?;
        }
        Ok(())
    }

    /// Labels and taints the node. It fails until the node has registered.
    async fn mark(&self, admin: &Client, state: &State) -> Result<(), String> {
        let path = format!("{NODES}/{}", state.name);
        let mut node = api::get(admin, &path).await?;
        node["metadata"]["labels"][ROLE] = "".into();
        node["metadata"]["annotations"][STORE_URL] = state.plane()?.client_url().into();
        let mut taints = api::items(&node["spec"]["taints"]).to_vec();
        taints.retain(|taint| taint["key"] != ROLE);
        if !self.no_taint {
            taints.push(json!({"key": ROLE, "effect": "NoSchedule"}));
            node["metadata"]["labels"]["node.kubernetes.io/exclude-from-external-load-balancers"] =
                "".into();
        }
        node["spec"]["taints"] = taints.into();
        api::call(admin, "PUT", &path, &node).await.map(drop)
    }
}

/// Once the machine has joined, a runtime that cannot start must not cost the store a member.
async fn keep_node_running(machine: &Machine, client: Client, state: &State) -> Result<(), String> {
    loop {
        match machine.run_node(client.clone(), state).await {
            Err(why) if state.stage == Stage::Complete => {
                tracing::error!(why, "this control plane runs no pods")
            }
            ended => return ended,
        }
        sleep(CHECK_PERIOD).await;
    }
}

/// It waits for as long as the store has no quorum: the other members need this one to get it back.
async fn install_add_ons(admin: &Client, service_cidr: &str) {
    let install = async || node::install(admin.clone(), service_cidr).await;
    while retry("install the add-ons", STEP_TIMEOUT, install).await.is_err() {}
}

/// The flags of `kstore server` for this machine's member, each as `NAME=VALUE`.
pub(super) fn member_flags(directory: &Directory, state: &State) -> Result<Vec<String>, String> {
    // On an empty directory the first control plane would found a second cluster with the same authority.
    if state.stage == Stage::Complete && directory.is_empty(STORE) {
        return Err(format!(
            "the member's data in {directory}/{STORE} are gone: mount their disk, or see docs/node/cluster.md"
        ));
    }
    let (name, plane) = (&state.name, state.plane()?);
    let members =
        [&[format!("{name}={}", plane.peer_url())], plane.peers.as_deref().unwrap_or_default()]
            .concat();
    let mut flags = vec![
        format!("name={name}"),
        format!("data-dir={directory}/{STORE}"),
        format!("listen-client-urls={}", plane.client_url()),
        format!("listen-peer-urls={}", plane.peer_url()),
        format!("initial-cluster={}", members.join(",")),
        format!("initial-cluster-state={}", if state.is_founder() { "new" } else { "existing" }),
        "memory=128MiB".to_owned(),
    ];
    for (side, stem) in [("", "server"), ("peer-", "peer")] {
        flags.extend([
            format!("{side}cert-file={directory}/{PKI}/etcd/{stem}.crt"),
            format!("{side}key-file={directory}/{PKI}/etcd/{stem}.key"),
            format!("{side}trusted-ca-file={directory}/{PKI}/etcd/ca.crt"),
            format!("{side}client-cert-auth=true"),
        ]);
    }
    Ok(flags)
}

/// Where the control planes say that their members take clients.
pub(super) async fn store_urls(admin: &Client) -> Result<Vec<String>, String> {
    let nodes = api::get(admin, &format!("{NODES}?labelSelector={ROLE}")).await?;
    let urls = api::items(&nodes["items"])
        .iter()
        .filter_map(|node| node["metadata"]["annotations"][STORE_URL].as_str());
    Ok(urls.map(str::to_owned).collect())
}
