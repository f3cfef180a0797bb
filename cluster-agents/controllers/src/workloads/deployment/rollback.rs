//! The rollback that an annotation asks for: what remains of `spec.rollbackTo` of the beta API.

use kstore_agent_machinery::action::{Action, Note};
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::apps::{Deployment, ReplicaSet};

use super::NAME;
use super::plan::Plan;
use super::rollout::{self, HASH_LABEL, ROLLBACK_TO, is_inherited};

/// The revision that is asked for; 0 is the one before the newest.
pub(super) fn requested(deployment: &Deployment) -> Option<i64> {
    deployment.annotation(ROLLBACK_TO)?.parse().ok()
}

/// Restores the template of a revision if that is possible, and removes the request.
pub(super) fn roll_back(plan: &Plan<'_>, requested: i64) -> Action {
    let (deployment, name) = (plan.before, plan.before.name());
    let revision = if requested == 0 { plan.newest_old_revision() } else { requested };
    let has_revision = |set: &&ReplicaSet| rollout::revision(set) == revision;
    let not_found =
        |message| Note::warning(deployment, NAME, "DeploymentRollbackRevisionNotFound", message);
    let mut changed = deployment.clone();
    changed.metadata.annotations.get_or_insert_default().remove(ROLLBACK_TO);
    let note = if revision == 0 {
        not_found("Unable to find last revision.")
    } else if let Some(set) = plan.old.iter().find(has_revision) {
        restore(&mut changed, set);
        let message = format!("Rolled back deployment {name:?} to revision {revision}");
        Note::normal(deployment, NAME, "DeploymentRollback", message)
    } else if plan.new.iter().any(|set| has_revision(&set)) {
        let message = format!(
            "The rollback revision contains the same template as current deployment {name:?}"
        );
        Note::warning(deployment, NAME, "DeploymentRollbackTemplateUnchanged", message)
    } else {
        not_found("Unable to find the revision to rollback to.")
    };
    Action::replace(&changed).on_success(note)
}

fn restore(deployment: &mut Deployment, set: &ReplicaSet) {
    let mut template = set.spec.as_ref().and_then(|spec| spec.template.clone()).unwrap_or_default();
    template.metadata.get_or_insert_default().labels.get_or_insert_default().remove(HASH_LABEL);
    deployment.spec.get_or_insert_default().template = template;
    let annotations = deployment.metadata.annotations.get_or_insert_default();
    annotations.retain(|name, _| !is_inherited(name));
    let of_set = set.metadata.annotations.clone().into_iter().flatten();
    annotations.extend(of_set.filter(|(name, _)| is_inherited(name)));
}
