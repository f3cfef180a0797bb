//! The commands `kstore node` and `kstore check node`.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use tracing::level_filters::LevelFilter;

use super::preflight::{self, Need};
use super::{Flags, Settings, flags};
use crate::cluster::connection::Connection;
use crate::kubernetes::{config_of, until_stopped};
use crate::server::logs::{self, Logs};

const CHECK_HELP: &str = "\
usage: kstore check node [flags of kstore node]

Lists what a machine needs to run pods, and what to do about each thing that this one lacks.
";

pub(crate) fn help() -> String {
    format!(
        "\
usage: kstore node --kubeconfig FILE [flags]

A whole node in one process: containerd, kubelet, service proxy, pod network and DNS. kstore up, init
and join run the same, and take the flags from --node-name on. Containers go on when it ends;
kstore reset removes them.

  --kubeconfig FILE                  where the API server is, and the node's credentials (not rotated)
  --data-dir DIR                     images, containers and volumes lie in DIR/node (/var/lib/kstore)
  --cluster-cidr RANGE,...           the addresses of all pods (10.244.0.0/16)
{}  --log-level LEVEL                  debug, info, warn or error (info)

examples:
  kstore check node
  kstore node --kubeconfig kubelet.conf --kubelet-arg max-pods=200
",
        flags::HELP
    )
}

#[derive(Debug, Parser)]
#[command(bin_name = "kstore node", override_help = help())]
struct Alone {
    #[arg(long, env = "KUBECONFIG")]
    kubeconfig: PathBuf,
    #[arg(long, default_value = "/var/lib/kstore")]
    data_dir: PathBuf,
    #[arg(long, default_value = super::POD_RANGE)]
    cluster_cidr: String,
    #[arg(long, default_value = "info", value_parser = logs::level)]
    log_level: LevelFilter,
    #[command(flatten)]
    flags: Flags,
}

#[derive(Debug, Parser)]
#[command(bin_name = "kstore check node", override_help = CHECK_HELP)]
struct Check {
    #[command(flatten)]
    flags: Flags,
}

/// Runs a node until a signal. `words` are the program's name and the flags.
pub(crate) fn run_alone(words: &[OsString]) -> ExitCode {
    match Alone::parse_from(words).run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            crate::complain(&format!("kstore node: {why}"));
            ExitCode::FAILURE
        }
    }
}

impl Alone {
    fn run(self) -> Result<(), String> {
        preflight::require(&self.flags)?;
        logs::start(&Logs { level: self.log_level, json: None, outputs: Vec::new() })?;
        let config = config_of(&self.kubeconfig)?;
        let settings = Settings {
            dir: self.data_dir.join("node"),
            name: self.flags.name(),
            address: self.flags.address()?,
            authority: config
                .authorities
                .clone()
                .ok_or("the kubeconfig has no certificate authority")?,
            pod_ranges: self.cluster_cidr,
            flags: self.flags,
        };
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
        runtime.map_err(|error| format!("start threads: {error}"))?.block_on(async {
            let client = Connection::open(config, Some(&settings.dir))?.into_client();
            until_stopped(super::run(client, settings)).await
        })
    }
}

/// Prints what a node needs, and fails if this machine lacks any of it.
pub(crate) fn check(words: &[OsString]) -> ExitCode {
    let needs = preflight::needs(&Check::parse_from(words).flags);
    let text = lines(&needs, "MISSING") + &lines(&preflight::extras(), "limited");
    let printed = crate::print(&text);
    if needs.iter().all(|need| need.is_met) { printed } else { ExitCode::FAILURE }
}

fn lines(needs: &[Need], if_unmet: &str) -> String {
    let line = |Need { what, is_met, remedy }: &Need| match is_met {
        true => format!("ok       {what}\n"),
        false => format!("{if_unmet:8} {what}: {remedy}\n"),
    };
    needs.iter().map(line).collect()
}
