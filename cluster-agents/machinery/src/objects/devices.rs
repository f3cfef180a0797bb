//! Resource claims and slices as both the controllers and the scheduler read them.

use std::collections::BTreeMap;

use kstore_kubernetes_types::core::{Pod, PodResourceClaim};
use kstore_kubernetes_types::meta::{ObjectMeta, OwnerReference};
use kstore_kubernetes_types::resource::{
    Device, DeviceRequestAllocationResult, ResourceClaim, ResourceClaimConsumerReference,
    ResourceSlice,
};
use serde_json::json;

use crate::action::{Action, Part};
use crate::world::World;
use crate::world::index::Index;
use crate::world::kinds::{Key, Kind, Watched as _, controller_reference};

/// The finalizer of a claim that the scheduler has allocated.
pub const FINALIZER: &str = "resource.kubernetes.io/delete-protection";

/// Pods by the keys of their resource claims.
pub static PODS_BY_RESOURCE_CLAIM: Index<Pod> = Index {
    name: "pods by resource claim",
    kind: Kind::Pod,
    entries: |pod| claim_keys(pod).map(|key| key.to_string()).collect(),
};

/// Resource claims by the [`device_id`] of each allocated device.
pub static CLAIMS_BY_DEVICE: Index<ResourceClaim> = Index {
    name: "resource claims by device",
    kind: Kind::ResourceClaim,
    entries: |claim| allocated(claim).iter().map(allocated_id).collect(),
};

/// Resource slices by `driver/pool`.
pub static SLICES_BY_POOL: Index<ResourceSlice> = Index {
    name: "resource slices by pool",
    kind: Kind::ResourceSlice,
    entries: |slice| vec![format!("{}/{}", slice.spec.driver, slice.spec.pool.name)],
};

/// `driver/pool/device`.
#[must_use]
pub fn device_id(slice: &ResourceSlice, device: &Device) -> String {
    [slice.spec.driver.as_str(), &slice.spec.pool.name, &device.name].join("/")
}

/// The [`device_id`] of an allocated device.
#[must_use]
pub fn allocated_id(result: &DeviceRequestAllocationResult) -> String {
    [result.driver.as_str(), &result.pool, &result.device].join("/")
}

/// The devices that are allocated to a claim.
#[must_use]
pub fn allocated(claim: &ResourceClaim) -> &[DeviceRequestAllocationResult] {
    let allocation = claim.status.allocation.as_ref();
    allocation.and_then(|allocation| allocation.devices.results.as_deref()).unwrap_or_default()
}

/// What an entry of a pod's `resourceClaims` refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClaimName<'a> {
    /// The claim of this name.
    Known(&'a str),
    /// A claim that has yet to be generated from its template.
    Pending,
    /// The pod's status says that no claim is needed.
    NotNeeded,
}

/// The entries of a pod's `resourceClaims`, each with what it refers to.
pub fn claims_of(pod: &Pod) -> impl Iterator<Item = (&PodResourceClaim, ClaimName<'_>)> {
    let statuses =
        pod.status.iter().flat_map(|status| status.resource_claim_statuses.iter().flatten());
    let generated: BTreeMap<_, _> =
        statuses.map(|status| (&status.name, &status.resource_claim_name)).collect();
    pod.spec.iter().flat_map(|spec| spec.resource_claims.iter().flatten()).map(move |entry| {
        let name = match (&entry.resource_claim_name, generated.get(&entry.name).copied()) {
            (Some(name), _) | (None, Some(Some(name))) => ClaimName::Known(name),
            (None, Some(None)) => ClaimName::NotNeeded,
            (None, None) => ClaimName::Pending,
        };
        (entry, name)
    })
}

/// The keys of all claims that a pod names, the one for its extended resources included.
pub fn claim_keys(pod: &Pod) -> impl Iterator<Item = Key> {
    let named = claims_of(pod).filter_map(|(_, name)| match name {
        ClaimName::Known(name) => Some(name),
        ClaimName::Pending | ClaimName::NotNeeded => None,
    });
    let extended =
        pod.status.as_ref().and_then(|status| status.extended_resource_claim_status.as_ref());
    let extended = extended.map(|status| status.resource_claim_name.as_str());
    named.chain(extended).map(|name| Key::new(pod.namespace(), name))
}

/// Whether a pod may use a claim for an entry: a generated claim must be its own.
#[must_use]
pub fn may_use(pod: &Pod, entry: &PodResourceClaim, claim: &ResourceClaim) -> bool {
    entry.resource_claim_name.is_some() || claim.is_controlled_by(pod.uid())
}

/// Whether a pod is among the consumers of a claim.
#[must_use]
pub fn is_reserved_for(claim: &ResourceClaim, pod: &Pod) -> bool {
    claim.status.reserved_for.iter().flatten().any(|consumer| consumer.uid == pod.uid())
}

/// A pod as an entry of `reservedFor`.
#[must_use]
pub fn consumer(pod: &Pod) -> ResourceClaimConsumerReference {
    ResourceClaimConsumerReference {
        resource: "pods".to_owned(),
        name: pod.name().to_owned(),
        uid: pod.uid().to_owned(),
        ..Default::default()
    }
}

/// Adds a pod to the consumers of a claim. The server refuses if the claim is no longer allocated.
#[must_use]
pub fn reserve(claim: &ResourceClaim, pod: &Pod) -> Action {
    Action::patch(claim, Part::Status, json!({"status": {"reservedFor": [consumer(pod)]}}))
}

/// A new claim that belongs to a pod.
#[must_use]
pub fn generated_claim(pod: &Pod, generate_name: String) -> ResourceClaim {
    let owner = OwnerReference { block_owner_deletion: None, ..controller_reference(pod) };
    let metadata = ObjectMeta {
        generate_name: Some(generate_name),
        namespace: pod.metadata.namespace.clone(),
        owner_references: Some(vec![owner]),
        ..ObjectMeta::default()
    };
    ResourceClaim { metadata, ..ResourceClaim::default() }
}

impl World {
    /// The slices of the newest generation of a pool, by name. Needs [`SLICES_BY_POOL`].
    #[must_use]
    pub fn pool_slices(&self, driver: &str, pool: &str) -> Vec<&ResourceSlice> {
        let slices = self.indexed(&SLICES_BY_POOL, &format!("{driver}/{pool}"));
        let mut slices: Vec<&ResourceSlice> = slices.map(AsRef::as_ref).collect();
        let newest = slices.iter().map(|slice| slice.spec.pool.generation).max();
        slices.retain(|slice| Some(slice.spec.pool.generation) == newest);
        slices
    }
}
