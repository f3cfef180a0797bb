//! Wiring: sockets, threads, the member, its listeners; and how all of that ends.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use kstore_etcd_api::urls::MemberUrl;
use kstore_etcd_api::{
    Api, Door, Exporter, Listener, Router, Serves, Settings, SyncTimes, Tls, TlsOptions,
};
use kstore_host::os::{OsClock, OsDisk, OsRandom};
use kstore_host::threads::ThreadJobs;
use kstore_host::{Clock, Disk};
use kstore_machine::command::{Command, MemberAttributes};
use kstore_raft::peer::tonic_net::{PeerService, TonicNet};
use kstore_raft::{HostParts, Member, Reception, StartOptions};
use tokio::net::{TcpListener, TcpSocket};
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::kubernetes::{ApiHost, ApiServer, Embedded, LocalStorage, Maker};

use super::compactor;
use super::config::Config;
use super::in_memory::{self, Medium};
use super::notify;
use super::timed_disk::TimedDisk;
use super::{tls, up};

/// Threads for reads that are long or cold.
const JOB_THREADS: usize = 4;

/// Reads that wait for a thread; beyond that clients are told to try again.
const JOB_QUEUE: usize = 4096;

/// How long the member has to stop cleanly. What it does then (hand leadership over, write a
/// root) saves time later; nothing is lost without it.
const STOP_LIMIT: Duration = Duration::from_millis(1300);

/// How long to wait before publishing the member's name and addresses again.
const PUBLISH_AGAIN: Duration = Duration::from_millis(100);

/// Connections that wait to be accepted; the kernel keeps further ones waiting at the clients.
const WAITING_MAX: u32 = 1024;

/// Beside an API server, whose feeds keep the newest events themselves, the watch window and the log's tail are this
/// much smaller than the store's cache of recent records, which holds the same writes once more.
const NEWEST_WRITES_DIVISOR: usize = 4;

/// Runs a member until a signal; an error is one line.
pub(crate) fn serve(config: Config) -> Result<(), String> {
    serve_beside(config, Box::pin(std::future::pending()))
}

/// Work that runs while the member does. When it ends, the member stops as on a signal.
pub(crate) type Beside<'a> = LocalBoxFuture<'a, Result<(), String>>;

/// Runs a member until a signal, or until `beside` ends.
pub(crate) fn serve_beside(config: Config, beside: Beside<'_>) -> Result<(), String> {
    if let Err(error) = kstore_host::process::raise_open_files() {
        tracing::warn!(%error, "the bound on open files stays as it is");
    }
    let api_runtime = runtime("api", api_threads())?;
    let raft_runtime = runtime("raft", 1)?;
    let result = api_runtime.block_on(run(config, &raft_runtime, beside));
    // Whatever still runs is not waited for: the member has stopped, or has told why it ended.
    raft_runtime.shutdown_background();
    api_runtime.shutdown_background();
    result
}

fn api_threads() -> usize {
    kstore_host::process::processors().unwrap_or(2).clamp(2, 16)
}

fn runtime(name: &str, threads: usize) -> Result<Runtime, String> {
    Builder::new_multi_thread()
        .worker_threads(threads)
        .thread_name(name)
        .enable_all()
        .build()
        .map_err(|error| format!("start threads: {error}"))
}

/// What a member takes from its machine.
struct Machine {
    disk: Arc<dyn Disk>,
    clock: Arc<dyn Clock>,
    /// How long the disk's syncs took.
    syncs: Arc<SyncTimes>,
}

impl Machine {
    fn open() -> Self {
        let clock: Arc<dyn Clock> = Arc::new(OsClock::start());
        let syncs = Arc::new(SyncTimes::default());
        let disk = TimedDisk {
            disk: Arc::new(OsDisk),
            clock: Arc::clone(&clock),
            times: Arc::clone(&syncs),
        };
        Self { disk: Arc::new(disk), clock, syncs }
    }
}

async fn run(config: Config, raft_runtime: &Runtime, beside: Beside<'_>) -> Result<(), String> {
    let mut signals = Signals::open()?;
    let machine = Machine::open();
    let (mut options, mut host) = (start_options(&config), host_parts(&machine));
    let medium = config.medium;
    let _lock = match medium {
        // The member locks its directory itself.
        Medium::Disk => None,
        Medium::Memory => {
            in_memory::mount(&mut options, &mut host);
            in_memory::claim_directory(&config)?
        }
    };
    tls::make_self_signed(&config, &machine.disk, &*machine.clock)?;
    let tokens = config.tokens.open(&*machine.disk)?;
    let traces = config.collector.as_ref().map(Exporter::start).transpose()?;
    let (spans, exporter) = traces.unzip();
    let settings = Settings { tokens, spans, ..config.settings.clone() };
    let sockets = Sockets::open(&config, &machine, raft_runtime).await?;
    let net = TonicNet::new(tls::to_peers(&config, sockets.peer_tls, &*machine.disk));
    let reception = Reception::default();
    let peers = Group::of_peers(sockets.peers, reception.clone(), raft_runtime);
    let starting = raft_runtime.spawn(start(options, host, net, reception));
    let member = tokio::select! {
        started = starting => started.map_err(|error| format!("start member: {error}"))??,
        () = signals.stop() => return Ok(()),
    };
    tracing::info!(
        name = config.name,
        member = %member.member_id(),
        cluster = %member.cluster_id(),
        data_dir = %config.data_dir.display(),
        "member started"
    );
    let api = Api::new(member.clone(), settings, Arc::clone(&machine.syncs));
    let clients = Group::of_clients(sockets.clients, sockets.http, sockets.metrics, api);
    let served = Served { clients, peers };
    if let Some(compaction) = config.compaction {
        tokio::spawn(compactor::run(member.clone(), compaction));
    }
    let mut kubernetes = Kubernetes::default();
    let outcome = tokio::select! {
        reason = member.stopped() => return Err(format!("member ended: {reason}")),
        failed = kubernetes.run(config, &member, &machine) => return Err(failed),
        ended = beside => ended,
        () = signals.stop() => Ok(()),
    };
    tracing::info!("stopping");
    // In memory there is nothing to save, and no write is worth waiting for.
    if medium == Medium::Disk {
        kubernetes.end().await;
        served.stop(&member).await;
    }
    if let Some(exporter) = exporter {
        exporter.end().await;
    }
    tracing::info!("stopped");
    outcome
}

/// What of Kubernetes runs in this process.
#[derive(Default)]
struct Kubernetes {
    api_server: Option<ApiServer>,
    agents: Option<Embedded>,
}

impl Kubernetes {
    /// Starts what is asked for, which can take as long as the cluster is without a leader, then
    /// tells others about this member. It returns only if something fails, and says what.
    async fn run(&mut self, config: Config, member: &Member, machine: &Machine) -> String {
        if let Err(why) = self.start(&config, member, machine).await {
            return why;
        }
        let node = async {
            let (Some(server), Some(api)) = (&self.api_server, &config.api) else { return Ok(()) };
            let now = i64::try_from(machine.clock.wall().as_secs()).unwrap_or(i64::MAX);
            up::run(
                &config,
                server.address,
                Maker { disk: &machine.disk, dir: api.dir.clone(), now },
            )
            .await
        };
        if let (Err(why), ()) = tokio::join!(node, announce(member, &config)) {
            return why;
        }
        std::future::pending().await
    }

    async fn start(
        &mut self,
        config: &Config,
        member: &Member,
        machine: &Machine,
    ) -> Result<(), String> {
        let Some(api) = &config.api else { return Ok(()) };
        let host = ApiHost {
            disk: Arc::clone(&machine.disk),
            clock: Arc::clone(&machine.clock),
            random: Arc::new(OsRandom),
        };
        let storage = Arc::new(LocalStorage(member.clone()));
        let started = self.api_server.insert(ApiServer::start(api, storage, host).await?);
        tracing::info!(address = %started.address, "the API server listens");
        started.ready().await;
        if let Some(agents) = config.agents.clone() {
            self.agents = Some(Embedded::start(Arc::clone(&started.server), &api.dir, agents)?);
        }
        Ok(())
    }

    async fn end(self) {
        drop(self.agents);
        if let Some(api_server) = self.api_server {
            api_server.end().await;
        }
    }
}

/// Listeners at work.
struct Served {
    clients: Group,
    peers: Group,
}

/// Listeners that end together.
struct Group {
    stop: watch::Sender<bool>,
    tasks: JoinSet<()>,
}

impl Group {
    fn new() -> Self {
        Self { stop: watch::Sender::new(false), tasks: JoinSet::new() }
    }

    fn of_clients(
        clients: Vec<Listener>,
        http: Vec<Listener>,
        pages: Vec<Listener>,
        api: Api,
    ) -> Self {
        let mut group = Self::new();
        let pulse = api.clone();
        tokio::spawn(async move { pulse.run().await });
        let by = |door| Serves::Clients(Arc::new(Router::by(door, api.clone())));
        let door = if http.is_empty() { Door::All } else { Door::Grpc };
        let (calls, web) = (by(door), by(Door::Web));
        for (listeners, serves) in [(clients, calls), (http, web), (pages, Serves::Pages(api))] {
            for listener in listeners {
                let stop = group.stop.subscribe();
                group.tasks.spawn(listener.serve(serves.clone(), stop));
            }
        }
        group
    }

    fn of_peers(listeners: Vec<Listener>, reception: Reception, raft_runtime: &Runtime) -> Self {
        let mut group = Self::new();
        let serves = Serves::Peers(Arc::new(PeerService::server(reception)));
        for listener in listeners {
            let serving = listener.serve(serves.clone(), group.stop.subscribe());
            group.tasks.spawn_on(serving, raft_runtime.handle());
        }
        group
    }

    async fn end(mut self) {
        self.stop.send_replace(true);
        while self.tasks.join_next().await.is_some() {}
    }
}

impl Served {
    /// Clients are sent away while the member hands leadership over and puts everything away.
    /// Peers are served until that is done: whoever takes over needs this member's answers.
    async fn stop(self, member: &Member) {
        let stopped = timeout(STOP_LIMIT, member.stop());
        let (stopped, ()) = tokio::join!(stopped, self.clients.end());
        if stopped.is_err() {
            tracing::warn!(
                "stopped before everything was put away; the next start replays the log"
            );
        }
        drop(self.peers);
    }
}

async fn start(
    options: StartOptions,
    host: HostParts,
    net: TonicNet,
    reception: Reception,
) -> Result<Member, String> {
    let started = kstore_raft::start_on_tokio(options, host, net, reception).await;
    started.map_err(|error| error.to_string())
}

fn start_options(config: &Config) -> StartOptions {
    let mut options = StartOptions::new(
        config.name.clone(),
        config.data_dir.clone(),
        config.cluster.clone(),
        config.token.clone(),
    );
    options.state = config.cluster_state;
    options.is_forced = config.is_forced;
    options.timing = config.timing;
    options.lease_checkpoints = config.lease_checkpoints;
    options.store = kstore_mvcc::Options::within(config.memory);
    if config.api.is_some() {
        let bytes = options.store.recent_bytes / NEWEST_WRITES_DIVISOR;
        options.hub.window_weight = bytes;
        options.wal.tail_bytes = bytes as u64;
    }
    options.history = config.history.clone();
    if cfg!(feature = "next-version") {
        options.versions.newest = options.versions.newest.next();
    }
    options
}

fn host_parts(machine: &Machine) -> HostParts {
    HostParts {
        disk: Arc::clone(&machine.disk),
        clock: Arc::clone(&machine.clock),
        random: Arc::new(OsRandom),
        jobs: Arc::new(ThreadJobs::new(JOB_THREADS, JOB_QUEUE)),
    }
}

/// Tells the cluster what this member is called and where its clients find it, unless it knows;
/// then says that it serves. Both need a leader, so a member that says it is ready is.
async fn announce(member: &Member, config: &Config) {
    let client_urls: Vec<String> =
        config.advertise_client.iter().map(ToString::to_string).collect();
    loop {
        let known = member.read_barrier().await.is_ok();
        let own = member.members().into_iter().find(|info| info.id == member.member_id());
        // A member without listeners for clients publishes none, which leaves what is known.
        let is_published = own.is_some_and(|info| {
            info.name == config.name && (client_urls.is_empty() || info.client_urls == client_urls)
        });
        if known && is_published {
            break;
        }
        let attributes = MemberAttributes {
            id: member.member_id().0,
            name: config.name.clone(),
            peer_urls: Vec::new(),
            client_urls: client_urls.clone(),
        };
        if known && let Err(why) = member.propose(Command::MemberAttributes(attributes)).await {
            tracing::debug!(%why, "member attributes not published yet");
        }
        tokio::time::sleep(PUBLISH_AGAIN).await;
    }
    let addresses = addresses(&config.listen_client);
    tracing::info!(name = config.name, %addresses, "ready to serve client requests");
    notify::ready(std::env::var_os("NOTIFY_SOCKET").as_deref());
}

fn addresses(urls: &[MemberUrl]) -> String {
    let addresses: Vec<String> = urls.iter().map(ToString::to_string).collect();
    addresses.join(",")
}

/// The sockets of a member, bound before anything else is touched.
struct Sockets {
    clients: Vec<Listener>,
    /// For plain HTTP alone.
    http: Vec<Listener>,
    peers: Vec<Listener>,
    metrics: Vec<Listener>,
    /// What other members see of this one.
    peer_tls: Option<Arc<Tls>>,
}

impl Sockets {
    async fn open(
        config: &Config,
        machine: &Machine,
        raft_runtime: &Runtime,
    ) -> Result<Self, String> {
        let tls = |options: Option<TlsOptions>| {
            let open =
                |options| Tls::open(options, Arc::clone(&machine.disk), Arc::clone(&machine.clock));
            options.map(open).transpose().map(|tls| tls.map(Arc::new))
        };
        let client_tls = tls(config.tls.client.clone())?;
        let peer_tls = tls(config.tls.peer.clone().map(|tls| tls.options))?;
        let port = if config.is_port_shared { Port::Shared } else { Port::Own };
        // What the operating system says about the peers' sockets is heard by the threads that
        // serve them, however busy the others are.
        let peers = listeners(config.listen_peer.clone(), port, peer_tls.clone());
        let peers = raft_runtime.spawn(peers);
        let open = |urls: &[MemberUrl]| listeners(urls.to_vec(), port, client_tls.clone());
        Ok(Self {
            clients: open(&config.listen_client).await?,
            http: open(&config.listen_http).await?,
            peers: peers.await.map_err(|error| format!("listen for peers: {error}"))??,
            metrics: open(&config.listen_metrics).await?,
            peer_tls,
        })
    }
}

/// Whether other processes may listen on a port, too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Port {
    Own,
    Shared,
}

async fn listeners(
    urls: Vec<MemberUrl>,
    port: Port,
    tls: Option<Arc<Tls>>,
) -> Result<Vec<Listener>, String> {
    let mut listeners = Vec::new();
    for url in urls {
        let socket = match port {
            Port::Own => TcpListener::bind(&url.address).await,
            Port::Shared => bind_shared(&url.address).await,
        };
        let socket = socket.map_err(|error| match error.kind() {
            std::io::ErrorKind::AddrInUse => {
                format!("listen on {url}: address already in use")
            }
            std::io::ErrorKind::PermissionDenied => format!("listen on {url}: permission denied"),
            _ => format!("listen on {url}: {error}"),
        })?;
        listeners.push(Listener::new(socket, tls.clone().filter(|_| url.tls)));
    }
    Ok(listeners)
}

async fn bind_shared(address: &str) -> std::io::Result<TcpListener> {
    let mut last = std::io::Error::from(std::io::ErrorKind::AddrNotAvailable);
    for address in tokio::net::lookup_host(address).await? {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        socket.set_reuseaddr(true)?;
        socket.set_reuseport(true)?;
        match socket.bind(address).and_then(|()| socket.listen(WAITING_MAX)) {
            Ok(listener) => return Ok(listener),
            Err(error) => last = error,
        }
    }
    Err(last)
}

/// The signals that end a member.
struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    fn open() -> Result<Self, String> {
        let open = |kind| signal(kind).map_err(|error| format!("listen for signals: {error}"));
        Ok(Self {
            terminate: open(SignalKind::terminate())?,
            interrupt: open(SignalKind::interrupt())?,
        })
    }

    async fn stop(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}
