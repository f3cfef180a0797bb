//! The stored objects as plain JSON. The judge shares no types and no code with the agents that it judges.

use std::collections::BTreeMap;
use std::fmt::{Display, Formatter};
use std::sync::Arc;

use serde_json::Value;
use tokio::time::Instant;

pub(crate) struct Object {
    pub(crate) json: Value,
    pub(crate) created: Instant,
}

impl Object {
    /// The value at a path such as `spec.replicas`; null if there is none.
    pub(crate) fn at(&self, path: &str) -> &Value {
        path.split('.').fold(&self.json, |value, field| &value[field])
    }

    pub(crate) fn text(&self, path: &str) -> &str {
        text(self.at(path))
    }

    pub(crate) fn number(&self, path: &str) -> i64 {
        self.at(path).as_i64().unwrap_or(0)
    }

    pub(crate) fn list(&self, path: &str) -> &[Value] {
        list(self.at(path))
    }

    pub(crate) fn kind(&self) -> &str {
        self.text("kind")
    }

    pub(crate) fn name(&self) -> &str {
        self.text("metadata.name")
    }

    pub(crate) fn namespace(&self) -> &str {
        self.text("metadata.namespace")
    }

    pub(crate) fn uid(&self) -> &str {
        self.text("metadata.uid")
    }

    pub(crate) fn replicas(&self) -> i64 {
        self.number("spec.replicas")
    }

    pub(crate) fn is_deleting(&self) -> bool {
        !self.at("metadata.deletionTimestamp").is_null()
    }

    pub(crate) fn has_finalizer(&self, name: &str) -> bool {
        self.list("metadata.finalizers").iter().any(|finalizer| finalizer == name)
    }

    /// The uid of its owner. No object of the workload has several.
    pub(crate) fn owner(&self) -> Option<&str> {
        self.at("metadata.ownerReferences")[0]["uid"].as_str()
    }

    /// The condition of a type, if it is true.
    pub(crate) fn condition(&self, name: &str) -> Option<&Value> {
        let mut conditions = self.list("status.conditions").iter();
        conditions.find(|condition| condition["type"] == name && condition["status"] == "True")
    }

    /// The node of a pod.
    pub(crate) fn node(&self) -> Option<&str> {
        self.at("spec.nodeName").as_str()
    }

    /// The label by which the workload's selectors choose pods.
    pub(crate) fn app(&self) -> &str {
        self.text("metadata.labels.app")
    }

    pub(crate) fn has_ended(&self) -> bool {
        matches!(self.text("status.phase"), "Succeeded" | "Failed")
    }

    pub(crate) fn is_active(&self) -> bool {
        !self.has_ended() && !self.is_deleting()
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.is_active() && self.condition("Ready").is_some()
    }
}

impl Display for Object {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        match self.namespace() {
            "" => write!(f, "{} {}", self.kind(), self.name()),
            namespace => write!(f, "{} {namespace}/{}", self.kind(), self.name()),
        }
    }
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// How many there are, as a number like those in objects.
pub(crate) fn count<T>(items: impl IntoIterator<Item = T>) -> i64 {
    items.into_iter().map(|_| 1).sum()
}

/// The newest state of all objects.
#[derive(Default)]
pub(crate) struct Objects {
    by_key: BTreeMap<Vec<u8>, Arc<Object>>,
    by_kind_and_uid: BTreeMap<String, BTreeMap<String, Arc<Object>>>,
}

impl Objects {
    pub(crate) fn remove(&mut self, key: &[u8]) -> Option<Arc<Object>> {
        let object = self.by_key.remove(key)?;
        self.by_kind_and_uid.get_mut(object.kind())?.remove(object.uid())
    }

    pub(crate) fn insert(&mut self, key: &[u8], object: Object) -> Arc<Object> {
        let object = Arc::new(object);
        self.by_key.insert(key.to_vec(), Arc::clone(&object));
        let of_kind = self.by_kind_and_uid.entry(object.kind().to_owned()).or_default();
        of_kind.insert(object.uid().to_owned(), Arc::clone(&object));
        object
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Object> {
        self.by_key.values().map(Arc::as_ref)
    }

    pub(crate) fn of_kind<'a>(&'a self, kind: &str) -> impl Iterator<Item = &'a Object> + use<'a> {
        self.by_kind_and_uid.get(kind).into_iter().flat_map(BTreeMap::values).map(Arc::as_ref)
    }

    pub(crate) fn named(&self, kind: &str, namespace: &str, name: &str) -> Option<&Object> {
        self.of_kind(kind).find(|object| object.name() == name && object.namespace() == namespace)
    }

    pub(crate) fn owner_of(&self, object: &Object) -> Option<&Object> {
        let uid = object.owner()?;
        self.by_kind_and_uid.values().find_map(|of_kind| of_kind.get(uid)).map(Arc::as_ref)
    }

    /// The owner of its owner and so on; itself if it has none.
    pub(crate) fn root_of<'a>(&'a self, object: &'a Object) -> &'a Object {
        self.owner_of(object).map_or(object, |owner| self.root_of(owner))
    }

    pub(crate) fn owned_by(&self, owner: &Object, kind: &str) -> Vec<&Object> {
        let uid = Some(owner.uid());
        self.of_kind(kind).filter(|object| object.owner() == uid).collect()
    }

    /// The pods of a workload, also through ReplicaSets.
    pub(crate) fn pods_of(&self, owner: &Object) -> Vec<&Object> {
        let owners = self.owned_by(owner, "ReplicaSet").into_iter().chain([owner]);
        owners.flat_map(|owner| self.owned_by(owner, "Pod")).collect()
    }

    /// The ready pods that a service or a budget selects: it has the name of their app.
    pub(crate) fn ready_pods_selected_by(&self, selecting: &Object) -> Vec<&Object> {
        let app = (selecting.namespace(), selecting.name());
        self.of_kind("Pod")
            .filter(|pod| (pod.namespace(), pod.app()) == app && pod.is_ready())
            .collect()
    }

    /// The identity in one of the control plane's leases.
    pub(crate) fn leader(&self, lease: &str) -> Option<&str> {
        self.named("Lease", "kube-system", lease)?.at("spec.holderIdentity").as_str()
    }
}
