//! The processes of a cluster, each under a supervisor that starts it again when it ends.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::BoxFuture;
use kstore_kubernetes_client::Client;
use tokio::time::sleep;

use crate::judge::{Check, Judge};
use crate::network::Network;
use crate::process::{Process, Role};
use crate::programs;
use crate::simulation::{Simulation, lock};
use crate::store::Store;

/// How long a process is down that has ended by itself, as one does that has lost its lease.
const RESTART: Duration = Duration::from_secs(1);

/// One life of a process.
pub(crate) type Life = BoxFuture<'static, ()>;

pub(crate) struct Cluster {
    pub(crate) simulation: Arc<Simulation>,
    pub(crate) store: Arc<Store>,
    pub(crate) network: Arc<Network>,
    /// The latest life of each process, by role and number.
    processes: Mutex<BTreeMap<(Role, u8), Arc<Process>>>,
}

impl Cluster {
    /// An empty store, and API servers that are ready.
    pub(crate) async fn new(
        simulation: Arc<Simulation>,
        servers: usize,
        checks: Vec<Box<dyn Check>>,
    ) -> Arc<Self> {
        let store = Store::new(&simulation, Judge::new(&simulation, checks));
        let cluster = Arc::new(Self {
            simulation,
            store,
            network: Arc::default(),
            processes: Mutex::default(),
        });
        for started in 1..=servers {
            cluster.start(Role::Server, programs::server);
            while cluster.network.ready_servers().len() < started
                && !cluster.simulation.has_failed()
            {
                sleep(Duration::from_millis(100)).await;
            }
        }
        cluster
    }

    /// Starts one more process of a role.
    pub(crate) fn start(
        self: &Arc<Self>,
        role: Role,
        mut program: impl FnMut(&Self, &Arc<Process>) -> Life + Send + 'static,
    ) {
        let number = lock(&self.processes)
            .keys()
            .rfind(|(other, _)| *other == role)
            .map_or(1, |(_, last)| last + 1);
        let mut process = self.begin_life(role, number, 1);
        let cluster = Arc::clone(self);
        tokio::spawn(async move {
            for life in 2.. {
                let ended = process.execute(program(&cluster, &process)).await;
                let how = if ended.is_ok() { "exits" } else { "is killed" };
                cluster.simulation.note(format_args!("{:16} {how}", process.identity));
                process.kill(RESTART);
                sleep(process.downtime().unwrap_or(RESTART)).await;
                process = cluster.begin_life(role, number, life);
            }
        });
    }

    fn begin_life(&self, role: Role, number: u8, life: u64) -> Arc<Process> {
        let process = Process::new(&self.simulation, role, number, life);
        self.simulation.note(format_args!("{:16} starts", process.identity));
        lock(&self.processes).insert((role, number), Arc::clone(&process));
        process
    }

    pub(crate) fn living(&self, role: Role) -> Vec<Arc<Process>> {
        let processes = lock(&self.processes);
        processes
            .values()
            .filter(|process| process.role == role && process.is_alive())
            .cloned()
            .collect()
    }

    /// A client that only the faults of servers hit.
    pub(crate) fn user_client(&self) -> Client {
        self.network.client(&Process::new(&self.simulation, Role::User, 1, 1))
    }
}
