//! One decision about a deployment while it is being worked out, on copies of its objects.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Step};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::apps::{Deployment, DeploymentStatus, ReplicaSet};

use super::{NAME, rollout, status};

pub(super) struct Plan<'a> {
    pub(super) now: Timestamp,
    pub(super) before: &'a Deployment,
    /// The deployment as it will be: only its status and its annotations differ.
    pub(super) after: Deployment,
    /// The set with the deployment's template.
    pub(super) new: Option<ReplicaSet>,
    /// All others, the oldest first.
    pub(super) old: Vec<ReplicaSet>,
    /// Names of sets that have to be written.
    pub(super) changed: BTreeSet<String>,
    pub(super) steps: Vec<Step>,
    events: Vec<Step>,
}

impl<'a> Plan<'a> {
    pub(super) fn new(world: &World, deployment: &'a Deployment, now: Timestamp) -> Self {
        let own = || world.tables.replica_sets.owned_by(deployment).map(|set| &**set);
        let new = rollout::find_new(deployment, own()).cloned();
        let name = new.as_ref().map(Watched::name);
        let mut old: Vec<ReplicaSet> =
            own().filter(|set| Some(set.name()) != name).cloned().collect();
        old.sort_by_key(rollout::age);
        Self {
            now,
            before: deployment,
            after: deployment.clone(),
            new,
            old,
            changed: BTreeSet::new(),
            steps: Vec::new(),
            events: Vec::new(),
        }
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &ReplicaSet> {
        self.old.iter().chain(&self.new)
    }

    pub(super) fn wanted(&self) -> i32 {
        rollout::wanted(self.before)
    }

    pub(super) fn status(&mut self) -> &mut DeploymentStatus {
        self.after.status.get_or_insert_default()
    }

    pub(super) fn is_complete(&self) -> bool {
        let status = self.before.status.clone().unwrap_or_default();
        status::is_complete(self.before, &status)
    }

    pub(super) fn event(&mut self, message: String) {
        let event = Action::event(self.before, NAME, "ScalingReplicaSet", message);
        self.events.push(Step::One(event));
    }

    /// Deletes empty old sets beyond the number that is to be kept, those of the oldest revisions.
    pub(super) fn forget_history(&mut self) {
        let limit = self.before.spec.as_ref().and_then(|spec| spec.revision_history_limit);
        let Some(limit) = limit.filter(|limit| *limit != i32::MAX) else { return };
        let mut alive: Vec<&ReplicaSet> =
            self.old.iter().filter(|set| !set.is_deleting()).collect();
        alive.sort_by_key(|set| (rollout::revision(set), rollout::age(set)));
        let surplus = alive.len().saturating_sub(usize::try_from(limit).unwrap_or(0));
        let doomed = alive.into_iter().take(surplus).filter(|set| rollout::is_empty(set));
        let deletes: Vec<Step> = doomed.map(|set| Step::One(Action::delete(set))).collect();
        self.steps.extend(deletes);
    }

    /// The steps: sets, then what is told about them, then the deployment itself.
    pub(super) fn decision(mut self) -> Decision {
        let next = status::next_check(&self.after, self.now);
        let sets = self.old.iter().chain(&self.new);
        let writes = sets.filter(|set| self.changed.contains(set.name()));
        let writes: Vec<Step> = writes.map(|set| Step::One(Action::replace(set))).collect();
        let mut steps = writes;
        steps.append(&mut self.steps);
        steps.append(&mut self.events);
        if status::differs(self.before, &self.after) {
            steps.push(Step::One(Action::replace_status(&self.after)));
        }
        Decision { steps, next }
    }
}
