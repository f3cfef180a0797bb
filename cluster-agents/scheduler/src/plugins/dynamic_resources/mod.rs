//! `DynamicResources`: a node must reach the devices of a pod's allocated claims, and have devices for the others.
//! Before the pod is bound, its claims are allocated and reserved for it.

mod allocator;
mod claims;
pub(super) mod extended;
mod reservations;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use kstore_agent_machinery::action::{Action, Note, Step};
use kstore_agent_machinery::objects::devices::{
    self, CLAIMS_BY_DEVICE, PODS_BY_RESOURCE_CLAIM, SLICES_BY_POOL,
};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::{Key, Object, Watched as _};
use kstore_agent_machinery::world::{Change, World};
use kstore_kubernetes_types::core::Pod;
use kstore_kubernetes_types::resource::ResourceClaim;
use serde::Deserialize;
use serde_json::Value;

use crate::config;
use crate::plugin::{
    Cycle, Event, Hint, Plugin, PostFilter, PreFilter, Readiness, Rejection, normalized, sides,
};
use crate::plugins::{Built, Row, row};
use crate::snapshot::{NodeInfo, PodInfo};
use allocator::{Allocator, SLICES_BY_NODE, Solution};
use extended::{CLASSES_BY_RESOURCE, Draft};
use reservations::{Reservation, Reservations};

pub(crate) const ROW: Row = Row {
    weight: 2,
    indexes: &[
        &PODS_BY_RESOURCE_CLAIM,
        &CLAIMS_BY_DEVICE,
        &SLICES_BY_POOL,
        &SLICES_BY_NODE,
        &CLASSES_BY_RESOURCE,
    ],
    is_shared: true,
    ..row("DynamicResources", build)
};

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Args {
    binding_timeout: Option<String>,
    /// Accepted and not used: the search counts its work instead of reading a clock.
    #[serde(rename = "filterTimeout")]
    _filter_timeout: Option<String>,
}

#[derive(Default)]
struct DynamicResources {
    binding_timeout: Duration,
    /// `None` unless the pod of this cycle needs devices.
    attempt: Option<Attempt>,
    reservations: Reservations,
}

#[derive(Default)]
struct Attempt {
    claims: Vec<Arc<ResourceClaim>>,
    /// A claim for extended resources that an earlier attempt has left behind.
    leftover: Option<Arc<ResourceClaim>>,
    allocator: Allocator,
    /// By node.
    solutions: BTreeMap<String, Solution>,
    /// The positions of the claims whose allocation has ruled out a node.
    obstacles: BTreeSet<usize>,
}

fn build(args: &Value) -> Built {
    let args: Args = config::parse(args)?;
    let mut plugin = DynamicResources::default();
    let timeout = args.binding_timeout.as_deref().unwrap_or("10m");
    kstore_agent_machinery::flags::duration(&mut plugin.binding_timeout, timeout)?;
    Ok(Box::new(plugin))
}

impl DynamicResources {
    fn begin(&self, world: &World, pod: &PodInfo) -> Result<Option<Attempt>, String> {
        let claims = claims::of_pod(world, &pod.pod)?;
        if claims.is_empty() && !extended::is_requested(world, pod) {
            return Ok(None);
        }
        for claim in claims.iter().filter(|claim| claim.status.allocation.is_none()) {
            let key = claim.key();
            if self.reservations.is_allocating(&key) {
                return Err(format!("resource claim {key} is in the process of being allocated"));
            }
            claims::check_classes(world, claim)?;
        }
        let leftover = extended::created(world, &pod.pod).cloned();
        Ok(Some(Attempt { claims, leftover, ..Attempt::default() }))
    }

    fn prepare(&mut self, cycle: &Cycle<'_>, node: &NodeInfo) -> Result<Readiness, String> {
        let Some(reservation) = self.reservations.of_pod(&cycle.pod.key) else {
            return Ok(Readiness::Ready);
        };
        let steps = reservation.next_steps(cycle)?;
        if !steps.is_empty() {
            return Ok(Readiness::Write(steps));
        }
        let (pod, mut waits) = (&*cycle.pod.pod, Vec::new());
        for claim in
            claims::of_pod(cycle.world, pod)?.iter().chain(extended::created(cycle.world, pod))
        {
            if !devices::is_reserved_for(claim, pod) || !claims::is_reachable(claim, &node.node) {
                return Err(format!(
                    "claim {} got deallocated elsewhere in the meantime",
                    claim.key()
                ));
            }
            waits.extend(claims::binding_wait(claim, self.binding_timeout, cycle.now)?);
        }
        let Some(wait) = waits.into_iter().min() else { return Ok(Readiness::Ready) };
        if std::mem::replace(&mut reservation.has_announced_wait, true) {
            return Ok(Readiness::Wait(wait));
        }
        let message = format!("waiting for binding conditions for device on node {}", node.name());
        let note =
            Note::normal(pod, cycle.pod.scheduler_name(), "BindingConditionsPending", message);
        Ok(Readiness::Write(vec![Step::One(Note { action: Some("Scheduling"), ..note }.into())]))
    }
}

impl Attempt {
    /// Gives up a claim's devices if only this pod has a use for them, so that the next attempt can choose others.
    fn remedy(&self, pod: &Pod) -> (&'static str, Vec<Action>) {
        let unshared = self.obstacles.iter().map(|&at| &self.claims[at]).find(|claim| {
            claim.status.reserved_for.iter().flatten().all(|consumer| consumer.uid == pod.uid())
        });
        if let Some(claim) = unshared {
            let claim = ResourceClaim { status: Default::default(), ..ResourceClaim::clone(claim) };
            ("deallocation of ResourceClaim completed", vec![Action::replace_status(&claim)])
        } else if let Some(claim) = &self.leftover {
            let mut claim = ResourceClaim::clone(claim);
            claim.metadata.finalizers.get_or_insert_default().retain(|it| it != devices::FINALIZER);
            (
                "deletion of ResourceClaim completed",
                vec![Action::replace(&claim), Action::delete(&claim)],
            )
        } else {
            ("still not schedulable", Vec::new())
        }
    }
}

/// Devices that become free may help anybody; other changes of a claim concern its own pods.
fn claim_hint<'a>(world: &World, change: &Change, claim: &ResourceClaim) -> Hint<'a> {
    let (old, new) = sides::<ResourceClaim>(change).unwrap_or_default();
    let [before, after] = [old, new].map(|side| side?.status.allocation.as_ref());
    if before.is_some() && before != after {
        return Hint::Everybody;
    }
    let users = world.indexed(&PODS_BY_RESOURCE_CLAIM, &claim.key().to_string());
    let owner = claim.controller().map(|owner| Key::new(claim.namespace(), &owner.name));
    Hint::Named(users.map(|pod| pod.key()).chain(owner).collect())
}

impl Plugin for DynamicResources {
    fn hint<'a>(&'a self, world: &'a World, event: Event<'a>) -> Hint<'a> {
        match event {
            Event::Node { new: Some(_), .. } => Hint::Everybody,
            // A reservation has ended.
            Event::Pod { old: Some(old), new: None } if pods::node(&old.pod).is_none() => {
                Hint::Everybody
            }
            Event::Object(change) => match change.either() {
                Some(Object::ResourceSlice(_) | Object::DeviceClass(_)) => Hint::Everybody,
                Some(Object::ResourceClaim(claim)) => claim_hint(world, change, claim),
                _ => Hint::Nobody,
            },
            _ => Hint::Nobody,
        }
    }

    fn pre_enqueue(&self, cycle: &Cycle<'_>) -> bool {
        claims::of_pod(cycle.world, &cycle.pod.pod).is_ok()
    }

    fn pre_filter(&mut self, cycle: &Cycle<'_>) -> PreFilter {
        let verdict;
        (self.attempt, verdict) = match self.begin(cycle.world, cycle.pod) {
            Ok(None) => (None, PreFilter::Skip),
            Ok(attempt) => (attempt, PreFilter::Filter),
            Err(why) => (None, PreFilter::Reject(Rejection::unresolvable(why))),
        };
        verdict
    }

    fn filter(&mut self, cycle: &Cycle<'_>, node: &NodeInfo) -> Result<(), Rejection> {
        let Some(attempt) = &mut self.attempt else { return Ok(()) };
        if attempt.leftover.is_some() {
            return Err(Rejection::unresolvable("cannot schedule extended resource claim"));
        }
        // Preemption asks again, but the pods on a node make no difference here.
        if attempt.solutions.contains_key(node.name()) {
            return Ok(());
        }
        let draft = Draft::new(cycle.world, cycle.pod, node);
        let open = attempt.claims.iter().filter(|claim| claim.status.allocation.is_none());
        let open: Vec<&ResourceClaim> =
            open.map(AsRef::as_ref).chain(draft.as_ref().map(|draft| &draft.claim)).collect();
        let solution =
            attempt.allocator.allocate(cycle.world, &self.reservations, &open, &node.node)?;
        let is_obstacle = |claim| {
            !claims::is_reachable(claim, &node.node)
                || claims::binding_wait(claim, self.binding_timeout, cycle.now).is_err()
        };
        let obstacles: Vec<_> =
            (0..attempt.claims.len()).filter(|&at| is_obstacle(&attempt.claims[at])).collect();
        if !obstacles.is_empty() {
            attempt.obstacles.extend(obstacles);
            return Err(Rejection::unresolvable("resourceclaim not available on the node"));
        }
        attempt.solutions.insert(node.name().to_owned(), solution);
        Ok(())
    }

    fn post_filter(&mut self, cycle: &Cycle<'_>) -> PostFilter {
        let remedy = self.attempt.as_ref().map(|attempt| attempt.remedy(&cycle.pod.pod));
        let (message, actions) = remedy.unwrap_or(("no new claims to deallocate", Vec::new()));
        PostFilter {
            message: Some(message.to_owned()),
            steps: actions.into_iter().map(Step::One).collect(),
        }
    }

    fn score(&mut self, _cycle: &Cycle<'_>, nodes: &[&NodeInfo]) -> Vec<i64> {
        let Some(attempt) = &self.attempt else { return Vec::new() };
        let solutions = nodes.iter().map(|node| attempt.solutions.get(node.name()));
        normalized(solutions.map(|solution| solution.map_or(0, |it| it.score)).collect())
    }

    fn reserve(&mut self, cycle: &Cycle<'_>, node: &NodeInfo) -> Result<(), String> {
        let Some(mut attempt) = self.attempt.take() else { return Ok(()) };
        let solution =
            attempt.solutions.remove(node.name()).ok_or("claim allocation not found for node")?;
        let draft = Draft::new(cycle.world, cycle.pod, node);
        self.reservations
            .insert(&cycle.pod.key, Reservation::new(&attempt.claims, draft, solution.allocations));
        Ok(())
    }

    fn unreserve(&mut self, _world: &World, pod: &PodInfo) {
        self.reservations.remove(&pod.key);
    }

    fn pre_bind(&mut self, cycle: &Cycle<'_>, node: &NodeInfo) -> Readiness {
        self.prepare(cycle, node).unwrap_or_else(Readiness::Failed)
    }

    fn post_bind(&mut self, _world: &World, pod: &PodInfo) {
        self.reservations.remove(&pod.key);
    }
}
