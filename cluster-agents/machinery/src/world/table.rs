//! The objects of one kind, each in the newest version that has been seen.
//!
//! Two sources feed a table: the watch, and the answers to our own writes. Because resource
//! versions of one server compare, the newer one always wins, and a controller that has just
//! created a pod sees it in its next decision, whether or not the watch has caught up. This is
//! what upstream needs expectations for.
//!
//! Invariant: an object is never replaced by an older version of itself.
//! Invariant: neither source brings back an object that the other has seen go.

use std::collections::{BTreeMap, BTreeSet};
use std::marker::PhantomData;
use std::sync::Arc;

use super::index::Entries;
use super::kinds::{Key, Object, Watched, version_of};

/// Where news about an object comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// The watch of its kind, or the list before it.
    Watch,
    /// The answer to a write of ours: it may be older than what the watch has told since.
    Answer,
}

/// The table knows something newer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Stale;

/// The objects of one kind.
#[derive(Debug, Default)]
pub struct Table<K> {
    pub(super) rows: Rows,
    kind: PhantomData<K>,
}

impl<K: Watched> Table<K> {
    /// The object with a key.
    #[must_use]
    pub fn find(&self, key: &Key) -> Option<&Arc<K>> {
        self.rows.find(key)?.downcast()
    }

    /// The object with a name; the namespace is empty for kinds that have none.
    #[must_use]
    pub fn named(&self, namespace: &str, name: &str) -> Option<&Arc<K>> {
        self.find(&Key::new(namespace, name))
    }

    /// All objects, by key.
    pub fn all(&self) -> impl Iterator<Item = &Arc<K>> {
        self.rows.all().filter_map(Object::downcast)
    }

    /// How many objects there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.rows.objects.len()
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The objects of a namespace.
    pub fn within<'a>(&'a self, namespace: &'a str) -> impl Iterator<Item = &'a Arc<K>> {
        self.rows.within(namespace).filter_map(Object::downcast)
    }

    /// The objects whose controller is `owner`. A reference across namespaces does not count.
    pub fn owned_by<'a, O: Watched>(
        &'a self,
        owner: &O,
    ) -> impl Iterator<Item = &'a Arc<K>> + use<'a, K, O> {
        self.controlled(owner.namespace(), owner.uid())
    }

    /// The objects of a namespace that have no controller.
    pub fn orphans<'a>(&'a self, namespace: &str) -> impl Iterator<Item = &'a Arc<K>> + use<'a, K> {
        self.controlled(namespace, "")
    }

    /// The objects of a namespace whose controller has this uid.
    pub fn controlled<'a>(
        &'a self,
        namespace: &str,
        uid: &str,
    ) -> impl Iterator<Item = &'a Arc<K>> + use<'a, K> {
        self.rows.by_owner.objects(&format!("{namespace}/{uid}")).filter_map(Object::downcast)
    }
}

/// A table without its type, so that it is compiled once for all kinds.
#[derive(Debug, Default)]
pub struct Rows {
    objects: BTreeMap<Key, Object>,
    by_owner: Entries,
    /// The newest revision of which the watch has told; it falls only when the server is restored.
    revision: u64,
    /// Uids of objects that we have deleted, until the watch tells so too.
    deleted: BTreeSet<String>,
}

impl Rows {
    /// The object with a key.
    #[must_use]
    pub fn find(&self, key: &Key) -> Option<&Object> {
        self.objects.get(key)
    }

    /// All objects, by key.
    pub fn all(&self) -> impl Iterator<Item = &Object> {
        self.objects.values()
    }

    fn within<'a>(&'a self, namespace: &'a str) -> impl Iterator<Item = &'a Object> {
        let from = self.objects.range(Key::new(namespace, "")..);
        from.take_while(move |(key, _)| key.namespace == namespace).map(|(_, object)| object)
    }

    /// Puts an object in, and returns the one that it replaces.
    pub(super) fn insert(&mut self, object: Object, from: Source) -> Result<Option<Object>, Stale> {
        let version = version_of(object.meta());
        if from == Source::Watch {
            self.seen(version);
        }
        let key = Key::of(object.meta());
        // What the watch has passed it has told of, and perhaps of its end.
        let is_passed = from == Source::Answer && version <= self.revision;
        let is_older = self.find(&key).is_some_and(|known| version < version_of(known.meta()));
        if is_passed || is_older || self.deleted.contains(object.uid()) {
            return Err(Stale);
        }
        let old = self.objects.insert(key, object.clone());
        self.by_owner.update(old.as_ref(), Some(&object), &owner_entry);
        Ok(old)
    }

    /// The watch tells that an object has gone.
    pub(super) fn remove(&mut self, object: &Object) -> Option<Object> {
        self.seen(version_of(object.meta()));
        self.deleted.remove(object.uid());
        self.take(&Key::of(object.meta()), object.uid())
    }

    /// An answer tells that an object has gone.
    pub(super) fn remove_early(&mut self, key: &Key, uid: &str) -> Option<Object> {
        let old = self.take(key, uid)?;
        self.deleted.insert(uid.to_owned());
        Some(old)
    }

    fn take(&mut self, key: &Key, uid: &str) -> Option<Object> {
        self.find(key).filter(|known| known.uid() == uid)?;
        let old = self.objects.remove(key);
        self.by_owner.update(old.as_ref(), None, &owner_entry);
        old
    }

    pub(super) fn seen(&mut self, revision: u64) {
        self.revision = self.revision.max(revision);
    }

    /// A list at this revision has been taken in; 0 stands for a resource that is not served.
    pub(super) fn listed(&mut self, revision: u64) {
        self.revision = if revision == 0 { self.revision } else { revision };
    }

    /// Compares with a complete list at `revision`, and returns the objects that it should have named and did not.
    pub(super) fn missing(&mut self, listed: &[Object], revision: u64) -> Vec<Object> {
        let uids: BTreeSet<&str> = listed.iter().map(Object::uid).collect();
        self.deleted.retain(|uid| uids.contains(uid.as_str()));
        // A list that is older than the watch before it is of a server that was restored from a backup.
        let is_restored = (1..self.revision).contains(&revision);
        let is_gone = |object: &&Object| match version_of(object.meta()) <= revision {
            true => !uids.contains(object.uid()),
            false => is_restored,
        };
        self.all().filter(is_gone).cloned().collect()
    }
}

fn owner_entry(object: &Object) -> Vec<String> {
    let meta = object.meta();
    let mut owners = meta.owner_references.iter().flatten();
    let uid = owners.find(|owner| owner.controller == Some(true)).map_or("", |owner| &owner.uid);
    vec![[meta.namespace.as_deref().unwrap_or_default(), uid].join("/")]
}

#[cfg(test)]
pub(super) mod tests {
    use kstore_kubernetes_types::core::Pod;

    use super::*;

    pub(in crate::world) fn pod(name: &str, uid: &str, version: u64) -> Object {
        let mut pod = Pod::default();
        pod.metadata.namespace = Some("a".to_owned());
        pod.metadata.name = Some(name.to_owned());
        pod.metadata.uid = Some(uid.to_owned());
        pod.metadata.resource_version = Some(version.to_string());
        Object::Pod(Arc::new(pod))
    }

    #[test]
    fn the_newer_version_wins_whoever_tells_it() {
        let mut rows = Rows::default();
        assert!(rows.insert(pod("x", "1", 5), Source::Answer).unwrap().is_none());
        assert_eq!(rows.insert(pod("x", "1", 4), Source::Watch).unwrap_err(), Stale);
        assert!(rows.insert(pod("x", "1", 6), Source::Watch).unwrap().is_some());
    }

    #[test]
    fn an_answer_does_not_bring_back_what_the_watch_saw_go() {
        let mut rows = Rows::default();
        rows.insert(pod("x", "1", 5), Source::Watch).unwrap();
        assert!(rows.remove(&pod("x", "1", 8)).is_some());
        assert_eq!(rows.insert(pod("x", "1", 7), Source::Answer).unwrap_err(), Stale);
        assert!(rows.insert(pod("x", "2", 9), Source::Answer).unwrap().is_none());
        assert!(rows.remove(&pod("x", "1", 8)).is_none(), "that was the one before");
    }

    #[test]
    fn a_late_watch_does_not_bring_back_what_we_deleted() {
        let mut rows = Rows::default();
        rows.insert(pod("x", "1", 5), Source::Answer).unwrap();
        assert!(rows.remove_early(&Key::new("a", "x"), "1").is_some());
        assert!(rows.insert(pod("y", "2", 4), Source::Answer).is_ok(), "the watch has not moved");
        assert_eq!(rows.insert(pod("x", "1", 5), Source::Watch).unwrap_err(), Stale);
        rows.remove(&pod("x", "1", 6));
        assert!(rows.deleted.is_empty());
    }

    #[test]
    fn a_list_forgets_only_what_is_older_than_itself() {
        let mut rows = Rows::default();
        rows.insert(pod("old", "1", 5), Source::Watch).unwrap();
        rows.insert(pod("new", "2", 9), Source::Answer).unwrap();
        let gone = rows.missing(&[], 7);
        assert_eq!(gone.iter().map(Object::uid).collect::<Vec<_>>(), ["1"]);
    }
}
