//! Update: an object becomes another, made from the newest state and written if that still stands.

use kstore_kinds::{Kind, meta};
use kstore_objects::field::{FieldErrors, Path};
use kstore_objects::object::{self, Object};
use kstore_objects::status::{Resource, Status};
use kstore_ownership::keep_times;

use super::admit::Step;
use super::apply::Wish;
use super::create::invalid_if;
use super::{ATTEMPTS, Call, DryRun, RACES, Registry, metadata, revision, stored};
use crate::auth;
use crate::auth::lookup::Answer;
use crate::storage::{Guarded, Stored, Written};

/// What an update came to.
pub(crate) enum Updated {
    /// The object is this now.
    Changed(Object),
    /// There was none; it was created.
    Created(Object),
}

/// Which part of an object an update may change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Part {
    /// All but the status, where the status has a path of its own.
    Main,
    /// The status, labels and annotations.
    Status,
    /// A part with a path of its own and this name, as far as its kind lets it.
    Named(&'static str),
    /// Whatever the maker changed: it knows what it may.
    Whole,
}

/// Makes a new object from an old one.
pub(super) type Make<'a> = &'a mut (dyn FnMut(&Object) -> Answer<Object> + Send);

/// How an update gets its new object from the newest state.
pub(super) enum Edit<'a> {
    /// By a function of the object.
    Object(Make<'a>),
    /// By server-side apply.
    Apply(&'a Wish<'a>),
    /// By a function of the object's `Scale`, which is what admission sees of this call.
    Scale(&'a Call<'a>, Make<'a>),
}

/// The resourceVersion that a body names: none, or one that must be the newest.
fn wanted_revision(object: &Object) -> &str {
    match object::text(object, &["metadata", "resourceVersion"]) {
        "0" => "",
        wanted => wanted,
    }
}

impl Registry {
    /// Replaces an object (PUT).
    pub(crate) async fn update(
        &self,
        call: &Call<'_>,
        part: Part,
        body: Object,
    ) -> Answer<Updated> {
        let found = self.change(call, part, |_| Ok(body.clone())).await;
        match found {
            Ok(object) => Ok(Updated::Changed(object)),
            Err(status)
                if status == call.not_found()
                    && call.kind.create_on_update
                    && part == Part::Main =>
            {
                self.check_may_create(call)?;
                let mut body = body;
                object::remove(&mut body, &["metadata", "resourceVersion"]);
                self.create(call, body).await.map(Updated::Created)
            }
            Err(status) => Err(status),
        }
    }

    /// An update that creates is a creation also to those who say who may.
    pub(super) fn check_may_create(&self, call: &Call<'_>) -> Answer<()> {
        let asked = call.attributes("create");
        let decision = self.access.authorise(call.user, &asked);
        if decision.is_allowed() {
            return Ok(());
        }
        Err(Box::new(auth::forbidden(call.user, &asked, decision.reason())))
    }

    /// Makes an object another: `make` says which, from the newest state, and is asked again when
    /// somebody else was faster. What names a state that has passed is refused then.
    pub(crate) async fn change(
        &self,
        call: &Call<'_>,
        part: Part,
        mut make: impl FnMut(&Object) -> Answer<Object> + Send,
    ) -> Answer<Object> {
        self.edit(call, part, Edit::Object(&mut make)).await
    }

    /// The same for any way to get the new object.
    pub(super) async fn edit(
        &self,
        call: &Call<'_>,
        part: Part,
        mut edit: Edit<'_>,
    ) -> Answer<Object> {
        let mut current = self.stored(call).await?;
        let turn = self.turn_for(call, current.value.len()).await;
        if turn.is_some() {
            // Others have had their turns meanwhile.
            current = self.stored(call).await?;
        }
        for _ in 0..RACES {
            let old = self.decode(call.kind, &current.value, current.mod_revision).await?;
            let new = match &mut edit {
                Edit::Object(make) => make(&old)?,
                Edit::Apply(wish) => self.applied(call, Some(&old), wish).await?,
                Edit::Scale(call, make) => Box::pin(self.scaled(call, &old, make)).await?,
            };
            check_meant(call, &new, &old)?;
            match self.replace(call, part, &current, &old, new).await? {
                Replaced::Done(object) => return Ok(object),
                Replaced::Outrun(newer) => current = newer,
            }
        }
        Err(call.modified())
    }

    /// Changes an object in place for an act that has been admitted, such as a binding. Of the result only the metadata is
    /// validated, and nothing is defaulted, noted or charged.
    pub(crate) async fn amend(
        &self,
        call: &Call<'_>,
        mut amend: impl FnMut(&mut Object) -> Answer<()> + Send,
    ) -> Answer<()> {
        for _ in 0..RACES {
            let Stored { key, value, mod_revision: expected, lease, .. } =
                self.stored(call).await?;
            let _turn = self.turn_for(call, value.len()).await;
            let mut object = self.decode(call.kind, &value, expected).await?;
            amend(&mut object)?;
            let mut errors = FieldErrors::default();
            meta::validate(&object, call.kind, &mut errors);
            invalid_if(call.kind, &object, &errors)?;
            let value = Some(self.encode(call.kind, &mut object).await?);
            drop(object);
            let writes = vec![Guarded { key, expected, value, lease }];
            if call.dry_run == DryRun::Yes
                || matches!(self.write(call, writes).await?, Written::Done { .. })
            {
                return Ok(());
            }
        }
        Err(call.modified())
    }

    /// Admits `new`, and writes it where `current` stands.
    async fn replace(
        &self,
        call: &Call<'_>,
        part: Part,
        current: &Stored,
        old: &Object,
        mut new: Object,
    ) -> Answer<Replaced> {
        let kind = call.kind;
        kind.default(&mut new);
        self.note(call, Some(old), &mut new).await;
        // Mutators pass over objects that are being deleted: a client must not be able to pretend that.
        metadata::keep(&mut new, old);
        self.admit(call, Step::Mutate, Some(&mut new), Some(old)).await?;
        prepare(kind, part, &mut new, old);
        kind.note_time(&mut new, &metadata::timestamp(self.now()));
        let unreserved = kind.has_addresses.then(|| new.clone());
        let mut reserved = self.reserve(call, &mut new, Some(old)).await?;
        let warnings = self.checked(call, || check_change(kind, part, &new, old)).await?;
        warnings.into_iter().for_each(|text| call.warn(text));
        self.admit(call, Step::Validate, Some(&mut new), Some(old)).await?;
        let mut write = self.own_write(kind, current, old, &mut new).await?;
        for _ in 0..ATTEMPTS {
            let quotas = self.charge(call, &mut new, Some(old)).await?;
            let Some(own) = write.clone().filter(|_| call.dry_run == DryRun::No) else {
                return Ok(Replaced::Done(new));
            };
            if own.value.is_none() {
                // What goes by losing its last finalizer lets go of all that it held.
                reserved = self.release(call, old).await?;
            }
            let writes = [own].into_iter().chain(reserved.drain(..)).chain(quotas).collect();
            let found = match self.write(call, writes).await? {
                Written::Done { revision } => {
                    object::set(&mut new, &["metadata", "resourceVersion"], revision.to_string());
                    return Ok(Replaced::Done(new));
                }
                Written::Refused { current } => current.into_iter().next().flatten(),
            };
            let found = found.ok_or_else(|| call.not_found())?;
            if found.mod_revision != current.mod_revision {
                return Ok(Replaced::Outrun(found));
            }
            // Only a quota or an address has changed: the object stays admitted.
            if let Some(unreserved) = &unreserved {
                new.clone_from(unreserved);
                reserved = self.reserve(call, &mut new, Some(old)).await?;
                write = self.own_write(kind, current, old, &mut new).await?;
            }
        }
        Err(call.modified())
    }

    /// The write of the object itself; `None` if the store has it as it should be.
    async fn own_write(
        &self,
        kind: &Kind,
        current: &Stored,
        old: &Object,
        new: &mut Object,
    ) -> Answer<Option<Guarded>> {
        let mut value = None;
        if !is_over(kind, new) {
            // An update that changes nothing is how objects are migrated to a new storage version.
            let is_kept = |new: &mut Object| {
                keep_times(old, new);
                new == old && stored::is_in_storage_version(kind, &current.value)
            };
            if is_kept(new) {
                new.clone_from(old);
                return Ok(None);
            }
            value = Some(self.encode(kind, new).await?);
            if kind.converted_by_webhook().is_some() && is_kept(new) {
                return Ok(None);
            }
        }
        // What goes by itself goes an hour after it was written last.
        let lease = if kind.expires { self.lease_of(kind, new).await? } else { current.lease };
        Ok(Some(Guarded { key: current.key.clone(), expected: current.mod_revision, value, lease }))
    }
}

/// What became of a write.
enum Replaced {
    Done(Object),
    /// The object has changed, and is this now.
    Outrun(Stored),
}

/// Whether the body means the object that is there.
fn check_meant(call: &Call<'_>, new: &Object, old: &Object) -> Answer<()> {
    let wanted = wanted_revision(new);
    if wanted.is_empty() && !call.kind.unconditional_update {
        let mut errors = FieldErrors::default();
        let path = Path::new("metadata.resourceVersion");
        errors.invalid(&path, 0, "must be specified for an update");
        // Upstream names the resource where all others name the kind.
        let Resource { group, name } = call.kind.named();
        return Err(Box::new(Status::invalid(group, name, call.name, &errors)));
    }
    if !wanted.is_empty() {
        revision::number(wanted).map_err(|why| Box::new(Status::new(500, "", why)))?;
    }
    let (asked, real) = (object::uid(new), object::uid(old));
    if !asked.is_empty() && asked != real {
        return Err(call.of_another_uid(asked, real));
    }
    if !wanted.is_empty() && wanted != object::text(old, &["metadata", "resourceVersion"]) {
        return Err(call.modified());
    }
    Ok(())
}

/// Takes back what this part of the object's paths must not change, and fills in the rest.
fn prepare(kind: &Kind, part: Part, new: &mut Object, old: &Object) {
    metadata::keep(new, old);
    match part {
        Part::Main => {
            kind.default(new);
            kind.prepare_update(new, old);
        }
        Part::Status => {
            keep_all_but_status(new, old);
            kind.default(new);
            kind.prepare_status_update(new, old);
        }
        Part::Named(name) => {
            kind.default(new);
            kind.prepare_part(name, new, old);
        }
        Part::Whole => kind.default(new),
    }
    // What the server itself changes, such as a pod's node, is nothing that somebody wanted anew.
    let is_wanted = matches!(part, Part::Main | Part::Named(_));
    if is_wanted && kind.has_generation && kind.counts_change(new, old) {
        metadata::next_generation(new, old);
    }
}

/// A write of the status leaves everything else as it is, but metadata.
fn keep_all_but_status(new: &mut Object, old: &Object) {
    let status = new.remove("status");
    let metadata = new.remove("metadata");
    *new = old.clone();
    if let Some(metadata) = metadata {
        new.insert("metadata".to_owned(), metadata);
    }
    match status {
        Some(status) => new.insert("status".to_owned(), status),
        None => new.remove("status"),
    };
}

/// Refuses a change that is wrong; the answer is warnings.
fn check_change(kind: &Kind, part: Part, new: &Object, old: &Object) -> Answer<Vec<String>> {
    let (mut errors, mut warnings) = (FieldErrors::default(), Vec::new());
    meta::validate_update(new, old, kind, &mut errors);
    match part {
        Part::Status => warnings = kind.validate_status_update(new, old, &mut errors),
        Part::Named(name) => kind.validate_part(name, new, old, &mut errors),
        // Who makes a whole object may change what updates must not.
        Part::Whole => kind.validate(new, &mut errors),
        Part::Main => {
            kind.validate(new, &mut errors);
            warnings = kind.validate_update(new, old, &mut errors);
            warnings.extend(kind.warnings(new, Some(old)));
        }
    }
    invalid_if(kind, new, &errors).map(|()| warnings)
}

/// Whether an object that is being deleted has nothing left that holds it.
pub(super) fn is_over(kind: &Kind, object: &Object) -> bool {
    object::is_deleting(object)
        && metadata::finalizers(object).is_empty()
        && object::number(object, &["metadata", "deletionGracePeriodSeconds"]).unwrap_or(0) == 0
        && !kind.is_held(object)
}
