//! Keeps a deleted pod group until its last pod has finished. Admission sets the finalizer.

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::core::Pod;

pub(super) const NAME: &str = "podgroup-protection-controller";
const FINALIZER: &str = "scheduling.k8s.io/podgroup-protection";

static MEMBERS: Index<Pod> = Index {
    name: "unfinished pods by group",
    kind: Kind::Pod,
    entries: |pod| group_of(pod).iter().map(Key::to_string).collect(),
};

pub(super) fn controller() -> Controller {
    Controller::new(NAME, keys, decide).watching(&[Kind::PodGroup]).indexing(&MEMBERS)
}

fn group_of(pod: &Pod) -> Option<Key> {
    let name = pod.spec.as_ref()?.scheduling_group.as_ref()?.pod_group_name.as_ref()?;
    (!pods::is_finished(pod)).then(|| Key::new(pod.namespace(), name))
}

fn keys(_: &World, change: &Change, out: &mut Keys) {
    out.extend(change.sides().filter_map(|side| match side {
        Object::Pod(pod) => group_of(pod),
        group => Some(Key::of(group.meta())),
    }));
}

fn decide(world: &World, key: &Key, _: Timestamp) -> Decision {
    let Some(group) = world.tables.pod_groups.find(key) else { return Decision::nothing() };
    let is_protected = group.metadata.finalizers.iter().flatten().any(|name| name == FINALIZER);
    if !is_protected || !group.is_deleting() || world.count(&MEMBERS, &key.to_string()) > 0 {
        return Decision::nothing();
    }
    let mut released = (**group).clone();
    released.metadata.finalizers.get_or_insert_default().retain(|name| name != FINALIZER);
    Decision::one(Action::replace(&released))
}
