//! `NodeVolumeLimits`: a node has no more volumes of a CSI driver than its `CSINode` allows.

use std::collections::BTreeSet;

use kstore_agent_machinery::objects::volumes::{self, PODS_BY_CLAIM, Terms};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Kind, Object, Watched as _};
use kstore_kubernetes_types::core::PersistentVolume;
use kstore_kubernetes_types::storage::VolumeAttachment;

use super::users;
use crate::plugin::{Cycle, Event, Hint, Plugin, PreFilter, Rejection};
use crate::plugins::{Row, plain, row};
use crate::snapshot::{NodeInfo, PodInfo};

pub(crate) const ROW: Row = Row {
    kinds: &[
        Kind::PersistentVolumeClaim,
        Kind::PersistentVolume,
        Kind::StorageClass,
        Kind::CSINode,
    ],
    indexes: &[&PODS_BY_CLAIM, &ATTACHMENTS_BY_NODE],
    ..row("NodeVolumeLimits", plain::<NodeVolumeLimits>)
};

static ATTACHMENTS_BY_NODE: Index<VolumeAttachment> = Index {
    name: "attachments by node",
    kind: Kind::VolumeAttachment,
    entries: |attachment| vec![attachment.spec.node_name.clone()],
};

#[derive(Default)]
struct NodeVolumeLimits;

/// The driver and the handle of a volume. The uid of its claim stands for one that is not provisioned yet.
type Handle<'a> = (&'a str, &'a str);

fn handle(volume: &PersistentVolume) -> Option<Handle<'_>> {
    volumes::csi(volume).map(|csi| (csi.driver.as_str(), csi.volume_handle.as_str()))
}

fn handles<'a>(world: &'a World, pod: &'a PodInfo) -> impl Iterator<Item = Handle<'a>> {
    volumes::claims_of(&pod.pod).filter_map(|(key, _)| {
        let claim = world.tables.claims.find(&key)?;
        if let Some(volume) = world.volume_of(claim) {
            return handle(volume);
        }
        let class = world.tables.storage_classes.named("", Terms::of_claim(claim).class)?;
        Some((&class.provisioner, claim.uid()))
    })
}

impl Plugin for NodeVolumeLimits {
    fn hint<'a>(&'a self, world: &'a World, event: Event<'a>) -> Hint<'a> {
        match event {
            Event::Pod { old: Some(old), new: None }
                if volumes::claims_of(&old.pod).next().is_some() =>
            {
                Hint::Everybody
            }
            Event::Node { old: None, .. } => Hint::Everybody,
            Event::Object(change) => match change.either() {
                Some(Object::CSINode(_)) => Hint::Everybody,
                Some(Object::VolumeAttachment(attachment))
                    if world.tables.volume_attachments.find(&attachment.key()).is_none() =>
                {
                    Hint::Everybody
                }
                _ => users(world, change),
            },
            _ => Hint::Nobody,
        }
    }

    fn pre_filter(&mut self, cycle: &Cycle<'_>) -> PreFilter {
        handles(cycle.world, cycle.pod).next().map_or(PreFilter::Skip, |_| PreFilter::Filter)
    }

    fn filter(&mut self, cycle: &Cycle<'_>, node: &NodeInfo) -> Result<(), Rejection> {
        let world = cycle.world;
        let Some(csi_node) = world.tables.csi_nodes.named("", node.name()) else { return Ok(()) };
        let mut all: BTreeSet<_> = node.pods.iter().flat_map(|pod| handles(world, pod)).collect();
        let added = handles(world, cycle.pod).filter(|handle| all.insert(*handle));
        let growing: BTreeSet<&str> = added.map(|(driver, _)| driver).collect();
        // A volume keeps its slot until it is detached, which is after its pod has gone.
        all.extend(world.indexed(&ATTACHMENTS_BY_NODE, node.name()).filter_map(|attachment| {
            let name = attachment.spec.source.persistent_volume_name.as_ref()?;
            handle(world.tables.volumes.named("", name)?)
        }));
        for driver in csi_node.spec.drivers.iter().filter(|it| growing.contains(it.name.as_str())) {
            let limit = driver.allocatable.as_ref().and_then(|it| usize::try_from(it.count?).ok());
            let count = all.iter().filter(|(name, _)| *name == driver.name).count();
            if limit.is_some_and(|limit| count > limit) {
                return Err(Rejection::unschedulable("node(s) exceed max volume count"));
            }
        }
        Ok(())
    }
}
