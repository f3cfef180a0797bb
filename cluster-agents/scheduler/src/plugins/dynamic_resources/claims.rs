//! The resource claims of a pod, and whether their devices are ready for it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::objects::devices::{self, ClaimName};
use kstore_agent_machinery::objects::nodes;
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::{Key, Watched as _};
use kstore_kubernetes_types::core::{Node, Pod};
use kstore_kubernetes_types::resource::{DeviceRequest, ExactDeviceRequest, ResourceClaim};

/// The claims that a pod names, each once, or why it has to wait for one.
pub(super) fn of_pod(world: &World, pod: &Pod) -> Result<Vec<Arc<ResourceClaim>>, String> {
    let (mut claims, mut seen) = (Vec::new(), BTreeSet::new());
    for (entry, name) in devices::claims_of(pod) {
        let key = match name {
            ClaimName::Known(name) => Key::new(pod.namespace(), name),
            ClaimName::Pending => {
                return Err(format!("pod \"{}\": ResourceClaim not created yet", pod.key()));
            }
            ClaimName::NotNeeded => continue,
        };
        let claim = find(world, &key)?;
        if !devices::may_use(pod, entry, claim) {
            let pod = pod.key();
            return Err(format!(
                "ResourceClaim {key} was not created for Pod {pod} (Pod is not owner)"
            ));
        }
        claims.extend(seen.insert(key).then(|| Arc::clone(claim)));
    }
    Ok(claims)
}

/// A claim that is not being deleted.
pub(super) fn find<'a>(world: &'a World, key: &Key) -> Result<&'a Arc<ResourceClaim>, String> {
    match world.tables.resource_claims.find(key) {
        Some(claim) if claim.is_deleting() => {
            Err(format!("resourceclaim {:?} is being deleted", key.name))
        }
        claim => claim.ok_or_else(|| format!("could not find ResourceClaim \"{key}\"")),
    }
}

/// A request itself or its subrequests, with the names that allocations call them by.
pub(super) fn alternatives(
    request: &DeviceRequest,
) -> impl Iterator<Item = (String, &ExactDeviceRequest)> {
    request.exactly.iter().chain(request.first_available.iter().flatten()).map(|exact| match &exact
        .name
    {
        Some(name) => (format!("{}/{name}", request.name), exact),
        None => (request.name.clone(), exact),
    })
}

/// Fails if a claim requests a class that does not exist.
pub(super) fn check_classes(world: &World, claim: &ResourceClaim) -> Result<(), String> {
    for (name, request) in claim.spec.devices.requests.iter().flatten().flat_map(alternatives) {
        let class = &request.device_class_name;
        if world.tables.device_classes.named("", class).is_none() {
            return Err(format!("request {name}: device class {class} does not exist"));
        }
    }
    Ok(())
}

/// Whether a node can reach the devices that are allocated to a claim.
pub(super) fn is_reachable(claim: &ResourceClaim, node: &Node) -> bool {
    let selector = claim.status.allocation.as_ref().and_then(|it| it.node_selector.as_ref());
    selector.is_none_or(|selector| nodes::meets_selector(selector, node))
}

/// How long the binding conditions of a claim's devices may still take; `None` if they are met.
pub(super) fn binding_wait(
    claim: &ResourceClaim,
    timeout: Duration,
    now: Timestamp,
) -> Result<Option<Duration>, String> {
    let (name, mut is_ready) = (claim.name(), true);
    for result in devices::allocated(claim) {
        let status = claim.status.devices.iter().flatten().find(|status| {
            status.driver == result.driver
                && status.pool == result.pool
                && status.device == result.device
        });
        let when_true = |type_: &String| {
            status?.conditions.iter().flatten().find(|it| it.type_ == *type_ && it.status == "True")
        };
        if let Some(failed) = result.binding_failure_conditions.iter().flatten().find_map(when_true)
        {
            return Err(format!(
                "device binding failed: claim={name}, reason={}, message={:?}",
                failed.reason, failed.message
            ));
        }
        is_ready &= result.binding_conditions.iter().flatten().all(|it| when_true(it).is_some());
    }
    let since = claim.status.allocation.as_ref().and_then(|it| it.allocation_timestamp.as_ref());
    let waited = since.and_then(|since| now.duration_since(since.0).try_into().ok());
    match timeout.saturating_sub(waited.unwrap_or_default()) {
        _ if is_ready => Ok(None),
        Duration::ZERO => Err(format!("device binding timeout: claim={name}")),
        left => Ok(Some(left)),
    }
}
