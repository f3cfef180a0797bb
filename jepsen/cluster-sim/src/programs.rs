//! What the processes run: the real code, put together from simulated parts.

use std::future::pending;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use jiff::Timestamp;
use kstore_apiserver::auth::authentication::{Anonymous, Tokens};
use kstore_apiserver::auth::front_proxy::FrontProxy;
use kstore_apiserver::housekeeping;
use kstore_apiserver::server::{KubeletOptions, Parts, Server};
use kstore_cluster_agents::{
    Agents, Clock, ControllerOptions, Error, HollowOptions, Leadership, SchedulerOptions,
    Surroundings,
};
use kstore_host::Clock as _;
use kstore_kubernetes_client::Client;
use kstore_pki::SigningKey;

use crate::cluster::{Cluster, Life};
use crate::process::{Process, Role};
use crate::simulation::lock;
use crate::store::StoreConnection;

/// Virtual time stands still while a task is busy. Who reads the same time so often waits for it in a busy loop.
const READINGS_MOST: u32 = 100_000;

pub(crate) fn server(cluster: &Cluster, process: &Arc<Process>) -> Life {
    // The key is not drawn from the seed, but nothing that it signs is stored.
    let key = SigningKey::generate()
        .and_then(|pem| SigningKey::from_pem(&pem))
        .expect("a new key is valid");
    let server = Server::new(Parts {
        storage: Arc::new(StoreConnection {
            store: Arc::clone(&cluster.store),
            server: Arc::clone(process),
        }),
        clock: cluster.simulation.clone(),
        random: cluster.simulation.clone(),
        tokens: Tokens::new("https://kubernetes.default.svc", key, Vec::new()),
        front_proxy: FrontProxy::default(),
        anonymous: Anonymous::Allowed,
        client_authorities: String::new(),
        kubelets: KubeletOptions::default(),
        service_network: "10.96.0.0/12".to_owned(),
        advertised: (Ipv4Addr::new(192, 0, 2, process.number), 6443),
    });
    let server = server.expect("the network of services is valid");
    cluster.network.listen(process, &server);
    housekeeping::run(server)
}

/// A scheduler or a controller manager that stands for election.
pub(crate) fn candidate(cluster: &Cluster, process: &Arc<Process>) -> Life {
    let leadership = Leadership::Elected { identity: process.identity.clone() };
    let scheduler = (process.role == Role::Scheduler).then(SchedulerOptions::default);
    let controllers = (process.role == Role::Controllers).then(ControllerOptions::default);
    agents(cluster, process, Agents { scheduler, controllers, leadership, ..Agents::default() })
}

/// A hollow node that a few pods fill.
pub(crate) fn node(cluster: &Cluster, process: &Arc<Process>) -> Life {
    let pod_network = (Ipv4Addr::new(10, 244, process.number, 0), 24);
    let node = HollowOptions { cpus: 3, pod_network, ..HollowOptions::named(&process.name) };
    agents(cluster, process, Agents { hollow: vec![node], ..Agents::default() })
}

pub(crate) fn agents(cluster: &Cluster, process: &Arc<Process>, agents: Agents) -> Life {
    let surroundings = surroundings(cluster, cluster.network.client(process));
    let simulation = Arc::clone(&cluster.simulation);
    Box::pin(async move {
        if let Err(Error::Options(why)) =
            kstore_cluster_agents::run(surroundings, agents, pending()).await
        {
            simulation.violated(format!("an agent cannot start: {why}"));
        }
    })
}

pub(crate) fn surroundings(cluster: &Cluster, client: Client) -> Surroundings {
    let simulation = Arc::clone(&cluster.simulation);
    let latest = Mutex::new((Duration::ZERO, 0));
    let clock = Clock::new(move || {
        let now = simulation.wall();
        let (time, readings) = &mut *lock(&latest);
        *readings = if std::mem::replace(time, now) == now { *readings + 1 } else { 1 };
        assert!(*readings < READINGS_MOST, "an agent decides again and again without waiting");
        Timestamp::UNIX_EPOCH + now
    });
    Surroundings { clock, ..Surroundings::of(client) }
}
