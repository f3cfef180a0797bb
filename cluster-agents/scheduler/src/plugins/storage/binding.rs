//! `VolumeBinding`: a node must reach a pod's bound volumes. For claims that wait for their first consumer it must
//! have a free volume, or one must be provisionable there; the pod is bound after these claims are.
//!
//! Invariant: from `reserve` until the pod is bound or unreserved, a chosen volume is offered to no other claim, and
//! other pods of the same claim follow the choice.

mod choice;
mod supply;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::action::{Action, Step};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::objects::volumes::{
    self, BIND_COMPLETED, PODS_BY_CLAIM, SELECTED_NODE, Terms, VOLUMES_BY_CLAIM,
};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched as _};
use kstore_kubernetes_types::core::{Node, PersistentVolume, PersistentVolumeClaim, Pod, Volume};
use serde::Deserialize;
use serde_json::Value;

use super::{find_claim, users};
use crate::config;
use crate::plugin::{Cycle, Event, Hint, Plugin, PreFilter, Readiness, Rejection};
use crate::plugins::{Built, Row, row};
use crate::snapshot::{NodeInfo, PodInfo};
use choice::Choice;
use supply::NO_VOLUME;

pub(crate) const ROW: Row = Row {
    kinds: &[Kind::PersistentVolumeClaim, Kind::StorageClass, Kind::CSIDriver],
    indexes: &[&PODS_BY_CLAIM, &VOLUMES_BY_CLAIM, &supply::FREE_VOLUMES, &supply::CAPACITIES],
    is_shared: true,
    ..row("VolumeBinding", build)
};

const UNREACHABLE: &str = "node(s) didn't match PersistentVolume's node affinity";
const VOLUME_MISSING: &str =
    "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)";

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Args {
    bind_timeout_seconds: Option<u32>,
}

#[derive(Default)]
struct VolumeBinding {
    timeout: SignedDuration,
    /// The volumes of this cycle's bound claims; `None` for one that does not exist.
    bound: Vec<Option<Arc<PersistentVolume>>>,
    /// This cycle's unbound claims, the smallest first, each with a choice that was made for it earlier.
    unbound: Vec<(Arc<PersistentVolumeClaim>, Option<Choice>)>,
    /// By pod.
    reservations: BTreeMap<Key, Reservation>,
    /// The names of the volumes in them.
    taken: BTreeSet<String>,
}

struct Reservation {
    /// By claim.
    choices: BTreeMap<Key, Choice>,
    unsent: Vec<Action>,
    deadline: Timestamp,
}

fn build(args: &Value) -> Built {
    let args: Args = config::parse(args)?;
    let timeout = SignedDuration::from_secs(args.bind_timeout_seconds.unwrap_or(600).into());
    Ok(Box::new(VolumeBinding { timeout, ..VolumeBinding::default() }))
}

/// The claim of a pod's volume, or why the pod cannot use it.
fn usable_claim<'a>(
    world: &'a World,
    pod: &Pod,
    key: &Key,
    volume: &Volume,
) -> Result<&'a Arc<PersistentVolumeClaim>, String> {
    let subject = format!("persistentvolumeclaim {:?}", key.name);
    let claim = find_claim(world, key).map_err(|why| match volume.ephemeral {
        Some(_) => format!("waiting for ephemeral volume controller to create the {subject}"),
        None => why,
    })?;
    if volumes::claim_phase(claim) == "Lost" {
        let name = volumes::volume_name(claim).unwrap_or_default();
        return Err(format!("{subject} bound to non-existent persistentvolume {name:?}"));
    }
    if claim.is_deleting() {
        return Err(format!("{subject} is being deleted"));
    }
    volumes::check_owner(pod, volume, claim).map(|()| claim)
}

impl VolumeBinding {
    fn sort_claims(&mut self, world: &World, pod: &Pod) -> Result<(), String> {
        let mut claims = BTreeMap::new();
        for (key, volume) in volumes::claims_of(pod) {
            let claim = usable_claim(world, pod, &key, volume)?;
            claims.insert((Terms::of_claim(claim).size, key), claim);
        }
        for claim in claims.into_values() {
            match volumes::volume_name(claim) {
                Some(_) if claim.annotation(BIND_COMPLETED).is_some() => {
                    self.bound.push(world.volume_of(claim).cloned())
                }
                None if world.waits_for_first_consumer(Terms::of_claim(claim).class) => {
                    self.unbound.push((Arc::clone(claim), self.earlier_choice(world, claim)));
                }
                _ => return Err("pod has unbound immediate PersistentVolumeClaims".to_owned()),
            }
        }
        Ok(())
    }

    /// What the server has for a claim, or is about to get for another pod of it.
    fn earlier_choice(&self, world: &World, claim: &PersistentVolumeClaim) -> Option<Choice> {
        let key = claim.key();
        let mut pods = world.indexed(&PODS_BY_CLAIM, &key.to_string());
        let selected =
            claim.annotation(SELECTED_NODE).map(|node| Choice::Provision(node.to_owned()));
        selected.or_else(|| world.volume_reserved_for(claim).cloned().map(Choice::Volume)).or_else(
            || pods.find_map(|pod| self.reservations.get(&pod.key())?.choices.get(&key).cloned()),
        )
    }

    /// A choice for each unbound claim.
    fn choose(&self, world: &World, node: &Node) -> Result<Vec<Choice>, &'static str> {
        let (mut choices, mut chosen) = (Vec::new(), BTreeSet::new());
        for (claim, earlier) in &self.unbound {
            let volume = match earlier {
                Some(Choice::Volume(volume)) if supply::is_reachable(volume, node) => Some(volume),
                Some(Choice::Provision(selected)) if selected == node.name() => None,
                Some(_) => return Err(NO_VOLUME),
                None => supply::free_volume(world, claim, node, |name| {
                    self.taken.contains(name) || chosen.contains(name)
                }),
            };
            if let Some(volume) = volume {
                chosen.insert(volume.name());
                choices.push(Choice::Volume(Arc::clone(volume)));
            } else {
                supply::check_provisioning(world, claim, node)?;
                choices.push(Choice::Provision(node.name().to_owned()));
            }
        }
        Ok(choices)
    }
}

impl Plugin for VolumeBinding {
    fn hint<'a>(&'a self, world: &'a World, event: Event<'a>) -> Hint<'a> {
        match event {
            Event::Node { new: Some(_), .. } => Hint::Everybody,
            // A reservation has ended.
            Event::Pod { old: Some(old), new: None } if pods::node(&old.pod).is_none() => {
                Hint::Everybody
            }
            Event::Object(change) => match change.either() {
                Some(Object::PersistentVolume(volume)) if volumes::is_free(volume) => {
                    Hint::Everybody
                }
                Some(
                    Object::StorageClass(_) | Object::CSIDriver(_) | Object::CSIStorageCapacity(_),
                ) => Hint::Everybody,
                _ => users(world, change),
            },
            _ => Hint::Nobody,
        }
    }

    fn pre_filter(&mut self, cycle: &Cycle<'_>) -> PreFilter {
        self.bound.clear();
        self.unbound.clear();
        match self.sort_claims(cycle.world, &cycle.pod.pod) {
            Err(why) => PreFilter::Reject(Rejection::unresolvable(why)),
            Ok(()) if self.bound.is_empty() && self.unbound.is_empty() => PreFilter::Skip,
            Ok(()) => PreFilter::Filter,
        }
    }

    fn filter(&mut self, cycle: &Cycle<'_>, node: &NodeInfo) -> Result<(), Rejection> {
        let of_bound = self.bound.iter().find_map(|volume| match volume {
            Some(volume) => (!supply::is_reachable(volume, &node.node)).then_some(UNREACHABLE),
            None => Some(VOLUME_MISSING),
        });
        let reasons = of_bound.into_iter().chain(self.choose(cycle.world, &node.node).err());
        let reasons: Vec<String> = reasons.map(str::to_owned).collect();
        if reasons.is_empty() { Ok(()) } else { Err(Rejection::unresolvable(reasons)) }
    }

    fn reserve(&mut self, cycle: &Cycle<'_>, node: &NodeInfo) -> Result<(), String> {
        if self.unbound.is_empty() {
            return Ok(());
        }
        let (mut choices, mut unsent) = (BTreeMap::new(), Vec::new());
        for (choice, (claim, _)) in
            self.choose(cycle.world, &node.node)?.into_iter().zip(self.unbound.drain(..))
        {
            self.taken.extend(choice.volume_name().map(str::to_owned));
            unsent.extend(choice.write(&claim));
            choices.insert(claim.key(), choice);
        }
        let deadline = cycle.now + self.timeout;
        self.reservations.insert(cycle.pod.key.clone(), Reservation { choices, unsent, deadline });
        Ok(())
    }

    fn unreserve(&mut self, _world: &World, pod: &PodInfo) {
        let Some(reservation) = self.reservations.remove(&pod.key) else { return };
        for name in reservation.choices.values().filter_map(Choice::volume_name) {
            self.taken.remove(name);
        }
    }

    fn pre_bind(&mut self, cycle: &Cycle<'_>, node: &NodeInfo) -> Readiness {
        let Some(reservation) = self.reservations.get_mut(&cycle.pod.key) else {
            return Readiness::Ready;
        };
        if !reservation.unsent.is_empty() {
            return Readiness::Write(reservation.unsent.drain(..).map(Step::One).collect());
        }
        let is_complete = reservation.choices.iter().try_fold(true, |so_far, (key, choice)| {
            choice.is_complete(cycle.world, key, &node.node).map(|it| it && so_far)
        });
        let left = reservation.deadline.duration_since(cycle.now);
        match is_complete {
            Ok(true) => Readiness::Ready,
            Ok(false) if left.is_positive() => Readiness::Wait(left.unsigned_abs()),
            Ok(false) => Readiness::Failed("binding volumes: context deadline exceeded".to_owned()),
            Err(why) => Readiness::Failed(format!("binding volumes: {why}")),
        }
    }

    fn post_bind(&mut self, world: &World, pod: &PodInfo) {
        self.unreserve(world, pod);
    }
}
