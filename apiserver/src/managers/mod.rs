//! Managers of fields: who wrote what of an object, and server-side apply.
//!
//! ```text
//!   write ─► the object that is sent, with defaults ─► noted here ─► admission ─► checks ─► store
//! ```
//!
//! `kstore_ownership` does the work; here is what it must know of the kinds that are served.

mod conversions;
mod custom;
pub(crate) mod scale;
mod types;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use kstore_kinds::{Catalogue, Kind};
use kstore_objects::object::{self, Object};
use kstore_objects::schema;
use kstore_objects::schema::conversion::Kinded;
use kstore_ownership::{Inconvertible, OneVersion, Paths, Reset, Schema, Tracker, Type, Versions};

pub(crate) use conversions::Conversions;
use custom::Custom;
use types::{Table, type_of};

/// What tracking one path of one kind takes; made once.
pub(crate) struct Tracked {
    kind: Arc<Kind>,
    /// The same resource in all its versions, this one among them.
    versions: Vec<Arc<Kind>>,
    /// Its types, if they are not in the table.
    custom: Option<Custom>,
    api_version: String,
    part: String,
    resets: BTreeMap<String, Reset>,
    empty: Object,
}

/// Group, version, resource, subresource.
type Path = [String; 4];

/// What is known of all paths that were written to. Bounded by the catalogue.
#[derive(Default)]
pub(crate) struct Trackers(Mutex<BTreeMap<Path, Arc<Tracked>>>);

impl Trackers {
    /// What tracking takes for writes to a kind, or to a part of it.
    pub(crate) fn of(&self, catalogue: &Catalogue, kind: &Arc<Kind>, part: &str) -> Arc<Tracked> {
        let path = [&*kind.group, &*kind.version, &*kind.resource, part].map(str::to_owned);
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(tracked) = known.get(&path).filter(|it| Arc::ptr_eq(&it.kind, kind)) {
            return Arc::clone(tracked);
        }
        let tracked = Arc::new(Tracked::new(catalogue, kind, part));
        known.insert(path, Arc::clone(&tracked));
        tracked
    }

    /// Forgets kinds that are served no more.
    pub(crate) fn retain(&self, served: &Catalogue) {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        known
            .retain(|[group, version, name, _], _| served.resource(group, version, name).is_some());
    }
}

impl Tracked {
    fn new(catalogue: &Catalogue, kind: &Arc<Kind>, part: &str) -> Self {
        let versions = catalogue.versions_of(kind);
        let untouched = kind.untouched(part).iter().map(|path| Paths::of_fields(path));
        let untouched = untouched.fold(Paths::default(), |all, path| all.union(&path));
        let reset = |one: &Arc<Kind>| (one.api_version(), Reset::Fields(untouched.clone()));
        Self {
            resets: versions.iter().map(reset).collect(),
            api_version: kind.api_version(),
            part: part.to_owned(),
            empty: empty(kind.kinded()),
            custom: Custom::of(&versions),
            kind: Arc::clone(kind),
            versions,
        }
    }

    /// Keeps track of writes.
    pub(crate) fn tracker(&self) -> Tracker<'_> {
        Tracker {
            schema: self.custom.as_ref().map_or(&Table as &dyn Schema, |custom| custom),
            versions: self,
            api_version: &self.api_version,
            kind: &self.kind.kind,
            subresource: &self.part,
            resets: &self.resets,
            empty: &self.empty,
        }
    }
}

/// [`Tracker::mutated`] for a built-in kind that is no resource of its own: a `Scale` or a `Binding`, say.
pub(crate) fn mutated_built_in(
    kind: Kinded<'_>,
    live: &Object,
    patch: &Object,
) -> Result<Object, String> {
    let id = schema::types().kind(kind.group, kind.version, kind.kind);
    let api_version = &kind.api_version();
    let versions = &OneVersion { api_version, of: id.map_or(Type::DEDUCED, type_of) };
    let (resets, empty) = (&BTreeMap::new(), &Object::new());
    let tracker = Tracker {
        schema: &Table,
        versions,
        api_version,
        kind: kind.kind,
        subresource: "",
        resets,
        empty,
    };
    tracker.mutated(live, patch)
}

/// An object in which nobody has set anything.
fn empty(kind: Kinded<'_>) -> Object {
    let mut object = Object::new();
    if let Some(id) = schema::types().kind(kind.group, kind.version, kind.kind) {
        // Nothing is of no wrong type.
        let _complaints = schema::decode::check(id, &mut object);
    }
    schema::proto::name_kind(&mut object, &kind.api_version(), kind.kind);
    object
}

impl Versions for Tracked {
    fn type_in(&self, api_version: &str) -> Option<Type> {
        if let Some(custom) = &self.custom {
            return custom.named(api_version);
        }
        let kind = self.versions.iter().find(|kind| kind.api_version() == api_version)?;
        schema::types().kind(&kind.group, &kind.version, &kind.kind).map(type_of)
    }

    fn convert(&self, object: &Object, api_version: &str) -> Result<Object, Inconvertible> {
        let named = |name: &str| self.versions.iter().find(|kind| kind.api_version() == name);
        let from = named(object::text(object, &["apiVersion"])).unwrap_or(&self.kind);
        Ok(from.convert(object, named(api_version).ok_or(Inconvertible::NoSuchVersion)?))
    }
}

#[cfg(test)]
mod tests;
