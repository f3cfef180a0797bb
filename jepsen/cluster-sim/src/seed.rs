//! The run of a seed: a random workload under random faults, and then time to settle.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::faults::Fault;
use crate::process::Role;
use crate::simulation::{Report, Simulation, Trace};
use crate::workload::User;
use crate::{judge, nemesis, programs};

/// How many things the users do.
const STEPS: u32 = 36;

/// How long the cluster may take to settle. A budget forgets an eviction that did not happen after two minutes, a job
/// backs off for 150 s in all.
const SETTLING: Duration = Duration::from_secs(280);

/// How long nothing but heartbeats must be written in the end.
const QUIET: Duration = Duration::from_secs(15);

/// Runs a seed. The same seed gives the same report, in any process.
#[must_use]
pub fn run_seed(seed: u64, trace: Trace) -> Report {
    Simulation::run(seed, trace, async |simulation| {
        let cluster = Cluster::new(simulation, 2, judge::all_checks()).await;
        for _ in 0..2 {
            cluster.start(Role::Scheduler, programs::candidate);
            cluster.start(Role::Controllers, programs::candidate);
        }
        for _ in 0..cluster.simulation.between(2, 4) {
            cluster.start(Role::Node, programs::node);
        }
        work_under_faults(&cluster).await;
        settle(&cluster).await;
    })
}

async fn work_under_faults(cluster: &Arc<Cluster>) {
    let simulation = &cluster.simulation;
    // Each seed has only some kinds of faults, so that the excuses for the others cannot hide a bug.
    let rarity = simulation.one_of([2, 4, 6]);
    let faults: Vec<Fault> =
        Fault::ALL.iter().copied().filter(|_| simulation.one_in(rarity)).collect();
    let user = User::new(cluster);
    user.prepare().await;
    let mut tasks = JoinSet::new();
    for _ in 0..STEPS {
        simulation.delay(simulation.one_of([100, 4000, 12_000])).await;
        if simulation.has_failed() {
            return;
        }
        tasks.spawn(user.clone().act());
        if let Some(fault) = simulation.pick(&faults).filter(|_| simulation.one_in(2)) {
            // While the agents react to the user.
            simulation.delay(simulation.one_of([1, 100])).await;
            tasks.spawn(nemesis::inject(Arc::clone(cluster), *fault));
        }
    }
    while tasks.join_next().await.is_some() {}
    simulation.note(format_args!("the faults have ended"));
}

async fn settle(cluster: &Cluster) {
    let begun = Instant::now();
    while !cluster.simulation.has_failed() {
        sleep(QUIET).await;
        let judge = cluster.store.judge();
        let (changed, object) = &judge.last_change;
        let verdict = if changed.elapsed() < QUIET {
            Err(format!("{object} keeps changing"))
        } else {
            judge.check_settled()
        };
        match verdict {
            Ok(()) => return,
            Err(why) if begun.elapsed() > SETTLING => {
                cluster.simulation.violated(format!("everything settles: {why}"))
            }
            Err(_) => {}
        }
    }
}
