//! The command line of an agent, and its help, from the tables of flags that the agents' crates have.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use clap::{Arg, ArgMatches, Command};
use kstore_cluster_agents::flags::{BOOL, FILE, Flag, optional, parsed};
use kstore_host::os::OsDisk;
use kstore_objects::schema::yaml;
use tracing::level_filters::LevelFilter;

use crate::cluster::connection::TlsBootstrap;
use crate::kubernetes::files::read_named;
use crate::server::logs;

/// What every agent's command line may say.
#[derive(Debug, Default)]
pub(super) struct Process {
    pub(super) kubeconfig: Option<PathBuf>,
    pub(super) tls_bootstrap: TlsBootstrap,
    pub(super) lease: Option<String>,
    pub(super) leader_elect: Option<bool>,
    pub(super) use_accounts: bool,
    pub(super) metrics_address: Option<SocketAddr>,
    pub(super) log_level: Option<LevelFilter>,
}

pub(super) const PROCESS: &[Flag<Process>] = &[
    Flag {
        name: "kubeconfig",
        value: "PATH",
        help: "where the API server is, and as whom to ask it ($KUBECONFIG)",
        set: |process, text| optional(&mut process.kubeconfig, text),
    },
    Flag {
        name: "leader-elect",
        value: BOOL,
        help: "of several such processes one works at a time; not for nodes (true)",
        set: |process, text| optional(&mut process.leader_elect, text),
    },
    Flag {
        name: "leader-elect-resource-name",
        value: "NAME",
        help: "the lease in kube-system (that of upstream's program)",
        set: |process, text| optional(&mut process.lease, text),
    },
    Flag {
        name: "use-service-account-credentials",
        value: BOOL,
        help: "each controller writes as its own service account (false)",
        set: |process, text| parsed(&mut process.use_accounts, text),
    },
    Flag {
        name: "metrics-address",
        value: "IP:PORT",
        help: "serve /metrics and /healthz there, by plain HTTP to anybody",
        set: |process, text| optional(&mut process.metrics_address, text),
    },
    Flag {
        name: "log-level",
        value: "LEVEL",
        help: "debug, info, warn or error (info)",
        set: |process, text| logs::level(text).map(|level| process.log_level = Some(level)),
    },
];

impl Process {
    /// What the flags say; else a scheduler's configuration file; else the environment.
    pub(super) fn of(given: &ArgMatches) -> Result<Self, String> {
        let mut process = options(PROCESS, given)?;
        process.tls_bootstrap = options(TlsBootstrap::FLAGS, given)?;
        if let Ok(Some(path)) = given.try_get_one::<String>("config") {
            let (file, _) = yaml::parse(read_named(&OsDisk, Path::new(path))?.as_bytes())?;
            let text = |part: &str, field: &str| {
                file[part][field].as_str().filter(|text| !text.is_empty())
            };
            if text("leaderElection", "resourceNamespace").is_some_and(|name| name != "kube-system")
            {
                return Err(format!(
                    "{path}: leaderElection.resourceNamespace must be kube-system"
                ));
            }
            process.leader_elect =
                process.leader_elect.or(file["leaderElection"]["leaderElect"].as_bool());
            process.lease =
                process.lease.or(text("leaderElection", "resourceName").map(Into::into));
            process.kubeconfig =
                process.kubeconfig.or(text("clientConnection", "kubeconfig").map(Into::into));
        }
        process.kubeconfig = process.kubeconfig.or(std::env::var_os("KUBECONFIG").map(Into::into));
        Ok(process)
    }
}

/// Upstream's flags that are accepted and have no meaning here: agents are not throttled.
const IGNORED: [&str; 4] = ["kube-api-burst", "kube-api-qps", "kube-api-content-type", "v"];

/// The name of a flag, what stands for its value, and its help.
pub(super) type Line = [&'static str; 3];

pub(super) fn lines<O>(flags: &[Flag<O>]) -> Vec<Line> {
    flags.iter().map(|flag| [flag.name, flag.value, flag.help]).collect()
}

/// Reads `words`, the program's name and its flags. The error may be the help.
pub(super) fn parse(
    name: &str,
    flags: &[Line],
    help: String,
    words: &[OsString],
) -> Result<ArgMatches, clap::Error> {
    let argument = |&[name, value, _]: &Line| {
        let argument = Arg::new(name).long(name).value_name(value);
        match value {
            BOOL => argument.num_args(0..=1).default_missing_value("true"),
            _ => argument.allow_hyphen_values(true),
        }
    };
    Command::new("kstore")
        .bin_name(format!("kstore {name}"))
        .override_help(help)
        .args_override_self(true)
        .args(flags.iter().map(argument))
        .args(IGNORED.map(|name| Arg::new(name).long(name)))
        .try_get_matches_from(words)
}

/// The options that the given flags of a table describe.
pub(super) fn options<O: Default>(flags: &[Flag<O>], given: &ArgMatches) -> Result<O, String> {
    let mut options = O::default();
    for flag in flags {
        if let Ok(Some(value)) = given.try_get_one::<String>(flag.name) {
            set_flag(flag, &mut options, value)?;
        }
    }
    Ok(options)
}

/// Sets one option, to the text of a file if the flag names one.
pub(crate) fn set_flag<O>(flag: &Flag<O>, options: &mut O, value: &str) -> Result<(), String> {
    let text =
        if flag.value == FILE { read_named(&OsDisk, Path::new(value))? } else { value.to_owned() };
    (flag.set)(options, &text)
        .map_err(|why| format!("invalid value {value:?} for --{}: {why}", flag.name))
}

/// The flags as the help shows them.
pub(super) fn listed(flags: &[Line]) -> String {
    const WIDTH: usize = 26;
    let line = |[name, value, help]: &Line| match format!("  --{name} {value}") {
        short if short.len() < WIDTH => format!("{short:WIDTH$} {help}\n"),
        long => format!("{long}\n{:WIDTH$} {help}\n", ""),
    };
    flags.iter().map(line).collect()
}
