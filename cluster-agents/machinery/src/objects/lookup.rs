//! Indexes that several controllers share: pods by node and by label, and selectors by what they may select.

use std::sync::Arc;

use kstore_kubernetes_types::core::Pod;
use kstore_kubernetes_types::meta::ObjectMeta;

use super::labels::{self, Labels};
use super::pods;
use crate::world::World;
use crate::world::index::Index;
use crate::world::kinds::{Kind, Watched};

/// Pods by the name of their node, which is empty for those that have none.
pub static PODS_BY_NODE: Index<Pod> = Index {
    name: "pods by node",
    kind: Kind::Pod,
    entries: |pod| vec![pods::node(pod).unwrap_or_default().to_owned()],
};

/// Pods by each of their labels.
pub static PODS_BY_LABEL: Index<Pod> = Index {
    name: "pods by label",
    kind: Kind::Pod,
    entries: |pod| label_entries(pod.namespace(), pod.metadata.labels.as_ref()).collect(),
};

/// An entry for each label, and at last one for the namespace alone.
fn label_entries(namespace: &str, labels: Option<&Labels>) -> impl Iterator<Item = String> {
    let labels = labels.into_iter().flatten();
    labels.map(move |(key, value)| [namespace, key, value].join(" ")).chain([namespace.to_owned()])
}

/// The entries of an object whose selector has these `matchLabels`, in an index for [`World::may_select`].
#[must_use]
pub fn selector_entries(namespace: &str, match_labels: Option<&Labels>) -> Vec<String> {
    label_entries(namespace, match_labels).take(1).collect()
}

impl World {
    /// The pods of a node. Needs [`PODS_BY_NODE`].
    pub fn pods_on_node<'a>(&'a self, node: &str) -> impl Iterator<Item = &'a Arc<Pod>> + use<'a> {
        self.indexed(&PODS_BY_NODE, node)
    }

    /// The pods of a namespace that have all of these labels. Needs [`PODS_BY_LABEL`].
    pub fn pods_labelled<'a>(
        &'a self,
        namespace: &str,
        wanted: Option<&'a Labels>,
    ) -> impl Iterator<Item = &'a Arc<Pod>> + use<'a> {
        let rarest =
            label_entries(namespace, wanted).min_by_key(|entry| self.count(&PODS_BY_LABEL, entry));
        self.indexed(&PODS_BY_LABEL, &rarest.unwrap_or_default()).filter(move |pod| {
            wanted.is_none_or(|wanted| labels::include(pod.metadata.labels.as_ref(), wanted))
        })
    }

    /// The objects whose selector may select an object with this metadata; the caller checks the whole selector.
    pub fn may_select<'a, K: Watched>(
        &'a self,
        index: &'a Index<K>,
        meta: &'a ObjectMeta,
    ) -> impl Iterator<Item = &'a Arc<K>> {
        let entries =
            label_entries(meta.namespace.as_deref().unwrap_or_default(), meta.labels.as_ref());
        entries.flat_map(move |entry| self.indexed(index, &entry))
    }
}
