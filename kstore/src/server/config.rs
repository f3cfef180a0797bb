//! What the flags amount to: everything checked that can be checked without touching anything.

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use kstore_apiserver::auth::authentication::Anonymous;
use kstore_apiserver::server::Rules;
use kstore_cluster_agents::Agents;
use kstore_etcd_api::urls::{self, MemberUrl};
use kstore_etcd_api::{Collector, Connections, Settings, Web};
use kstore_mvcc::{KeyRange, RangeEnd};
use kstore_raft::bootstrap::InitialMember;
use kstore_raft::{ChangeRules, ClusterState, HistoryOptions, ShorterHistory, Timing};
use tracing::level_filters::LevelFilter;

use crate::kubernetes::{ApiConfig, OwnKeys};
use crate::version;

use super::compactor::{AutoCompaction, Mode};
use super::flags::Given;
use super::help;
use super::in_memory::{self, Medium};
use super::logs::{self, Logs};
use super::size;
use super::tls::Tls;
use super::tokens::TokenFlags;
use super::up::UpNode;

/// With less than this for caches the store would read the disk for nearly everything.
const MEMORY_MIN: u64 = 16 << 20;

/// etcd's number.
const LEASE_CHECKPOINTS: Duration = Duration::from_secs(300);

/// What the command line asks for.
#[derive(Debug)]
pub(crate) enum Asked {
    /// A member.
    Serve(Box<Config>),
    /// A text.
    Print(String),
}

/// A member's configuration.
#[derive(Debug)]
pub(crate) struct Config {
    pub(crate) name: String,
    pub(crate) data_dir: PathBuf,
    pub(crate) medium: Medium,
    pub(crate) listen_client: Vec<MemberUrl>,
    /// Where plain HTTP has listeners of its own; then the others speak gRPC only.
    pub(crate) listen_http: Vec<MemberUrl>,
    pub(crate) listen_peer: Vec<MemberUrl>,
    pub(crate) listen_metrics: Vec<MemberUrl>,
    /// Whether other processes may listen on the same ports.
    pub(crate) is_port_shared: bool,
    pub(crate) advertise_client: Vec<MemberUrl>,
    pub(crate) cluster: Vec<InitialMember>,
    pub(crate) cluster_state: ClusterState,
    /// Whether this member goes on alone, because the quorum is lost for good.
    pub(crate) is_forced: bool,
    pub(crate) token: String,
    pub(crate) timing: Timing,
    pub(crate) lease_checkpoints: Option<Duration>,
    pub(crate) settings: Settings,
    pub(crate) tokens: TokenFlags,
    /// Who is told what calls took, if anybody is.
    pub(crate) collector: Option<Collector>,
    /// Bytes that the store may keep in memory.
    pub(crate) memory: u64,
    pub(crate) tls: Tls,
    pub(crate) compaction: Option<AutoCompaction>,
    pub(crate) history: HistoryOptions,
    pub(crate) logs: Logs,
    pub(crate) notes: Vec<String>,
    /// The API server in the same process, if one is asked for.
    pub(crate) api: Option<ApiConfig>,
    /// The agents that run here, too.
    pub(crate) agents: Option<Agents>,
    /// The node, if this is `kstore up`.
    pub(crate) up: Option<UpNode>,
}

impl Config {
    /// Checks what was given.
    pub(crate) fn of(given: &Given) -> Result<Asked, String> {
        if given.help {
            return Ok(Asked::Print(help::SERVER.to_owned()));
        }
        if given.version {
            return Ok(Asked::Print(version::as_etcd()));
        }
        let name = given.value("name").unwrap_or("default").to_owned();
        let listen_client = urls_of(given, "listen-client-urls", "http://localhost:2379")?;
        let listen_peer = urls_of(given, "listen-peer-urls", "http://localhost:2380")?;
        let more_urls =
            |flag: &str| given.value(flag).map_or(Ok(Vec::new()), |text| urls::parse(flag, text));
        let listen_http = more_urls("listen-client-http-urls")?;
        let listen_metrics = more_urls("listen-metrics-urls")?;
        let advertise_client = match given.value("advertise-client-urls") {
            Some(text) => urls::parse("advertise-client-urls", text)?,
            None => listen_client.clone(),
        };
        let timing = timing(given)?;
        let data_dir = data_dir(given);
        let tls = Tls::of(given, &data_dir)?;
        let notes = given.notes.iter().chain(&tls.notes).cloned().collect();
        let mut config = Self {
            data_dir: data_dir.clone(),
            medium: Medium::Disk,
            cluster: cluster(given, &name)?,
            cluster_state: cluster_state(given)?,
            is_forced: given.switch("force-new-cluster")?,
            token: given.value("initial-cluster-token").unwrap_or("etcd-cluster").to_owned(),
            lease_checkpoints: lease_checkpoints(given)?,
            settings: settings(given, timing)?,
            tokens: TokenFlags::of(given)?,
            collector: collector(given)?,
            memory: memory(given)?,
            compaction: compaction(given)?,
            history: history(given)?,
            api: api_of(given, &data_dir)?,
            agents: None,
            up: None,
            logs: logs_of(given)?,
            notes,
            name,
            listen_client,
            listen_http,
            is_port_shared: given.switch("socket-reuse-port")?,
            listen_peer,
            listen_metrics,
            advertise_client,
            timing,
            tls,
        };
        if given.switch("in-memory")? {
            in_memory::configure(&mut config)?;
        }
        config.check()?;
        Ok(Asked::Serve(Box::new(config)))
    }

    /// Everything on one machine: the API server too, and no door for other members. Whoever can
    /// talk to the etcd port reads all Secrets, so it opens only for who asks for it.
    pub(crate) fn of_up(given: &Given, node: crate::node::Flags) -> Result<Asked, String> {
        if given.help {
            return Ok(Asked::Print(help::UP.to_owned()));
        }
        if given.version {
            return Ok(Asked::Print(version::all()));
        }
        let mut given = given.clone();
        given.set_default("data-dir", "kstore.data");
        given.set_default("secure-port", "6443");
        given.set_default("memory", "64MiB");
        given.set_default("log-level", "warn");
        let is_open = given.value("listen-client-urls").is_some();
        let asked = Self::of(&given)?;
        Ok(match asked {
            Asked::Serve(mut config) => {
                config.listen_peer.clear();
                if !is_open {
                    config.listen_client.clear();
                    config.listen_http.clear();
                    config.advertise_client.clear();
                }
                let node = UpNode::choose(&given, node)?;
                if let Some(api) = &mut config.api {
                    node.open(api, &given)?;
                    config.agents = Some(node.agents(api)?);
                }
                config.up = Some(node);
                Asked::Serve(config)
            }
            printed @ Asked::Print(_) => printed,
        })
    }

    fn check(&self) -> Result<(), String> {
        self.timing.check()?;
        let wants_tls = |urls: &[MemberUrl]| urls.iter().any(|url| url.tls);
        let of_clients = [
            ("listen-client-urls", &self.listen_client),
            ("listen-client-http-urls", &self.listen_http),
            ("listen-metrics-urls", &self.listen_metrics),
        ];
        for (flag, _) in of_clients.iter().filter(|(_, urls)| wants_tls(urls)) {
            if self.tls.client.is_none() {
                return Err(format!(
                    "--{flag} has https URLs: give --cert-file and --key-file, or --auto-tls"
                ));
            }
        }
        if wants_tls(&self.listen_peer) && self.tls.peer.is_none() {
            let why = "--listen-peer-urls has https URLs: give --peer-cert-file and --peer-key-file, \
                 or --peer-auto-tls";
            return Err(why.into());
        }
        if !self.cluster.iter().any(|member| member.name == self.name) {
            return Err(format!(
                "couldn't find local name \"{}\" in the initial cluster configuration",
                self.name
            ));
        }
        Ok(())
    }
}

/// Where a member keeps everything.
pub(crate) fn data_dir(given: &Given) -> PathBuf {
    let name = given.value("name").unwrap_or("default");
    given.value("data-dir").map_or_else(|| PathBuf::from(format!("{name}.etcd")), PathBuf::from)
}

/// The API server, if a port is given for it.
fn api_of(given: &Given, data_dir: &Path) -> Result<Option<ApiConfig>, String> {
    let Some(port) = given.value("secure-port") else { return Ok(None) };
    let wrong = |flag: &str, value: &str| format!("invalid value \"{value}\" for --{flag}");
    let number: u16 = port.parse().map_err(|_| wrong("secure-port", port))?;
    let address = given.value("bind-address").unwrap_or("127.0.0.1");
    let address: IpAddr = address.parse().map_err(|_| wrong("bind-address", address))?;
    let kubeconfig = given.value("kubeconfig").map(PathBuf::from);
    let names = given.value("apiserver-names").unwrap_or_default();
    Ok(Some(ApiConfig {
        listen: SocketAddr::new(address, number),
        advertise: None,
        dir: data_dir.join("pki"),
        kubeconfig: Some(kubeconfig.unwrap_or_else(|| data_dir.join("admin.kubeconfig"))),
        own: OwnKeys::default(),
        anonymous: Anonymous::Allowed,
        rules: Rules::default(),
        services: given.value("service-cluster-ip-range").unwrap_or("10.96.0.0/12").to_owned(),
        names: names.split(',').filter(|name| !name.is_empty()).map(str::to_owned).collect(),
    }))
}

fn urls_of(given: &Given, flag: &str, default: &str) -> Result<Vec<MemberUrl>, String> {
    urls::parse(flag, given.value(flag).unwrap_or(default))
}

fn cluster_state(given: &Given) -> Result<ClusterState, String> {
    match given.value("initial-cluster-state").unwrap_or("new") {
        "new" => Ok(ClusterState::New),
        "existing" => Ok(ClusterState::Existing),
        other => Err(format!("invalid value \"{other}\" for --initial-cluster-state")),
    }
}

fn cluster(given: &Given, name: &str) -> Result<Vec<InitialMember>, String> {
    let listen = given.value("listen-peer-urls").unwrap_or("http://localhost:2380");
    let advertised = given.value("initial-advertise-peer-urls").unwrap_or(listen);
    let advertised = urls::parse("initial-advertise-peer-urls", advertised)?;
    let Some(text) = given.value("initial-cluster") else {
        let peer_urls = advertised.iter().map(ToString::to_string).collect();
        return Ok(vec![InitialMember { name: name.to_owned(), peer_urls }]);
    };
    let mut members: Vec<InitialMember> = Vec::new();
    for pair in text.split(',') {
        let (name, url) = pair.split_once('=').ok_or_else(|| {
            format!("invalid value for --initial-cluster: \"{pair}\" is not NAME=URL")
        })?;
        let urls = urls::parse("initial-cluster", url)?;
        let urls = urls.iter().map(ToString::to_string);
        match members.iter_mut().find(|member| member.name == name.trim()) {
            Some(member) => member.peer_urls.extend(urls),
            None => members
                .push(InitialMember { name: name.trim().to_owned(), peer_urls: urls.collect() }),
        }
    }
    check_advertised(given, name, &members, &advertised)?;
    Ok(members)
}

/// The two flags that say where this member is reached must say the same.
fn check_advertised(
    given: &Given,
    name: &str,
    members: &[InitialMember],
    advertised: &[MemberUrl],
) -> Result<(), String> {
    let own = members.iter().find(|member| member.name == name);
    let (Some(own), true) = (own, given.value("initial-advertise-peer-urls").is_some()) else {
        return Ok(());
    };
    let mut expected: Vec<&str> = own.peer_urls.iter().map(String::as_str).collect();
    let mut advertised: Vec<String> = advertised.iter().map(ToString::to_string).collect();
    expected.sort_unstable();
    advertised.sort_unstable();
    if expected != advertised {
        return Err(format!(
            "--initial-cluster has {name}={} but --initial-advertise-peer-urls is {}",
            expected.join(","),
            advertised.join(",")
        ));
    }
    Ok(())
}

fn timing(given: &Given) -> Result<Timing, String> {
    let milliseconds = |flag: &str, default: u64| {
        let number = given.number(flag)?.map(u64::try_from).transpose();
        let number = number.map_err(|_| format!("--{flag} must be above 0"))?;
        Ok::<_, String>(Duration::from_millis(number.unwrap_or(default)))
    };
    Ok(Timing {
        heartbeat: milliseconds("heartbeat-interval", 100)?,
        election: milliseconds("election-timeout", 1000)?,
    })
}

/// How long a lease lives before the store has to know what it has left, if `--feature-gates` asks for that. The
/// other gates of etcd are of no consequence here.
fn lease_checkpoints(given: &Given) -> Result<Option<Duration>, String> {
    let gates = given.value("feature-gates").unwrap_or_default();
    let mut is_on = false;
    for gate in gates.split(',').filter(|gate| !gate.is_empty()) {
        let Some((name, value)) = gate.split_once('=') else {
            return Err(format!("--feature-gates: {gate} needs =true or =false"));
        };
        if name.trim() == "LeaseCheckpoint" {
            is_on = value.trim().eq_ignore_ascii_case("true");
        }
    }
    Ok(is_on.then_some(LEASE_CHECKPOINTS))
}

fn member_changes(given: &Given) -> Result<ChangeRules, String> {
    let strict = "strict-reconfig-check";
    let learners_max = given.number("max-learners")?.map_or(Ok(1), u32::try_from);
    Ok(ChangeRules {
        is_strict: given.value(strict).is_none() || given.switch(strict)?,
        learners_max: learners_max.map_err(|_| "--max-learners must not be negative")?,
    })
}

fn settings(given: &Given, timing: Timing) -> Result<Settings, String> {
    let defaults = Settings::default();
    let size = |flag: &str, default: usize| {
        let number = given.number(flag)?.map(usize::try_from).transpose();
        let number = number.map_err(|_| format!("--{flag} must not be negative"))?;
        Ok::<_, String>(number.unwrap_or(default))
    };
    let time = |flag: &str| given.value(flag).map(|text| duration(flag, text)).transpose();
    let progress_interval = time("watch-progress-notify-interval")?;
    let progress_interval = progress_interval.unwrap_or(defaults.progress_interval);
    if progress_interval < Duration::from_millis(100) {
        return Err("--watch-progress-notify-interval must be at least 100ms".to_owned());
    }
    Ok(Settings {
        max_request_bytes: size("max-request-bytes", defaults.max_request_bytes)?,
        max_txn_ops: size("max-txn-ops", defaults.max_txn_ops)?,
        quota_bytes: quota(given)?,
        progress_interval,
        member_changes: member_changes(given)?,
        heartbeat: timing.heartbeat,
        election_timeout: timing.election,
        web: web(given)?,
        bcrypt_cost: bcrypt_cost(given)?,
        slow_request: time("warning-unary-request-duration")?.filter(|limit| !limit.is_zero()),
        connections: connections(given)?,
        ..defaults
    })
}

fn collector(given: &Given) -> Result<Option<Collector>, String> {
    if !given.switch("enable-distributed-tracing")? {
        return Ok(None);
    }
    let value = |flag: &str| given.value(&format!("distributed-tracing-{flag}"));
    let share = given.number("distributed-tracing-sampling-rate")?.unwrap_or(0);
    let share = u32::try_from(share).ok().filter(|share| *share <= 1_000_000);
    Ok(Some(Collector {
        address: value("address").unwrap_or("localhost:4317").to_owned(),
        service: value("service-name").unwrap_or("etcd").to_owned(),
        instance: value("instance-id").map(str::to_owned),
        per_million: share
            .ok_or("--distributed-tracing-sampling-rate must be from 0 to 1000000")?,
    }))
}

fn connections(given: &Given) -> Result<Connections, String> {
    let defaults = Connections::default();
    let streams = given.number("max-concurrent-streams")?.map(u32::try_from).transpose();
    let streams = streams.map_err(|_| "--max-concurrent-streams must be from 0 to 4294967295")?;
    // Nought means never.
    let time = |flag: &str, default| match given.value(flag) {
        None => Ok(default),
        Some(text) => duration(flag, text).map(|time| Some(time).filter(|time| !time.is_zero())),
    };
    Ok(Connections {
        streams_max: streams.unwrap_or(defaults.streams_max),
        ask_after: time("grpc-keepalive-interval", defaults.ask_after)?,
        answer_within: time("grpc-keepalive-timeout", defaults.answer_within)?,
    })
}

fn web(given: &Given) -> Result<Web, String> {
    let names = |flag: &str| {
        let text = given.value(flag).filter(|text| !text.is_empty()).unwrap_or("*");
        text.split(',').map(|name| name.trim().to_owned()).collect()
    };
    let flag = "enable-grpc-gateway";
    let has_gateway = given.value(flag).is_none() || given.switch(flag)?;
    Ok(Web { has_gateway, origins: names("cors"), hosts: names("host-whitelist") })
}

fn bcrypt_cost(given: &Given) -> Result<u32, String> {
    let cost = given.number("bcrypt-cost")?.unwrap_or(10);
    let cost = u32::try_from(cost).ok().filter(|cost| (4..=31).contains(cost));
    cost.ok_or_else(|| "--bcrypt-cost must be from 4 to 31".to_owned())
}

/// What the store may keep in memory.
fn memory(given: &Given) -> Result<u64, String> {
    let bytes = size::parse("memory", given.value("memory").unwrap_or("512MiB"))?;
    if bytes < MEMORY_MIN {
        return Err(format!("--memory must be at least {}MiB", MEMORY_MIN >> 20));
    }
    Ok(bytes)
}

fn quota(given: &Given) -> Result<Option<u64>, String> {
    Ok(match given.number("quota-backend-bytes")? {
        None | Some(0) => Settings::default().quota_bytes,
        // Below 0 there is no quota.
        Some(number) => u64::try_from(number).ok(),
    })
}

fn compaction(given: &Given) -> Result<Option<AutoCompaction>, String> {
    let retention = given.value("auto-compaction-retention").unwrap_or("0");
    let mode = match given.value("auto-compaction-mode").unwrap_or("periodic") {
        "periodic" => {
            // A bare number counts hours.
            let keep = match retention.parse::<u32>() {
                Ok(hours) => Duration::from_secs(3600) * hours,
                Err(_) => duration("auto-compaction-retention", retention)?,
            };
            Mode::Periodic(keep)
        }
        "revision" => Mode::Revision(retention.parse().map_err(|_| {
            format!("invalid value \"{retention}\" for --auto-compaction-retention")
        })?),
        other => return Err(format!("invalid value \"{other}\" for --auto-compaction-mode")),
    };
    let off = mode == Mode::Periodic(Duration::ZERO) || mode == Mode::Revision(0);
    Ok((!off).then_some(AutoCompaction { mode }))
}

/// Where the API server keeps Secrets, and for how long at most it is known what they were.
const SECRETS: [Bytes; 2] =
    [Bytes::from_static(b"/registry/secrets/"), Bytes::from_static(b"/registry/secrets0")];
const SECRETS_AGE: Duration = Duration::from_secs(60 * 60);

fn history(given: &Given) -> Result<HistoryOptions, String> {
    let age = match given.value("history-retention") {
        None => HistoryOptions::default().age,
        Some("0") => Duration::ZERO,
        Some(text) => duration("history-retention", text)?,
    };
    let [start, end] = SECRETS;
    let keys = KeyRange { start, end: RangeEnd::Before(end) };
    let quota_bytes = quota(given)?;
    Ok(HistoryOptions {
        age,
        quota_bytes,
        shorter: vec![ShorterHistory { keys, age: SECRETS_AGE }],
    })
}

fn logs_of(given: &Given) -> Result<Logs, String> {
    let level = given.value("log-level").map_or(Ok(LevelFilter::INFO), logs::level)?;
    let json = match given.value("log-format") {
        None => None,
        Some("json") => Some(true),
        Some("console") => Some(false),
        Some(other) => return Err(format!("unknown log format \"{other}\"")),
    };
    Ok(Logs { level, json, outputs: logs::outputs(given.value("log-outputs").unwrap_or_default()) })
}

/// A duration in Go's form, such as `10m`, `1h30m` or `100ms`.
pub(super) fn duration(flag: &str, text: &str) -> Result<Duration, String> {
    let wrong = || format!("invalid duration \"{text}\" for --{flag}");
    let mut rest = text;
    let mut total = Duration::ZERO;
    while !rest.is_empty() {
        let digits = rest.find(|c: char| !c.is_ascii_digit() && c != '.').ok_or_else(wrong)?;
        let number: f64 = rest[..digits].parse().map_err(|_| wrong())?;
        rest = &rest[digits..];
        let unit_end = rest.find(|c: char| c.is_ascii_digit()).unwrap_or(rest.len());
        let seconds = match &rest[..unit_end] {
            "h" => 3600.0,
            "m" => 60.0,
            "s" => 1.0,
            "ms" => 1e-3,
            "us" | "µs" => 1e-6,
            "ns" => 1e-9,
            _ => return Err(wrong()),
        };
        rest = &rest[unit_end..];
        total += Duration::try_from_secs_f64(number * seconds).map_err(|_| wrong())?;
    }
    Ok(total)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ffi::OsString;

    fn config(words: &[&str]) -> Result<Box<Config>, String> {
        let words: Vec<OsString> = words.iter().map(OsString::from).collect();
        let given = Given::read(&words, std::iter::empty())?;
        match Config::of(&given)? {
            Asked::Serve(config) => Ok(config),
            Asked::Print(text) => Err(text),
        }
    }

    #[test]
    fn without_flags_a_member_is_alone_on_etcds_ports() {
        let config = config(&[]).unwrap();
        assert_eq!(config.data_dir, PathBuf::from("default.etcd"));
        assert_eq!(config.cluster.len(), 1);
        assert_eq!(config.cluster[0].peer_urls, ["http://localhost:2380"]);
        assert_eq!(config.listen_client[0].address, "localhost:2379");
        assert_eq!(config.settings.quota_bytes, Some(2 << 30));
    }

    #[test]
    fn a_cluster_is_read_with_several_urls_of_one_member() {
        let flags = ["--name=b", "--initial-cluster", "a=http://h:1,b=http://h:2,b=http://h:3"];
        let config = config(&flags).unwrap();
        assert_eq!(config.cluster.len(), 2);
        assert_eq!(config.cluster[1].peer_urls, ["http://h:2", "http://h:3"]);
    }

    #[test]
    fn flags_that_do_not_fit_together_are_one_line() {
        let wrong: &[&[&str]] = &[
            &["--heartbeat-interval=500", "--election-timeout=1000"],
            &["--name=c", "--initial-cluster=a=http://h:1"],
            &["--listen-client-urls=https://h:1"],
            &["--in-memory", "--name=a", "--initial-cluster=a=http://h:1,b=http://h:2"],
            &["--in-memory", "--initial-cluster-state=existing"],
            &["--cert-file=c"],
            &["--client-cert-auth"],
            &["--initial-cluster-state=maybe"],
            &["--watch-progress-notify-interval=1ms"],
            &["--log-level=loud"],
            &["--max-txn-ops=-1"],
            &[
                "--name=a",
                "--initial-cluster=a=http://h:1",
                "--initial-advertise-peer-urls=http://h:2",
            ],
        ];
        for flags in wrong {
            let why = config(flags).unwrap_err();
            assert!(!why.contains('\n') && !why.is_empty(), "{flags:?}: {why}");
        }
    }

    #[test]
    fn durations_are_gos() {
        assert_eq!(duration("x", "1h30m"), Ok(Duration::from_secs(5400)));
        assert_eq!(duration("x", "100ms"), Ok(Duration::from_millis(100)));
        assert_eq!(duration("x", "1.5s"), Ok(Duration::from_millis(1500)));
        for wrong in ["10", "m", "1x", "1e400h"] {
            assert!(duration("x", wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn history_is_kept_for_a_day_unless_told_otherwise() {
        let age = |flags: &[&str]| config(flags).map(|config| config.history.age.as_secs());
        assert_eq!(age(&[]), Ok(24 * 60 * 60));
        assert_eq!(age(&["--history-retention=0"]), Ok(0));
        assert_eq!(age(&["--history-retention=90m"]), Ok(5400));
        assert!(age(&["--history-retention=long"]).is_err());
        let quota = config(&["--quota-backend-bytes=1000"]).unwrap().history.quota_bytes;
        assert_eq!(quota, Some(1000));
    }

    #[test]
    fn compaction_counts_hours_durations_or_revisions() {
        let mode = |flags: &[&str]| config(flags).unwrap().compaction.map(|c| c.mode);
        assert_eq!(mode(&["--auto-compaction-retention=0"]), None);
        let hour = Some(Mode::Periodic(Duration::from_secs(3600)));
        assert_eq!(mode(&["--auto-compaction-retention=1"]), hour);
        assert_eq!(mode(&["--auto-compaction-retention=60m"]), hour);
        let revision = ["--auto-compaction-mode=revision", "--auto-compaction-retention=1000"];
        assert_eq!(mode(&revision), Some(Mode::Revision(1000)));
    }
}
