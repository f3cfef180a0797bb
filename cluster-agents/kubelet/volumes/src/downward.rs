//! The downward API: what a pod can learn about itself, in files or in its environment.

use std::collections::BTreeMap;

use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::objects::quantity::{self, Amounts, Milli};
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::{Pod, ResourceRequirements};
use kstore_kubernetes_types::meta::Quantity;
use kstore_objects::schema::json::quote;

use crate::spec::{self, Spec};

/// The value of a `fieldRef`.
pub fn field(pod: &Pod, field_path: &str) -> Result<String, String> {
    let subscripted = field_path.strip_suffix("']").and_then(|path| path.split_once("['"));
    let status = || pod.status.clone().unwrap_or_default();
    Ok(match subscripted.unwrap_or((field_path, "")) {
        ("metadata.name", "") => pod.name().to_owned(),
        ("metadata.namespace", "") => pod.namespace().to_owned(),
        ("metadata.uid", "") => pod.uid().to_owned(),
        ("metadata.labels", "") => lines(pod.metadata.labels.as_ref()),
        ("metadata.labels", key) => pod.label(key).unwrap_or_default().to_owned(),
        ("metadata.annotations", "") => lines(pod.metadata.annotations.as_ref()),
        ("metadata.annotations", key) => pod.annotation(key).unwrap_or_default().to_owned(),
        ("spec.nodeName" | "spec.host", "") => pods::node(pod).unwrap_or_default().to_owned(),
        ("spec.serviceAccountName", "") => Spec::of(pod)?.pod.service_account_name,
        ("status.hostIP", "") => status().host_ip.unwrap_or_default(),
        ("status.podIP", "") => status().pod_ip.unwrap_or_default(),
        ("status.hostIPs", "") => {
            Vec::from_iter(status().host_ips.into_iter().flatten().map(|host| host.ip)).join(",")
        }
        ("status.podIPs", "") => {
            Vec::from_iter(status().pod_ips.into_iter().flatten().map(|pod| pod.ip)).join(",")
        }
        _ => return Err(format!("unsupported fieldPath: {field_path}")),
    })
}

fn lines(map: Option<&BTreeMap<String, String>>) -> String {
    let lines = map.into_iter().flatten().map(|(key, value)| format!("{key}={}", quote(value)));
    Vec::from_iter(lines).join("\n")
}

/// The value of a `resourceFieldRef`, rounded up. A container without a limit has that of its pod, or else the node's.
pub fn resource(
    pod: &Pod,
    container: &str,
    resource: &str,
    divisor: Option<&Quantity>,
    allocatable: &Amounts,
) -> Result<String, String> {
    let own = match spec::containers(pod).find(|candidate| candidate.name == container) {
        Some(container) => container.resources.as_ref(),
        // An ephemeral container.
        None if Spec::of(pod)?.containers.contains_key(container) => None,
        None => return Err(format!("container {container} not found")),
    };
    let amount = match resource.split_once('.') {
        Some(("requests", name)) => own.and_then(|own| positive(own.requests.as_ref()?.get(name))),
        Some(("limits", name)) if name.starts_with("hugepages-") => limit(own, name),
        Some(("limits", name)) => {
            limit(own, name).or(pod_limit(pod, name)).or(allocatable.get(name).copied())
        }
        _ => return Err(format!("unsupported container resource : {resource}")),
    };
    let divisor = positive(divisor).unwrap_or(1000);
    Ok(((amount.unwrap_or(0) + divisor - 1) / divisor).to_string())
}

/// A limit in the resources of the pod as a whole.
pub(crate) fn pod_limit(pod: &Pod, name: &str) -> Option<Milli> {
    limit(pod.spec.as_ref()?.resources.as_ref(), name)
}

pub(crate) fn limit(resources: Option<&ResourceRequirements>, name: &str) -> Option<Milli> {
    positive(resources?.limits.as_ref()?.get(name))
}

/// Zero means the same as no quantity.
pub(crate) fn positive(quantity: Option<&Quantity>) -> Option<Milli> {
    quantity::parse(&quantity?.0).filter(|amount| *amount > 0)
}
