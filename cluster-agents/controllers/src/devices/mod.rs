//! The controllers of dynamic resource allocation. The scheduler allocates devices; these prepare claims for it,
//! clean up after pods, and evict pods from tainted devices.

mod generation;
mod release;
mod taint_eviction;

use kstore_agent_machinery::Keys;
use kstore_agent_machinery::objects::devices::PODS_BY_RESOURCE_CLAIM;
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::Pod;
use kstore_kubernetes_types::resource::ResourceClaim;

use crate::catalogue::Entry;

pub(crate) const CONTROLLERS: &[Entry] = &[
    Entry::new("resourceclaim-controller", |_| {
        Ok(vec![generation::controller(), release::controller()])
    })
    .alias("resource-claim-controller")
    .account("resource-claim-controller"),
    Entry::new("device-taint-eviction-controller", |_| Ok(vec![taint_eviction::controller()]))
        .account("device-taint-eviction-controller"),
];

/// Whether a pod will not use devices any more.
fn is_done(pod: &Pod) -> bool {
    pods::is_finished(pod) || pod.is_deleting() && pods::node(pod).is_none()
}

/// Names the pods that refer to a resource claim.
fn users(world: &World, claim: &ResourceClaim, out: &mut Keys) {
    out.extend(
        world.indexed(&PODS_BY_RESOURCE_CLAIM, &claim.key().to_string()).map(|pod| pod.key()),
    );
}
