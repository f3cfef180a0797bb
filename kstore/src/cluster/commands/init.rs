//! `kstore init`: the first control plane.

use std::time::Duration;

use clap::Args;
use kstore_kubernetes_client::Client;

use crate::cluster::configuration::ClusterConfiguration;
use crate::cluster::control_plane::ControlPlaneFlags;
use crate::cluster::directory::{CA_CERTIFICATE, STATE};
use crate::cluster::machine::Machine;
use crate::cluster::state::{Stage, State};
use crate::cluster::text::parse_duration;
use crate::cluster::token::{Grant, Token, USAGES};
use crate::cluster::uploaded_certs::{self, CertificateKey};
use crate::cluster::{api, certificates, discovery, kubeconfig, now, rbac};

const ABOUT: &str = "\
Makes this machine the first control plane and node of a cluster, and prints the line with which
others join. It stays in the foreground. On the same directory it resumes, with the name, the
addresses and the ports of the first run. It takes the flags of kstore node, too.";

#[derive(Args)]
#[command(before_help = ABOUT, after_help = "kstore init --upload-certs")]
pub(super) struct Init {
    /// the bootstrap token (a random one)
    #[arg(long)]
    token: Option<Token>,
    /// how long it is valid; 0 is for ever
    #[arg(long, value_name = "DURATION", default_value = "24h", value_parser = parse_duration)]
    token_ttl: Duration,
    /// let further control planes join for two hours
    #[arg(long)]
    upload_certs: bool,
    /// encrypts what is uploaded for them (a random one)
    #[arg(long, value_name = "HEX")]
    certificate_key: Option<CertificateKey>,
    #[command(flatten)]
    cluster: ClusterConfiguration,
    #[command(flatten)]
    control_plane: ControlPlaneFlags,
    #[command(flatten)]
    machine: Machine,
}

impl Init {
    pub(super) fn run(&self) -> Result<(), String> {
        let directory = &self.machine.directory;
        self.machine.begin()?;
        let _lock = directory.lock()?;
        if State::find(directory)?.is_some_and(|state| !state.is_founder()) {
            return Err(format!(
                "{directory}/{STATE} is from kstore join: run that again, or kstore reset"
            ));
        }
        let state = self.machine.prepared()?.map_or_else(|| self.prepare(), Ok)?;
        let token = self.token.clone().unwrap_or_else(Token::generate);
        self.control_plane
            .run(&self.machine, &state, async |admin| self.publish(admin, &state, &token).await)
    }

    fn prepare(&self) -> Result<State, String> {
        let directory = &self.machine.directory;
        let mut state = State {
            stage: Stage::Preparing,
            name: self.machine.node.name(),
            cluster: self.cluster.clone(),
            control_plane: Some(self.control_plane.addresses(&self.machine)?),
        };
        self.machine.claim(&mut state)?;
        certificates::create_authorities(directory)?;
        certificates::issue_all(directory, &state)?;
        state.enter(Stage::Prepared, directory)?;
        Ok(state)
    }

    /// Writes all that joining machines read, and returns the lines for them.
    async fn publish(
        &self,
        admin: &Client,
        state: &State,
        token: &Token,
    ) -> Result<String, String> {
        let directory = &self.machine.directory;
        let cluster = kubeconfig::anonymous(&state.public_url()?, &directory.read(CA_CERTIFICATE)?);
        let grant = Grant {
            ttl: self.token_ttl,
            usages: USAGES.map(str::to_owned).into(),
            groups: vec![rbac::BOOTSTRAPPERS.to_owned()],
            description: "made by kstore init".to_owned(),
        };
        let mut objects = rbac::objects();
        if self.machine.is_hollow() {
            objects.extend(rbac::for_hollow_nodes());
        }
        objects.extend(state.cluster.config_maps()?);
        objects.extend([token.to_secret(&grant, now()), discovery::cluster_info(&cluster)]);
        for object in &objects {
            api::put(admin, object).await?;
        }
        let join = discovery::join_command(&cluster, token)?;
        let mut news = format!(
            "Your Kubernetes control-plane has initialized successfully!\n\n\
             To add a worker, run as root on it:\n\n{join}\n\n"
        );
        if self.upload_certs {
            let key = self.certificate_key.clone().unwrap_or_else(CertificateKey::generate);
            uploaded_certs::upload(admin, directory, &key).await?;
            news += &format!(
                "To add a control plane within two hours (this line gives full access):\n\n\
                 {join} --control-plane --certificate-key {key}\n\n"
            );
        }
        Ok(news)
    }
}
