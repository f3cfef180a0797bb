//! How much of a device's capacities a request consumes.

use std::collections::BTreeMap;

use kstore_agent_machinery::objects::quantity::{self, Milli};
use kstore_kubernetes_types::meta::Quantity;
use kstore_kubernetes_types::resource::{
    CapacityRequestPolicy, CapacityRequestPolicyRange, Device, ExactDeviceRequest,
};

/// A quantity within bounds in which no sum of them overflows, and no request can add capacity.
pub(super) fn amount(text: &Quantity) -> Milli {
    const MOST: Milli = 1 << 90;
    quantity::parse(&text.0).unwrap_or(MOST).clamp(0, MOST)
}

/// A portion of each capacity; `None` if the device lacks a requested one, or its policy has no such portion.
pub(super) fn portions(
    request: &ExactDeviceRequest,
    device: &Device,
) -> Option<BTreeMap<String, Quantity>> {
    let wanted = request.capacity.as_ref().and_then(|capacity| capacity.requests.as_ref());
    let mut portions = BTreeMap::new();
    for (name, capacity) in device.capacity.iter().flatten() {
        let portion = match (wanted.and_then(|wanted| wanted.get(name)), &capacity.request_policy) {
            (Some(wanted), Some(policy)) => rounded_up(wanted, policy)?,
            (Some(exact), None)
            | (None, Some(CapacityRequestPolicy { default: Some(exact), .. })) => exact.clone(),
            (None, _) => capacity.value.clone(),
        };
        portions.insert(name.clone(), portion);
    }
    wanted.into_iter().flatten().all(|(name, _)| portions.contains_key(name)).then_some(portions)
}

fn rounded_up(wanted: &Quantity, policy: &CapacityRequestPolicy) -> Option<Quantity> {
    if let Some(values) = &policy.valid_values {
        return values.iter().find(|value| amount(value) >= amount(wanted)).cloned();
    }
    let Some(CapacityRequestPolicyRange { min: Some(min), max, step, .. }) = &policy.valid_range
    else {
        return Some(wanted.clone());
    };
    let portion = match step.as_ref().map(amount).filter(|step| *step > 0) {
        _ if amount(wanted) < amount(min) => min.clone(),
        Some(step) => {
            let to_next_step = (amount(min) - amount(wanted)).rem_euclid(step);
            // Upstream writes it with binary suffixes, as if it were memory.
            Quantity(quantity::print("memory", amount(wanted) + to_next_step))
        }
        None => wanted.clone(),
    };
    max.as_ref().is_none_or(|max| amount(&portion) <= amount(max)).then_some(portion)
}
