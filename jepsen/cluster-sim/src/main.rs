//! The command line of the cluster simulator.
#![expect(clippy::print_stdout, reason = "it reports to whoever started it")]

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::process::ExitCode;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use clap::{Parser, Subcommand};
use kstore_cluster_sim::{Kills, Report, Trace, run_scenario, run_seed};
use kstore_planted::{Bug, plant};
use kstore_scenarios::Suite;
use kstore_testkit::mix;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The API server's futures need a large stack when they are not optimised.
const STACK: usize = 32 << 20;

/// Runs a Kubernetes cluster in virtual time under faults, and checks it.
#[derive(Parser)]
struct Arguments {
    /// How many seeds to run [default: 20; 1 for each scenario]
    #[arg(long, global = true)]
    seeds: Option<usize>,
    /// The first of them
    #[arg(long, global = true, default_value_t = 1)]
    first: u64,
    /// Runs this seed alone, and prints its trace
    #[arg(long, global = true, conflicts_with_all = ["seeds", "first"])]
    seed: Option<u64>,
    /// Plants a bug, or "all" in turn, and looks for the first seed that finds it
    #[arg(long)]
    plant: Option<String>,
    /// How many runs go on at once [default: one for each core]
    #[arg(long, global = true)]
    threads: Option<NonZeroUsize>,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Subcommand)]
enum Command {
    /// Plays the recorded scenarios, plainly and with each agent killed twice
    Scenarios {
        /// Only those whose FILE/NAME begins with one of these
        prefixes: Vec<String>,
    },
}

fn main() -> Result<ExitCode, String> {
    let arguments = Arguments::parse();
    let failures = match (&arguments.command, arguments.plant.as_deref()) {
        (Some(Command::Scenarios { prefixes }), _) => arguments.play_scenarios(prefixes)?,
        (None, Some("all")) => arguments.find_planted(Bug::OF_CLUSTER)?,
        (None, Some(name)) => arguments.find_planted(&[name.parse()?])?,
        (None, None) => arguments.run_seeds(),
    };
    Ok(if failures == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

impl Arguments {
    fn seeds(&self, default: usize) -> Vec<u64> {
        match self.seed {
            Some(seed) => vec![seed],
            None => (self.first..).take(self.seeds.unwrap_or(default)).collect(),
        }
    }

    fn trace(&self) -> Trace {
        if self.seed.is_some() { Trace::On } else { Trace::Off }
    }

    fn threads(&self) -> usize {
        self.threads.or_else(|| std::thread::available_parallelism().ok()).map_or(1, usize::from)
    }

    /// Returns how many failed.
    fn run_seeds(&self) -> usize {
        summarise(&self.in_parallel(&self.seeds(20), |seed| {
            shown(&format!("--seed {seed}"), run_seed(*seed, self.trace()))
        }))
    }

    /// Returns how many runs failed.
    fn play_scenarios(&self, prefixes: &[String]) -> Result<usize, String> {
        let mut scenarios = Suite::default().scenarios()?;
        scenarios.retain(|it| {
            prefixes.is_empty() || prefixes.iter().any(|prefix| it.title().starts_with(prefix))
        });
        if scenarios.is_empty() {
            return Err("no scenario has such a name".to_owned());
        }
        println!("{} scenarios", scenarios.len());
        let mut runs = Vec::new();
        for seed in self.seeds(1) {
            runs.extend(
                scenarios
                    .iter()
                    .flat_map(|it| [(it, Kills::Never, seed), (it, Kills::Twice, seed)]),
            );
        }
        Ok(summarise(&self.in_parallel(&runs, |&(scenario, kills, seed)| {
            let replay =
                format!("scenarios {} --seed {seed} (killed: {kills:?})", scenario.title());
            shown(&replay, run_scenario(scenario, kills, seed, self.trace()))
        })))
    }

    /// Returns how many were missed.
    fn find_planted(&self, bugs: &[Bug]) -> Result<usize, String> {
        println!("{:<22} {:>5}  what was violated", "bug", "seed");
        let mut missed = 0;
        for bug in bugs {
            plant(*bug)?;
            let found = self.seeds(20).chunks(self.threads()).find_map(|seeds| {
                let reports = self.in_parallel(seeds, |seed| run_seed(*seed, self.trace()));
                reports.iter().for_each(print_trace);
                seeds
                    .iter()
                    .zip(reports)
                    .find_map(|(seed, report)| Some((seed.to_string(), report.violation?)))
            });
            missed += usize::from(found.is_none());
            let (seed, what) =
                found.unwrap_or_else(|| ("-".to_owned(), format!("MISSED: {}", bug.what())));
            println!("{:<22} {seed:>5}  {what}", bug.to_string());
        }
        println!("{} planted, {missed} missed", bugs.len());
        Ok(missed)
    }

    /// The reports of all runs, in their order.
    fn in_parallel<T: Sync>(&self, runs: &[T], run: impl Fn(&T) -> Report + Sync) -> Vec<Report> {
        let slots: Vec<_> = runs.iter().map(|input| (input, OnceLock::new())).collect();
        let next = AtomicUsize::new(0);
        let work = || {
            while let Some((input, report)) = slots.get(next.fetch_add(1, Ordering::Relaxed)) {
                report.get_or_init(|| run(input));
            }
        };
        std::thread::scope(|scope| {
            for _ in 0..self.threads() {
                let thread = std::thread::Builder::new().stack_size(STACK);
                thread.spawn_scoped(scope, work).expect("the machine has a thread for each core");
            }
        });
        slots.into_iter().filter_map(|(_, report)| report.into_inner()).collect()
    }
}

fn print_trace(report: &Report) {
    if !report.trace.is_empty() {
        println!("{}", report.trace.join("\n"));
    }
}

/// Prints a run's trace and its failure, with the arguments that replay it.
fn shown(replay: &str, report: Report) -> Report {
    print_trace(&report);
    if let Some(violation) = &report.violation {
        println!("FAILED {replay}: {violation}");
    }
    report
}

/// Prints the totals, and returns how many runs failed.
fn summarise(reports: &[Report]) -> usize {
    for (fault, hits) in totals(reports.iter().map(|report| &report.hits)) {
        println!("{hits:>8} hits of {fault:?}");
    }
    let excused = totals(reports.iter().map(|report| &report.excused));
    for (invariant, checks) in totals(reports.iter().map(|report| &report.checked)) {
        let excused = excused.get(invariant).map(|times| format!(" ({times} excused)"));
        println!("{checks:>8} checks that {invariant}{}", excused.unwrap_or_default());
    }
    let writes: u64 = reports.iter().map(|report| report.writes).sum();
    let seconds: u64 = reports.iter().map(|report| report.duration.as_secs()).sum();
    let digest = reports.iter().map(|report| report.digest).fold(0, mix);
    let skipped = reports.iter().filter(|report| report.is_skipped).count();
    let failed = reports.iter().filter(|report| report.violation.is_some()).count();
    println!("{writes} writes in {seconds} virtual seconds, digest {digest:016x}");
    println!("{} runs, {skipped} skipped, {failed} failed", reports.len());
    failed
}

fn totals<'a, K: Ord + 'a>(
    counts: impl Iterator<Item = &'a BTreeMap<K, u64>>,
) -> BTreeMap<&'a K, u64> {
    let mut totals = BTreeMap::new();
    for (key, count) in counts.flatten() {
        *totals.entry(key).or_default() += count;
    }
    totals
}
