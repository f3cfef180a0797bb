//! Turns a pod into the configurations that the runtime takes for its sandbox and its containers.

mod container;
mod env;
mod env_file;
mod host_ids;
mod names;
mod sandbox;
mod security;
pub(crate) mod service_links;

use std::collections::BTreeMap;

use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_cri::labels;

use crate::spec::Spec;
pub(crate) use container::{Pulled, container};
pub(crate) use host_ids::HostIds;
pub(crate) use sandbox::sandbox;
pub(crate) use security::Machine;

fn pod_labels(spec: &Spec) -> BTreeMap<String, String> {
    let pod = &spec.pod;
    [
        (labels::POD_NAME, pod.name()),
        (labels::POD_NAMESPACE, pod.namespace()),
        (labels::POD_UID, pod.uid()),
    ]
    .map(|(key, value)| (key.to_owned(), value.to_owned()))
    .into()
}
