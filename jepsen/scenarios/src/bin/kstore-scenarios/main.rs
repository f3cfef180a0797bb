//! Plays scenarios on the cluster of a kubeconfig. `run.sh` starts such clusters.
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a program for a terminal")]

mod agents;
mod roles;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use futures_util::{StreamExt as _, stream};
use kstore_cluster_agents::Surroundings;
use kstore_host::os::open_log;
use kstore_kubernetes_client::{Client, Config};
use kstore_objects::schema::yaml;
use kstore_scenarios::{
    Cluster, Isolation, Mode, Nemesis, Outcome, Pace, Result, Rules, Scenario, Suite,
};
use tokio::time::Instant;
use tracing_subscriber::filter::LevelFilter;

use agents::Processes;

/// Plays scenarios and compares their outcome with the recordings. The cluster must be a
/// disposable one without nodes. By default kstore's agents run inside this process.
#[derive(Debug, Parser)]
struct Arguments {
    /// FILE, FILE/BEGINNING-OF-NAME or NAME; all scenarios if there is none.
    filters: Vec<String>,
    /// The administrator's kubeconfig.
    #[arg(long, env = "KUBECONFIG")]
    kubeconfig: PathBuf,
    /// The directory with `cases` and `recorded`.
    #[arg(long, default_value_os_t = Suite::default().0)]
    suite: PathBuf,
    /// Starts no agents: the cluster has its own.
    #[arg(long, conflicts_with = "kstore")]
    no_agents: bool,
    /// Writes the recordings.
    #[arg(long, requires = "no_agents")]
    record: bool,
    /// Plays only scenarios that have no recording yet.
    #[arg(long, requires = "record")]
    new: bool,
    /// Runs the agents as processes of this binary.
    #[arg(long)]
    kstore: Option<PathBuf>,
    /// Kills each of those processes twice in every scenario, and compares no events.
    #[arg(long, requires = "kstore")]
    kill: bool,
    /// How many scenarios run at a time.
    #[arg(long, default_value_t = 16)]
    jobs: usize,
    /// Seconds that a scenario waits for a state.
    #[arg(long, default_value_t = 60)]
    timeout: u64,
    /// Which share of the scenarios to play, from 0.
    #[arg(long, default_value_t = 0)]
    shard: usize,
    /// How many shares there are.
    #[arg(long, default_value_t = 1)]
    shards: usize,
    /// Where kstore's agents log.
    #[arg(long, default_value = "/dev/stderr")]
    log: PathBuf,
    /// How much they log.
    #[arg(long, default_value = "warn")]
    log_level: LevelFilter,
    /// More flags for kstore's controllers, each as --NAME=VALUE.
    #[arg(last = true)]
    controller_flags: Vec<String>,
}

impl Arguments {
    fn selects(&self, scenario: &Scenario) -> bool {
        let matches = |filter: &String| match filter.split_once('/') {
            Some((file, name)) => scenario.file == file && scenario.name.starts_with(name),
            None => scenario.file == *filter || scenario.name == *filter,
        };
        (self.filters.is_empty() || self.filters.iter().any(matches))
            && !(self.new && scenario.recording.is_some())
    }

    fn rules<'a>(&self, processes: Option<&'a Processes>) -> Rules<'a> {
        let mode = match self {
            Self { record: true, .. } => Mode::Record,
            Self { kill: true, .. } => Mode::CompareObjects,
            _ => Mode::Compare,
        };
        let pace = if self.no_agents { Pace::PATIENT } else { Pace::BRISK };
        let nemesis = processes.filter(|_| self.kill).map(|processes| processes as &dyn Nemesis);
        Rules { mode, pace: Pace { timeout: Duration::from_secs(self.timeout), ..pace }, nemesis }
    }

    fn open_log(&self) -> Result<fs::File> {
        open_log(&self.log).map_err(|why| format!("{}: {why}", self.log.display()))
    }
}

#[tokio::main(worker_threads = 2)]
async fn main() -> ExitCode {
    match run(&Arguments::parse()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("scenarios: {why}");
            ExitCode::FAILURE
        }
    }
}

async fn run(arguments: &Arguments) -> Result<()> {
    let log = tracing_subscriber::fmt().with_max_level(arguments.log_level).with_ansi(false);
    log.with_writer(arguments.open_log()?).init();
    let mut scenarios = Suite(arguments.suite.clone()).scenarios()?;
    scenarios.retain(|scenario| arguments.selects(scenario));
    if scenarios.is_empty() {
        return Err("no scenario matches".to_owned());
    }
    scenarios.sort_by_key(|scenario| scenario.isolation);
    let share = scenarios.iter().skip(arguments.shard).step_by(arguments.shards.max(1));

    let surroundings = Surroundings::of(client(&arguments.kubeconfig)?);
    let processes = arguments.kstore.as_ref().map(|kstore| Processes::start(kstore, arguments));
    let processes = processes.transpose()?;
    if processes.is_none() && !arguments.no_agents {
        agents::spawn_linked(surroundings.clone(), &arguments.controller_flags)?;
    }
    let cluster = Cluster::connect(surroundings).await?;
    if share.clone().any(|scenario| scenario.needs_metrics) {
        cluster.serve_metrics().await?;
    }
    play_all(&cluster, share.collect(), &arguments.rules(processes.as_ref()), arguments).await
}

async fn play_all(
    cluster: &Cluster,
    scenarios: Vec<&Scenario>,
    rules: &Rules<'_>,
    arguments: &Arguments,
) -> Result<()> {
    let (begun, mut passed, mut failed) = (Instant::now(), 0, Vec::new());
    for group in scenarios.chunk_by(|a, b| a.isolation == b.isolation) {
        let jobs = if group[0].isolation == Isolation::Parallel { arguments.jobs } else { 1 };
        let plays = stream::iter(group)
            .map(|it| async move { (it, Instant::now(), cluster.play(it, rules).await) });
        let mut plays = plays.buffer_unordered(jobs.max(1));
        while let Some((scenario, begun, outcome)) = plays.next().await {
            let title = scenario.title();
            match outcome {
                Outcome::Skipped => println!("skip {title}"),
                Outcome::Passed(recording) => {
                    if arguments.record {
                        Suite(arguments.suite.clone()).save(scenario, &recording)?;
                    }
                    println!("ok   {title} ({:.0?})", begun.elapsed());
                    passed += 1;
                }
                Outcome::Failed(why) => {
                    println!("FAIL {title}\n    {}", why.replace('\n', "\n    "));
                    failed.push(title);
                }
            }
        }
    }
    println!("{passed} passed, {} failed in {:.0?}", failed.len(), begun.elapsed());
    if failed.is_empty() { Ok(()) } else { Err(format!("failed: {}", failed.join(" "))) }
}

fn read(path: &Path) -> Result<String> {
    fs::read_to_string(path).map_err(|why| format!("{}: {why}", path.display()))
}

fn client(kubeconfig: &Path) -> Result<Client> {
    let (file, _) = yaml::parse(read(kubeconfig)?.as_bytes())?;
    Client::new(&Config::of_kubeconfig(&file, kubeconfig.parent().unwrap_or(Path::new("")))?)
}
