//! Keeps as many pods as a ReplicaSet or a ReplicationController asks for.
//!
//! ```text
//!   pods it owns, and orphans it selects ──► adopt, release ──► too few: create
//!                                                               too many: delete the least useful
//!                                                           ──► status
//! ```
//!
//! Invariant: pods are created or deleted only when nothing is left to adopt or release, so that
//! the count is one that the server agrees with.

mod kinds;
mod surplus;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Next, Step};
use kstore_agent_machinery::objects::lookup::PODS_BY_LABEL;
use kstore_agent_machinery::objects::{adoption, labels, pods};
use kstore_agent_machinery::rest::{Failure, FailureKind};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::apps::{ReplicaSetCondition, ReplicaSetStatus};
use kstore_kubernetes_types::core::Pod;
use kstore_kubernetes_types::meta::Time;

use super::availability::Availability;
use super::{count, length, ownership};
use kinds::{Replicated, Spec};

/// Pods that are created or deleted by one decision; more are left to the next one.
const BURST: usize = 500;

const REPLICA_FAILURE: &str = "ReplicaFailure";

pub(super) fn controller<S: Replicated>() -> Controller {
    Controller::new(S::CONTROLLER, keys::<S>, decide::<S>)
        .watching(&[Kind::Namespace])
        .indexing(S::by_selector())
        .indexing(&PODS_BY_LABEL)
        .writers(16)
}

fn keys<S: Replicated>(world: &World, change: &Change, out: &mut Keys) {
    ownership::keys::<S, Pod>(world, change, out);
    // These sets are in a new namespace of the same name, and were taken to be in the terminating one.
    if let Change::Object { old: Some(Object::Namespace(gone)), new: None } = change {
        out.extend(S::table(world).within(gone.name()).map(|set| set.key()));
    }
}

fn decide<S: Replicated>(world: &World, key: &Key, now: Timestamp) -> Decision {
    let Some(set) = S::table(world).find(key).map(|set| &**set) else { return Decision::nothing() };
    let Some(spec) = set.spec() else { return Decision::nothing() };
    let candidates = ownership::candidate_pods(world, set).filter(|pod| pods::is_active(pod));
    let claims = adoption::claim(set, candidates, |pod| set.selects(&pod.metadata));
    if !claims.is_empty() {
        return Decision { steps: claims, next: Next::Idle };
    }
    let own = world.tables.pods.owned_by(set).map(|pod| &**pod);
    let (terminating, active) = own
        .filter(|pod| !pods::is_finished(pod) && set.selects(&pod.metadata))
        .partition(|pod| pod.is_deleting());
    let availability = Availability { min_ready_seconds: spec.min_ready_seconds, now };
    Replicas { world, set, spec, active, terminating, availability }.decision()
}

/// A set with its pods.
struct Replicas<'a, S> {
    world: &'a World,
    set: &'a S,
    spec: Spec<'a>,
    active: Vec<&'a Pod>,
    terminating: Vec<&'a Pod>,
    availability: Availability,
}

impl<S: Replicated> Replicas<'_, S> {
    fn decision(&self) -> Decision {
        let scaling = self.scale();
        let failure = self.world.failure(S::CONTROLLER, &self.set.key());
        let failure =
            failure.filter(|failure| scaling.is_some() && failure.kind == FailureKind::Other);
        // If this decision is likely to reach the wanted number, the status is left to the next one.
        let is_far = length(self.spec.replicas).abs_diff(self.active.len()) > BURST;
        let reports = scaling.is_none() || failure.is_some() || is_far;
        let status = reports
            .then(|| self.status(failure))
            .filter(|status| Some(status) != self.set.status());
        let report = status
            .map(|status| Step::Finally(Action::replace_status(&self.set.with_status(status))));
        let wait = self.availability.next_change(self.active.iter().copied());
        Decision {
            steps: scaling.into_iter().chain(report).collect(),
            next: wait.map_or(Next::Idle, Next::After),
        }
    }

    fn missing(&self) -> usize {
        length(self.spec.replicas).saturating_sub(self.active.len())
    }

    fn scale(&self) -> Option<Step> {
        let Self { world, set, .. } = *self;
        let surplus = self.active.len().saturating_sub(length(self.spec.replicas));
        if set.is_deleting() {
            None
        } else if surplus > 0 {
            let order = surplus::deletion_order(world, set, &self.active, self.availability.now);
            let doomed = order.into_iter().take(surplus.min(BURST));
            Some(Step::Each(
                doomed.map(|pod| adoption::delete_pod(set, S::CONTROLLER, pod)).collect(),
            ))
        } else if self.missing() > 0 && !world.is_terminating(set.namespace()) {
            let pod = adoption::pod_from_template(set, self.spec.template);
            let create = adoption::create_pod(set, S::CONTROLLER, &pod);
            let copies = adoption::copies_at_once(&pod, self.missing().min(BURST));
            Some(Step::Batch(vec![create; copies]))
        } else {
            None
        }
    }

    /// The status as the server would return it: without zeros and empty lists.
    fn status(&self, failure: Option<&Failure>) -> ReplicaSetStatus {
        let number = |test: &dyn Fn(&Pod) -> bool| {
            Some(count(self.active.iter().filter(|pod| test(pod)))).filter(|number| *number > 0)
        };
        let labels = self.spec.template.metadata.as_ref().and_then(|meta| meta.labels.as_ref());
        let before = self.set.status().cloned().unwrap_or_default();
        let conditions = self.conditions(before.conditions.unwrap_or_default(), failure);
        ReplicaSetStatus {
            replicas: count(self.active.iter()),
            fully_labeled_replicas: number(&|pod| {
                labels.is_none_or(|all| labels::include(pod.metadata.labels.as_ref(), all))
            }),
            ready_replicas: number(&pods::is_ready),
            available_replicas: number(&|pod| self.availability.holds_for(pod)),
            terminating_replicas: S::COUNTS_TERMINATING.then(|| count(self.terminating.iter())),
            conditions: Some(conditions).filter(|conditions| !conditions.is_empty()),
            observed_generation: self.set.metadata().generation,
            rest: before.rest,
        }
    }

    fn conditions(
        &self,
        mut conditions: Vec<ReplicaSetCondition>,
        failure: Option<&Failure>,
    ) -> Vec<ReplicaSetCondition> {
        match failure {
            None => conditions.retain(|condition| condition.type_ != REPLICA_FAILURE),
            Some(_) if conditions.iter().any(|condition| condition.type_ == REPLICA_FAILURE) => {}
            Some(Failure { message, .. }) => {
                let (reason, message) = match self.missing() {
                    0 => ("FailedDelete", format!("unable to delete pods: {message}")),
                    _ => ("FailedCreate", message.clone()),
                };
                conditions.push(ReplicaSetCondition {
                    type_: REPLICA_FAILURE.to_owned(),
                    status: "True".to_owned(),
                    reason: Some(reason.to_owned()),
                    message: Some(message),
                    last_transition_time: Some(Time(self.availability.now)),
                    ..ReplicaSetCondition::default()
                });
            }
        }
        conditions
    }
}

#[cfg(test)]
mod tests;
