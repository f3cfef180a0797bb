//! Finds pods and their containers, and lists them.

use std::collections::BTreeMap;
use std::sync::Arc;

use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_cri::v1::{ContainerFilter, ContainerState, PodSandboxFilter, PodSandboxState};
use kstore_cri::{Error, Runtime, labels};
use kstore_kubernetes_types::core::Pod;
use kstore_kubernetes_types::json;
use serde_json::{Value, json};

use crate::Kubelet;

pub(crate) fn find(kubelet: &dyn Kubelet, namespace: &str, name: &str) -> Option<Arc<Pod>> {
    let named =
        kubelet.pods().into_iter().filter(|pod| pod.namespace() == namespace && pod.name() == name);
    // A pod that was deleted by force may still be stopping beside its successor.
    named.max_by_key(|pod| (!pod.is_deleting(), pod.metadata.creation_timestamp.clone()))
}

/// The spec of a container, an init container or an ephemeral container.
pub(crate) fn container_spec(pod: &Pod, name: &str) -> Option<Value> {
    let spec: Value = serde_json::from_str(&json::text(pod.spec.as_ref()?)).ok()?;
    let lists =
        ["containers", "initContainers", "ephemeralContainers"].map(|it| spec[it].as_array());
    lists.into_iter().flatten().flatten().find(|container| container["name"] == name).cloned()
}

/// The runtime's id of a container that runs. The pod's status may be behind, as it is during a `postStart` hook.
pub(crate) async fn running_container(
    runtime: &Runtime,
    pod: &Pod,
    name: &str,
) -> Result<Option<String>, Error> {
    let mut label_selector = labels::of_pod(pod.uid());
    label_selector.insert(labels::CONTAINER_NAME.to_owned(), name.to_owned());
    let all =
        runtime.list_containers(ContainerFilter { label_selector, ..Default::default() }).await?;
    let running = all.into_iter().filter(|it| it.state() == ContainerState::ContainerRunning);
    Ok(running.max_by_key(|it| it.created_at).map(|it| it.id))
}

/// The runtime's id of a pod's ready sandbox.
pub(crate) async fn ready_sandbox(runtime: &Runtime, pod: &Pod) -> Result<Option<String>, Error> {
    let filter =
        PodSandboxFilter { label_selector: labels::of_pod(pod.uid()), ..Default::default() };
    let all = runtime.list_pod_sandboxes(filter).await?;
    let ready = all.into_iter().filter(|it| it.state() == PodSandboxState::SandboxReady);
    Ok(ready.max_by_key(|it| it.created_at).map(|it| it.id))
}

/// A `PodList`.
pub(crate) fn list(pods: &[Arc<Pod>]) -> String {
    pod_list(pods.iter().map(|pod| json::text(&**pod)).collect())
}

/// A `PodList` of what runs, as far as the runtime knows it.
pub(crate) async fn running(runtime: &Runtime) -> Result<String, Error> {
    let containers = runtime.list_containers(ContainerFilter::default()).await?;
    let mut pods = BTreeMap::<_, Vec<Value>>::new();
    for container in containers.iter().filter(|it| it.state() == ContainerState::ContainerRunning) {
        let label = |name: &str| container.labels.get(name);
        let image = container.image.as_ref().map(|spec| &spec.image);
        pods.entry([labels::POD_NAMESPACE, labels::POD_NAME, labels::POD_UID].map(label))
            .or_default()
            .push(json!({"name": label(labels::CONTAINER_NAME), "image": image}));
    }
    let items = pods.into_iter().map(|([namespace, name, uid], containers)| {
        let metadata = json!({"name": name, "namespace": namespace, "uid": uid});
        json!({"metadata": metadata, "spec": {"containers": containers}, "status": {}}).to_string()
    });
    Ok(pod_list(items.collect()))
}

fn pod_list(items: Vec<String>) -> String {
    let items = items.join(",");
    format!(r#"{{"kind":"PodList","apiVersion":"v1","metadata":{{}},"items":[{items}]}}"#)
}
