//! A resource as the server knows it: its names, what can be done to it, and its rules.

use std::borrow::Cow;

use kstore_objects::field::FieldErrors;
use kstore_objects::object::{self, Object};
use kstore_objects::raw::Wanted;
use kstore_objects::schema::complaint::Complaint;
use kstore_objects::schema::conversion::Kinded;
use kstore_objects::schema::{self, TypeId};
use kstore_objects::status::Resource;
use serde_json::Value;

use crate::custom::{Custom, Definition, settle_metadata};
use crate::row::{Column, Of, Row, Scope, Subresource, Verb};

/// A name: part of the program for built-in resources.
pub type Name = Cow<'static, str>;

/// One resource of one version of one group. Its methods are its rules; [`Row`] says what each of
/// them does, and the registry when.
#[derive(Debug)]
pub struct Kind {
    /// The API group; empty for the core group.
    pub group: Name,
    /// The version.
    pub version: Name,
    /// The kind, such as `Pod`.
    pub kind: Name,
    /// The kind of its lists, such as `PodList`.
    pub list_kind: Name,
    /// The plural name in paths, such as `pods`.
    pub resource: Name,
    /// The singular name.
    pub singular: Name,
    /// Short names, such as `po`.
    pub short_names: Vec<Name>,
    /// Categories, such as `all`.
    pub categories: Vec<Name>,
    /// Where its objects lie.
    pub scope: Scope,
    /// What can be done to it.
    pub verbs: &'static [Verb],
    /// Its parts with paths of their own.
    pub subresources: Vec<Subresource>,
    /// Where the store has its objects: the key is `/registry/<this>/[<namespace>/]<name>`. Empty if
    /// nothing is kept, and a creation is an act.
    pub stored_under: Name,
    /// The columns of `kubectl get`.
    pub columns: Vec<Column>,
    /// The fields that field selectors know besides `metadata.name` (and `metadata.namespace`).
    pub selectable: Vec<Name>,
    /// The selectable field by which watches are told apart, where many watch a value each.
    pub indexed: Option<Name>,
    /// What everybody is told who asks for the kind; empty for nothing.
    pub deprecation: Name,
    /// Whether `metadata.generation` counts changes of `spec`.
    pub has_generation: bool,
    /// Whether an update without a resourceVersion is taken.
    pub unconditional_update: bool,
    /// Whether an update of an object that is not there creates it.
    pub create_on_update: bool,
    /// Whether its objects go by themselves after an hour.
    pub expires: bool,
    /// Whether its objects have addresses and ports that are the cluster's to give.
    pub has_addresses: bool,
    /// Whether its objects say who may do what, so that nobody gives by them what they do not have.
    pub grants: bool,
    /// Whether its `spec` says who made the object.
    pub notes_requester: bool,
    /// Whether the answer to a deletion is what the object was, and not that it succeeded.
    pub returns_deleted: bool,
    /// The members that selectors look at.
    pub selected_from: Wanted,
    rules: &'static Row,
    /// What its definition says, if it has one.
    custom: Option<Custom>,
}

impl Kind {
    /// A built-in resource.
    pub(crate) fn built_in(row: &'static Row) -> Self {
        let names = |all: &'static [&'static str]| all.iter().copied().map(Name::from).collect();
        Self {
            group: row.group.into(),
            version: row.version.into(),
            kind: row.kind.into(),
            list_kind: format!("{}List", row.kind).into(),
            resource: row.resource.into(),
            singular: row.singular.into(),
            short_names: names(row.short_names),
            categories: names(row.categories),
            scope: row.scope,
            verbs: row.verbs,
            subresources: row.subresources.to_vec(),
            stored_under: row.stored_under.into(),
            columns: row.columns.to_vec(),
            selectable: names(row.selectable),
            indexed: row.indexed.map(Name::from),
            deprecation: row.deprecation.into(),
            has_generation: row.has_generation,
            unconditional_update: row.unconditional_update,
            create_on_update: row.create_on_update,
            expires: row.expires,
            has_addresses: row.has_addresses,
            grants: row.grants,
            notes_requester: row.notes_requester,
            returns_deleted: row.returns_deleted,
            selected_from: selected_from(row),
            rules: row,
            custom: None,
        }
    }

    /// The same with what its definition says.
    pub(crate) fn with_custom(self, custom: Custom) -> Self {
        let metadata = ["metadata.name", "metadata.namespace", "metadata.labels"];
        let own = self.selectable.iter().map(|name| &**name);
        let selected_from = Wanted::of(metadata.into_iter().chain(own));
        Self { selected_from, custom: Some(custom), ..self }
    }

    /// What its definition says, if it is a custom resource.
    #[must_use]
    pub fn custom(&self) -> Option<&Custom> {
        self.custom.as_ref()
    }

    /// Its type in the table, if it is built in.
    #[must_use]
    pub fn type_id(&self) -> Option<TypeId> {
        schema::types().kind(&self.group, &self.version, &self.kind)
    }

    /// Brings an object that somebody sent into the form of the kind. The answer is what strict decoding complains
    /// about, the duplicates that the parser found among it.
    ///
    /// # Errors
    /// Upstream's text if a value is of another type than the kind has there.
    pub fn settle(
        &self,
        object: &mut Object,
        duplicates: Vec<Complaint>,
    ) -> Result<Vec<String>, String> {
        let Some(custom) = &self.custom else {
            let id = self.type_id().ok_or("the kind has no schema")?;
            let unknown = schema::decode::check(id, object)?;
            return Ok(schema::decode::complaints(duplicates, unknown));
        };
        let mut unknown = settle_metadata(object)?;
        unknown.extend(custom.settle(object));
        let unknown = unknown.iter().map(|path| format!("unknown field {path:?}"));
        Ok(schema::decode::complaints(duplicates, Vec::new()).into_iter().chain(unknown).collect())
    }

    /// The resource as texts name it.
    #[must_use]
    pub fn named(&self) -> Resource<'_> {
        Resource { group: &self.group, name: &self.resource }
    }

    /// The kind by its names.
    #[must_use]
    pub fn kinded(&self) -> Kinded<'_> {
        Kinded { group: &self.group, version: &self.version, kind: &self.kind }
    }

    /// What a part of it takes and gives.
    #[must_use]
    pub fn kinded_part(&self, part: &Subresource) -> Kinded<'_> {
        match part.of {
            Of::Own => self.kinded(),
            Of::Other(kind) => kind,
        }
    }

    /// Group and version as objects write them: `v1`, `apps/v1`.
    #[must_use]
    pub fn api_version(&self) -> String {
        self.kinded().api_version()
    }

    /// Whether its objects lie in namespaces.
    #[must_use]
    pub fn is_namespaced(&self) -> bool {
        self.scope == Scope::Namespaced
    }

    /// The subresource of this name.
    #[must_use]
    pub fn subresource(&self, name: &str) -> Option<&Subresource> {
        self.subresources.iter().find(|sub| sub.name == name)
    }

    /// The cells of one object, one for each column. `now` is in seconds since 1970, for ages.
    #[must_use]
    pub fn cells(&self, object: &Object, now: i64) -> Vec<Value> {
        match &self.custom {
            Some(custom) => custom.cells(object, now),
            None => (self.rules.cells)(object, now),
        }
    }

    /// The members that cells are made of; `None` for all.
    #[must_use]
    pub fn cells_from(&self) -> Option<Wanted> {
        if let Some(custom) = &self.custom {
            let paths = custom.cells_from()?;
            let metadata = ["metadata.name", "metadata.creationTimestamp"];
            return Some(Wanted::of(paths.iter().map(String::as_str).chain(metadata)));
        }
        let paths = self.rules.cells_from;
        let metadata =
            ["metadata.name", "metadata.creationTimestamp", "metadata.deletionTimestamp"];
        (!paths.is_empty()).then(|| Wanted::of(paths.iter().copied().chain(metadata)))
    }

    /// What stands beside the cells.
    #[must_use]
    pub fn row_conditions(&self, object: &Object) -> Vec<Value> {
        (self.rules.row_conditions)(object)
    }

    /// The value of a selectable field, as a selector compares it.
    #[must_use]
    pub fn selected(&self, object: &Object, field: &str) -> String {
        match &self.custom {
            Some(custom) => custom.selected(object, field),
            None => (self.rules.selected)(object, field),
        }
    }

    /// Fills in what the object does not say.
    pub fn default(&self, object: &mut Object) {
        match &self.custom {
            Some(custom) => custom.default(object),
            None => (self.rules.default)(object),
        }
    }

    /// Takes away and puts in what a new object must not or must have.
    pub fn prepare_create(&self, new: &mut Object) {
        match &self.custom {
            Some(custom) => custom.prepare_create(new),
            None => (self.rules.prepare_create)(new),
        }
    }

    /// The same for an update through the main path.
    pub fn prepare_update(&self, new: &mut Object, old: &Object) {
        match &self.custom {
            Some(custom) => custom.prepare_update(new, old),
            None => (self.rules.prepare_update)(new, old),
        }
    }

    /// The same for an update through the path of the status.
    pub fn prepare_status_update(&self, new: &mut Object, old: &Object) {
        match &self.custom {
            Some(_) => Custom::prepare_status_update(new, old),
            None => (self.rules.prepare_status_update)(new, old),
        }
    }

    /// Says what is wrong with an object by itself.
    pub fn validate(&self, object: &Object, errors: &mut FieldErrors) {
        (self.rules.validate)(object, errors);
    }

    /// Says what is wrong besides with a new object.
    pub fn validate_create(&self, object: &Object, errors: &mut FieldErrors) {
        match &self.custom {
            Some(custom) => drop(custom.validate(object, None, errors)),
            None => (self.rules.validate_create)(object, errors),
        }
    }

    /// Says what is wrong besides with a change.
    /// The answer is warnings about what was wrong before and may stay.
    pub fn validate_update(
        &self,
        new: &Object,
        old: &Object,
        errors: &mut FieldErrors,
    ) -> Vec<String> {
        match &self.custom {
            Some(custom) => custom.validate(new, Some(old), errors),
            None => {
                (self.rules.validate_update)(new, old, errors);
                Vec::new()
            }
        }
    }

    /// Says what is wrong with a change of the status through its own path.
    /// The answer is warnings about what was wrong before and may stay.
    pub fn validate_status_update(
        &self,
        new: &Object,
        old: &Object,
        errors: &mut FieldErrors,
    ) -> Vec<String> {
        match &self.custom {
            Some(custom) => custom.validate_status(new, old, errors),
            None => {
                (self.rules.validate_status_update)(new, old, errors);
                Vec::new()
            }
        }
    }

    /// Takes back what an update through the path of a part must not change.
    pub fn prepare_part(&self, part: &str, new: &mut Object, old: &Object) {
        (self.rules.prepare_part)(part, new, old);
    }

    /// Says what is wrong with a change through the path of a part.
    pub fn validate_part(&self, part: &str, new: &Object, old: &Object, errors: &mut FieldErrors) {
        (self.rules.validate_part)(part, new, old, errors);
    }

    /// What is wrong with a name, in upstream's words.
    #[must_use]
    pub fn faults_of_name(&self, name: &str) -> Vec<String> {
        (self.rules.name_rule)(name)
    }

    /// What is allowed in an object or a change, and probably not meant.
    #[must_use]
    pub fn warnings(&self, new: &Object, old: Option<&Object>) -> Vec<String> {
        match &self.custom {
            Some(_) => Custom::warnings(new, old),
            None => (self.rules.warnings)(new, old),
        }
    }

    /// Whether `metadata.generation` counts this change, if it counts any.
    #[must_use]
    pub fn counts_change(&self, new: &Object, old: &Object) -> bool {
        if self.custom.is_some() {
            let counted =
                |object: &Object| object.len() - usize::from(object.contains_key("metadata"));
            let is_same = |(name, value): (&String, &Value)| {
                name == "metadata" || old.get(name) == Some(value)
            };
            return counted(new) != counted(old) || !new.iter().all(is_same);
        }
        (self.rules.counts_change)(new, old)
    }

    /// How many seconds an object has to end by itself once it is deleted; `None` if it goes at once.
    #[must_use]
    pub fn grace(&self, object: &Object) -> Option<i64> {
        (self.rules.grace)(object)
    }

    /// Whether something besides `metadata.finalizers` keeps an object that is deleted.
    #[must_use]
    pub fn is_held(&self, object: &Object) -> bool {
        (self.rules.is_held)(object)
    }

    /// Notes in an object that it is being deleted, besides in its metadata.
    pub fn mark_deleted(&self, object: &mut Object) {
        (self.rules.mark_deleted)(object);
    }

    /// Writes into the `spec` of a new object who made it, if the kind says that: `username`, `uid`,
    /// `groups` and `extra`, whatever was sent there.
    pub fn note_requester(&self, new: &mut Object, who: Object) {
        if !self.notes_requester {
            return;
        }
        for member in ["username", "uid", "groups", "extra"] {
            object::remove(new, &["spec", member]);
        }
        for (member, value) in who {
            object::set(new, &["spec", &member], value);
        }
    }

    /// Writes the time into an object where its rules left that open.
    pub fn note_time(&self, object: &mut Object, now: &str) {
        for path in self.rules.begins_now {
            if let Some((first, rest)) = path.split_first()
                && let Some(value) = object.get_mut(*first)
            {
                fill_times(value, rest, now);
            }
        }
    }

    /// Whether clients may ask for this version.
    #[must_use]
    pub fn is_served(&self) -> bool {
        self.custom.as_ref().is_none_or(|custom| custom.is_served)
    }

    /// Its definition, if a webhook converts between its versions. The conversions of this type do not apply then.
    #[must_use]
    pub fn converted_by_webhook(&self) -> Option<&Definition> {
        Some(&*self.custom.as_ref()?.definition).filter(|definition| definition.webhook.is_some())
    }

    /// An object of this version in another version of the same resource.
    #[must_use]
    pub fn convert(&self, object: &Object, to: &Self) -> Object {
        if let Some(custom) = &to.custom {
            return custom.adopt(object);
        }
        let mut converted = self.as_stored(object).into_owned();
        to.from_stored(&mut converted);
        converted
    }

    /// An object of this version as the one that is stored.
    #[must_use]
    pub fn as_stored<'a>(&self, object: &'a Object) -> Cow<'a, Object> {
        if let Some(custom) = &self.custom {
            return custom.as_stored(object);
        }
        let Some(change) = self.rules.to_stored else { return Cow::Borrowed(object) };
        let mut stored = object.clone();
        change(&mut stored);
        Cow::Owned(stored)
    }

    /// Turns a stored object into one of this version. Servers of long ago may have stored it in a version that
    /// is served no more; those have the fields of today's.
    pub fn from_stored(&self, object: &mut Object) {
        if let Some(custom) = &self.custom {
            return custom.read_stored(object);
        }
        (self.rules.from_stored)(object);
        let own = self.api_version();
        if object::text(object, &["apiVersion"]) != own {
            object::set(object, &["apiVersion"], own);
        }
    }
}

fn selected_from(row: &Row) -> Wanted {
    let metadata = ["metadata.name", "metadata.namespace", "metadata.labels"];
    let own = row.selectable.iter().chain(row.selected_from).copied();
    Wanted::of(metadata.into_iter().chain(own))
}

/// Writes the time in the place of every `null` that a path leads to.
fn fill_times(value: &mut Value, path: &[&str], now: &str) {
    match (path.split_first(), value) {
        (None, value @ Value::Null) => *value = now.into(),
        (Some((&"*", rest)), Value::Array(items)) => {
            items.iter_mut().for_each(|item| fill_times(item, rest, now));
        }
        (Some((name, rest)), Value::Object(members)) => {
            members.get_mut(*name).into_iter().for_each(|member| fill_times(member, rest, now));
        }
        _ => {}
    }
}
