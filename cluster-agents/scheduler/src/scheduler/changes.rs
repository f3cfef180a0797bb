//! Keeps the snapshot and the pending pods up to date with the world.

use std::sync::Arc;

use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::{Key, Watched as _};
use kstore_agent_machinery::world::{Change, World};
use kstore_kubernetes_types::core::{Node, Pod};

use super::{Pending, Scheduler, Stage};
use crate::extender::Advice;
use crate::plugin::{Event, sides};
use crate::preemption;
use crate::snapshot::PodInfo;

impl Scheduler {
    pub(super) fn follow(&mut self, world: &World, change: &Change) {
        self.framework.plugins.iter_mut().for_each(|one| one.plugin.observe(world, change));
        if let Some((old, new)) = sides::<Pod>(change) {
            match (new.filter(|pod| needs_room(pod)), old) {
                (Some(pod), _) => self.pod_changed(world, &Arc::new(PodInfo::new(pod.clone()))),
                (None, Some(pod)) => self.pod_gone(world, &pod.key()),
                (None, None) => {}
            }
        } else if let Some((old, new)) = sides::<Node>(change) {
            self.node_changed(world, old.map(Arc::as_ref), new);
        } else {
            self.announce(world, Event::Object(change));
        }
    }

    fn announce(&mut self, world: &World, event: Event<'_>) {
        self.waiting.announce(&self.framework.plugins, world, event);
    }

    fn node_changed(&mut self, world: &World, old: Option<&Node>, new: Option<&Arc<Node>>) {
        if let Some(new) = new {
            if !self.snapshot.set_node(new.clone()) {
                return;
            }
        } else if let Some(node) = old.and_then(|old| self.snapshot.named(old.name())) {
            let all = node.pods.iter().chain(&node.nominated).map(|pod| &pod.key);
            all.filter(|key| self.pending.contains_key(key)).for_each(|key| self.waiting.wake(key));
            self.snapshot.remove_node(node.id);
        }
        let new = new.and_then(|new| self.snapshot.named(new.name()));
        self.waiting.announce(&self.framework.plugins, world, Event::Node { old, new });
    }

    fn pod_changed(&mut self, world: &World, pod: &Arc<PodInfo>) {
        if let Some(node) = pods::node(&pod.pod) {
            self.confirm(world, pod, node);
            self.place(world, pod, node);
        } else if let Some(pending) = self.pending.get_mut(&pod.key) {
            let old = std::mem::replace(&mut pending.pod, pod.clone());
            self.pending_changed(world, &old, pod);
        } else if let Some(profile) = self.framework.profiles.get(pod.scheduler_name()).cloned() {
            let (stage, advice) = (Stage::Queued, Advice::default());
            let pending = Pending {
                pod: pod.clone(),
                profile,
                stage,
                advice,
                error: None,
                read_back: Vec::new(),
            };
            self.pending.insert(pod.key.clone(), pending);
            self.nominate(world, pod, pod.written_nomination());
            self.waiting.wake(&pod.key);
        }
    }

    fn pending_changed(&mut self, world: &World, old: &PodInfo, new: &Arc<PodInfo>) {
        if let Some(node) = self.snapshot.node_of(&new.key).map(str::to_owned) {
            self.place(world, new, &node);
        } else if old.written_nomination() == new.written_nomination() {
            let kept = self.snapshot.nomination(&new.key).map(str::to_owned);
            self.nominate(world, new, kept.as_deref());
        } else {
            self.nominate(world, new, new.written_nomination());
        }
        if !asks_the_same(&old.pod, &new.pod) {
            self.waiting.wake(&new.key);
        }
    }

    /// A pod has a node, so it is not pending any more.
    fn confirm(&mut self, world: &World, pod: &Arc<PodInfo>, node: &str) {
        let Some(pending) = self.pending.get(&pod.key) else { return };
        let is_ours = self.snapshot.node_of(&pod.key) == Some(node)
            && !matches!(pending.stage, Stage::Reserved { .. } | Stage::Withdrawing);
        if !is_ours {
            return self.pod_gone(world, &pod.key);
        }
        for &id in &pending.profile.reserve {
            self.framework.plugins[id].plugin.post_bind(world, pod);
        }
        self.pending.remove(&pod.key);
    }

    fn pod_gone(&mut self, world: &World, key: &Key) {
        self.release(world, key);
        if let Some(pending) = self.pending.remove(key) {
            self.nominate(world, &pending.pod, None);
            // The engine's queue forgets a key when there is nothing to decide about it.
            self.waiting.wake(key);
        }
    }

    /// Puts a pod on a node, or updates it there.
    pub(super) fn place(&mut self, world: &World, pod: &Arc<PodInfo>, node: &str) {
        let old = self.snapshot.place(pod.clone(), node);
        if old.as_ref().is_none_or(|old| old.group != pod.group || old.requests != pod.requests) {
            self.announce(world, Event::Pod { old: old.as_deref(), new: Some(pod) });
        }
    }

    /// Takes a pod off its node, if it is on one. A pending one loses what was reserved for it.
    pub(super) fn release(&mut self, world: &World, key: &Key) {
        let Some((pod, node)) = self.snapshot.remove_pod(key) else { return };
        if let Some(pending) = self.pending.get_mut(key) {
            pending.stage = Stage::Queued;
            for &id in pending.profile.reserve.iter().rev() {
                self.framework.plugins[id].plugin.unreserve(world, &pod);
            }
        }
        self.announce(world, Event::Pod { old: Some(&pod), new: None });
        let Some(node) = self.snapshot.named(&node) else { return };
        for heir in node.nominated.iter().filter(|heir| !preemption::awaits_victims(heir, node)) {
            self.waiting.wake(&heir.key);
        }
    }

    pub(super) fn nominate(&mut self, world: &World, pod: &Arc<PodInfo>, node: Option<&str>) {
        let former = self.snapshot.nominate(pod, node);
        if former.is_some() && former.as_deref() != node {
            self.announce(world, Event::Pod { old: Some(pod), new: None });
        }
    }
}

/// A pod that is being deleted keeps the node that it has, but gets none.
fn needs_room(pod: &Pod) -> bool {
    !pods::is_finished(pod) && (pods::node(pod).is_some() || !pod.is_deleting())
}

fn asks_the_same(old: &Pod, new: &Pod) -> bool {
    let [before, after] =
        [old, new].map(|pod| pod.status.as_ref()?.resource_claim_statuses.as_ref());
    old.spec == new.spec && old.metadata.labels == new.metadata.labels && before == after
}
