//! Who owns whom: the metadata of every object of the cluster, by uid.
//!
//! Fed by the watches of the typed kinds and by metadata watches of all the others. It tells the
//! garbage collector whom to look at (`pending`), and how many objects of a kind a namespace has.
//!
//! Invariant: `dependents[u]` are exactly the items that name `u` among their owners.

use std::collections::{BTreeMap, BTreeSet};

use kstore_kubernetes_types::meta::{ObjectMeta, OwnerReference};

use crate::world::kinds::{Key, Resource, version_of};

/// What the collector needs to know of an object.
#[derive(Clone, Debug, PartialEq)]
pub struct Item {
    /// Its resource.
    pub resource: Resource,
    /// Its namespace and name.
    pub key: Key,
    /// Its owner references.
    pub owners: Vec<OwnerReference>,
    /// Its finalizers.
    pub finalizers: Vec<String>,
    /// Whether it has a deletion timestamp.
    pub deleting: bool,
    /// Its resource version.
    pub version: u64,
}

impl Item {
    fn of(resource: &Resource, meta: &ObjectMeta) -> Self {
        Self {
            resource: resource.clone(),
            key: Key::of(meta),
            owners: meta.owner_references.clone().unwrap_or_default(),
            finalizers: meta.finalizers.clone().unwrap_or_default(),
            deleting: meta.deletion_timestamp.is_some(),
            version: version_of(meta),
        }
    }

    /// Whether it has this finalizer.
    pub fn has_finalizer(&self, name: &str) -> bool {
        self.finalizers.iter().any(|finalizer| finalizer == name)
    }

    /// Deleted in the foreground: it goes when those that block it have gone.
    pub fn awaits_dependents(&self) -> bool {
        self.deleting && self.has_finalizer("foregroundDeletion")
    }

    /// Deleted without its dependents: it goes when they no longer refer to it.
    pub fn orphans_dependents(&self) -> bool {
        self.deleting && self.has_finalizer("orphan")
    }
}

/// The metadata of all objects, linked by their owner references.
#[derive(Debug, Default)]
pub struct Graph {
    items: BTreeMap<String, Item>,
    dependents: BTreeMap<String, BTreeSet<String>>,
    /// Uids by resource and namespace.
    by_resource: BTreeMap<Resource, BTreeMap<String, BTreeSet<String>>>,
    /// Objects that the collector should look at; taken by the engine.
    pending: BTreeSet<String>,
    /// Resources whose first list has not come; `None` before the first discovery.
    unlisted: Option<BTreeSet<Resource>>,
    /// How owner references name resources: by group and kind.
    resources: BTreeMap<(String, String), Resource>,
}

impl Graph {
    /// The object with a uid.
    pub fn item(&self, uid: &str) -> Option<&Item> {
        self.items.get(uid)
    }

    /// The objects that name this uid as an owner, with their own uids.
    pub fn dependents(&self, uid: &str) -> impl Iterator<Item = (&String, &Item)> {
        let uids = self.dependents.get(uid).into_iter().flatten();
        uids.filter_map(|uid| Some((uid, self.items.get(uid)?)))
    }

    /// The resource that an owner reference names, if it is served.
    pub fn resource_of(&self, owner: &OwnerReference) -> Option<&Resource> {
        let group = owner.api_version.split_once('/').map_or("", |(group, _)| group);
        self.resources.get(&(group.to_owned(), owner.kind.clone()))
    }

    /// The resources that the server was found to serve.
    pub(super) fn serve(&mut self, resource: Resource) {
        let name = (resource.group.to_string(), resource.kind.to_string());
        self.resources.insert(name, resource);
    }

    /// The first lists of these resources are on their way.
    pub(super) fn await_lists(&mut self, resources: Vec<Resource>) {
        self.unlisted.get_or_insert_default().extend(resources);
    }

    /// Whether every resource that discovery has named has been listed.
    pub fn is_complete(&self) -> bool {
        self.unlisted.as_ref().is_some_and(BTreeSet::is_empty)
    }

    /// How many objects of a resource a namespace has; `None` unless the resource has been listed.
    pub fn count(&self, group: &str, plural: &str, namespace: &str) -> Option<usize> {
        let following = self.resources.range((group.to_owned(), String::new())..).map(|(_, it)| it);
        let resource =
            following.take_while(|it| it.group == group).find(|it| it.plural == plural)?;
        let uids = self.by_resource.get(resource).and_then(|namespaces| namespaces.get(namespace));
        (!self.unlisted.as_ref()?.contains(resource)).then(|| uids.map_or(0, BTreeSet::len))
    }

    pub(super) fn take_pending(&mut self) -> BTreeSet<String> {
        std::mem::take(&mut self.pending)
    }

    pub(super) fn insert(&mut self, resource: &Resource, meta: &ObjectMeta) {
        let Some(uid) = meta.uid.clone() else { return };
        let item = Item::of(resource, meta);
        let known = self.items.get(&uid);
        if known.is_some_and(|known| known.version > item.version || *known == item) {
            return;
        }
        let was_waiting = known.is_some_and(Item::awaits_dependents);
        self.take_out(&uid);
        for owner in &item.owners {
            self.dependents.entry(owner.uid.clone()).or_default().insert(uid.clone());
        }
        let namespaces = self.by_resource.entry(resource.clone()).or_default();
        namespaces.entry(item.key.namespace.clone()).or_default().insert(uid.clone());
        if item.awaits_dependents() && !was_waiting {
            // They are deleted along with it.
            self.pending.extend(self.dependents.get(&uid).into_iter().flatten().cloned());
        }
        if !item.owners.is_empty() || item.awaits_dependents() || item.orphans_dependents() {
            self.pending.insert(uid.clone());
        }
        self.items.insert(uid, item);
    }

    pub(super) fn remove(&mut self, uid: &str) {
        self.take_out(uid);
        self.pending.extend(self.dependents.get(uid).into_iter().flatten().cloned());
    }

    fn take_out(&mut self, uid: &str) {
        let Some(item) = self.items.remove(uid) else { return };
        if let Some(namespaces) = self.by_resource.get_mut(&item.resource) {
            unlink(namespaces, &item.key.namespace, uid);
        }
        for owner in item.owners {
            unlink(&mut self.dependents, &owner.uid, uid);
            // An owner that waits for its dependents may have one less to wait for.
            self.pending.insert(owner.uid);
        }
    }

    /// Forgets items of a resource, not newer than `revision`, that a list did not name.
    pub(super) fn retain(&mut self, resource: &Resource, listed: &BTreeSet<String>, revision: u64) {
        if let Some(unlisted) = &mut self.unlisted {
            unlisted.remove(resource);
        }
        let namespaces = self.by_resource.get(resource).into_iter().flat_map(BTreeMap::values);
        let known: BTreeSet<String> = namespaces.flatten().cloned().collect();
        for uid in known.difference(listed) {
            if self.items.get(uid).is_some_and(|item| item.version <= revision) {
                self.remove(uid);
            }
        }
    }
}

fn unlink(sets: &mut BTreeMap<String, BTreeSet<String>>, entry: &str, uid: &str) {
    if sets.get_mut(entry).is_some_and(|uids| uids.remove(uid) && uids.is_empty()) {
        sets.remove(entry);
    }
}
