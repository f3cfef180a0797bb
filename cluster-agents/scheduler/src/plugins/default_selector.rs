//! The selector of default spread constraints: the pods with the same services and controller.

use kstore_agent_machinery::objects::{labels, lookup};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Key, Kind, Watched as _};
use kstore_kubernetes_types::core::Service;
use kstore_kubernetes_types::meta::LabelSelector;

use crate::snapshot::PodInfo;

pub(super) static SERVICES: Index<Service> = Index {
    name: "services by selector",
    kind: Kind::Service,
    entries: |service| match selected(service) {
        Some(wanted) => lookup::selector_entries(service.namespace(), Some(wanted)),
        None => Vec::new(),
    },
};

fn selected(service: &Service) -> Option<&labels::Labels> {
    service.spec.as_ref()?.selector.as_ref()
}

pub(super) fn of(world: &World, pod: &PodInfo) -> Option<LabelSelector> {
    let mut selector = of_controller(world, pod).unwrap_or_default();
    for wanted in world.may_select(&SERVICES, &pod.pod.metadata).filter_map(|one| selected(one)) {
        if labels::include(pod.labels(), wanted) {
            selector.match_labels.get_or_insert_default().extend(wanted.clone());
        }
    }
    (!labels::is_empty(&selector)).then_some(selector)
}

fn of_controller(world: &World, pod: &PodInfo) -> Option<LabelSelector> {
    let mut owners = pod.pod.metadata.owner_references.iter().flatten();
    let owner = owners.find(|owner| owner.controller == Some(true))?;
    let (tables, key) = (&world.tables, &Key::new(pod.namespace(), &owner.name));
    Some(match (owner.api_version.as_str(), owner.kind.as_str()) {
        ("apps/v1", "ReplicaSet") => tables.replica_sets.find(key)?.spec.as_ref()?.selector.clone(),
        ("apps/v1", "StatefulSet") => {
            tables.stateful_sets.find(key)?.spec.as_ref()?.selector.clone()
        }
        ("v1", "ReplicationController") => {
            let spec = tables.replication_controllers.find(key)?.spec.as_ref()?;
            LabelSelector { match_labels: spec.selector.clone(), ..LabelSelector::default() }
        }
        _ => return None,
    })
}
