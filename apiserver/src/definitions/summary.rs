//! What is kept in memory of each definition to accept names and to clean up: a few strings, where the object as a
//! tree takes many kilobytes even without its schemas.

use kstore_kinds::CLEANUP;
use kstore_objects::object::{self, Object};
use serde_json::Value;

/// The names of a definition that must be unique in its group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Names {
    /// Plural, singular and short names.
    pub(super) resources: Vec<String>,
    /// Kind and list kind.
    pub(super) kinds: [String; 2],
}

impl Names {
    fn read(definition: &Object, [part, names]: [&str; 2]) -> Self {
        let name = |field| object::text(definition, &[part, names, field]).to_owned();
        let short = object::list(definition, &[part, names, "shortNames"]);
        let mut resources = vec![name("plural"), name("singular")];
        resources.extend(short.iter().filter_map(Value::as_str).map(str::to_owned));
        Self { resources, kinds: [name("kind"), name("listKind")] }
    }
}

#[derive(Debug)]
pub(super) struct Summary {
    pub(super) uid: String,
    pub(super) group: String,
    pub(super) wanted: Names,
    pub(super) accepted: Names,
    /// Whether `NamesAccepted` is false.
    pub(super) is_refused: bool,
    pub(super) is_deleting: bool,
    /// Whether it has the finalizer that waits for its objects to be deleted.
    pub(super) needs_cleanup: bool,
}

impl Summary {
    pub(super) fn of(definition: &Object) -> Self {
        let finalizers = object::list(definition, &["metadata", "finalizers"]);
        Self {
            uid: object::uid(definition).to_owned(),
            group: object::text(definition, &["spec", "group"]).to_owned(),
            wanted: Names::read(definition, ["spec", "names"]),
            accepted: Names::read(definition, ["status", "acceptedNames"]),
            is_refused: super::accept::state_of(definition, "NamesAccepted") == Some("False"),
            is_deleting: object::is_deleting(definition),
            needs_cleanup: finalizers.iter().any(|finalizer| finalizer == CLEANUP),
        }
    }
}
