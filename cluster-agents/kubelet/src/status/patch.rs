//! The strategic merge patch from a published status to the kubelet's. It leaves alone what others own.

use kstore_kubernetes_types::core::PodStatus;
use serde_json::{Map, Value, json};

use super::conditions::{RESIZE_IN_PROGRESS, RESIZE_PENDING, find};

/// Lists that the server merges, with the field that identifies an item.
const MERGE_KEYS: [(&str, &str); 3] = [("conditions", "type"), ("podIPs", "ip"), ("hostIPs", "ip")];

/// `None` if there is nothing to change.
pub(super) fn between(published: &PodStatus, own: &PodStatus) -> Option<Value> {
    let foreign = published.conditions.iter().flatten().filter(|condition| {
        let type_ = condition.type_.as_str();
        find(own, type_).is_none() && ![RESIZE_PENDING, RESIZE_IN_PROGRESS].contains(&type_)
    });
    let conditions = foreign.chain(own.conditions.iter().flatten()).cloned().collect();
    let wanted = PodStatus {
        conditions: super::some_items(conditions),
        resource_claim_statuses: published.resource_claim_statuses.clone(),
        extended_resource_claim_status: published.extended_resource_claim_status.clone(),
        rest: published.rest.clone(),
        ..own.clone()
    };
    if wanted == *published {
        return None;
    }
    Some(difference(&json!(published), &json!(wanted))).filter(|patch| *patch != json!({}))
}

fn difference(old: &Value, new: &Value) -> Value {
    let (Some(old), Some(new)) = (old.as_object(), new.as_object()) else { return new.clone() };
    let removed = old.keys().filter(|name| !new.contains_key(*name));
    let mut patch: Map<_, _> = removed.map(|name| (name.clone(), Value::Null)).collect();
    for (name, value) in new {
        let before = old.get(name).unwrap_or(&Value::Null);
        match (MERGE_KEYS.iter().find(|(list, _)| list == name), before, value) {
            _ if before == value => {}
            (Some((_, key)), Value::Array(before), Value::Array(items)) => {
                let changes = list_difference(key, before, items);
                if !changes.is_empty() {
                    let order = items.iter().map(|item| json!({*key: item[key]})).collect();
                    patch.insert(format!("$setElementOrder/{name}"), order);
                    patch.insert(name.clone(), changes.into());
                }
            }
            _ => drop(patch.insert(name.clone(), difference(before, value))),
        }
    }
    patch.into()
}

fn list_difference(key: &str, old: &[Value], new: &[Value]) -> Vec<Value> {
    let changed = new.iter().filter(|item| !old.contains(item)).map(|item| {
        let before = old.iter().find(|before| before[key] == item[key]);
        let mut change = difference(before.unwrap_or(&Value::Null), item);
        change[key] = item[key].clone();
        change
    });
    let removed = old.iter().filter(|before| !new.iter().any(|item| item[key] == before[key]));
    changed.chain(removed.map(|item| json!({key: item[key], "$patch": "delete"}))).collect()
}
