//! The next writes to the pods and claims of a stateful set.

use kstore_agent_machinery::action::{Action, ERROR, Note, Step};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::objects::share::{Round, scaled};
use kstore_agent_machinery::rest::FailureKind;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::apps::StatefulSet;
use kstore_kubernetes_types::core::Pod;

use super::NAME;
use super::members::{Members, Ordinal, POD_NAME_LABEL};
use crate::workloads::history::REVISION_LABEL;
use crate::workloads::{count, length};

/// A decision stops at about so many writes; the next one goes on.
const BURST: usize = 500;

#[derive(Default)]
pub(super) struct Plan {
    warnings: Vec<Action>,
    /// Written first: a pod needs its claims to start, and has to own them before it is scaled away.
    claims: Vec<Action>,
    pods: Vec<Action>,
    /// The pods that are deleted to be updated.
    pub(super) outdated: Vec<Ordinal>,
}

impl Plan {
    pub(super) fn of(members: &Members<'_>) -> Self {
        let (mut plan, burst) = (Self::default(), members.writes_at_once(BURST));
        for ordinal in members.ordinals.clone() {
            let pod = members.pods.get(&ordinal);
            match pod {
                Some(pod) => plan.maintain(members, ordinal, pod),
                None => plan.create(members, ordinal),
            }
            let waits = members.is_ordered() && !pod.is_some_and(|pod| members.is_healthy(pod));
            if waits || plan.claims.len() + plan.pods.len() >= burst {
                return plan;
            }
        }
        let all = members.pods.iter().map(|(ordinal, pod)| (*ordinal, *pod));
        let condemned: Vec<_> =
            all.filter(|(ordinal, _)| !members.ordinals.contains(ordinal)).collect();
        plan.scale_down(members, &condemned);
        if members.is_rolling() && (condemned.is_empty() || !members.is_ordered()) {
            for (ordinal, pod) in next_to_update(members) {
                plan.outdated.push(ordinal);
                plan.delete(members, pod);
            }
        }
        plan
    }

    pub(super) fn steps(self, set: &StatefulSet) -> Vec<Step> {
        // A set whose deletion is not known here yet would take back orphaned claims, and they would go with it.
        let check = Vec::from_iter(self.claims.first().map(|_| Action::require_alive(set)));
        let batches = [self.warnings, check, self.claims, self.pods];
        batches.into_iter().filter(|batch| !batch.is_empty()).map(Step::Batch).collect()
    }

    fn create(&mut self, members: &Members<'_>, ordinal: Ordinal) {
        let (set, name, claims) = (members.set, members.pod_name(ordinal), members.claims(ordinal));
        let is_taken = members.world.tables.pods.named(set.namespace(), &name).is_some();
        if is_taken || claims.await_collection() {
            return;
        }
        if let Some(claim) = claims.existing().find(|claim| claim.is_deleting()) {
            let cause = format!("pvc {} is being deleted", claim.name());
            self.warnings.push(failure_note(set, "Create", &name, &cause).into());
            return;
        }
        self.warnings.extend(claims.conflict_warnings());
        self.claims.extend(claims.create_missing().chain(claims.correct_owners()));
        self.pods.push(reported(Action::create(&members.new_pod(ordinal)), set, "Create", &name));
    }

    /// Replaces a replica that has ended, and repairs the identity and the claims of any other.
    fn maintain(&mut self, members: &Members<'_>, ordinal: Ordinal, pod: &Pod) {
        if pods::is_finished(pod) {
            return self.delete(members, pod);
        }
        let claims = members.claims(ordinal);
        if pods::phase(pod) == "Pending" {
            return self.claims.extend(claims.create_missing().chain(claims.correct_owners()));
        }
        if members.is_ordered() && !members.is_healthy(pod) {
            return;
        }
        let corrections = claims.correct_owners();
        if pod.label(POD_NAME_LABEL) != Some(pod.name()) || !claims.are_mounted_by(pod) {
            self.claims.extend(claims.create_missing());
            let update = Action::replace(&members.with_identity(pod.clone(), ordinal));
            self.pods.push(reported(update, members.set, "Update", pod.name()));
        } else if !corrections.is_empty() {
            self.pods.push(success_note(members.set, "Update", pod.name()).into());
        }
        self.claims.extend(corrections);
    }

    fn scale_down(&mut self, members: &Members<'_>, condemned: &[(Ordinal, &Pod)]) {
        for (ordinal, _) in condemned {
            self.claims.extend(members.claims(*ordinal).correct_owners());
        }
        let mut downwards = condemned.iter().rev().map(|(_, pod)| *pod);
        if !members.is_ordered() {
            let remaining = downwards.filter(|pod| !pod.is_deleting());
            remaining.take(BURST).for_each(|pod| self.delete(members, pod));
        } else if let Some(highest) = downwards.next()
            && (members.is_healthy(highest) || downwards.all(|pod| members.is_healthy(pod)))
        {
            self.delete(members, highest);
        }
    }

    fn delete(&mut self, members: &Members<'_>, pod: &Pod) {
        if !pod.is_deleting() {
            self.pods.push(reported(Action::delete(pod), members.set, "Delete", pod.name()));
        }
    }
}

/// The replicas that a rolling update deletes now.
///
/// The API server keeps `maxUnavailable` only with the gate `MaxUnavailableStatefulSet`, so the field stands for the gate.
fn next_to_update<'a>(members: &Members<'a>) -> Vec<(Ordinal, &'a Pod)> {
    let rolling = members.spec.update_strategy.rolling_update.as_ref();
    let lowest =
        members.ordinals.start + rolling.map_or(0, |rolling| Ordinal::from(rolling.partition));
    let replicas =
        members.pods.range(members.ordinals.clone()).map(|(ordinal, pod)| (*ordinal, *pod));
    let healthy = replicas.clone().filter(|(_, pod)| members.is_healthy(pod));
    let outdated = replicas.rev().filter(|(ordinal, pod)| {
        *ordinal >= lowest
            && pods::is_active(pod)
            && pod.label(REVISION_LABEL) != Some(members.update_revision)
    });
    let Some(limit) = rolling.and_then(|rolling| rolling.max_unavailable.as_ref()) else {
        let is_healthy =
            |ordinal| members.pods.get(&ordinal).is_some_and(|pod| members.is_healthy(pod));
        let highest = outdated.take(1);
        return highest
            .filter(|(ordinal, _)| (ordinal + 1..members.ordinals.end).all(is_healthy))
            .collect();
    };
    let wanted = members.spec.replicas.unwrap_or(1);
    let room = scaled(Some(limit), wanted, Round::Down).max(1) - (wanted - count(healthy));
    outdated.take(length(room).min(BURST)).collect()
}

/// Adds the events for a write to a pod.
fn reported(write: Action, set: &StatefulSet, verb: &str, pod: &str) -> Action {
    write
        .on_success(success_note(set, verb, pod))
        .ignoring(FailureKind::AlreadyExists)
        .ignoring(FailureKind::Conflict)
        .on_failure(failure_note(set, verb, pod, ERROR))
}

fn success_note(set: &StatefulSet, verb: &str, pod: &str) -> Note {
    let message = format!("{verb} Pod {pod} in StatefulSet {} successful", set.name());
    Note::normal(set, NAME, &format!("Successful{verb}"), message)
}

pub(super) fn failure_note(set: &StatefulSet, verb: &str, pod: &str, cause: &str) -> Note {
    let message = format!("{verb} Pod {pod} in StatefulSet {} failed error: {cause}", set.name());
    Note::warning(set, NAME, &format!("Failed{verb}"), message)
}
