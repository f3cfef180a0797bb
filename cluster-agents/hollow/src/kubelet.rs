//! The pods of hollow nodes: admitted, given an address, reported, and at last deleted.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Deletion, Next};
use kstore_agent_machinery::objects::lookup::PODS_BY_NODE;
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::core::Pod;

use crate::addresses::Pool;
use crate::admit::Admitted;
use crate::containers::Script;
use crate::node::is_silent;
use crate::{HollowOptions, Nodes, status};

pub(crate) fn controller(nodes: Nodes) -> Controller {
    let kubelet = Kubelet { nodes, pools: BTreeMap::new(), admitted: BTreeMap::new() };
    Controller::with_state("kubelet", kubelet)
        .watching(&[Kind::Node])
        .indexing(&PODS_BY_NODE)
        .writers(64)
}

struct Kubelet {
    nodes: Nodes,
    /// By network.
    pools: BTreeMap<(Ipv4Addr, u8), Pool>,
    /// By node.
    admitted: BTreeMap<String, Admitted>,
}

impl Kubelet {
    /// What is kept for the node of a pod, if that is one of ours.
    fn node_of(&mut self, pod: &Pod) -> Option<(&HollowOptions, &mut Pool, &mut Admitted)> {
        let node = self.nodes.get(pods::node(pod)?)?;
        let pool =
            self.pools.entry(node.pod_network).or_insert_with(|| Pool::new(node.pod_network));
        Some((node, pool, self.admitted.entry(node.name.clone()).or_default()))
    }

    /// Counts a pod that was started, perhaps by an earlier process.
    fn hold(&mut self, pod: &Pod) {
        let started = pod.status.as_ref().filter(|status| status.start_time.is_some());
        let Some((status, (_, pool, admitted))) = started.zip(self.node_of(pod)) else { return };
        admitted.add(pod);
        if let Some(address) = status.pod_ip.as_ref().and_then(|address| address.parse().ok()) {
            pool.keep(pod.uid(), address);
        }
    }

    fn release(&mut self, pod: &Pod) {
        if let Some((_, pool, admitted)) = self.node_of(pod) {
            pool.free(pod.uid());
            admitted.remove(pod.uid());
        }
    }
}

impl Logic for Kubelet {
    fn keys(&mut self, world: &World, change: &Change, out: &mut Keys) {
        match change {
            Change::Object { new: Some(Object::Pod(pod)), .. } if pods::node(pod).is_some() => {
                if pods::is_finished(pod) {
                    self.release(pod)
                } else {
                    self.hold(pod)
                }
                out.insert(pod.key());
            }
            Change::Object { old: Some(Object::Pod(pod)), new: None } => self.release(pod),
            Change::Object { old, new: Some(Object::Node(node)) } if !matches!(old, Some(Object::Node(old)) if !is_silent(old)) =>
            {
                out.extend(world.pods_on_node(node.name()).map(|pod| pod.key()));
            }
            _ => {}
        }
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        let Some(pod) = world.tables.pods.find(key) else { return Decision::nothing() };
        let Some((options, pool, admitted)) = self.node_of(pod) else { return Decision::nothing() };
        let Some(node) =
            world.tables.nodes.named("", &options.name).filter(|node| !is_silent(node))
        else {
            return Decision::nothing();
        };
        let script = Script::of(pod, options, now.as_second());
        // Only a pod that finalizers keep is worth a last status.
        let is_kept = pod.metadata.finalizers.as_ref().is_some_and(|all| !all.is_empty());
        if pods::is_finished(pod) || pod.is_deleting() && script.is_killed() && !is_kept {
            return confirm_deletion(pod);
        }
        if !pod.is_deleting()
            && let Some(rejection) = admitted.admit(pod, node, now)
        {
            return Decision::one(rejection);
        }
        let on_host = pod.spec.as_ref().and_then(|spec| spec.host_network) == Some(true);
        // A pod keeps any address that it has: a patch would add to `podIPs`, and the server refuses two of a family.
        let reported = pod.status.as_ref().and_then(|status| status.pod_ip.as_ref()?.parse().ok());
        let address = match reported {
            Some(address) => address,
            None if on_host => options.address,
            None => pool.give(pod.uid()).into(),
        };
        let (update, due) = status::update(pod, &script, options.address, address);
        let due = due.and_then(|second| Timestamp::from_second(second).ok());
        Decision::all(update.into_iter().collect())
            .then(due.map_or(Next::Idle, |due| Next::at(due, now)))
    }
}

/// Ends the grace period of a deleted pod.
fn confirm_deletion(pod: &Pod) -> Decision {
    if pod.metadata.deletion_grace_period_seconds.is_none_or(|seconds| seconds == 0) {
        return Decision::nothing();
    }
    Decision::one(Action::delete_with(
        pod,
        Deletion { grace_seconds: Some(0), ..Deletion::default() },
    ))
}
