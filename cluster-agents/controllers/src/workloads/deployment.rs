//! Leads a Deployment from one template to the next, by sizing its replica sets.
//!
//! ```text
//!   adopt, release ─► paused or scaled? ─► size the sets there are, in proportion
//!                  └► Recreate ─► old ones to 0 ─► when their pods are gone: the new one up
//!                  └► RollingUpdate ─► new one up by the surge ─► old ones down by what is ready
//! ```
//!
//! Each decision takes a step and writes the status; what the step changes brings the next one.
//! All is worked out on copies (`Plan`), and each object is written once.
//!
//! Invariant: there are never more pods wanted than `replicas + maxSurge`, and old ones are taken
//! down only as long as `replicas - maxUnavailable` are available.

mod new_set;
mod plan;
mod rollback;
mod rollout;
mod scaling;
mod status;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Decision, Next};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::apps::{Deployment, ReplicaSet};
use kstore_kubernetes_types::core::Pod;

use super::ownership::{self, Owner};
use plan::Plan;

const NAME: &str = "deployment-controller";

pub(super) fn controller() -> Controller {
    Controller::new(NAME, keys, decide)
        .watching(&[Kind::ReplicaSet, Kind::Pod])
        .indexing(Deployment::by_selector())
        .writers(16)
}

fn keys(world: &World, change: &Change, out: &mut Keys) {
    ownership::keys::<Deployment, ReplicaSet>(world, change, out);
    // Recreate waits for the last old pod to go.
    if let Change::Object { old: Some(Object::Pod(pod)), new } = change {
        let ended = match new {
            Some(Object::Pod(new)) => pods::is_finished(new) && !pods::is_finished(pod),
            _ => true,
        };
        if let Some(key) = ended.then(|| deployment_of(world, pod)).flatten() {
            out.insert(key);
        }
    }
}

fn deployment_of(world: &World, pod: &Pod) -> Option<Key> {
    let set = world.tables.replica_sets.named(pod.namespace(), &pod.controller()?.name)?;
    let key = Key::new(pod.namespace(), &set.controller()?.name);
    let deployment = world.tables.deployments.find(&key)?;
    (!rollout::is_rolling(deployment)).then_some(key)
}

fn decide(world: &World, key: &Key, now: Timestamp) -> Decision {
    let Some(deployment) = world.tables.deployments.find(key) else { return Decision::nothing() };
    let claims = ownership::claim(&**deployment, &world.tables.replica_sets);
    if !claims.is_empty() {
        return Decision { steps: claims, next: Next::Idle };
    }
    let mut plan = Plan::new(world, deployment, now);
    if deployment.is_deleting() {
        plan.count_replicas();
        return plan.decision();
    }
    plan.note_pause();
    plan.sync_revision();
    let rollback = rollback::requested(deployment);
    if rollout::is_paused(deployment) {
        plan.scale();
        if rollback.is_none() {
            plan.forget_history();
        }
        plan.count_replicas();
    } else if let Some(revision) = rollback {
        return Decision::one(rollback::roll_back(&plan, revision));
    } else if plan.is_scaled() {
        plan.scale();
        plan.count_replicas();
    } else if rollout::is_rolling(deployment) {
        roll(world, &mut plan);
    } else {
        recreate(world, &mut plan);
    }
    plan.decision()
}

fn roll(world: &World, plan: &mut Plan<'_>) {
    if plan.new.is_none() {
        return plan.create_new(world);
    }
    if !plan.grow_new() && !plan.shrink_old() && plan.is_complete() {
        plan.forget_history();
    }
    plan.status_of_rollout();
}

fn recreate(world: &World, plan: &mut Plan<'_>) {
    let has_stopped = |set: &ReplicaSet| {
        rollout::is_empty(set) && world.tables.pods.owned_by(set).all(|pod| pods::is_finished(pod))
    };
    if plan.stop_old() || !plan.old.iter().all(has_stopped) {
        return plan.status_of_rollout();
    }
    // With no old pods left, a rolling update without limits does the rest.
    roll(world, plan);
}

#[cfg(test)]
mod tests;
