//! What goes into a world, and what comes out of it.

use std::collections::BTreeSet;

use kstore_kubernetes_types::meta::ObjectMeta;

use super::kinds::{Key, Kind, Object, Resource};

/// News from the server.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "each variant explains its fields")]
pub enum Delta {
    /// All objects of a kind as of `revision`, and the keys of those that cannot be read.
    Replaced { kind: Kind, revision: u64, objects: Vec<Object>, unread: BTreeSet<Key> },
    /// The watch tells of a new or changed object.
    Applied(Object),
    /// The watch tells that an object has gone.
    Deleted(Object),
    /// A bookmark.
    Seen { kind: Kind, revision: u64 },
    /// The answer to a write.
    Answered(Object),
    /// The answer to a deletion: the object has gone.
    AnsweredGone { resource: Resource, key: Key, uid: String },
    /// Discovery has named these resources; a `MetaReplaced` for each will follow.
    Listing { resources: Vec<Resource> },
    /// The metadata of all objects of a resource as of `revision`.
    MetaReplaced { resource: Resource, revision: u64, metas: Vec<ObjectMeta> },
    /// The metadata of a new or changed object.
    MetaApplied { resource: Resource, meta: Box<ObjectMeta> },
    /// The metadata of an object that has gone.
    MetaDeleted { meta: Box<ObjectMeta> },
    /// The server serves this resource.
    Served { resource: Resource },
}

/// What is different in a world.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "each variant explains its fields")]
pub enum Change {
    /// An object has come, changed or gone. Both sides have the same uid: a namesake is two changes.
    Object { old: Option<Object>, new: Option<Object> },
    /// An object that is known by its metadata only has come, changed or gone.
    Meta { namespace: String },
    /// The owners or the dependents of the object with this uid have changed.
    Ownership { uid: String },
}

impl Change {
    /// The object as it is, or as it was before it went.
    #[must_use]
    pub fn either(&self) -> Option<&Object> {
        self.sides().last()
    }

    /// The object as it was and as it is.
    pub fn sides(&self) -> impl Iterator<Item = &Object> {
        let (old, new) = match self {
            Self::Object { old, new } => (old.as_ref(), new.as_ref()),
            _ => (None, None),
        };
        old.into_iter().chain(new)
    }
}
