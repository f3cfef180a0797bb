//! The two things that are done to objects: noting who wrote, and applying.
//!
//! ```text
//!   managedFields ─read─► managers ─update or apply─► managers ─cap─write─► managedFields
//! ```
//!
//! Tracking begins when an object is created. One that has no entries although it exists, because somebody
//! took them away, is not tracked again until something is applied to it: then what is there belongs to
//! `before-first-apply`.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::OnceLock;

use serde_json::Value;

use crate::Object;
use crate::conflict::Conflicts;
use crate::last_applied;
use crate::managers::{self, Entry, Managers, Operation, Owner};
use crate::paths::Paths;
use crate::reset::Reset;
use crate::schema::Schema;
use crate::typed::{self, Duplicates};
use crate::updater::{Shared, Updater, Versioned};
use crate::value::same_members;
use crate::versions::Versions;

/// Keeps track of one kind of object, as it is written through one version and one resource.
#[derive(Clone, Copy)]
pub struct Tracker<'a> {
    /// The types of the kind's objects.
    pub schema: &'a dyn Schema,
    /// The versions of the kind.
    pub versions: &'a dyn Versions,
    /// The version of the request, in which all objects are given.
    pub api_version: &'a str,
    /// The kind.
    pub kind: &'a str,
    /// The subresource of the request, such as `status`; empty for the resource itself.
    pub subresource: &'a str,
    /// What the resource leaves as it is, by version.
    pub resets: &'a BTreeMap<String, Reset>,
    /// An object in which nobody has set anything, in its canonical form. For built-in kinds it has the
    /// structs that are always there; they belong to nobody.
    pub empty: &'a Object,
}

impl fmt::Debug for Tracker<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Tracker({}, {}, {:?})", self.api_version, self.kind, self.subresource)
    }
}

/// Who applies, and how.
#[derive(Debug, Clone, Copy)]
pub struct Apply<'a> {
    /// The name of the manager.
    pub manager: &'a str,
    /// Whether to take what others own.
    pub force: Force,
    /// The time of the request, as RFC 3339 in UTC and whole seconds.
    pub now: &'a str,
}

/// Whether conflicts are overcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Force {
    /// Others lose what is applied.
    Yes,
    /// Conflicts fail the request.
    No,
}

/// Why nothing was applied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Failure {
    /// Others own fields that the patch changes: 409.
    Conflict(Conflicts),
    /// The patch is none for this kind: 400.
    BadRequest(String),
    /// The patch does not fit the schema, or what is stored cannot be read: 500, as upstream has it.
    Internal(String),
}

impl Failure {
    pub(crate) fn within(self, context: &str) -> Self {
        match self {
            Self::Internal(why) => Self::Internal(format!("{context}: {why}")),
            other => other,
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Conflict(conflicts) => conflicts.fmt(out),
            Self::BadRequest(why) | Self::Internal(why) => out.write_str(why),
        }
    }
}

impl std::error::Error for Failure {}

const MANAGED_FIELDS: &str = "managedFields";
const BEFORE_FIRST_APPLY: &str = "before-first-apply";

/// Fields that are nobody's.
const UNOWNED: [&[&str]; 12] = [
    &["apiVersion"],
    &["kind"],
    &["metadata"],
    &["metadata", "name"],
    &["metadata", "namespace"],
    &["metadata", "creationTimestamp"],
    &["metadata", "selfLink"],
    &["metadata", "uid"],
    &["metadata", "clusterName"],
    &["metadata", "generation"],
    &["metadata", "managedFields"],
    &["metadata", "resourceVersion"],
];

fn owned(fields: Paths) -> Paths {
    static PATHS: OnceLock<Paths> = OnceLock::new();
    fields.into_without(PATHS.get_or_init(|| {
        let unowned = UNOWNED.iter().map(|path| Paths::of_fields(path));
        unowned.fold(Paths::default(), |all, path| all.union(&path))
    }))
}

fn entries_of(object: &Object) -> Option<&Value> {
    object.get("metadata")?.get(MANAGED_FIELDS)
}

fn take_entries(object: &mut Object) -> Option<Value> {
    object.get_mut("metadata")?.as_object_mut()?.shift_remove(MANAGED_FIELDS)
}

fn put_entries(object: &mut Object, managers: &Managers) {
    take_entries(object);
    if managers.is_empty() {
        return;
    }
    let metadata = object.entry("metadata").or_insert_with(|| Value::Object(Object::new()));
    if let Some(metadata) = metadata.as_object_mut() {
        metadata.insert(MANAGED_FIELDS.to_owned(), managers::write(managers));
    }
}

/// Whether a client asks to forget all managers: by an empty list, or one with an empty entry.
fn forgets(entries: &Value) -> bool {
    match entries.as_array().map(Vec::as_slice) {
        Some([]) => true,
        Some([Value::Object(entry)]) => entry.is_empty(),
        _ => false,
    }
}

impl Tracker<'_> {
    /// Notes who wrote what, after a create, update or patch that is no apply. `new` is the object that is to be
    /// stored, with the `managedFields` that the client sent, `live` the one that is stored, if any.
    ///
    /// An object that does not fit its schema loses its entries.
    pub fn updated(&self, live: Option<&Object>, new: &mut Object, manager: &str, now: &str) {
        let live = live.unwrap_or(self.empty);
        let sent = take_entries(new);
        let stored = || managers::read(entries_of(live)).unwrap_or_default();
        let mut managers = match sent {
            Some(entries) if self.subresource.is_empty() => match managers::read(Some(&entries)) {
                _ if forgets(&entries) => Managers::new(),
                Ok(managers) if !managers.is_empty() => managers,
                _ => stored(),
            },
            _ => stored(),
        };
        let uid = live.get("metadata").and_then(|metadata| metadata["uid"].as_str());
        if managers.is_empty() && uid.is_some_and(|uid| !uid.is_empty()) {
            return;
        }
        if self.note(live, new, &mut managers, (manager, now)).is_ok() {
            put_entries(new, &managers);
        }
    }

    fn owner(&self, manager: &str, operation: Operation) -> Owner {
        let manager = if manager.is_empty() { "unknown" } else { manager }.to_owned();
        let subresource = self.subresource.to_owned();
        Owner { manager, subresource, api_version: self.api_version.to_owned(), operation }
    }

    fn updater(&self) -> Updater<'_> {
        Updater { schema: self.schema, versions: self.versions, resets: self.resets }
    }

    fn versioned<'v>(
        &self,
        object: &'v Object,
        duplicates: Duplicates,
    ) -> Result<Versioned<'v>, String> {
        let of = self.versions.type_in(self.api_version);
        let of = of.ok_or_else(|| format!("no corresponding type for {}", self.described()))?;
        typed::validate(self.schema, of, object, duplicates)?;
        let api_version = self.api_version.to_owned();
        Ok(Versioned { object: Shared::Given(object), api_version, of })
    }

    /// Gives the fields in which the objects differ to the manager.
    fn note(
        &self,
        live: &Object,
        new: &Object,
        managers: &mut Managers,
        (manager, now): (&str, &str),
    ) -> Result<(), Failure> {
        let typed = |object, which: &str| {
            self.versioned(object, Duplicates::Allowed).map_err(|why| {
                let named = self.named(object);
                Failure::Internal(format!(
                    "failed to convert {which} object ({named}) to smd typed: {why}"
                ))
            })
        };
        let new = typed(new, "new")?;
        let live = typed(live, "live")?;
        let fields = owned(self.updater().update(&live, &new, managers)?);
        if !fields.is_empty() {
            let owner = self.owner(manager, Operation::Update);
            let entry = managers.entry(owner.id()).or_insert_with(|| Entry {
                owner,
                fields: Paths::default(),
                time: None,
            });
            entry.fields = fields.into_union(std::mem::take(&mut entry.fields));
            entry.time = Some(now.to_owned());
        }
        managers::cap(managers);
        Ok(())
    }

    /// The object with the apply configuration of a mutating admission policy merged into it. No owner is noted and
    /// nothing is removed.
    ///
    /// # Errors
    ///
    /// Fails with upstream's text if the patch does not fit the schema, or sets an atomic list, map or struct.
    pub fn mutated(&self, live: &Object, patch: &Object) -> Result<Object, String> {
        let type_of = |object, duplicates, which: &str| {
            let typed = self.versioned(object, duplicates).map(|typed| typed.of);
            typed.map_err(|why| format!("failed to convert {which} object to typed object: {why}"))
        };
        let of = type_of(patch, Duplicates::Refused, "patch")?;
        let atomics = typed::atomics(self.schema, of, patch);
        if !atomics.is_empty() {
            let rule = "may not mutate atomic arrays, maps or structs";
            return Err(format!("invalid ApplyConfiguration: {rule}: {}", atomics.join(", ")));
        }
        type_of(live, Duplicates::Allowed, "original")?;
        Ok(typed::merge(self.schema, of, live, patch))
    }

    /// The object with a patch applied, which is then brought in its canonical form, defaulted and checked as
    /// one that is sent. Without a live object one is created.
    ///
    /// # Errors
    ///
    /// Fails if others own what the patch changes, or the patch does not fit.
    pub fn applied(
        &self,
        live: Option<&Object>,
        patch: &Object,
        apply: &Apply<'_>,
    ) -> Result<Object, Failure> {
        let live = live.unwrap_or(self.empty);
        let mut managers = managers::read(entries_of(live))
            .map_err(|why| Failure::Internal(format!("failed to decode managed fields: {why}")))?;
        self.check_kind(patch)?;
        if managers.is_empty() {
            self.note(self.empty, live, &mut managers, (BEFORE_FIRST_APPLY, apply.now)).map_err(
                |failure| failure.within("failed to create manager for existing fields"),
            )?;
        }
        let before = (apply.manager == last_applied::KUBECTL).then(|| managers.clone());
        let result = match (self.merged(live, patch, &mut managers, apply), before) {
            (Err(Failure::Conflict(conflicts)), Some(before)) => {
                managers = before;
                self.merged_over_own(live, patch, &mut managers, apply, conflicts)?
            }
            (result, _) => result?,
        };
        let mut object = result.unwrap_or_else(|| live.clone());
        if apply.manager == last_applied::KUBECTL {
            last_applied::note(&mut object, patch);
        }
        put_entries(&mut object, &managers);
        Ok(object)
    }

    /// Applies once more, with force, if all conflicts are with what kubectl applied by itself.
    fn merged_over_own(
        &self,
        live: &Object,
        patch: &Object,
        managers: &mut Managers,
        apply: &Apply<'_>,
        conflicts: Conflicts,
    ) -> Result<Option<Object>, Failure> {
        let of = self.versions.type_in(self.api_version);
        let own = of.and_then(|of| last_applied::fields(self.schema, of, live));
        let left = own.map_or_else(|| conflicts.clone(), |own| conflicts.without(&own));
        if !left.0.is_empty() {
            return Err(Failure::Conflict(left));
        }
        self.merged(live, patch, managers, &Apply { force: Force::Yes, ..*apply })
    }

    fn merged(
        &self,
        live: &Object,
        patch: &Object,
        managers: &mut Managers,
        apply: &Apply<'_>,
    ) -> Result<Option<Object>, Failure> {
        if entries_of(patch).is_some_and(Value::is_array) {
            return Err(Failure::BadRequest("metadata.managedFields must be nil".to_owned()));
        }
        let typed = |object, duplicates, which: &str| {
            self.versioned(object, duplicates).map_err(|why| {
                let named = self.named(object);
                Failure::Internal(format!("failed to create typed {which} object ({named}): {why}"))
            })
        };
        let patch = typed(patch, Duplicates::Refused, "patch")?;
        let live = typed(live, Duplicates::Allowed, "live")?;
        let owner = self.owner(apply.manager, Operation::Apply);
        let id = owner.id();
        let object = self.updater().apply(&live, &patch, managers, &owner, apply.force)?;
        if let Some(entry) = managers.get_mut(&id) {
            entry.fields = owned(std::mem::take(&mut entry.fields));
            if entry.fields.is_empty() {
                managers.remove(&id);
            } else if object.is_some() {
                entry.time = Some(apply.now.to_owned());
            }
        }
        Ok(object)
    }

    fn check_kind(&self, patch: &Object) -> Result<(), Failure> {
        let text = |name: &str| patch.get(name).and_then(Value::as_str).unwrap_or_default();
        if (text("apiVersion"), text("kind")) == (self.api_version, self.kind) {
            return Ok(());
        }
        let kind = described(text("apiVersion"), text("kind"));
        Err(Failure::BadRequest(format!("invalid object type: {kind}")))
    }

    fn described(&self) -> String {
        described(self.api_version, self.kind)
    }

    /// An object as errors name it: `default/web; apps/v1, Kind=Deployment`.
    fn named(&self, object: &Object) -> String {
        let text = |name: &str| {
            object.get("metadata").and_then(|metadata| metadata[name].as_str()).unwrap_or_default()
        };
        format!("{}/{}; {}", text("namespace"), text("name"), self.described())
    }
}

/// A kind as Go prints it: `apps/v1, Kind=Deployment`, `/v1, Kind=Pod`.
fn described(api_version: &str, kind: &str) -> String {
    let slash = if api_version.contains('/') { "" } else { "/" };
    format!("{slash}{api_version}, Kind={kind}")
}

/// Gives the entries of `new` the times of `old` if these are all that the objects differ in, so that a write
/// that changes nothing stays one. It is asked for each update, right before it is stored.
pub fn keep_times(old: &Object, new: &mut Object) {
    let (Some(Value::Array(before)), Some(Value::Array(after))) =
        (entries_of(old), entries_of(new))
    else {
        return;
    };
    let untimed = |entry: &Value| {
        let mut entry = entry.as_object().cloned().unwrap_or_default();
        entry.shift_remove("time");
        entry
    };
    let pairs = || before.iter().zip(after);
    if before.len() != after.len() || !pairs().all(|(a, b)| same_members(&untimed(a), &untimed(b)))
    {
        return;
    }
    let entries = before.clone();
    let mut without = old.clone();
    take_entries(&mut without);
    let sent = take_entries(new);
    let entries = if same_members(&without, new) { Some(Value::Array(entries)) } else { sent };
    if let (Some(entries), Some(Value::Object(metadata))) = (entries, new.get_mut("metadata")) {
        metadata.insert(MANAGED_FIELDS.to_owned(), entries);
    }
}
