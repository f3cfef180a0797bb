//! Workloads as owners: what they select, and which of them a change of a dependent concerns.

use std::sync::Arc;

use kstore_agent_machinery::Keys;
use kstore_agent_machinery::action::Step;
use kstore_agent_machinery::objects::labels::{self, Labels};
use kstore_agent_machinery::objects::{adoption, lookup};
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Key, Kind, Watched};
use kstore_agent_machinery::world::{Change, Table, World};
use kstore_kubernetes_types::apps::{DaemonSet, Deployment, ReplicaSet, StatefulSet};
use kstore_kubernetes_types::core::{Pod, ReplicationController};
use kstore_kubernetes_types::meta::ObjectMeta;

/// An object that owns what its selector matches. The API server refuses empty selectors.
pub(super) trait Owner: Watched {
    /// The index that finds the owners that may adopt an orphan.
    fn by_selector() -> &'static Index<Self>;

    fn match_labels(&self) -> Option<&Labels>;

    fn selects(&self, dependent: &ObjectMeta) -> bool;
}

const fn selector_index<O: Owner>(kind: Kind) -> Index<O> {
    Index {
        name: "owners by selector",
        kind,
        entries: |owner| lookup::selector_entries(owner.namespace(), owner.match_labels()),
    }
}

macro_rules! with_label_selector {
    ($($kind:ident),*) => { $(
        impl Owner for $kind {
            fn by_selector() -> &'static Index<Self> {
                static INDEX: Index<$kind> = selector_index(Kind::$kind);
                &INDEX
            }

            fn match_labels(&self) -> Option<&Labels> {
                self.spec.as_ref()?.selector.match_labels.as_ref()
            }

            fn selects(&self, dependent: &ObjectMeta) -> bool {
                let labels = dependent.labels.as_ref();
                self.spec.as_ref().is_some_and(|spec| labels::select(&spec.selector, labels))
            }
        }
    )* };
}

with_label_selector!(DaemonSet, Deployment, ReplicaSet, StatefulSet);

impl Owner for ReplicationController {
    fn by_selector() -> &'static Index<Self> {
        static INDEX: Index<ReplicationController> = selector_index(Kind::ReplicationController);
        &INDEX
    }

    fn match_labels(&self) -> Option<&Labels> {
        self.spec.as_ref()?.selector.as_ref()
    }

    fn selects(&self, dependent: &ObjectMeta) -> bool {
        self.match_labels().is_some_and(|wanted| labels::include(dependent.labels.as_ref(), wanted))
    }
}

/// Names an owner of kind `O` that has changed, or whose dependent of kind `D` has, or that may adopt it.
pub(super) fn keys<O: Owner, D: Watched>(world: &World, change: &Change, out: &mut Keys) {
    out.extend(change.either().and_then(|object| object.downcast::<O>()).map(|owner| owner.key()));
    for dependent in change.sides().filter_map(|side| side.downcast::<D>()) {
        match dependent.controller() {
            Some(owner) if owner.kind == O::KIND => {
                out.insert(Key::new(dependent.namespace(), &owner.name));
            }
            Some(_) => {}
            None => {
                let meta = dependent.metadata();
                let owners = world.may_select(O::by_selector(), meta);
                out.extend(owners.filter(|owner| owner.selects(meta)).map(|owner| owner.key()));
            }
        }
    }
}

/// The pods that an owner has or might adopt. A namespace may have many pods without a controller, so these are
/// found by their labels. Needs `PODS_BY_LABEL`.
pub(super) fn candidate_pods<'a, O: Owner>(
    world: &'a World,
    owner: &'a O,
) -> impl Iterator<Item = &'a Arc<Pod>> {
    let any_orphan = world.tables.pods.orphans(owner.namespace()).next();
    let labelled = any_orphan.map(|_| world.pods_labelled(owner.namespace(), owner.match_labels()));
    let orphans = labelled.into_iter().flatten().filter(|pod| pod.controller().is_none());
    world.tables.pods.owned_by(owner).chain(orphans)
}

/// The steps that adopt and release replica sets or revisions.
pub(super) fn claim<O: Owner, D: Watched>(owner: &O, table: &Table<D>) -> Vec<Step> {
    adoption::claim(owner, adoption::candidates(owner, table), |dependent| {
        owner.selects(dependent.metadata())
    })
}
