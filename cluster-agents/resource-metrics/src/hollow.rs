//! What the containers of a hollow pod pretend to use.

use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::core::{Container, Pod};
use kstore_objects::schema::quantity::Quantity;

use crate::items::long_running;
use crate::usage::Usage;

/// Such as `cpu=200m,memory=64Mi`, for the whole pod.
const ANNOTATION: &str = "hollow.kstore.io/usage";

/// The usage of each container and sidecar by name; nothing unless the pod runs on a hollow node.
pub(crate) fn of_containers(pod: &Pod) -> Vec<(&str, Usage)> {
    if !runs_hollow(pod) {
        return Vec::new();
    }
    let containers = long_running(pod);
    let cpu = shares(pod, &containers, "cpu", Quantity::milli_value);
    let memory = shares(pod, &containers, "memory", Quantity::value);
    let usages = cpu.into_iter().zip(memory).map(|(millicores, bytes)| Usage {
        nanocores: millicores.saturating_mul(1_000_000),
        bytes,
    });
    containers.iter().map(|it| it.name.as_str()).zip(usages).collect()
}

pub(crate) fn runs_hollow(pod: &Pod) -> bool {
    let mut containers = pod.status.iter().flat_map(|it| it.container_statuses.iter().flatten());
    pods::phase(pod) == "Running" && containers.any(|it| it.image_id.starts_with("hollow://"))
}

/// For each container an equal share of what the annotation says of a resource, or else its request.
fn shares(
    pod: &Pod,
    containers: &[&Container],
    resource: &str,
    unit: fn(&Quantity) -> i64,
) -> Vec<i64> {
    let read = |text: &str| Some(unit(&Quantity::parse(text).ok()?).max(0));
    let mut entries = pod.annotation(ANNOTATION).unwrap_or_default().split(',');
    let total = entries.find_map(|it| read(it.trim().strip_prefix(resource)?.strip_prefix('=')?));
    if let (Some(total), Ok(count)) = (total, i64::try_from(containers.len())) {
        return (0..count).map(|at| total / count + i64::from(at < total % count)).collect();
    }
    let request =
        |it: &Container| read(&it.resources.as_ref()?.requests.as_ref()?.get(resource)?.0);
    containers.iter().map(|it| request(it).unwrap_or(0)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn containers_share_the_annotated_usage_and_otherwise_use_their_requests() {
        let pod = json!({
            "metadata": {"annotations": {ANNOTATION: "memory=much, cpu=201m"}},
            "spec": {"containers": [{"name": "a", "resources": {"requests": {"memory": "1Gi"}}}, {"name": "b"}]},
            "status": {"phase": "Running", "containerStatuses": [{"imageID": "hollow://x"}]},
        });
        let pod: Pod = serde_json::from_value(pod).unwrap();
        let usages: Value = of_containers(&pod).iter().map(|(_, usage)| usage.to_json()).collect();
        assert_eq!(
            usages,
            json!([{"cpu": "101m", "memory": "1Gi"}, {"cpu": "100m", "memory": "0"}])
        );
    }
}
