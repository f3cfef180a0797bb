//! Counts how many pods of each disruption budget may be evicted now.
//!
//! The server takes each eviction off the budget's status and notes the pod there. Such a pod counts as gone,
//! although it may still run; if it is not being deleted after two minutes, it counts again.

pub(crate) mod stale;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::Controller;
use kstore_agent_machinery::action::{Action, Decision, Next};
use kstore_agent_machinery::objects::labels::{self, Labels};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::objects::share::{Round, scaled};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_kubernetes_types::core::Pod;
use kstore_kubernetes_types::meta::{Condition, IntOrString, OwnerReference, Time};
use kstore_kubernetes_types::policy::{PodDisruptionBudget, PodDisruptionBudgetStatus};

const NAME: &str = "disruption-controller";

/// How long a pod that was evicted may take until it is being deleted.
const DELETION_LIMIT: SignedDuration = SignedDuration::from_mins(2);

pub(crate) fn controller() -> Controller {
    Controller::new(NAME, keys, decide).watching(&[
        Kind::Pod,
        Kind::PodDisruptionBudget,
        Kind::Deployment,
        Kind::ReplicaSet,
    ])
}

fn keys(world: &World, change: &Change, out: &mut BTreeSet<Key>) {
    for side in change.sides() {
        match side {
            Object::PodDisruptionBudget(budget) => {
                out.insert(budget.key());
            }
            Object::Pod(pod) => {
                let budgets = world.tables.disruption_budgets.within(pod.namespace());
                let counting = budgets.filter(|budget| counts(budget, pod));
                out.extend(counting.map(|budget| budget.key()));
            }
            _ => {}
        }
    }
}

fn counts(budget: &PodDisruptionBudget, pod: &Pod) -> bool {
    let selector = budget.spec.as_ref().and_then(|spec| spec.selector.as_ref());
    let given: Option<&Labels> = pod.metadata.labels.as_ref();
    selector.is_some_and(|selector| labels::select(selector, given))
}

fn decide(world: &World, key: &Key, now: Timestamp) -> Decision {
    let Some(budget) = world.tables.disruption_budgets.find(key) else {
        return Decision::nothing();
    };
    let pods = world.tables.pods.within(&key.namespace).filter(|pod| counts(budget, pod));
    let pods: Vec<&Arc<Pod>> = pods.collect();
    let before = budget.status.clone().unwrap_or_default();
    let (disrupted, next) = still_leaving(&before, &pods, now);
    let (status, failure) = match expected(world, budget, &pods) {
        Ok((expected, desired)) => {
            let healthy = pods.iter().filter(|pod| is_healthy(pod, &disrupted)).count();
            let healthy = i32::try_from(healthy).unwrap_or(i32::MAX);
            // Without pods nothing is allowed, so that the first ones are safe until they are counted.
            let allowed = if expected > 0 { (healthy - desired).max(0) } else { 0 };
            let status = PodDisruptionBudgetStatus {
                observed_generation: budget.metadata.generation,
                disrupted_pods: Some(disrupted).filter(|pods| !pods.is_empty()),
                disruptions_allowed: allowed,
                current_healthy: healthy,
                desired_healthy: desired,
                expected_pods: expected,
                conditions: before.conditions.clone(),
                rest: before.rest.clone(),
            };
            (status, None)
        }
        // Nobody knows how many must stay, so none may go.
        Err(why) => {
            (PodDisruptionBudgetStatus { disruptions_allowed: 0, ..before.clone() }, Some(why))
        }
    };
    let status = with_condition(status, failure.as_deref(), now);
    if status == before {
        return Decision { steps: Vec::new(), next };
    }
    let mut changed: PodDisruptionBudget = (**budget).clone();
    changed.status = Some(status);
    let mut actions = vec![Action::replace_status(&changed)];
    if pods.is_empty() {
        let text = "No matching pods found".to_owned();
        actions.insert(0, Action::event(&**budget, NAME, "NoPods", text));
    }
    let mut decision = Decision::all(actions);
    decision.next = next;
    decision
}

/// The pods that were evicted and are not being deleted yet, and when to look at them again.
fn still_leaving(
    status: &PodDisruptionBudgetStatus,
    pods: &[&Arc<Pod>],
    now: Timestamp,
) -> (BTreeMap<String, Time>, Next) {
    let mut leaving = BTreeMap::new();
    let mut next = Next::Idle;
    for (name, since) in status.disrupted_pods.iter().flatten() {
        let left = DELETION_LIMIT - now.duration_since(since.0);
        let is_there = pods.iter().any(|pod| pod.name() == name && !pod.is_deleting());
        let Some(left) = Duration::try_from(left).ok().filter(|_| is_there) else { continue };
        leaving.insert(name.clone(), since.clone());
        next = match next {
            Next::After(sooner) if sooner < left => next,
            _ => Next::After(left),
        };
    }
    (leaving, next)
}

fn is_healthy(pod: &Pod, disrupted: &BTreeMap<String, Time>) -> bool {
    !pod.is_deleting() && !disrupted.contains_key(pod.name()) && pods::is_ready(pod)
}

/// How many pods there should be, and how many must stay.
fn expected(
    world: &World,
    budget: &PodDisruptionBudget,
    pods: &[&Arc<Pod>],
) -> Result<(i32, i32), String> {
    let Some(spec) = &budget.spec else { return Ok((0, 0)) };
    if spec.max_unavailable.is_some() {
        let expected = expected_scale(world, pods)?;
        let missing = scaled(spec.max_unavailable.as_ref(), expected, Round::Up);
        return Ok((expected, expected.saturating_sub(missing).max(0)));
    }
    match &spec.min_available {
        None => Ok((0, 0)),
        Some(IntOrString::Int(number)) => {
            Ok((i32::try_from(pods.len()).unwrap_or(i32::MAX), *number))
        }
        share => {
            let expected = expected_scale(world, pods)?;
            Ok((expected, scaled(share.as_ref(), expected, Round::Up)))
        }
    }
}

/// How many pods the controllers of these want together. Pods without a controller do not count.
fn expected_scale(world: &World, pods: &[&Arc<Pod>]) -> Result<i32, String> {
    let mut scales = BTreeMap::new();
    for pod in pods {
        let Some(owner) = pod.controller() else { continue };
        let unknown = || format!("found no controllers for pod {:?}", pod.name());
        let (uid, scale) = scale_of(world, owner, pod.namespace()).ok_or_else(unknown)?;
        scales.insert(uid, scale);
    }
    Ok(scales.values().fold(0, |sum: i32, scale| sum.saturating_add(*scale)))
}

/// The controller that is scaled, which for pods of a deployment is not the replica set.
fn scale_of(world: &World, owner: &OwnerReference, namespace: &str) -> Option<(String, i32)> {
    let set = world.tables.replica_sets.named(namespace, &owner.name);
    let set = set.filter(|set| owner.kind == "ReplicaSet" && set.uid() == owner.uid)?;
    let above = set.controller().filter(|above| above.kind == "Deployment");
    if let Some(above) = above {
        let deployment = world.tables.deployments.named(namespace, &above.name);
        let deployment = deployment.filter(|deployment| deployment.uid() == above.uid)?;
        let replicas = deployment.spec.as_ref().and_then(|spec| spec.replicas);
        return Some((above.uid.clone(), replicas.unwrap_or(1)));
    }
    let replicas = set.spec.as_ref().and_then(|spec| spec.replicas);
    Some((owner.uid.clone(), replicas.unwrap_or(1)))
}

/// Says in words whether pods may go, and if not, why.
fn with_condition(
    mut status: PodDisruptionBudgetStatus,
    failure: Option<&str>,
    now: Timestamp,
) -> PodDisruptionBudgetStatus {
    let (value, reason) = match failure {
        Some(_) => ("False", "SyncFailed"),
        None if status.disruptions_allowed > 0 => ("True", "SufficientPods"),
        None => ("False", "InsufficientPods"),
    };
    let mut said = Condition {
        type_: "DisruptionAllowed".to_owned(),
        status: value.to_owned(),
        observed_generation: status.observed_generation,
        last_transition_time: Some(Time(now)),
        reason: reason.to_owned(),
        message: failure.unwrap_or_default().to_owned(),
        ..Condition::default()
    };
    let conditions = status.conditions.get_or_insert_default();
    match conditions.iter_mut().find(|known| known.type_ == said.type_) {
        None => conditions.push(said),
        Some(known) => {
            if known.status == said.status {
                said.last_transition_time.clone_from(&known.last_transition_time);
            }
            *known = said;
        }
    }
    status
}

#[cfg(test)]
mod tests;
