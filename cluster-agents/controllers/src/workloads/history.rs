//! The ControllerRevisions of a stateful set or daemon set: one for each template that it has had.
//!
//! Invariant: the data of a revision has the bytes that upstream would write, because upstream compares bytes. Here
//! the templates are compared, so revisions that older releases wrote are recognised, too.

use kstore_agent_machinery::action::{self, Action, Part};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::{Watched, controller_reference};
use kstore_kubernetes_types::apps::ControllerRevision;
use kstore_kubernetes_types::core::PodTemplateSpec;
use kstore_kubernetes_types::meta::{ObjectMeta, RawJson};
use kstore_kubernetes_types::{Rest, json};
use kstore_objects::schema::json::escaped;
use serde_json::json;

/// The label that names the revision of a pod.
pub(super) const REVISION_LABEL: &str = "controller-revision-hash";

/// How much of its owner's name goes into the name of a revision.
const PREFIX_MOST: usize = 223;

/// The revisions of one owner, the oldest first.
pub(super) struct History<'a, O> {
    world: &'a World,
    owner: &'a O,
    template: &'a PodTemplateSpec,
    /// Those with the owner's present template: one, unless somebody has made copies.
    pub(super) matching: Vec<&'a ControllerRevision>,
    pub(super) old: Vec<&'a ControllerRevision>,
}

/// The revision of an owner's present template.
pub(super) enum Latest<'a> {
    Found(&'a ControllerRevision),
    /// It has to be created, or to be given the highest number.
    Pending(Box<Action>),
    /// Another template has its name.
    Collision,
}

impl<'a, O: Watched> History<'a, O> {
    pub(super) fn of(world: &'a World, owner: &'a O, template: &'a PodTemplateSpec) -> Self {
        let mut all: Vec<&ControllerRevision> =
            world.tables.revisions.owned_by(owner).map(AsRef::as_ref).collect();
        all.sort_by_key(|revision| (revision.revision, pods::created(*revision)));
        let (matching, old) = all.into_iter().partition(|revision| holds(revision, template));
        Self { world, owner, template, matching, old }
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &'a ControllerRevision> {
        self.old.iter().chain(&self.matching).copied()
    }

    /// A new revision would have `hash` in its name and in the label `hash_label`.
    pub(super) fn latest(&self, hash_label: &str, hash: impl FnOnce() -> String) -> Latest<'a> {
        let number = self.old.last().map_or(1, |newest| newest.revision.saturating_add(1));
        if let Some(&found) = self.matching.last() {
            if found.revision >= number {
                return Latest::Found(found);
            }
            let renumber = Action::patch(found, Part::Whole, json!({"revision": number}));
            return Latest::Pending(renumber.into());
        }
        let new = self.new_revision(number, hash_label, &hash());
        match self.world.tables.revisions.find(&new.key()) {
            None => Latest::Pending(Action::create(&new).into()),
            // It belongs to a deleted owner of the same name, and is created anew when it has been collected.
            Some(namesake) if holds(namesake, self.template) => Latest::Found(namesake),
            Some(_) => Latest::Collision,
        }
    }

    fn new_revision(&self, number: i64, hash_label: &str, hash: &str) -> ControllerRevision {
        let name = self.owner.name();
        let mut labels = self.template.metadata.as_ref().and_then(|meta| meta.labels.clone());
        labels.get_or_insert_default().insert(hash_label.to_owned(), hash.to_owned());
        let metadata = ObjectMeta {
            name: Some(format!("{}-{hash}", name.get(..PREFIX_MOST).unwrap_or(name))),
            namespace: self.owner.metadata().namespace.clone(),
            labels,
            annotations: self.owner.metadata().annotations.clone(),
            owner_references: Some(vec![controller_reference(self.owner)]),
            ..ObjectMeta::default()
        };
        let data = Some(RawJson(data(self.template)));
        ControllerRevision { metadata, data, revision: number, rest: Rest::default() }
    }
}

/// The strategic merge patch that restores a template, which is what `kubectl rollout undo` sends.
pub(super) fn data(template: &PodTemplateSpec) -> String {
    let mut patch = json!({"spec": {"template": action::value(template)}});
    patch["spec"]["template"]["$patch"] = json!("replace");
    patch.sort_all_objects();
    escaped(&patch)
}

/// The template in a revision; `None` if its data is something else.
pub(super) fn template_of(revision: &ControllerRevision) -> Option<PodTemplateSpec> {
    let data = revision.data.as_ref()?.0.as_str();
    let text = ["spec", "template"].into_iter().try_fold(data, |text, name| {
        Some(json::fields(text).ok()?.into_iter().find(|field| field.0 == name)?.1)
    })?;
    // The only other field is `$patch`.
    Some(PodTemplateSpec { rest: Rest::default(), ..json::parse(text).ok()? })
}

fn holds(revision: &ControllerRevision, template: &PodTemplateSpec) -> bool {
    template_of(revision)
        .is_some_and(|own| own.spec == template.spec && own.metadata == template.metadata)
}
