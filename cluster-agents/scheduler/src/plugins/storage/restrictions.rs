//! `VolumeRestrictions`: a `ReadWriteOncePod` claim has one pod, and pods of a node share a disk only for reading.

use std::collections::{BTreeMap, BTreeSet};

use kstore_agent_machinery::objects::volumes::{self, PODS_BY_CLAIM, Terms};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::{Key, Kind, Watched as _};
use kstore_kubernetes_types::core::Pod;
use serde_json::Value;

use super::{find_claim, named_claims, users};
use crate::plugin::{Cycle, Event, Hint, Plugin, PreFilter, Rejection};
use crate::plugins::{Row, plain, row};
use crate::snapshot::{NodeInfo, PodInfo};

pub(crate) const ROW: Row = Row {
    kinds: &[Kind::PersistentVolumeClaim],
    indexes: &[&PODS_BY_CLAIM],
    ..row("VolumeRestrictions", plain::<VolumeRestrictions>)
};

const CLAIM_IN_USE: &str = "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod \
                            access mode already in-use by another pod";

/// Cannot be shared even for reading.
const EBS: &str = "awsElasticBlockStore";

/// The volume sources that are disks, with the fields that identify one.
const DISKS: [(&str, &[&str]); 4] = [
    (EBS, &["volumeID"]),
    ("gcePersistentDisk", &["pdName"]),
    ("iscsi", &["iqn"]),
    ("rbd", &["pool", "image"]),
];

#[derive(Default)]
struct VolumeRestrictions {
    /// The pod's `ReadWriteOncePod` claims.
    exclusive: BTreeSet<Key>,
    /// The pods on nodes that use one of them.
    rivals: BTreeSet<Key>,
    disks: BTreeMap<String, Vec<Disk>>,
}

/// How a pod uses a disk.
struct Disk {
    is_shareable: bool,
    /// Equal names mean the same Ceph image only if a monitor is the same, too.
    monitors: BTreeSet<String>,
}

impl Disk {
    fn conflicts_with(&self, other: &Self) -> bool {
        let is_same = self.monitors.is_empty() || !self.monitors.is_disjoint(&other.monitors);
        is_same && !(self.is_shareable && other.is_shareable)
    }
}

/// The disks that a pod names inline, each with its identity.
fn disks(pod: &Pod) -> impl Iterator<Item = (String, Disk)> {
    volumes::of_pod(pod).iter().filter_map(|volume| {
        let mut mentioned = DISKS.into_iter().filter(|(kind, _)| volume.rest.mention(kind));
        mentioned.find_map(|(kind, fields)| {
            let source = volume.rest.value().get_mut(kind)?.take();
            let identity = fields
                .iter()
                .fold(kind.to_owned(), |text, field| text + &source[field].to_string());
            let monitors =
                source["monitors"].as_array().into_iter().flatten().map(Value::to_string).collect();
            Some((
                identity,
                Disk { is_shareable: kind != EBS && source["readOnly"] == true, monitors },
            ))
        })
    })
}

impl Plugin for VolumeRestrictions {
    fn hint<'a>(&'a self, world: &'a World, event: Event<'a>) -> Hint<'a> {
        match event {
            Event::Node { old: None, .. } => Hint::Everybody,
            Event::Pod { old: Some(old), new: None } if disks(&old.pod).next().is_some() => {
                Hint::Everybody
            }
            Event::Pod { old: Some(old), new: None } => {
                let pods = named_claims(&old.pod)
                    .flat_map(|key| world.indexed(&PODS_BY_CLAIM, &key.to_string()));
                Hint::Named(pods.map(|pod| pod.key()).collect())
            }
            Event::Object(change) => users(world, change),
            _ => Hint::Nobody,
        }
    }

    fn pre_filter(&mut self, cycle: &Cycle<'_>) -> PreFilter {
        *self = Self::default();
        for key in named_claims(&cycle.pod.pod) {
            match find_claim(cycle.world, &key) {
                Ok(claim) if Terms::of_claim(claim).has_mode("ReadWriteOncePod") => {
                    let users =
                        cycle.world.indexed(&PODS_BY_CLAIM, &key.to_string()).map(|pod| pod.key());
                    self.rivals.extend(users.filter(|pod| cycle.snapshot.node_of(pod).is_some()));
                    self.exclusive.insert(key);
                }
                Ok(_) => {}
                Err(why) => return PreFilter::Reject(Rejection::unresolvable(why)),
            }
        }
        for (identity, disk) in disks(&cycle.pod.pod) {
            self.disks.entry(identity).or_default().push(disk);
        }
        if self.rivals.is_empty() && self.disks.is_empty() {
            PreFilter::Skip
        } else {
            PreFilter::Filter
        }
    }

    fn add_pod(&mut self, _cycle: &Cycle<'_>, other: &PodInfo, _node: &NodeInfo) {
        if volumes::claims_of(&other.pod).any(|(key, _)| self.exclusive.contains(&key)) {
            self.rivals.insert(other.key.clone());
        }
    }

    fn remove_pod(&mut self, _cycle: &Cycle<'_>, other: &PodInfo, _node: &NodeInfo) {
        self.rivals.remove(&other.key);
    }

    fn filter(&mut self, _cycle: &Cycle<'_>, node: &NodeInfo) -> Result<(), Rejection> {
        let conflicts = |(identity, other): (String, Disk)| {
            self.disks.get(&identity).into_iter().flatten().any(|own| own.conflicts_with(&other))
        };
        if !self.disks.is_empty() && node.pods.iter().flat_map(|pod| disks(&pod.pod)).any(conflicts)
        {
            return Err(Rejection::unschedulable("node(s) had no available disk"));
        }
        if self.rivals.is_empty() { Ok(()) } else { Err(Rejection::unschedulable(CLAIM_IN_USE)) }
    }
}
