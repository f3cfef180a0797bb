//! What a row of the table says, and what most rows say alike.

use std::borrow::Cow;

use kstore_objects::field::FieldErrors;
use kstore_objects::object::{self, Object};
use kstore_objects::schema::conversion::Kinded;
use serde_json::Value;

use crate::fields::columns::{CREATED_AT, NAME, name_and_creation};
use crate::fields::names;

/// What can be done to a resource, as discovery names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Verb {
    /// POST.
    Create,
    /// DELETE of one.
    Delete,
    /// DELETE of many.
    DeleteCollection,
    /// GET of one.
    Get,
    /// GET of many.
    List,
    /// PATCH.
    Patch,
    /// PUT.
    Update,
    /// GET of what happens.
    Watch,
}

impl Verb {
    /// The verb of a name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        ALL_VERBS.iter().copied().find(|verb| verb.name() == name)
    }

    /// Its name in discovery and in RBAC rules.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Delete => "delete",
            Self::DeleteCollection => "deletecollection",
            Self::Get => "get",
            Self::List => "list",
            Self::Patch => "patch",
            Self::Update => "update",
            Self::Watch => "watch",
        }
    }
}

/// All that most resources offer.
pub const ALL_VERBS: &[Verb] = &[
    Verb::Create,
    Verb::Delete,
    Verb::DeleteCollection,
    Verb::Get,
    Verb::List,
    Verb::Patch,
    Verb::Update,
    Verb::Watch,
];

/// A part of a resource with a path of its own.
#[derive(Debug, Clone, Copy)]
pub struct Subresource {
    /// The last part of the path, such as `status`.
    pub name: &'static str,
    /// What it takes and gives.
    pub of: Of,
    /// What can be done to it.
    pub verbs: &'static [Verb],
}

impl Subresource {
    /// `exec`, `attach` or `portforward`, whose query is read as options of a kind.
    pub(crate) const fn stream(name: &'static str, options: &'static str) -> Self {
        let of = Of::Other(Kinded { group: "", version: "v1", kind: options });
        Self { name, of, verbs: &[Verb::Create, Verb::Get] }
    }

    /// `proxy`, whose path is read as options of a kind.
    pub(crate) const fn proxy(options: &'static str) -> Self {
        let verbs = &[Verb::Create, Verb::Delete, Verb::Get, Verb::Patch, Verb::Update];
        Self { verbs, ..Self::stream("proxy", options) }
    }

    /// Whether it connects the client to another server. Admission calls that `CONNECT`.
    #[must_use]
    pub fn connects(&self) -> bool {
        matches!(self.name, "attach" | "exec" | "portforward" | "proxy")
    }
}

/// The kind that a part of a resource takes and gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Of {
    /// The resource's own.
    Own,
    /// Another.
    Other(Kinded<'static>),
}

/// The type of a cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CellType {
    /// A text.
    Text,
    /// A whole number.
    Integer,
    /// Any number.
    Number,
    /// Yes or no.
    Boolean,
    /// A time: shown as an age, sent as a text.
    Date,
}

impl CellType {
    /// Its name in a table.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Text => "string",
            Self::Integer => "integer",
            Self::Number => "number",
            Self::Boolean => "boolean",
            Self::Date => "date",
        }
    }
}

/// A column of `kubectl get`.
#[derive(Debug, Clone)]
pub struct Column {
    /// Its heading.
    pub name: Cow<'static, str>,
    /// The type of its cells.
    pub cell: CellType,
    /// `name` for the name's column, else empty.
    pub format: &'static str,
    /// What it says, for people.
    pub description: Cow<'static, str>,
    /// 0: always shown; 1: with `-o wide` only.
    pub priority: u8,
}

/// Where the objects of a kind lie.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// Its objects lie in namespaces.
    Namespaced,
    /// Its objects are the cluster's.
    Cluster,
}

/// A row: one built-in resource of one version of one group. [`crate::Kind`] says the same of any resource.
#[derive(Debug, Clone)]
pub(crate) struct Row {
    /// The API group; empty for the core group.
    pub group: &'static str,
    /// The version.
    pub version: &'static str,
    /// The kind, such as `Pod`.
    pub kind: &'static str,
    /// The plural name in paths, such as `pods`.
    pub resource: &'static str,
    /// The singular name.
    pub singular: &'static str,
    /// Short names, such as `po`.
    pub short_names: &'static [&'static str],
    /// Categories, such as `all`.
    pub categories: &'static [&'static str],
    /// Where its objects lie.
    pub scope: Scope,
    /// What can be done to it.
    pub verbs: &'static [Verb],
    /// Its parts with paths of their own.
    pub subresources: &'static [Subresource],
    /// Where the store has its objects, with upstream's layout: `pods`, `services/specs`,
    /// `minions` for nodes. The key is `/registry/<this>/[<namespace>/]<name>`.
    pub stored_under: &'static str,
    /// The columns of `kubectl get`.
    pub columns: &'static [Column],
    /// The cells of one object, one for each column. `now` is in seconds since 1970, for ages.
    pub cells: fn(object: &Object, now: i64) -> Vec<Value>,
    /// The members that the cells and what stands beside them are made of, such as `spec.containers.name`, so
    /// that a list need not read the others; empty for all.
    pub cells_from: &'static [&'static str],
    /// What stands beside the cells: kubectl hides rows that are `Completed` where it is asked to.
    pub row_conditions: fn(object: &Object) -> Vec<Value>,
    /// The fields that field selectors know besides `metadata.name` (and `metadata.namespace`).
    pub selectable: &'static [&'static str],
    /// The value of one of these fields, as a selector compares it.
    pub selected: fn(object: &Object, field: &str) -> String,
    /// The members that `selected` looks at besides those that selectors name.
    pub selected_from: &'static [&'static str],
    /// The selectable field by which watches are told apart, where many watch a value each.
    pub indexed: Option<&'static str>,
    /// Fills in what the object does not say. Runs on every write, after decoding.
    pub default: fn(object: &mut Object),
    /// Takes away and puts in what a new object must not or must have (a status, say).
    pub prepare_create: fn(new: &mut Object),
    /// The same for an update through the main path: the old status stays, and so on.
    pub prepare_update: fn(new: &mut Object, old: &Object),
    /// Says what is wrong with an object by itself, on create and on update through the main path.
    /// Metadata is checked by [`crate::meta`], its name there by `name_rule`.
    pub validate: fn(object: &Object, errors: &mut FieldErrors),
    /// Says what is wrong besides with a new object.
    pub validate_create: fn(object: &Object, errors: &mut FieldErrors),
    /// Says what is wrong besides with a change.
    pub validate_update: fn(new: &Object, old: &Object, errors: &mut FieldErrors),
    /// Says what is wrong with a change of the status through its own path.
    pub validate_status_update: fn(new: &Object, old: &Object, errors: &mut FieldErrors),
    /// What is allowed in an object or a change, and probably not meant.
    pub warnings: fn(new: &Object, old: Option<&Object>) -> Vec<String>,
    /// What everybody is told who asks for the kind; empty for nothing.
    pub deprecation: &'static str,
    /// What a name must be; the answer is what is wrong with it, in upstream's words.
    pub name_rule: fn(name: &str) -> Vec<String>,
    /// Whether `metadata.generation` counts changes of `spec`.
    pub has_generation: bool,
    /// Whether an update without a resourceVersion is taken.
    pub unconditional_update: bool,
    /// Whether an update of an object that is not there creates it.
    pub create_on_update: bool,
    /// Whether `metadata.generation` counts this change, if it counts any: most kinds look at
    /// `spec`.
    pub counts_change: fn(new: &Object, old: &Object) -> bool,
    /// What an update through the `status` path must not change, or must add: everything but the
    /// status is the old one's already, but labels and annotations.
    pub prepare_status_update: fn(new: &mut Object, old: &Object),
    /// Takes back what an update through the path of another part must not change.
    pub prepare_part: fn(part: &str, new: &mut Object, old: &Object),
    /// Says what is wrong with such a change.
    pub validate_part: fn(part: &str, new: &Object, old: &Object, errors: &mut FieldErrors),
    /// How many seconds an object has to end by itself once it is deleted; `None` if nobody ends it,
    /// and it goes at once.
    pub grace: fn(object: &Object) -> Option<i64>,
    /// Whether something besides `metadata.finalizers` keeps an object that is deleted.
    pub is_held: fn(object: &Object) -> bool,
    /// Notes in an object that it is being deleted, besides in its metadata.
    pub mark_deleted: fn(object: &mut Object),
    /// Where times stand that begin now: the registry writes them there in the place of a `null`.
    /// `*` is every item of a list.
    pub begins_now: &'static [&'static [&'static str]],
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
    /// Turns an object of this version into the one that is stored. Only kinds that share their
    /// storage with another version or group differ from it.
    pub to_stored: Option<fn(object: &mut Object)>,
    /// Turns a stored object into one of this version.
    pub from_stored: fn(object: &mut Object),
}

/// What upstream says of a change that may not be.
pub(crate) const IMMUTABLE: &str = "field is immutable";
/// What upstream says of a number that may not be.
pub(crate) const NEGATIVE: &str = "must be greater than or equal to 0";

/// A kind without anything particular: the rest of a row that says what differs.
pub(crate) const PLAIN: Row = Row {
    group: "",
    version: "v1",
    kind: "",
    resource: "",
    singular: "",
    short_names: &[],
    categories: &[],
    scope: Scope::Namespaced,
    verbs: ALL_VERBS,
    subresources: &[],
    stored_under: "",
    columns: &[NAME, CREATED_AT],
    cells: name_and_creation,
    cells_from: &[],
    row_conditions: |_| Vec::new(),
    selectable: &[],
    selected: |_, _| String::new(),
    selected_from: &[],
    indexed: None,
    default: as_it_is,
    prepare_create: as_it_is,
    prepare_update: |_, _| {},
    validate: |_, _| {},
    validate_create: |_, _| {},
    validate_update: |_, _, _| {},
    validate_status_update: |_, _, _| {},
    warnings: |_, _| Vec::new(),
    deprecation: "",
    name_rule: names::dns_subdomain,
    has_generation: false,
    unconditional_update: true,
    create_on_update: false,
    counts_change: |new, old| new.get("spec") != old.get("spec"),
    prepare_status_update: |_, _| {},
    prepare_part: |_, _, _| {},
    validate_part: |_, _, _, _| {},
    grace: |_| None,
    is_held: |_| false,
    mark_deleted: as_it_is,
    begins_now: &[],
    expires: false,
    has_addresses: false,
    grants: false,
    notes_requester: false,
    returns_deleted: false,
    to_stored: None,
    from_stored: as_it_is,
};

/// The status of a new object is nobody's to write but the controllers'.
pub(crate) fn without_status(new: &mut Object) {
    new.insert("status".to_owned(), Value::Object(Object::new()));
}

/// An update through the main path leaves the status as it is.
pub(crate) fn with_old_status(new: &mut Object, old: &Object) {
    match old.get("status") {
        Some(status) => new.insert("status".to_owned(), status.clone()),
        None => new.remove("status"),
    };
}

/// Who reports a status changes no labels, annotations, finalizers and owners.
pub(crate) fn with_old_metadata(new: &mut Object, old: &Object) {
    for field in ["labels", "annotations", "finalizers", "ownerReferences"] {
        let path = ["metadata", field];
        match object::at(old, &path).cloned() {
            Some(value) => object::set(new, &path, value),
            None => drop(object::remove(new, &path)),
        }
    }
}

/// The text at a path that is written with dots, as field selectors write it.
pub(crate) fn text_at(object: &Object, field: &str) -> String {
    let path: Vec<&str> = field.split('.').collect();
    object::text(object, &path).to_owned()
}

pub(crate) fn as_it_is(_object: &mut Object) {}

/// `status`, which most kinds that have one serve alike.
pub(crate) const STATUS: Subresource =
    Subresource { name: "status", of: Of::Own, verbs: CHANGE_VERBS };

/// What can be done to a part such as `status` or `scale`.
pub(crate) const CHANGE_VERBS: &[Verb] = &[Verb::Get, Verb::Patch, Verb::Update];

/// The number of replicas, which autoscalers read and write.
pub(crate) const SCALE: Subresource = Subresource {
    name: "scale",
    of: Of::Other(Kinded { group: "autoscaling", version: "v1", kind: "Scale" }),
    verbs: CHANGE_VERBS,
};
