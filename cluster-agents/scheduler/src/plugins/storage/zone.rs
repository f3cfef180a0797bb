//! `VolumeZone`: a node must be in the zones and regions with which a pod's volumes are labelled.

use kstore_agent_machinery::objects::volumes::{self, PODS_BY_CLAIM};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::{Key, Kind, Watched as _};

use super::{find_claim, named_claims, users};
use crate::plugin::{Cycle, Event, Hint, Plugin, PreFilter, Rejection};
use crate::plugins::{Row, plain, row};
use crate::snapshot::NodeInfo;

pub(crate) const ROW: Row = Row {
    kinds: &[Kind::PersistentVolumeClaim, Kind::PersistentVolume],
    indexes: &[&PODS_BY_CLAIM],
    ..row("VolumeZone", plain::<VolumeZone>)
};

const ZONE: &str = "topology.kubernetes.io/zone";
const REGION: &str = "topology.kubernetes.io/region";

/// A label, and the one that a node may have instead.
const LABELS: [[&str; 2]; 4] = [
    [ZONE, ZONE],
    [REGION, REGION],
    ["failure-domain.beta.kubernetes.io/zone", ZONE],
    ["failure-domain.beta.kubernetes.io/region", REGION],
];

#[derive(Default)]
struct VolumeZone {
    /// Labels with their allowed values, which are separated by `__`.
    required: Vec<([&'static str; 2], String)>,
}

impl VolumeZone {
    fn add_claim(&mut self, world: &World, key: &Key) -> Result<(), String> {
        let claim = find_claim(world, key)?;
        let Some(name) = volumes::volume_name(claim) else { return Ok(()) };
        let volume =
            world.volume_of(claim).ok_or_else(|| format!("persistentvolume {name:?} not found"))?;
        for keys in LABELS {
            let values = volume.label(keys[0]).filter(|all| !all.split("__").any(str::is_empty));
            self.required.extend(values.map(|values| (keys, values.to_owned())));
        }
        Ok(())
    }
}

impl Plugin for VolumeZone {
    fn hint<'a>(&'a self, world: &'a World, event: Event<'a>) -> Hint<'a> {
        match event {
            Event::Node { new: Some(_), .. } => Hint::Everybody,
            Event::Object(change) => users(world, change),
            _ => Hint::Nobody,
        }
    }

    fn pre_filter(&mut self, cycle: &Cycle<'_>) -> PreFilter {
        self.required.clear();
        match named_claims(&cycle.pod.pod).try_for_each(|key| self.add_claim(cycle.world, &key)) {
            Err(why) => PreFilter::Reject(Rejection::unresolvable(why)),
            Ok(()) if self.required.is_empty() => PreFilter::Skip,
            Ok(()) => PreFilter::Filter,
        }
    }

    fn filter(&mut self, _cycle: &Cycle<'_>, node: &NodeInfo) -> Result<(), Rejection> {
        let is_inside = self.required.iter().all(|(keys, values)| {
            let own = keys.iter().find_map(|key| node.label(key));
            own.is_some_and(|own| values.split("__").any(|value| value == own))
        });
        // The nodes of a cluster with a single zone need no labels.
        if is_inside || LABELS.iter().all(|[key, _]| node.label(key).is_none()) {
            return Ok(());
        }
        Err(Rejection::unresolvable("node(s) had no available volume zone"))
    }
}
