//! Injects a fault: chooses its victim and its duration, and waits for its end.

use std::sync::Arc;
use std::time::Duration;

use http::Method;
use serde_json::json;
use tokio::time::sleep;

use crate::cluster::Cluster;
use crate::faults::Fault;
use crate::process::{Process, Role};
use crate::programs;
use crate::workload::User;

const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";

pub(crate) async fn inject(cluster: Arc<Cluster>, fault: Fault) {
    let simulation = &cluster.simulation;
    let Some(victim) = choose_victim(&cluster, fault) else { return };
    // The longest outlast a leader's lease, or the grace period of a silent node.
    let longest = if victim.role == Role::Node { 70 } else { 22 };
    let duration = Duration::from_secs(simulation.one_of([2, 8, longest]));
    simulation.note(format_args!("FAULT {fault:?} of {} for {duration:?}", victim.identity));
    if matches!(fault, Fault::Kill | Fault::Pause | Fault::TwoLeaders | Fault::VanishedNode) {
        simulation.count_hit(fault);
    }
    victim.afflict(fault, duration);
    match fault {
        Fault::Kill => victim.kill(duration),
        Fault::KillAfterWrite => victim.kill_after(simulation.between(1, 12)),
        Fault::ExpiredWatch => cluster.store.compact(u64::MAX),
        Fault::TwoLeaders => {
            let lease = format!("{LEASES}/{}", victim.role.lease().unwrap_or_default());
            User::new(&cluster).patch_spec(&lease, json!({"holderIdentity": ""})).await;
        }
        Fault::VanishedNode => return replace_node(&cluster, &victim, duration).await,
        _ => {}
    }
    sleep(duration).await;
}

/// A process of a role that the fault applies to; the leader, where there is one.
fn choose_victim(cluster: &Cluster, fault: Fault) -> Option<Arc<Process>> {
    use Role::{Controllers, Node, Scheduler, Server};
    let chance = &cluster.simulation;
    let role = match fault {
        Fault::VanishedNode => Node,
        Fault::TwoLeaders => chance.one_of([Controllers, Scheduler]),
        Fault::KillAfterWrite | Fault::Conflict => {
            chance.one_of([Controllers, Controllers, Scheduler, Node])
        }
        _ => chance.one_of([Controllers, Controllers, Scheduler, Node, Server]),
    };
    let judge = cluster.store.judge();
    let leader = role.lease().and_then(|lease| judge.objects.leader(lease));
    let living = cluster.living(role);
    living
        .iter()
        .find(|process| leader == Some(&process.identity))
        .or_else(|| chance.pick(&living))
        .cloned()
}

async fn replace_node(cluster: &Arc<Cluster>, node: &Process, silence: Duration) {
    node.kill(Duration::MAX);
    cluster.start(Role::Node, programs::node);
    sleep(silence).await;
    let (user, path) = (User::new(cluster), format!("/api/v1/nodes/{}", node.name));
    loop {
        user.send(Method::DELETE, &path, json!({})).await;
        // A late request may register the node again.
        sleep(Duration::from_secs(25)).await;
        if cluster.store.judge().objects.named("Node", "", &node.name).is_none() {
            return;
        }
    }
}
