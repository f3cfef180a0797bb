//! Allocations between `reserve` and the binding of their pod, and the writes that make them real.
//!
//! Invariant: a device counts as allocated from `reserve` on: here until the pod is bound or unreserved, and in the
//! world from the answer to the write on.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use kstore_agent_machinery::action::{Action, Part, Step, Target};
use kstore_agent_machinery::objects::devices::{self, CLAIMS_BY_DEVICE};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::{Key, Watched as _};
use kstore_kubernetes_types::core::ContainerExtendedResourceRequest;
use kstore_kubernetes_types::meta::Time;
use kstore_kubernetes_types::resource::{
    AllocationResult, DeviceRequestAllocationResult, ResourceClaim,
};
use serde_json::json;

use super::claims;
use super::extended::{self, Draft};
use crate::plugin::Cycle;

/// One write to prepare a claim. Each is made once, in this order.
enum Write {
    Create(Box<ResourceClaim>),
    Protect,
    Allocate(AllocationResult),
    Reserve,
    /// Names the claim for extended resources in the pod's status.
    Map(Vec<ContainerExtendedResourceRequest>),
}

/// What is to be done for one pod.
#[derive(Default)]
pub(super) struct Reservation {
    /// Each with its claim; `None` is the one for extended resources, whose name the server chooses.
    writes: VecDeque<(Option<Arc<ResourceClaim>>, Write)>,
    /// The claims that it allocates.
    allocating: BTreeSet<Key>,
    devices: Vec<DeviceRequestAllocationResult>,
    /// Whether the pod has been told that it waits for binding conditions.
    pub(super) has_announced_wait: bool,
}

impl Reservation {
    /// The allocations are those of the unallocated claims, then that of the draft.
    pub(super) fn new(
        claims: &[Arc<ResourceClaim>],
        draft: Option<Draft>,
        allocations: Vec<AllocationResult>,
    ) -> Self {
        let devices = allocations.iter().flat_map(|it| it.devices.results.iter().flatten());
        let mut reservation = Self { devices: devices.cloned().collect(), ..Self::default() };
        let mut allocations = allocations.into_iter().map(Write::Allocate);
        for claim in claims {
            let writes = if claim.status.allocation.is_some() {
                vec![Write::Reserve]
            } else {
                reservation.allocating.insert(claim.key());
                [Write::Protect].into_iter().chain(allocations.next()).collect()
            };
            reservation
                .writes
                .extend(writes.into_iter().map(|write| (Some(Arc::clone(claim)), write)));
        }
        if let Some((Draft { claim, mappings }, allocate)) = draft.zip(allocations.next()) {
            let writes =
                [Write::Create(claim.into()), Write::Protect, allocate, Write::Map(mappings)];
            reservation.writes.extend(writes.map(|write| (None, write)));
        }
        reservation
    }

    /// The steps of the next write; none if all have been made.
    pub(super) fn next_steps(&mut self, cycle: &Cycle<'_>) -> Result<Vec<Step>, String> {
        let (world, pod) = (cycle.world, &*cycle.pod.pod);
        while let Some((chosen, write)) = self.writes.pop_front() {
            let current = match chosen {
                Some(chosen) => {
                    Some(claims::find(world, &chosen.key())?).filter(|it| it.uid() == chosen.uid())
                }
                None => extended::created(world, pod),
            };
            let action = match (write, current) {
                (Write::Create(claim), _) => Action::create(&*claim),
                (_, None) => return Err("a claim got deleted in the meantime".to_owned()),
                (Write::Protect, Some(claim)) if claim.has_finalizer(devices::FINALIZER) => {
                    continue;
                }
                (Write::Protect, Some(claim)) => protect(claim),
                (Write::Allocate(allocation), Some(claim)) => {
                    return allocate(cycle, claim, allocation);
                }
                (Write::Reserve, Some(claim)) => devices::reserve(claim, pod),
                (Write::Map(mappings), Some(claim)) => {
                    let status =
                        json!({"resourceClaimName": claim.name(), "requestMappings": mappings});
                    Action::patch(
                        pod,
                        Part::Status,
                        json!({"status": {"extendedResourceClaimStatus": status}}),
                    )
                }
            };
            return Ok(vec![action.into()]);
        }
        Ok(Vec::new())
    }
}

fn protect(claim: &ResourceClaim) -> Action {
    let mut claim = claim.clone();
    claim.metadata.finalizers.get_or_insert_default().push(devices::FINALIZER.to_owned());
    Action::replace(&claim)
}

fn allocate(
    cycle: &Cycle<'_>,
    claim: &ResourceClaim,
    allocation: AllocationResult,
) -> Result<Vec<Step>, String> {
    if claim.status.allocation.is_some() {
        return Err(format!("claim {} got allocated elsewhere in the meantime", claim.key()));
    }
    if !claim.has_finalizer(devices::FINALIZER) {
        return Err(format!("claim {} lost its finalizer in the meantime", claim.key()));
    }
    let mut claim = claim.clone();
    claim.status.allocation =
        Some(AllocationResult { allocation_timestamp: Some(Time(cycle.now)), ..allocation });
    claim.status.reserved_for = Some(vec![devices::consumer(&cycle.pod.pod)]);
    // If the answer is lost, the world must learn of the allocation before the devices are unreserved.
    let refresh = Step::Finally(Action::Refresh(Target::of(&claim)));
    Ok(vec![Action::replace_status(&claim).into(), refresh])
}

#[derive(Default)]
pub(super) struct Reservations {
    by_pod: BTreeMap<Key, Reservation>,
    /// Device ids, each with a pod that has reserved it.
    by_device: BTreeSet<(String, Key)>,
    allocating: BTreeSet<Key>,
}

impl Reservations {
    pub(super) fn insert(&mut self, pod: &Key, reservation: Reservation) {
        self.by_device
            .extend(reservation.devices.iter().map(|it| (devices::allocated_id(it), pod.clone())));
        self.allocating.extend(reservation.allocating.iter().cloned());
        self.by_pod.insert(pod.clone(), reservation);
    }

    pub(super) fn remove(&mut self, pod: &Key) {
        let Some(reservation) = self.by_pod.remove(pod) else { return };
        for result in &reservation.devices {
            self.by_device.remove(&(devices::allocated_id(result), pod.clone()));
        }
        for claim in &reservation.allocating {
            self.allocating.remove(claim);
        }
    }

    pub(super) fn of_pod(&mut self, pod: &Key) -> Option<&mut Reservation> {
        self.by_pod.get_mut(pod)
    }

    pub(super) fn is_allocating(&self, claim: &Key) -> bool {
        self.allocating.contains(claim)
    }

    /// The written and the reserved allocations of a device by share id. Admin access takes nothing from others.
    pub(super) fn shares<'a>(
        &'a self,
        world: &'a World,
        device: &str,
    ) -> BTreeMap<Option<&'a str>, &'a DeviceRequestAllocationResult> {
        let from = self.by_device.range((device.to_owned(), Key::default())..);
        let pods =
            from.take_while(|(id, _)| id == device).filter_map(|(_, pod)| self.by_pod.get(pod));
        world
            .indexed(&CLAIMS_BY_DEVICE, device)
            .flat_map(|claim| devices::allocated(claim))
            .chain(pods.flat_map(|reservation| &reservation.devices))
            .filter(|result| {
                result.admin_access != Some(true) && devices::allocated_id(result) == device
            })
            .map(|result| (result.share_id.as_deref(), result))
            .collect()
    }
}
