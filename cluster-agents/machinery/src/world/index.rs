//! Indexes that controllers declare: the objects of a kind by texts that a function reads from them.

use std::collections::{BTreeMap, BTreeSet};

use super::kinds::{Kind, Object, Watched};

/// An index of the objects of one kind. It is a `static`, given to `Controller::indexing` and to `World::indexed`.
#[derive(Debug)]
pub struct Index<K> {
    /// Unique among the indexes of its kind.
    pub name: &'static str,
    /// What is indexed.
    pub kind: Kind,
    /// The entries under which an object is found.
    pub entries: fn(&K) -> Vec<String>,
}

/// An index without its type.
pub trait AnyIndex: std::fmt::Debug + Sync {
    /// Its name.
    fn name(&self) -> &'static str;
    /// What is indexed.
    fn kind(&self) -> Kind;
    /// The entries under which an object is found.
    fn entries(&self, object: &Object) -> Vec<String>;
}

impl<K: Watched> AnyIndex for Index<K> {
    fn name(&self) -> &'static str {
        self.name
    }

    fn kind(&self) -> Kind {
        self.kind
    }

    fn entries(&self, object: &Object) -> Vec<String> {
        object.downcast::<K>().map(|object| (self.entries)(object)).unwrap_or_default()
    }
}

/// The content of an index.
#[derive(Debug, Default)]
pub(super) struct Entries(BTreeMap<String, BTreeSet<ByKey>>);

impl Entries {
    pub(super) fn objects<'a>(&'a self, entry: &str) -> impl Iterator<Item = &'a Object> + use<'a> {
        self.0.get(entry).map(BTreeSet::iter).unwrap_or_default().map(|object| &object.0)
    }

    pub(super) fn count(&self, entry: &str) -> usize {
        self.0.get(entry).map_or(0, BTreeSet::len)
    }

    /// Follows a change of the object with one key.
    pub(super) fn update(
        &mut self,
        old: Option<&Object>,
        new: Option<&Object>,
        entries: &dyn Fn(&Object) -> Vec<String>,
    ) {
        let [before, after] = [old, new].map(|object| object.map(entries).unwrap_or_default());
        if let Some(old) = old.filter(|_| before != after) {
            for entry in &before {
                self.remove(entry, old);
            }
        }
        if let Some(new) = new {
            for entry in after {
                self.0.entry(entry).or_default().replace(ByKey(new.clone()));
            }
        }
    }

    fn remove(&mut self, entry: &str, object: &Object) {
        let Some(objects) = self.0.get_mut(entry) else { return };
        objects.remove(&ByKey(object.clone()));
        if objects.is_empty() {
            self.0.remove(entry);
        }
    }
}

/// An object that compares by namespace and name, so that an index needs no copy of them.
#[derive(Debug)]
struct ByKey(Object);

impl Ord for ByKey {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        let (own, other) = (self.0.meta(), other.0.meta());
        (&own.namespace, &own.name).cmp(&(&other.namespace, &other.name))
    }
}

impl PartialOrd for ByKey {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for ByKey {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for ByKey {}
