//! Gives each node that a DaemonSet selects one pod of it.
//!
//! ```text
//!   adopt, release ─► revision of the template ─► one pod on each node ─► rolling update ─► history, status
//! ```
//!
//! All nodes are looked at once for each generation of a set; after that only a node that changes is.
//!
//! Invariant: a rolling update takes a step only if no pod has to be created or deleted for another reason.

mod back_off;
mod fleet;
mod placement;
mod plan;
mod revisions;

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Next, Step};
use kstore_agent_machinery::objects::lookup::PODS_BY_LABEL;
use kstore_agent_machinery::objects::{adoption, nodes};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::apps::{
    ControllerRevision, DaemonSet, DaemonSetSpec, DaemonSetStatus,
};
use kstore_kubernetes_types::core::{Node, Pod};

use super::hash;
use super::history::{History, Latest, REVISION_LABEL};
use super::ownership::{self, Owner};
use back_off::FailedPods;
use fleet::Fleet;
use placement::Placements;
use plan::Plan;

const NAME: &str = "daemonset-controller";

pub(super) fn controller() -> Controller {
    Controller::with_state(NAME, DaemonSets::default())
        .watching(&[Kind::ControllerRevision, Kind::Node])
        .indexing(DaemonSet::by_selector())
        .indexing(&PODS_BY_LABEL)
}

#[derive(Default)]
struct DaemonSets(BTreeMap<Key, Generation>);

/// What is remembered of a set until its spec changes.
struct Generation {
    placements: Placements,
    failed_pods: FailedPods,
}

impl Logic for DaemonSets {
    fn keys(&mut self, world: &World, change: &Change, out: &mut Keys) {
        let Change::Object { old, new } = change else { return };
        match (old, new) {
            (Some(Object::Node(old)), Some(Object::Node(new))) if places_alike(old, new) => {}
            (Some(Object::Node(node)), _) | (_, Some(Object::Node(node))) => {
                for (key, generation) in &mut self.0 {
                    let has_changed = generation.placements.update(world, node.name());
                    if has_changed || old.is_none() || new.is_none() {
                        out.insert(key.clone());
                    }
                }
            }
            (Some(Object::DaemonSet(old)), _)
                if new
                    .as_ref()
                    .is_none_or(|new| new.meta().generation != old.metadata.generation) =>
            {
                self.0.remove(&old.key());
            }
            // A conformance test labels a revision, copies it, and expects that the two are not merged at once.
            (None, Some(Object::ControllerRevision(new))) if new.controller().is_some() => return,
            (Some(Object::ControllerRevision(old)), Some(Object::ControllerRevision(new)))
                if revisions::mean_the_same(world, old, new) =>
            {
                return;
            }
            _ => {}
        }
        ownership::keys::<DaemonSet, Pod>(world, change, out);
        ownership::keys::<DaemonSet, ControllerRevision>(world, change, out);
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        let set = world.tables.daemon_sets.find(key).filter(|set| !set.is_deleting());
        let Some(set @ DaemonSet { spec: Some(spec), .. }) = set.map(|set| &**set) else {
            return Decision::nothing();
        };
        let mut steps = ownership::claim(set, &world.tables.revisions);
        steps.extend(adoption::claim(set, ownership::candidate_pods(world, set), |pod| {
            set.selects(&pod.metadata)
        }));
        if !steps.is_empty() {
            return Decision { steps, next: Next::Idle };
        }
        let generation = self.0.entry(key.clone()).or_insert_with(|| Generation {
            placements: Placements::new(world, &spec.template),
            failed_pods: FailedPods::default(),
        });
        generation.decide(world, set, spec, now)
    }
}

impl Generation {
    fn decide(
        &mut self,
        world: &World,
        set: &DaemonSet,
        spec: &DaemonSetSpec,
        now: Timestamp,
    ) -> Decision {
        let before = set.status.clone().unwrap_or_default();
        let history = History::of(world, set, &spec.template);
        let hash = || hash::of_template(&spec.template, before.collision_count);
        let hash = match history.latest(REVISION_LABEL, hash) {
            Latest::Found(revision) => revisions::hash_of(revision),
            Latest::Pending(write) => {
                return Decision::one(*write).then(Next::After(Duration::ZERO));
            }
            Latest::Collision => {
                let collision_count = Some(before.collision_count.unwrap_or(0).saturating_add(1));
                return Decision::one(report(set, DaemonSetStatus { collision_count, ..before }));
            }
        };
        let own: Vec<&Pod> = world.tables.pods.owned_by(set).map(AsRef::as_ref).collect();
        let repairs = revisions::repair(&history, &own, hash);
        if !repairs.is_empty() {
            return Decision::all(repairs);
        }
        let fleet = Fleet::new(world, set, spec, &self.placements, hash, now);
        self.failed_pods.forget_old(now);
        let plan = Plan::of(&fleet, &mut self.failed_pods);
        let wait = fleet.availability.next_change(own.iter().copied());
        let next = wait.into_iter().chain(plan.back_off).min().map_or(Next::Idle, Next::After);
        let mut steps = plan.steps();
        steps.extend(revisions::expired(&history, &own, spec).into_iter().map(Step::One));
        let status = fleet.status();
        steps.extend((status != before).then(|| Step::Finally(report(set, status))));
        Decision { steps, next }
    }
}

fn places_alike(old: &Node, new: &Node) -> bool {
    old.metadata.labels == new.metadata.labels && nodes::taints(old) == nodes::taints(new)
}

fn report(set: &DaemonSet, status: DaemonSetStatus) -> Action {
    Action::replace_status(&DaemonSet { status: Some(status), ..set.clone() })
}

#[cfg(test)]
mod tests;
