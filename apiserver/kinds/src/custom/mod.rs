//! Custom resources: kinds whose rules are written in their definitions.
//!
//! ```text
//!   definition ─► Definition (schemas of all versions) ◄── Custom, one for each version ◄── Kind
//! ```
//!
//! A schema is read when its first object comes, and forgotten when none has come for a while: clusters have
//! hundreds of definitions, most of which nobody uses.

mod columns;
mod definition;
mod packed;
mod rules;
mod versions;

use std::borrow::Cow;
use std::sync::Arc;

use kstore_objects::field::{FieldErrors, Path};
use kstore_objects::json_path::JsonPath;
use kstore_objects::object::{self, Object, objects};
use kstore_objects::structural::Schema;
use serde_json::Value;

use crate::definitions::has_condition;
use crate::fields::{complain, meta, names};
use crate::row::{ALL_VERBS, PLAIN, Row, SCALE, STATUS, Scope};
use crate::{Column, Kind, Name};

pub use definition::Definition;
pub(crate) use definition::settle_metadata;
pub use versions::rank;

use columns::Cells;

/// What all custom resources have in common.
static CUSTOM: Row = PLAIN;

/// What is particular about one version of a custom resource.
#[derive(Debug)]
pub struct Custom {
    /// What all versions share.
    pub definition: Arc<Definition>,
    api_version: String,
    cells: Cells,
    /// Names of selectable fields, and where their values are.
    selectable: Vec<(Name, JsonPath)>,
    scale: Option<Scale>,
    has_status: bool,
    pub(crate) is_served: bool,
}

/// Where an object has its number of replicas.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scale {
    /// The number that is wanted.
    pub wanted: Vec<String>,
    /// The number that there is.
    pub is: Vec<String>,
    /// The selector of what is counted, as a text; may be empty.
    pub selector: Vec<String>,
}

impl Scale {
    fn read(scale: &Object) -> Self {
        let path = |field| {
            let text = object::text(scale, &[field]).trim_start_matches('.');
            text.split('.').filter(|name| !name.is_empty()).map(str::to_owned).collect()
        };
        Self {
            wanted: path("specReplicasPath"),
            is: path("statusReplicasPath"),
            selector: path("labelSelectorPath"),
        }
    }
}

/// The kinds of a definition, one for each version, served or not; none before its names are accepted. `before`
/// is what was made of an earlier state of it.
#[must_use]
pub fn kinds(of: &Object, revision: u64, before: Option<&Definition>) -> Vec<Arc<Kind>> {
    if !has_condition(of, "NamesAccepted") && !has_condition(of, "Established") {
        return Vec::new();
    }
    // Whoever may write a status must not choose whose objects these are.
    let plural = |path| object::text(of, path);
    if plural(&["status", "acceptedNames", "plural"]) != plural(&["spec", "names", "plural"]) {
        return Vec::new();
    }
    let definition = Arc::new(Definition::read(of, revision, before));
    let versions = objects(of, &["spec", "versions"]);
    versions.map(|version| Arc::new(kind(of, version, &definition))).collect()
}

/// The kind of a definition in the version in which its objects are stored, served or not. There is none where the
/// server itself has a resource of that name: what lies there is not of the definition.
#[must_use]
pub fn stored_kind(of: &Object, revision: u64) -> Option<Arc<Kind>> {
    if is_built_in(of) {
        return None;
    }
    let definition = Arc::new(Definition::read(of, revision, None));
    let is_stored = |version: &&Object| object::flag(version, &["storage"]);
    let version = objects(of, &["spec", "versions"]).find(is_stored)?;
    Some(Arc::new(kind(of, version, &definition)))
}

fn kind(of: &Object, version: &Object, definition: &Arc<Definition>) -> Kind {
    let names = |field| object::text(of, &["status", "acceptedNames", field]).to_owned();
    let list = |field| {
        let all = object::list(of, &["status", "acceptedNames", field]);
        all.iter().filter_map(Value::as_str).map(|name| Name::from(name.to_owned())).collect()
    };
    let group = object::text(of, &["spec", "group"]);
    let own = object::text(version, &["name"]);
    let part = |name: &str| object::map(version, &["subresources", name]);
    let parts = [("status", STATUS), ("scale", SCALE)];
    let (columns, cells) = columns::read(version);
    let selectable: Vec<(Name, JsonPath)> = objects(version, &["selectableFields"])
        .filter_map(|field| {
            let text = object::text(field, &["jsonPath"]);
            let name = text.trim_start_matches('.').to_owned();
            Some((Name::from(name), JsonPath::read(text).ok()?))
        })
        .collect();
    let custom = Custom {
        definition: Arc::clone(definition),
        api_version: format!("{group}/{own}"),
        cells,
        selectable,
        scale: part("scale").map(Scale::read),
        has_status: part("status").is_some(),
        is_served: object::flag(version, &["served"]),
    };
    let mut kind = Kind::built_in(&CUSTOM);
    kind.group = group.to_owned().into();
    kind.version = own.to_owned().into();
    kind.kind = names("kind").into();
    kind.list_kind = names("listKind").into();
    // Objects lie where the definition's own name says, whatever a status says later.
    kind.resource = object::text(of, &["spec", "names", "plural"]).to_owned().into();
    kind.singular = names("singular").into();
    kind.short_names = list("shortNames");
    kind.categories = list("categories");
    kind.scope = match object::text(of, &["spec", "scope"]) {
        "Cluster" => Scope::Cluster,
        _ => Scope::Namespaced,
    };
    kind.verbs = ALL_VERBS;
    kind.subresources =
        parts.into_iter().filter(|(name, _)| part(name).is_some()).map(|(_, part)| part).collect();
    kind.stored_under = format!("{group}/{}", kind.resource).into();
    kind.columns = columns;
    kind.selectable = custom.selectable.iter().map(|(name, _)| name.clone()).collect();
    kind.deprecation = versions::deprecation(of, version).into();
    kind.has_generation = true;
    kind.unconditional_update = false;
    kind.with_custom(custom)
}

/// Whether a definition has the name of a resource that the server has without it.
pub(crate) fn is_built_in(definition: &Object) -> bool {
    let group = object::text(definition, &["spec", "group"]);
    let plural = object::text(definition, &["spec", "names", "plural"]);
    crate::ROWS.iter().any(|row| row.group == group && row.resource == plural)
}

impl Custom {
    fn schema(&self) -> Arc<Schema> {
        self.definition.schema(&self.api_version)
    }

    /// Where an object has its number of replicas, if the kind says so.
    #[must_use]
    pub fn scale(&self) -> Option<&Scale> {
        self.scale.as_ref()
    }

    /// The cells of an object; of a part of it, if that has what they are made of.
    pub(crate) fn cells(&self, object: &Object, now: i64) -> Vec<Value> {
        self.cells.of(self.filled(object), now)
    }

    pub(crate) fn cells_from(&self) -> Option<Vec<String>> {
        self.cells.needs()
    }

    /// The value of a selectable field, as selectors compare it.
    pub(crate) fn selected(&self, object: &Object, field: &str) -> String {
        let Some((_, path)) = self.selectable.iter().find(|(name, _)| name == field) else {
            return String::new();
        };
        match path.first(&Value::Object(self.filled(object))) {
            None | Some(Value::Null) => String::new(),
            Some(Value::String(text)) => text.clone(),
            Some(other) => other.to_string(),
        }
    }

    /// An object that may have been written before its definition had the defaults of today.
    fn filled(&self, object: &Object) -> Object {
        let mut object = object.clone();
        self.default(&mut object);
        object
    }

    pub(crate) fn default(&self, object: &mut Object) {
        self.schema().fill_in(object);
    }

    /// Brings an object into the form of the schema. The answer are the paths of what was not known.
    pub(crate) fn settle(&self, object: &mut Object) -> Vec<String> {
        self.definition.settle(&self.api_version, object)
    }

    /// An object as it is stored. Without a webhook all versions have the same members.
    pub(crate) fn as_stored<'a>(&self, object: &'a Object) -> Cow<'a, Object> {
        if self.definition.stored() == self.api_version {
            return Cow::Borrowed(object);
        }
        let mut stored = object.clone();
        stored.insert("apiVersion".to_owned(), self.definition.stored().into());
        self.definition.complete(&mut stored);
        Cow::Owned(stored)
    }

    /// An object of another version in this one, where no webhook converts.
    pub(crate) fn adopt(&self, object: &Object) -> Object {
        let mut adopted = object.clone();
        adopted.insert("apiVersion".to_owned(), self.api_version.as_str().into());
        self.settle(&mut adopted);
        adopted
    }

    pub(crate) fn read_stored(&self, object: &mut Object) {
        self.definition.read_stored(&self.api_version, object);
    }

    pub(crate) fn prepare_create(&self, new: &mut Object) {
        if self.has_status {
            new.remove("status");
        }
    }

    pub(crate) fn prepare_update(&self, new: &mut Object, old: &Object) {
        if self.has_status {
            crate::with_old_status(new, old);
        }
    }

    /// Whoever reports a status changes nothing else, but who wrote what.
    pub(crate) fn prepare_status_update(new: &mut Object, old: &Object) {
        let managers = object::at(new, &["metadata", "managedFields"]).cloned();
        let revision = object::at(new, &["metadata", "resourceVersion"]).cloned();
        if let Some(metadata) = old.get("metadata") {
            new.insert("metadata".to_owned(), metadata.clone());
        }
        for (field, value) in [("managedFields", managers), ("resourceVersion", revision)] {
            match value {
                Some(value) => object::set(new, &["metadata", field], value),
                None => drop(object::remove(new, &["metadata", field])),
            }
        }
    }

    /// Checks an object, which was another before. The answer is warnings about what may stay wrong.
    pub(crate) fn validate(
        &self,
        new: &Object,
        old: Option<&Object>,
        errors: &mut FieldErrors,
    ) -> Vec<String> {
        let (schema, whole) = (self.schema(), Path::default());
        let (value, old_value) = (Value::from(new.clone()), old.cloned().map(Value::from));
        schema.check(&value, old_value.as_ref(), &whole, errors);
        self.check_scale(new, errors);
        schema.each_embedded(new, &whole, &mut |object, path| check_embedded(object, path, errors));
        let mut before = FieldErrors::default();
        if let Some(old) = old {
            schema.check_lists(old, &whole, &mut before);
        }
        // What stood there twice already may go on standing there.
        if before.is_empty() {
            schema.check_lists(new, &whole, errors);
        }
        self.definition.rules(&self.api_version).ask(&value, old_value.as_ref(), errors)
    }

    pub(crate) fn validate_status(
        &self,
        new: &Object,
        old: &Object,
        errors: &mut FieldErrors,
    ) -> Vec<String> {
        let schema = self.schema();
        if let (Some(of), Some(status)) = (schema.member("status"), new.get("status")) {
            of.check(status, old.get("status"), &Path::new("status"), errors);
        }
        self.check_scale(new, errors);
        let rules = self.definition.rules(&self.api_version);
        rules.ask(&Value::from(new.clone()), Some(&Value::from(old.clone())), errors)
    }

    fn check_scale(&self, object: &Object, errors: &mut FieldErrors) {
        const MOST: i64 = i32::MAX as i64;
        let Some(scale) = &self.scale else { return };
        for path in [&scale.wanted, &scale.is] {
            let names: Vec<&str> = path.iter().map(String::as_str).collect();
            let Some(value) = object::at(object, &names) else { continue };
            let at = Path::new(format!(".{}", path.join(".")));
            match value.as_i64() {
                Some(count) if count < 0 => {
                    errors.invalid(&at, count, "should be a non-negative integer");
                }
                Some(count) if count > MOST => {
                    errors.invalid(&at, count, format!("should be less than or equal to {MOST}"));
                }
                _ => {}
            }
        }
    }

    /// Finalizers may have any name; one without a domain may be somebody else's, too.
    pub(crate) fn warnings(new: &Object, old: Option<&Object>) -> Vec<String> {
        const STANDARD: [&str; 3] = ["orphan", "foregroundDeletion", "kubernetes"];
        let finalizers = |of| object::list(of, &["metadata", "finalizers"]);
        let mut warnings = Vec::new();
        for name in finalizers(new) {
            let (known, name) =
                (old.is_some_and(|old| finalizers(old).contains(name)), name.as_str());
            let Some(name) = name.filter(|name| !known && !name.contains('/')) else { continue };
            if !STANDARD.contains(&name) {
                let how = if name.contains('.') { " including a path (/)" } else { "" };
                warnings.push(format!(
                    "metadata.finalizers: {name:?}: prefer a domain-qualified finalizer name{how} to \
                     avoid accidental conflicts with other finalizer writers"
                ));
            }
        }
        warnings
    }
}

/// An object inside another says what it is, and its metadata are good.
fn check_embedded(object: &Object, path: &Path, errors: &mut FieldErrors) {
    for field in ["apiVersion", "kind"] {
        let at = path.child(field);
        match object.get(field) {
            None => errors.required(&at, ""),
            Some(Value::String(text)) if text.is_empty() => {
                errors.invalid(&at, "", "must not be empty");
            }
            Some(Value::String(_)) => {}
            Some(other) => errors.invalid(&at, other.clone(), "must be a string"),
        }
    }
    if let Some(metadata) = object::map(object, &["metadata"]) {
        let name = object::text(metadata, &["name"]);
        let at = path.child("metadata");
        if !name.is_empty() {
            complain(&names::path_segment(name), &at.child("name"), name, errors);
        }
        meta::check_labels_of(object, &at, errors);
    }
}

/// A column by its parts, none of which is written in the program.
fn column(name: String, cell: crate::CellType, description: String) -> Column {
    let (name, description) = (Cow::Owned(name), Cow::Owned(description));
    Column { name, cell, format: "", description, priority: 0 }
}
