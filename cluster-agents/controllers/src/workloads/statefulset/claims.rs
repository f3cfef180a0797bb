//! The PersistentVolumeClaims of one ordinal.
//!
//! The controller deletes no claim. The retention policy decides who owns it, and the garbage collector does the
//! rest: a condemned pod with `whenScaled: Delete`, else the set with `whenDeleted: Delete`, else nobody.

use std::collections::{BTreeMap, BTreeSet};

use kstore_agent_machinery::action::{Action, ERROR, Note};
use kstore_agent_machinery::rest::FailureKind;
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Key, Kind, Watched, controller_reference};
use kstore_kubernetes_types::apps::StatefulSet;
use kstore_kubernetes_types::core::{
    PersistentVolumeClaim, PersistentVolumeClaimVolumeSource, Pod, Volume,
};
use kstore_kubernetes_types::meta::OwnerReference;

use super::NAME;
use super::members::{Members, Ordinal, split_name};
use super::plan::failure_note;

/// Stateful sets by the names of their claims without the ordinal.
pub(super) static SETS_BY_CLAIM_PREFIX: Index<StatefulSet> = Index {
    name: "stateful sets by claim prefix",
    kind: Kind::StatefulSet,
    entries: |set| {
        let templates = set.spec.iter().flat_map(|spec| &spec.volume_claim_templates).flatten();
        templates
            .map(|claim| format!("{}/{}-{}", set.namespace(), claim.name(), set.name()))
            .collect()
    },
};

/// The sets that would use a claim of this name.
pub(super) fn sets_of(world: &World, claim: &PersistentVolumeClaim) -> Vec<Key> {
    let Some((prefix, _)) = split_name(claim.name()) else { return Vec::new() };
    let entry = format!("{}/{prefix}", claim.namespace());
    world.indexed(&SETS_BY_CLAIM_PREFIX, &entry).map(|set| set.key()).collect()
}

pub(super) struct Claims<'a> {
    members: &'a Members<'a>,
    ordinal: Ordinal,
    pod_name: String,
    deleted_with_set: bool,
    deleted_when_scaled: bool,
}

impl Members<'_> {
    pub(super) fn claims(&self, ordinal: Ordinal) -> Claims<'_> {
        let policy = self.spec.claim_retention_policy.as_ref();
        Claims {
            members: self,
            ordinal,
            pod_name: self.pod_name(ordinal),
            deleted_with_set: policy.is_some_and(|policy| policy.when_deleted == "Delete"),
            deleted_when_scaled: policy.is_some_and(|policy| policy.when_scaled == "Delete"),
        }
    }
}

impl Claims<'_> {
    /// The templates by the names of their claims. Of two templates with one name the last counts.
    fn templates(&self) -> BTreeMap<String, &PersistentVolumeClaim> {
        let templates = self.members.spec.volume_claim_templates.iter().flatten();
        templates
            .map(|template| (format!("{}-{}", template.name(), self.pod_name), template))
            .collect()
    }

    fn find(&self, name: &str) -> Option<&PersistentVolumeClaim> {
        self.members
            .world
            .tables
            .claims
            .named(self.members.set.namespace(), name)
            .map(AsRef::as_ref)
    }

    pub(super) fn existing(&self) -> impl Iterator<Item = &PersistentVolumeClaim> {
        self.templates().into_keys().filter_map(|name| self.find(&name))
    }

    pub(super) fn are_mounted_by(&self, pod: &Pod) -> bool {
        let volumes = pod.spec.iter().flat_map(|spec| &spec.volumes).flatten();
        let mounted: BTreeSet<(&str, &String)> = volumes
            .filter_map(|volume| {
                Some((volume.name.as_str(), &volume.persistent_volume_claim.as_ref()?.claim_name))
            })
            .collect();
        self.templates().iter().all(|(name, template)| mounted.contains(&(template.name(), name)))
    }

    /// Puts a volume for each claim in front of the pod's others; it replaces one of the same name.
    pub(super) fn mount(&self, pod: &mut Pod) {
        let templates = self.templates();
        let names: BTreeSet<&str> = templates.values().map(|template| template.name()).collect();
        let claimed = templates.into_iter().map(|(claim_name, template)| {
            let source = PersistentVolumeClaimVolumeSource { claim_name, ..Default::default() };
            Volume {
                name: template.name().to_owned(),
                persistent_volume_claim: Some(source.into()),
                ..Volume::default()
            }
        });
        let volumes = &mut pod.spec.get_or_insert_default().volumes;
        let others = volumes
            .take()
            .into_iter()
            .flatten()
            .filter(|volume| !names.contains(volume.name.as_str()));
        *volumes = Some(claimed.chain(others).collect());
    }

    /// Whether a claim of a pod that was scaled away has yet to be collected.
    pub(super) fn await_collection(&self) -> bool {
        self.deleted_when_scaled
            && self.existing().flat_map(owners).any(|owner| self.names_pod(owner))
    }

    pub(super) fn create_missing(&self) -> impl Iterator<Item = Action> {
        let missing = self.templates().into_iter().filter(|(name, _)| self.find(name).is_none());
        missing.map(|(name, template)| self.create(&name, template))
    }

    fn create(&self, name: &str, template: &PersistentVolumeClaim) -> Action {
        let Members { set, spec, .. } = *self.members;
        let mut claim = template.clone();
        claim.metadata.name = Some(name.to_owned());
        claim.metadata.namespace.clone_from(&set.metadata.namespace);
        let selected = spec.selector.match_labels.clone().unwrap_or_default();
        claim.metadata.labels.get_or_insert_default().extend(selected);
        let pod = format!("Pod {} in StatefulSet {}", self.pod_name, set.name());
        let created = format!("Create Claim {name} {pod} success");
        let failed = format!("Create Claim {name} for {pod} failed error: {ERROR}");
        let cause = format!("failed to create PVC {name}: {ERROR}");
        Action::create(&self.with_right_owner(&claim).unwrap_or(claim))
            .on_success(Note::normal(set, NAME, "SuccessfulCreate", created))
            .ignoring(FailureKind::AlreadyExists)
            .on_failure(Note::warning(set, NAME, "FailedCreate", failed))
            .on_failure(failure_note(set, "Create", &self.pod_name, &cause))
    }

    /// Updates the claims whose owners do not agree with the retention policy.
    pub(super) fn correct_owners(&self) -> Vec<Action> {
        let corrected = self.existing().filter_map(|claim| self.with_right_owner(claim));
        corrected.map(|claim| Action::replace(&claim)).collect()
    }

    /// Warns of the claims that the retention policy cannot be applied to. The spelling is upstream's.
    pub(super) fn conflict_warnings(&self) -> impl Iterator<Item = Action> {
        let has_policy = self.deleted_with_set || self.deleted_when_scaled;
        let foreign =
            self.existing().filter(move |claim| has_policy && self.has_other_controller(claim));
        foreign.map(|claim| {
            let message = format!(
                "PersistentVolumeClaim {} has a conflicting OwnerReference that acts as a manging \
                 controller, the retention policy is ignored for this claim",
                claim.name()
            );
            Action::warning(self.members.set, NAME, "ConflictingController", message)
        })
    }

    fn pod(&self) -> Option<&Pod> {
        self.members.pods.get(&self.ordinal).copied()
    }

    fn names_pod(&self, owner: &OwnerReference) -> bool {
        owner.kind == "Pod" && owner.name == self.pod_name
    }

    fn is_ours(&self, owner: &OwnerReference) -> bool {
        owner.uid == self.members.set.uid() || self.pod().is_some_and(|pod| owner.uid == pod.uid())
    }

    /// Whether an owner is an earlier set or pod of the same name, with which the claim is to be collected.
    fn is_predecessor(&self, owner: &OwnerReference) -> bool {
        let names_set = owner.kind == "StatefulSet" && owner.name == self.members.set.name();
        (names_set || self.names_pod(owner)) && !self.is_ours(owner)
    }

    fn has_other_controller(&self, claim: &PersistentVolumeClaim) -> bool {
        claim.controller().is_some_and(|owner| !self.is_ours(owner))
    }

    fn owner_by_policy(&self) -> Option<OwnerReference> {
        if self.deleted_when_scaled && !self.members.ordinals.contains(&self.ordinal) {
            return self.pod().map(controller_reference);
        }
        self.deleted_with_set.then(|| controller_reference(self.members.set))
    }

    /// `None` if the claim is to be left as it is.
    fn with_right_owner(&self, claim: &PersistentVolumeClaim) -> Option<PersistentVolumeClaim> {
        let wanted = self.owner_by_policy().filter(|_| !self.has_other_controller(claim));
        let is_right = owners(claim).filter(|owner| self.is_ours(owner)).eq(&wanted);
        if is_right || owners(claim).any(|owner| self.is_predecessor(owner)) {
            return None;
        }
        let others = owners(claim).filter(|owner| !self.is_ours(owner)).cloned();
        let mut corrected = claim.clone();
        corrected.metadata.owner_references = Some(others.chain(wanted).collect());
        Some(corrected)
    }
}

fn owners(claim: &PersistentVolumeClaim) -> impl Iterator<Item = &OwnerReference> {
    claim.metadata.owner_references.iter().flatten()
}
