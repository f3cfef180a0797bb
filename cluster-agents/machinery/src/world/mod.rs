//! What an agent knows of the cluster: a table for each kind, indexes, and the graph of owners.
//!
//! The engine owns it; decisions read it. The objects themselves are shared by all worlds of a process.
//!
//! Invariant: every index says exactly what its table says.

mod change;
pub mod index;
pub mod kinds;
pub mod owners;
mod resource;
mod table;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kstore_kubernetes_types::meta::ObjectMeta;
use kstore_planted::{Bug, is_planted};

pub use change::{Change, Delta};
pub use table::{Rows, Table};

use crate::rest::Failure;
use index::{AnyIndex, Entries, Index};
use kinds::{Key, Kind, Object, Resource, Tables, Watched, version_of};
use owners::Graph;
use table::Source;

/// What an agent knows of the cluster.
#[derive(Debug, Default)]
pub struct World {
    /// The objects of the kinds that its controllers have declared.
    pub tables: Tables,
    /// The metadata of all objects, if a controller has declared to read them.
    pub graph: Graph,
    keeps_graph: bool,
    /// Kinds whose first list has come.
    pub(crate) synced: BTreeSet<Kind>,
    indexes: Vec<(&'static dyn AnyIndex, Entries)>,
    failures: BTreeMap<&'static str, BTreeMap<Key, Failure>>,
}

impl World {
    /// A world that keeps its graph.
    #[must_use]
    pub fn with_graph() -> Self {
        Self { keeps_graph: true, ..Self::default() }
    }

    /// Keeps an index from now on.
    pub fn declare(&mut self, index: &'static dyn AnyIndex) {
        if self.indexes.iter().any(|(known, _)| std::ptr::addr_eq(*known, index)) {
            return;
        }
        let mut entries = Entries::default();
        for object in self.tables.rows(index.kind()).all() {
            entries.update(None, Some(object), &|object| index.entries(object));
        }
        self.indexes.push((index, entries));
    }

    /// The objects under an entry of an index, by key.
    pub fn indexed<'a, K: Watched>(
        &'a self,
        index: &Index<K>,
        entry: &str,
    ) -> impl Iterator<Item = &'a Arc<K>> + use<'a, K> {
        self.entries(index).objects(entry).filter_map(Object::downcast)
    }

    /// How many objects there are under an entry of an index.
    #[must_use]
    pub fn count(&self, index: &dyn AnyIndex, entry: &str) -> usize {
        self.entries(index).count(entry)
    }

    fn entries(&self, index: &dyn AnyIndex) -> &Entries {
        let found = self.indexes.iter().find(|(known, _)| std::ptr::addr_eq(*known, index));
        &found.unwrap_or_else(|| panic!("the index {} is read but not declared", index.name())).1
    }

    /// Why the last decision of a controller about a key failed, if it did.
    #[must_use]
    pub fn failure(&self, controller: &str, key: &Key) -> Option<&Failure> {
        self.failures.get(controller)?.get(key)
    }

    /// Keeps or clears that failure.
    pub fn note_failure(&mut self, controller: &'static str, key: &Key, failure: Option<Failure>) {
        let failures = self.failures.entry(controller).or_default();
        match failure {
            Some(failure) => failures.insert(key.clone(), failure),
            None => failures.remove(key),
        };
    }

    /// Whether a namespace is being deleted, so that nothing can be created in it.
    #[must_use]
    pub fn is_terminating(&self, namespace: &str) -> bool {
        self.tables.namespaces.named("", namespace).is_some_and(|known| known.is_deleting())
    }

    /// Takes in news, and says what has changed.
    pub fn apply(&mut self, delta: Delta) -> Vec<Change> {
        let mut changes = Vec::new();
        let out = &mut changes;
        match delta {
            Delta::Applied(object) => self.insert(object, Source::Watch, out),
            Delta::Answered(_) if is_planted(Bug::OwnWritesUnseen) => {}
            Delta::Answered(object) => self.insert(object, Source::Answer, out),
            Delta::Deleted(object) => self.remove(&object, out),
            Delta::AnsweredGone { resource, key, uid } => {
                for kind in Kind::of(&resource) {
                    if let Some(old) = self.tables.rows_mut(kind).remove_early(&key, &uid) {
                        out.push(self.follow(Some(old), None));
                    }
                }
            }
            Delta::Seen { kind, revision } => self.tables.rows_mut(kind).seen(revision),
            Delta::Replaced { kind, revision, objects, unread } => {
                self.replace(kind, revision, objects, &unread, out)
            }
            Delta::MetaReplaced { resource, revision, metas } => {
                let listed = metas.iter().filter_map(|meta| meta.uid.clone()).collect();
                self.graph.retain(&resource, &listed, revision);
                out.extend(metas.into_iter().map(|meta| self.insert_meta(&resource, meta)));
            }
            Delta::MetaApplied { resource, meta } => out.push(self.insert_meta(&resource, *meta)),
            Delta::MetaDeleted { meta } => {
                self.graph.remove(meta.uid.as_deref().unwrap_or_default());
                out.push(Change::Meta { namespace: meta.namespace.unwrap_or_default() });
            }
            Delta::Listing { resources } => self.graph.await_lists(resources),
            Delta::Served { resource } => self.graph.serve(resource),
        }
        out.extend(self.graph.take_pending().into_iter().map(|uid| Change::Ownership { uid }));
        changes
    }

    fn insert_meta(&mut self, resource: &Resource, meta: ObjectMeta) -> Change {
        self.graph.insert(resource, &meta);
        Change::Meta { namespace: meta.namespace.unwrap_or_default() }
    }

    fn replace(
        &mut self,
        kind: Kind,
        revision: u64,
        objects: Vec<Object>,
        unread: &BTreeSet<Key>,
        out: &mut Vec<Change>,
    ) {
        for gone in self.tables.rows_mut(kind).missing(&objects, revision) {
            // If an unreadable object were taken for gone, its dependents would be deleted.
            if !unread.contains(&Key::of(gone.meta())) && !is_planted(Bug::RelistKeepsDeleted) {
                self.remove(&gone, out);
            }
        }
        for object in objects {
            self.insert(object, Source::Watch, out);
        }
        self.tables.rows_mut(kind).listed(revision);
        self.synced.insert(kind);
    }

    fn insert(&mut self, object: Object, from: Source, out: &mut Vec<Change>) {
        let Ok(mut old) = self.tables.rows_mut(object.kind()).insert(object.clone(), from) else {
            return;
        };
        if let Some(namesake) = old.take_if(|old| old.uid() != object.uid()) {
            out.push(self.follow(Some(namesake), None));
        }
        // The watch repeats what an answer has told. Its copy is kept, since other worlds share that one.
        let is_news =
            old.as_ref().is_none_or(|old| version_of(old.meta()) != version_of(object.meta()));
        let change = self.follow(old, Some(object));
        out.extend(is_news.then_some(change));
    }

    fn remove(&mut self, object: &Object, out: &mut Vec<Change>) {
        if let Some(old) = self.tables.rows_mut(object.kind()).remove(object) {
            out.push(self.follow(Some(old), None));
        }
    }

    /// Brings the indexes and the graph up to date with a change of a table.
    fn follow(&mut self, old: Option<Object>, new: Option<Object>) -> Change {
        let object = new.as_ref().or(old.as_ref()).expect("a change has a side");
        let kind = object.kind();
        for (index, entries) in self.indexes.iter_mut().filter(|(index, _)| index.kind() == kind) {
            entries.update(old.as_ref(), new.as_ref(), &|object| index.entries(object));
        }
        if self.keeps_graph && kind.is_whole() {
            match &new {
                Some(new) => self.graph.insert(&kind.resource(), new.meta()),
                None => self.graph.remove(object.uid()),
            }
        }
        Change::Object { old, new }
    }
}

#[cfg(test)]
mod tests {
    use kstore_kubernetes_types::core::Pod;

    use super::table::tests::pod;
    use super::*;

    #[test]
    fn what_is_listed_but_cannot_be_read_has_not_gone() {
        let mut world = World::default();
        world.apply(Delta::Applied(pod("odd", "1", 1)));
        let key = Key::new("a", "odd");
        let mut list = |unread| {
            world.apply(Delta::Replaced {
                kind: Kind::Pod,
                revision: 100,
                objects: Vec::new(),
                unread,
            });
            world.tables.pods.find(&key).is_some()
        };
        assert!(list(BTreeSet::from([key.clone()])));
        assert!(!list(BTreeSet::new()));
    }

    #[test]
    fn the_cache_does_not_stay_ahead_of_a_restored_server() {
        let mut world = World::default();
        world.apply(Delta::Applied(pod("changed", "1", 90)));
        world.apply(Delta::Applied(pod("lost", "2", 91)));
        let (objects, unread) = (vec![pod("changed", "1", 5)], BTreeSet::new());
        world.apply(Delta::Replaced { kind: Kind::Pod, revision: 10, objects, unread });
        world.apply(Delta::Answered(pod("new", "3", 11)));
        let versions = world.tables.pods.all().map(|pod| version_of(&pod.metadata));
        assert_eq!(versions.collect::<Vec<_>>(), [5, 11]);
    }

    #[test]
    fn a_namesake_is_a_deletion_and_a_creation_in_changes_and_indexes() {
        static BY_UID: Index<Pod> =
            Index { name: "uid", kind: Kind::Pod, entries: |pod| vec![pod.uid().to_owned()] };
        let mut world = World::default();
        world.declare(&BY_UID);
        world.apply(Delta::Applied(pod("x", "1", 1)));
        let changes = world.apply(Delta::Answered(pod("x", "2", 5)));
        assert!(matches!(
            changes[..],
            [Change::Object { new: None, .. }, Change::Object { old: None, .. }]
        ));
        assert_eq!((world.count(&BY_UID, "1"), world.count(&BY_UID, "2")), (0, 1));
        assert!(
            world.apply(Delta::Applied(pod("x", "2", 5))).is_empty(),
            "the watch repeats the answer"
        );
    }
}
