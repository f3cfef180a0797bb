//! A recorded scenario on a fresh simulated cluster: it must end as it did with upstream's agents.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use kstore_cluster_agents::controllers::FLAGS;
use kstore_cluster_agents::{Agents, ControllerOptions, SchedulerOptions};
use kstore_host::Clock as _;
use kstore_pki::{Authority, Pair};
use kstore_scenarios::{Mode, Nemesis, Outcome, Pace, Rules, Scenario};
use kstore_testkit::mix_bytes;
use tokio::time::sleep;

use crate::cluster::Cluster;
use crate::faults::Fault;
use crate::process::{Process, Role};
use crate::programs;
use crate::simulation::{Report, Simulation, Trace};

/// How long an agent has for the write that it is to be killed after.
const REACTION: Duration = Duration::from_millis(500);

/// How long an agent takes from its death until it has listed everything again.
const RESTART: Duration = Duration::from_millis(200);

/// How often the scheduler and the controller manager are killed in a scenario.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kills {
    /// Never. Objects and events are compared.
    Never,
    /// Twice each. Only objects are compared: an agent's events die with it.
    Twice,
}

/// Plays a scenario. The seed decides names, latencies and the moments of kills.
#[must_use]
pub fn run_scenario(scenario: &Scenario, kills: Kills, seed: u64, trace: Trace) -> Report {
    Simulation::run(mix_bytes(seed, scenario.title().as_bytes()), trace, async |simulation| {
        let cluster = Cluster::new(simulation, 1, Vec::new()).await;
        match play(&cluster, scenario, kills).await {
            Ok(Outcome::Passed(_)) => {}
            Ok(Outcome::Skipped) => cluster.simulation.report().is_skipped = true,
            Ok(Outcome::Failed(why)) | Err(why) => cluster.simulation.violated(why),
        }
    })
}

async fn play(
    cluster: &Arc<Cluster>,
    scenario: &Scenario,
    kills: Kills,
) -> Result<Outcome, String> {
    let surroundings = programs::surroundings(cluster, cluster.user_client());
    let scheduler = Agents { scheduler: Some(SchedulerOptions::default()), ..Agents::default() };
    let controllers =
        Agents { controllers: Some(controller_options(cluster)?), ..Agents::default() };
    for (role, agents) in [(Role::Scheduler, scheduler), (Role::Controllers, controllers)] {
        cluster.start(role, move |cluster, process| {
            programs::agents(cluster, process, agents.clone())
        });
    }
    let killer = Killer(Arc::clone(cluster));
    let rules = match kills {
        Kills::Never => Rules { mode: Mode::Compare, pace: Pace::PATIENT, nemesis: None },
        Kills::Twice => {
            Rules { mode: Mode::CompareObjects, pace: Pace::PATIENT, nemesis: Some(&killer) }
        }
    };
    Ok(kstore_scenarios::Cluster::connect(surroundings).await?.play(scenario, &rules).await)
}

/// Kills both agents while they react to a step: after one of their next writes, or else a moment later.
struct Killer(Arc<Cluster>);

impl std::fmt::Debug for Killer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Killer")
    }
}

impl Nemesis for Killer {
    fn moments(&self, writes: usize) -> Vec<usize> {
        (0..2).filter_map(|_| self.0.simulation.pick(0..writes)).collect()
    }

    fn strike(&self) -> BoxFuture<'_, Result<(), String>> {
        let agents = [Role::Scheduler, Role::Controllers].map(|role| self.0.living(role)).concat();
        Box::pin(async move {
            join_all(agents.into_iter().map(kill_at_work)).await;
            sleep(RESTART).await;
            Ok(())
        })
    }
}

async fn kill_at_work(agent: Arc<Process>) {
    let chance = &agent.simulation;
    agent.kill_after(chance.between(1, chance.one_of([1, 3, 12])));
    if agent.execute(sleep(REACTION)).await.is_ok() {
        chance.count_hit(Fault::Kill);
        agent.kill(Duration::ZERO);
    }
}

/// The options that scenarios were recorded with. The keys are not drawn from the seed: they change the digest of a
/// run, but not its course.
fn controller_options(cluster: &Cluster) -> Result<ControllerOptions, String> {
    let now = cluster.simulation.wall().as_secs().cast_signed();
    let authority = Authority::create(now).map_err(|why| why.to_string())?;
    let Pair { certificate, key } = authority.pair();
    let mut flags: Vec<(&str, &str)> = kstore_scenarios::controller_flags().collect();
    flags.extend([
        ("root-ca-file", certificate.as_str()),
        ("cluster-signing-cert-file", certificate),
        ("cluster-signing-key-file", key),
        ("service-account-private-key-file", key),
    ]);
    let mut options = ControllerOptions::default();
    for (name, value) in flags {
        let flag =
            FLAGS.iter().find(|flag| flag.name == name).ok_or(format!("no flag --{name}"))?;
        (flag.set)(&mut options, value)?;
    }
    Ok(options)
}
