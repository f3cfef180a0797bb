//! `kstore join`: a worker, or a further control plane.

use std::future::pending;
use std::time::Duration;

use clap::Args;
use http::uri::Authority;
use kstore_kubernetes_client::{Client, Config, Credentials};

use crate::cluster::api::{self, NODES, STEP_TIMEOUT, retry};
use crate::cluster::configuration::ClusterConfiguration;
use crate::cluster::control_plane::{ControlPlaneFlags, store_urls};
use crate::cluster::directory::{CA_CERTIFICATE, NODE, STATE};
use crate::cluster::discovery::{self, Pin};
use crate::cluster::machine::{Machine, identity};
use crate::cluster::state::{ControlPlane, Stage, State};
use crate::cluster::text::{parse_duration, say};
use crate::cluster::token::Token;
use crate::cluster::uploaded_certs::{self, CertificateKey};
use crate::cluster::{block_on, certificates, kubeconfig, members};
use crate::kubernetes::until_stopped;

const ABOUT: &str = "\
Makes this machine a node of the cluster at HOST:PORT; with --control-plane, a control plane too.
kstore init prints the whole line, and so does kstore token create --print-join-command.
It stays in the foreground. On the same directory it resumes, and needs no address or token.
It takes the flags of kstore node, too.";

const EXAMPLE: &str =
    "kstore join 192.0.2.11:6443 --token TOKEN --discovery-token-ca-cert-hash sha256:HEX";

#[derive(Args)]
#[command(before_help = ABOUT, after_help = EXAMPLE)]
pub(super) struct Join {
    #[arg(value_name = "HOST:PORT")]
    endpoint: Option<Authority>,
    /// the bootstrap token
    #[arg(long)]
    token: Option<Token>,
    /// the hash of the public key of the cluster's authority
    #[arg(long = "discovery-token-ca-cert-hash", value_name = "sha256:HEX", value_delimiter = ',')]
    pins: Vec<Pin>,
    /// join without that hash: whoever has the token can pose as the cluster
    #[arg(long)]
    discovery_token_unsafe_skip_ca_verification: bool,
    /// how long to wait for the cluster to know the token
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
    discovery_timeout: Duration,
    /// run a control plane here, too
    #[arg(long = "control-plane", requires = "certificate_key")]
    is_control_plane: bool,
    /// decrypts the uploaded certificates
    #[arg(long, value_name = "HEX", requires = "is_control_plane")]
    certificate_key: Option<CertificateKey>,
    #[command(flatten)]
    control_plane: ControlPlaneFlags,
    #[command(flatten)]
    machine: Machine,
}

impl Join {
    pub(super) fn run(&self) -> Result<(), String> {
        self.machine.begin()?;
        let _lock = self.machine.directory.lock()?;
        let state = self.resumable()?.map_or_else(|| block_on(self.prepare()), Ok)?;
        if state.control_plane.is_none() {
            return block_on(until_stopped(self.work(&state)));
        }
        let news =
            "This node has joined the cluster and a new control plane instance was created.\n";
        self.control_plane.run(&self.machine, &state, async |_| Ok(news.to_owned()))
    }

    /// What an earlier run has prepared, unless it is a worker whose certificate has expired.
    fn resumable(&self) -> Result<Option<State>, String> {
        let directory = &self.machine.directory;
        let Some(state) = self.machine.prepared()? else { return Ok(None) };
        let is_worker = state.control_plane.is_none();
        if state.is_founder() {
            return Err(format!(
                "{directory}/{STATE} is from kstore init: run that again, or kstore reset"
            ));
        }
        if discovery::pinned(&directory.read(CA_CERTIFICATE)?, &self.pins).is_err() {
            return Err(format!("{directory} belongs to another cluster: run kstore reset first"));
        }
        if is_worker && self.is_control_plane {
            return Err(format!("{directory} belongs to a worker: run kstore reset first"));
        }
        if is_worker && !identity(directory, &state).is_valid() {
            tracing::warn!("the node's certificate has expired or is lost: joining again");
            return Ok(None);
        }
        Ok(Some(state))
    }

    async fn prepare(&self) -> Result<State, String> {
        let (machine, directory) = (&self.machine, &self.machine.directory);
        let plane =
            self.is_control_plane.then(|| self.control_plane.addresses(machine)).transpose()?;
        let bootstrap = self.discover().await?;
        let client = Client::new(&bootstrap)?;
        // A worker that joins again keeps its name, to which its volumes are bound.
        let earlier = State::find(directory)?
            .filter(|_| directory.has(NODE) && machine.node.node_name.is_none());
        let mut state = State {
            stage: Stage::Preparing,
            name: earlier.map_or_else(|| machine.node.name(), |state| state.name),
            cluster: ClusterConfiguration::download(&client)
                .await
                .map_err(|why| format!("read kubeadm-config: {why}"))?,
            control_plane: plane.map(|plane| ControlPlane { peers: Some(Vec::new()), ..plane }),
        };
        machine.claim(&mut state)?;
        check_name_is_free(&client, &state.name).await?;
        if let Some(key) = &self.certificate_key {
            uploaded_certs::download(&client, directory, key).await?;
            certificates::issue_all(directory, &state)?;
        }
        if let Some(plane) = &mut state.control_plane {
            let urls =
                store_urls(&certificates::super_admin(directory, &bootstrap.server)?).await?;
            plane.peers = Some(members::add(directory, plane, &urls).await?);
        } else {
            directory
                .write(CA_CERTIFICATE, bootstrap.authorities.as_deref().unwrap_or_default())?;
            identity(directory, &state).bootstrap(&bootstrap).await?;
        }
        state.enter(Stage::Prepared, directory)?;
        Ok(state)
    }

    /// The verified cluster, with the token as credentials.
    async fn discover(&self) -> Result<Config, String> {
        let (Some(endpoint), Some(token)) = (&self.endpoint, &self.token) else {
            return Err("HOST:PORT and --token are needed: \
                kstore token create --print-join-command prints them on a control plane"
                .to_owned());
        };
        if self.pins.is_empty() && !self.discovery_token_unsafe_skip_ca_verification {
            return Err("--discovery-token-ca-cert-hash is needed to verify the cluster".to_owned());
        }
        let server = format!("https://{endpoint}");
        let authority =
            discovery::discover(&server, token, &self.pins, self.discovery_timeout).await?;
        let credentials = Credentials::Header(format!("Bearer {token}"));
        Ok(Config { credentials, ..kubeconfig::anonymous(&server, &authority) })
    }

    /// Runs a worker until it fails.
    async fn work(&self, state: &State) -> Result<(), String> {
        let client = self.machine.connect(state)?;
        let announce = async {
            let find = async || api::get(&client, &format!("{NODES}/{}", state.name)).await;
            while retry("register this node", STEP_TIMEOUT, find).await.is_err() {}
            say(&format!("This node has joined the cluster as {}.\n", state.name));
            pending().await
        };
        tokio::select! {
            failed = self.machine.run_node(client.clone(), state) => failed,
            never = announce => never,
        }
    }
}

/// Two machines with one name would run each other's pods.
async fn check_name_is_free(client: &Client, name: &str) -> Result<(), String> {
    let node = api::find(client, &format!("{NODES}/{name}")).await?.unwrap_or_default();
    let conditions = api::items(&node["status"]["conditions"]);
    if conditions.iter().any(|it| it["type"] == "Ready" && it["status"] == "True") {
        return Err(format!(
            "a Node with name {name:?} and status \"Ready\" already exists in the cluster: \
             delete it, or give another --node-name"
        ));
    }
    Ok(())
}
