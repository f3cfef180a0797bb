//! The replica set with a deployment's present template: its creation, its revision and its annotations.

use kstore_agent_machinery::action::{Action, ERROR, Note};
use kstore_agent_machinery::objects::labels::Labels;
use kstore_agent_machinery::rest::FailureKind;
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::{self, Watched};
use kstore_kubernetes_types::apps::{Deployment, DeploymentCondition, ReplicaSet, ReplicaSetSpec};
use kstore_kubernetes_types::meta::ObjectMeta;

use super::plan::Plan;
use super::rollout::{self, HASH_LABEL, HISTORY, REVISION};
use super::scaling::note_sizes;
use super::{NAME, status};
use crate::workloads::hash;
use crate::workloads::ownership::Owner;

const CREATE_ERROR: &str = "ReplicaSetCreateError";

/// Characters of past revisions that a set remembers.
const HISTORY_MOST: usize = 2000;

/// The longest name of an object.
const NAME_MOST: usize = 253;

impl Plan<'_> {
    pub(super) fn newest_old_revision(&self) -> i64 {
        self.old.iter().map(rollout::revision).max().unwrap_or(0)
    }

    /// Gives the new set, if there is one, its revision, and notes it on the deployment.
    pub(super) fn sync_revision(&mut self) {
        let revision = self.newest_old_revision().saturating_add(1).to_string();
        let Some(mut set) = self.new.take() else { return };
        let changed = annotate(self.before, &mut set, &revision);
        let seconds = self.before.spec.as_ref().and_then(|spec| spec.min_ready_seconds);
        let spec = set.spec.get_or_insert_default();
        let other = spec.min_ready_seconds.unwrap_or(0) != seconds.unwrap_or(0);
        spec.min_ready_seconds = seconds;
        if changed || other {
            self.changed.insert(set.name().to_owned());
        }
        let noted = set.annotation(REVISION).unwrap_or_default().to_owned();
        self.note_revision(&noted);
        // If the status was not written when the set was created, it still tells of the success of the rollout before.
        let is_of_another_set = |progress: &DeploymentCondition| {
            progress.reason.as_deref() == Some("NewReplicaSetAvailable")
                && progress.message.as_ref().is_some_and(|text| !text.contains(set.name()))
        };
        if status::find(self.after.status.as_ref(), "Progressing").is_none_or(is_of_another_set) {
            self.note_progress(
                "True",
                "FoundNewReplicaSet",
                format!("Found new replica set {:?}", set.name()),
            );
        }
        self.new = Some(set);
    }

    fn note_revision(&mut self, revision: &str) {
        let annotations = self.after.metadata.annotations.get_or_insert_default();
        annotations.insert(REVISION.to_owned(), revision.to_owned());
    }

    /// Creates the set for the deployment's template; everything else is left to the next decision.
    pub(super) fn create_new(&mut self, world: &World) {
        let mut set = self.new_set();
        let name = set.name().to_owned();
        if world.tables.replica_sets.find(&set.key()).is_some() {
            // Another set has the same hash: the next one is salted.
            let count = self.status().collision_count.get_or_insert(0);
            *count = count.saturating_add(1);
            return;
        }
        let failed = |why: &str| format!("Failed to create new replica set {name:?}: {why}");
        if !self.before.selects(&set.metadata) {
            // The set would be released at once, and another one created, without end.
            let why = failed("the selector does not match its label pod-template-hash");
            return self.note_progress("False", CREATE_ERROR, why);
        }
        let failure = world.failure(NAME, &self.before.key());
        if let Some(refusal) =
            failure.filter(|why| why.kind == FailureKind::Other && !why.is_ambiguous())
        {
            // The refusal goes into the status before the next attempt.
            self.note_progress("False", CREATE_ERROR, failed(&refusal.message));
            if status::differs(self.before, &self.after) {
                return;
            }
        }
        let size = rollout::new_size(self.before, rollout::sizes(&self.old), 0);
        set.spec.get_or_insert_default().replicas = Some(size);
        let revision = self.newest_old_revision().saturating_add(1).to_string();
        annotate(self.before, &mut set, &revision);
        note_sizes(self.before, &mut set);
        let warning = Note::warning(self.before, NAME, CREATE_ERROR, failed(ERROR));
        let create = Action::create(&set).ignoring(FailureKind::AlreadyExists).on_failure(warning);
        self.steps.push(create.into());
        if size > 0 {
            self.event(format!("Scaled up replica set {name} from 0 to {size}"));
        }
        self.note_revision(&revision);
        self.note_progress(
            "True",
            "NewReplicaSetCreated",
            format!("Created new replica set {name:?}"),
        );
    }

    fn note_progress(&mut self, truth: &str, reason: &str, message: String) {
        if status::has_deadline(self.before) {
            let condition = status::condition("Progressing", truth, reason, message, self.now);
            status::set(self.status(), condition);
        }
    }

    fn new_set(&self) -> ReplicaSet {
        let spec = self.before.spec.clone().unwrap_or_default();
        let collisions = self.before.status.as_ref().and_then(|status| status.collision_count);
        let hash = hash::of_template(&spec.template, collisions);
        let mut template = spec.template;
        let meta = template.metadata.get_or_insert_default();
        meta.labels.get_or_insert_default().insert(HASH_LABEL.to_owned(), hash.clone());
        let labels: Labels = meta.labels.clone().unwrap_or_default();
        let mut selector = spec.selector;
        selector.match_labels.get_or_insert_default().insert(HASH_LABEL.to_owned(), hash.clone());
        let name = self.before.name();
        let most = NAME_MOST - 1 - hash.len();
        let name = name.get(..most).unwrap_or(name);
        ReplicaSet {
            metadata: ObjectMeta {
                name: Some(format!("{name}-{hash}")),
                namespace: self.before.metadata.namespace.clone(),
                labels: Some(labels),
                owner_references: Some(vec![kinds::controller_reference(self.before)]),
                ..ObjectMeta::default()
            },
            spec: Some(ReplicaSetSpec {
                replicas: Some(0),
                min_ready_seconds: spec.min_ready_seconds,
                selector,
                template: Some(template),
                ..ReplicaSetSpec::default()
            }),
            status: None,
            ..ReplicaSet::default()
        }
    }
}

/// Passes a deployment's annotations on to its new set and counts its revision up; whether that
/// changed anything.
fn annotate(deployment: &Deployment, set: &mut ReplicaSet, revision: &str) -> bool {
    let before = set.metadata.annotations.clone().unwrap_or_default();
    let mut after = before.clone();
    let inherited = deployment.metadata.annotations.iter().flatten();
    for (name, value) in inherited {
        if rollout::is_inherited(name) {
            after.insert(name.clone(), value.clone());
        }
    }
    let known = before.get(REVISION);
    let number = |text: &str| text.parse::<i64>().unwrap_or(0);
    if known.map_or(0, |text| number(text)) < number(revision) {
        after.insert(REVISION.to_owned(), revision.to_owned());
        if let Some(known) = known {
            let history = before.get(HISTORY).map(String::as_str).unwrap_or_default();
            after.insert(HISTORY.to_owned(), longer_history(history, known));
        }
    }
    let changed = before != after;
    set.metadata.annotations = Some(after);
    changed
}

fn longer_history(history: &str, revision: &str) -> String {
    let whole = format!("{history},{revision}");
    let mut kept = whole.trim_start_matches(',');
    while let Some((_, newer)) = kept.split_once(',').filter(|_| kept.len() > HISTORY_MOST) {
        kept = newer;
    }
    kept.to_owned()
}
