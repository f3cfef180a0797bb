//! What `init` and `join` do on every machine: the preflight checks, and running its node.

use std::future::pending;
use std::net::{IpAddr, TcpListener};

use clap::{Args, ValueEnum};
use kstore_cluster_agents::{Agents, HollowOptions, Surroundings};
use kstore_kubernetes_client::Client;
use kstore_objects::names::dns_subdomain;
use tracing::level_filters::LevelFilter;

use super::connection::{Connection, NodeIdentity};
use super::directory::{CA_CERTIFICATE, Directory, KUBELET_CONF, NODE, OWN_ENTRIES, PKI, STATE};
use super::state::{Stage, State};
use crate::kubernetes::config_of;
use crate::node;
use crate::server::logs::{self, Logs};

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum NodeKind {
    Real,
    Hollow,
}

#[derive(Args)]
pub(super) struct Machine {
    #[command(flatten)]
    pub(super) directory: Directory,
    /// debug, info, warn or error
    #[arg(long, value_name = "LEVEL", default_value = "warn", value_parser = logs::level)]
    log_level: LevelFilter,
    /// a hollow node starts no containers, and needs no root
    #[arg(long = "node", value_name = "real|hollow", default_value = "real")]
    kind: NodeKind,
    #[command(flatten)]
    pub(super) node: node::Flags,
}

impl Machine {
    /// Starts the log, and checks that a node can run here.
    pub(super) fn begin(&self) -> Result<(), String> {
        logs::start(&Logs { level: self.log_level, json: None, outputs: Vec::new() })?;
        match self.kind {
            NodeKind::Real => node::require(&self.node),
            NodeKind::Hollow => Ok(()),
        }
    }

    pub(super) fn is_hollow(&self) -> bool {
        self.kind == NodeKind::Hollow
    }

    /// What an earlier run has prepared.
    pub(super) fn prepared(&self) -> Result<Option<State>, String> {
        let directory = &self.directory;
        let Some(state) = State::find(directory)? else { return Ok(None) };
        let is_renamed = self.node.node_name.is_some() && self.node.name() != state.name;
        match state.stage {
            Stage::Preparing => Ok(None),
            Stage::Resetting => Err(format!("{directory} is half reset: run kstore reset again")),
            _ if is_renamed => Err(format!("{directory} belongs to the node {}", state.name)),
            Stage::Prepared | Stage::Complete => Ok(Some(state)),
        }
    }

    /// Checks that the machine can become what `state` says, and takes the directory for it.
    pub(super) fn claim(&self, state: &mut State) -> Result<(), String> {
        let directory = &self.directory;
        let misnamed = dns_subdomain(&state.name).into_iter();
        let mut errors: Vec<String> =
            misnamed.map(|why| format!("the node name {:?}: {why}", state.name)).collect();
        // The first control plane may be given its authorities. A `wal` is that of `kstore up` or `kstore server`.
        let entries = OWN_ENTRIES
            .into_iter()
            .chain(["wal"])
            .filter(|name| !(*name == PKI && state.is_founder()));
        let foreign = entries.filter(|name| !directory.has(STATE) && directory.has(name));
        errors.extend(foreign.map(|name| format!("{directory}/{name} already exists")));
        if let Some(plane) = &state.control_plane {
            for (address, port) in [
                (plane.bind_address(), plane.api_port),
                (plane.address, plane.client_port),
                (plane.address, plane.peer_port),
            ] {
                let failure = TcpListener::bind((address, port)).err();
                errors.extend(failure.map(|error| format!("listen on {address}:{port}: {error}")));
            }
        }
        preflight(&errors)?;
        state.enter(Stage::Preparing, directory)
    }

    /// A client with the node's identity, which knows all control planes.
    pub(super) fn connect(&self, state: &State) -> Result<Client, String> {
        let identity = identity(&self.directory, state);
        let connection =
            Connection::open(config_of(&identity.kubeconfig)?, Some(&identity.cert_dir))?;
        Ok(connection.rotating(identity).into_client())
    }

    /// Runs the node until it fails.
    pub(super) async fn run_node(&self, client: Client, state: &State) -> Result<(), String> {
        let address = self.address(state)?;
        if self.is_hollow() {
            let node = HollowOptions {
                address,
                completes_jobs: true,
                ..HollowOptions::named(&state.name)
            };
            let agents = Agents { hollow: vec![node], ..Agents::default() };
            let running = kstore_cluster_agents::run(Surroundings::of(client), agents, pending());
            return running.await.map_err(|error| error.to_string());
        }
        let settings = node::Settings {
            dir: self.directory.path(NODE),
            name: state.name.clone(),
            address,
            authority: self.directory.read(CA_CERTIFICATE)?,
            pod_ranges: state.cluster.pod_network_cidr.clone(),
            flags: self.node.clone(),
        };
        node::run(client, settings).await
    }

    fn address(&self, state: &State) -> Result<IpAddr, String> {
        match &state.control_plane {
            Some(plane) if self.node.node_ip.is_none() => Ok(plane.address.into()),
            _ => self.node.address(),
        }
    }
}

pub(super) fn identity(directory: &Directory, state: &State) -> NodeIdentity {
    NodeIdentity {
        name: state.name.clone(),
        kubeconfig: directory.path(KUBELET_CONF),
        cert_dir: directory.path(PKI),
    }
}

/// All failures are told at once.
fn preflight(errors: &[String]) -> Result<(), String> {
    match errors {
        [] => Ok(()),
        _ => Err(format!("preflight checks failed:\n  {}", errors.join("\n  "))),
    }
}
