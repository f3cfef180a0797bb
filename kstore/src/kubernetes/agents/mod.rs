//! The commands that run one agent as a process of its own; `embedded` has all of them in the API server's process.

mod embedded;
mod flags;
mod monitor;
mod of_node;

use std::path::Path;
use std::process::ExitCode;

use clap::ArgMatches;
use clap::error::ErrorKind;
use kstore_cluster_agents::{
    Agents, Leadership, Surroundings, cloud, controllers, hollow, scheduler, with_service_accounts,
};
use kstore_host::Random as _;
use kstore_host::os::{OsDisk, OsRandom};
use kstore_kubernetes_client::{Client, Config, Credentials};
use kstore_network::{pod_network, proxy};
use kstore_objects::schema::yaml;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tracing::level_filters::LevelFilter;

pub(crate) use embedded::Embedded;
pub(crate) use flags::set_flag;
pub(crate) use of_node::NodeAgent;

use super::files::read_named;
use crate::cluster::connection::{Connection, TlsBootstrap};
use crate::server::logs::{self, Logs};
use flags::{PROCESS, Process};

/// An agent that is a process of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Agent {
    Scheduler,
    ControllerManager,
    CloudControllerManager,
    Hollow,
    Kubelet,
    Proxy,
    PodNetwork,
    Dns,
}

/// What such a process runs.
enum Work {
    Cluster(Box<Agents>),
    Node(NodeAgent),
}

impl Agent {
    pub(super) const ALL: [Self; 8] = [
        Self::Scheduler,
        Self::ControllerManager,
        Self::CloudControllerManager,
        Self::Hollow,
        Self::Kubelet,
        Self::Proxy,
        Self::PodNetwork,
        Self::Dns,
    ];

    /// Its command, and the name of its kubeconfig.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Scheduler => "scheduler",
            Self::ControllerManager => "controller-manager",
            Self::CloudControllerManager => "cloud-controller-manager",
            Self::Hollow => "hollow",
            Self::Kubelet => "kubelet",
            Self::Proxy => "proxy",
            Self::PodNetwork => "pod-network",
            Self::Dns => "dns",
        }
    }

    /// The agent that a word names.
    pub(crate) fn named(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|agent| agent.name() == word)
    }

    fn purpose(self) -> &'static str {
        match self {
            Self::Scheduler => "Chooses a node for every pod that has none.",
            Self::ControllerManager => {
                "The controllers: they make pods for workloads, endpoints for services, accounts for\n\
                 namespaces, bind volumes, and delete what has lost its owner."
            }
            Self::CloudControllerManager => {
                "A cloud on one machine: addresses for load balancers, zones and routes for nodes."
            }
            Self::Hollow => {
                "Nodes for tests: pods get as far as Running there, but no container is started."
            }
            Self::Kubelet => {
                "Runs this node's pods on a container runtime, and removes all others from it."
            }
            Self::Proxy => "Sends what is addressed to a service to its endpoints, by nftables.",
            Self::PodNetwork => "Connects the pods of all nodes, and enforces network policies.",
            Self::Dns => "Answers for the names of services and pods, and forwards other names.",
        }
    }

    fn flags(self) -> Vec<flags::Line> {
        let own = match self {
            Self::Scheduler => flags::lines(scheduler::FLAGS),
            Self::ControllerManager => flags::lines(controllers::FLAGS),
            Self::CloudControllerManager => flags::lines(cloud::FLAGS),
            Self::Hollow => flags::lines(hollow::FLAGS),
            Self::Kubelet => {
                [flags::lines(TlsBootstrap::FLAGS), flags::lines(&kstore_kubelet::FLAGS)].concat()
            }
            Self::Proxy => flags::lines(proxy::FLAGS),
            Self::PodNetwork => flags::lines(pod_network::FLAGS),
            Self::Dns => flags::lines(kstore_dns::FLAGS),
        };
        let mut common = flags::lines(PROCESS);
        if self.is_of_node() {
            common
                .retain(|[name, ..]| ["kubeconfig", "metrics-address", "log-level"].contains(name));
        }
        [common, own].concat()
    }

    fn is_of_node(self) -> bool {
        matches!(self, Self::Kubelet | Self::Proxy | Self::PodNetwork | Self::Dns)
    }

    /// This agent with the options that its flags give.
    fn configured(self, given: &ArgMatches) -> Result<Work, String> {
        let node = |agent| Ok(Work::Node(agent));
        let mut agents = Agents::default();
        match self {
            Self::Scheduler => agents.scheduler = Some(flags::options(scheduler::FLAGS, given)?),
            Self::ControllerManager => {
                agents.controllers = Some(flags::options(controllers::FLAGS, given)?)
            }
            Self::CloudControllerManager => {
                agents.cloud = Some(flags::options(cloud::FLAGS, given)?)
            }
            Self::Hollow => agents.hollow = flags::options(hollow::FLAGS, given)?.nodes(),
            Self::Kubelet => {
                return node(NodeAgent::Kubelet(
                    flags::options(&kstore_kubelet::FLAGS, given)?.into(),
                ));
            }
            Self::Proxy => return node(NodeAgent::Proxy(flags::options(proxy::FLAGS, given)?)),
            Self::PodNetwork => {
                return node(NodeAgent::PodNetwork(flags::options(pod_network::FLAGS, given)?));
            }
            Self::Dns => return node(NodeAgent::Dns(flags::options(kstore_dns::FLAGS, given)?)),
        }
        Ok(Work::Cluster(Box::new(agents)))
    }

    pub(super) fn help(self) -> String {
        let (name, purpose, flags) = (self.name(), self.purpose(), flags::listed(&self.flags()));
        let user = match self {
            Self::Scheduler | Self::ControllerManager | Self::Hollow => format!("pki/{name}"),
            _ => "admin".to_owned(),
        };
        format!(
            "usage: kstore {name} --kubeconfig FILE [flags]\n\
             \n\
             {purpose}\n\
             It works on any Kubernetes API server.\n\
             \n\
             {flags}\n\
             example: beside kstore server --data-dir data --secure-port 6443\n\
             \x20 kstore {name} --kubeconfig data/{user}.kubeconfig\n"
        )
    }
}

/// Runs an agent until a signal. `words` are the program's name and the flags.
pub(crate) fn run_alone(agent: Agent, words: &[std::ffi::OsString]) -> ExitCode {
    let given = match flags::parse(agent.name(), &agent.flags(), agent.help(), words) {
        Ok(given) => given,
        Err(help) if help.kind() == ErrorKind::DisplayHelp => {
            return crate::print(&help.to_string());
        }
        Err(why) => {
            crate::complain(why.to_string().trim_end());
            return ExitCode::from(2);
        }
    };
    match run(agent, &given) {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            crate::complain(&format!("kstore {}: {why}", agent.name()));
            ExitCode::FAILURE
        }
    }
}

fn run(agent: Agent, given: &ArgMatches) -> Result<(), String> {
    let (process, work) = (Process::of(given)?, agent.configured(given)?);
    let level = process.log_level.unwrap_or(LevelFilter::INFO);
    logs::start(&Logs { level, json: None, outputs: Vec::new() })?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    runtime.map_err(|error| format!("start threads: {error}"))?.block_on(serve(process, work))
}

/// The client of a process. The agents of a node switch between API servers.
async fn connect(process: &Process, kubeconfig: &Path, work: &Work) -> Result<Client, String> {
    if let Work::Node(NodeAgent::Kubelet(options)) = work {
        let name = options.node_name.trim().to_lowercase();
        return process.tls_bootstrap.connect(name, kubeconfig, &options.root_dir).await;
    }
    let config = config_of(kubeconfig)?;
    if let Work::Node(_) = work {
        return Ok(Connection::open(config, None)?.into_client());
    }
    let client = Client::new(&config)?;
    if !process.use_accounts {
        return Ok(client);
    }
    let anonymous = Config { identity: None, credentials: Credentials::Nothing, ..config };
    Ok(with_service_accounts(client, Client::new(&anonymous)?))
}

async fn serve(process: Process, work: Work) -> Result<(), String> {
    let kubeconfig = process.kubeconfig.as_deref().ok_or("--kubeconfig is needed")?;
    let client = connect(&process, kubeconfig, &work).await?;
    let authorities = config_of(kubeconfig)?.authorities;
    let surroundings = Surroundings::of(client);
    if let Some(address) = process.metrics_address {
        let listener = TcpListener::bind(address).await;
        let listener = listener.map_err(|error| format!("listen on {address}: {error}"))?;
        tokio::spawn(monitor::serve(listener, surroundings.metrics.clone()));
    }
    let mut agents = match work {
        Work::Cluster(agents) => *agents,
        Work::Node(mut agent) => {
            if let NodeAgent::Kubelet(options) = &mut agent {
                options.server.client_ca = options.server.client_ca.take().or(authorities);
            }
            return until_stopped(agent.run(surroundings)).await;
        }
    };
    agents.lease = process.lease;
    if let Some(options) = &mut agents.controllers {
        options.root_ca = options.root_ca.take().or(authorities);
    }
    if process.leader_elect.unwrap_or(true) {
        agents.leadership = Leadership::Elected { identity: identity() };
    }
    kstore_cluster_agents::run(surroundings, agents, stopped()?)
        .await
        .map_err(|error| error.to_string())
}

/// Who this process is to others that want to lead.
fn identity() -> String {
    format!("kstore-{}-{:016x}", std::process::id(), OsRandom.next_u64())
}

/// Runs `work` until it ends or this process is told to stop.
pub(crate) async fn until_stopped(
    work: impl Future<Output = Result<(), String>>,
) -> Result<(), String> {
    tokio::select! {
        biased;
        () = stopped()? => Ok(()),
        ended = work => ended,
    }
}

/// Ends when this process is told to stop.
pub(super) fn stopped() -> Result<impl Future<Output = ()> + Send, String> {
    let open = |kind| signal(kind).map_err(|error| format!("listen for signals: {error}"));
    let (mut terminate, mut interrupt) =
        (open(SignalKind::terminate())?, open(SignalKind::interrupt())?);
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    })
}

/// Reads a kubeconfig.
pub(crate) fn config_of(path: &Path) -> Result<Config, String> {
    let (file, _) = yaml::parse(read_named(&OsDisk, path)?.as_bytes())?;
    let dir = path.parent().unwrap_or(Path::new(""));
    Config::of_kubeconfig(&file, dir).map_err(|why| format!("read {}: {why}", path.display()))
}
