//! A pod with what plugins ask about it, computed once for each version.

use std::sync::{Arc, LazyLock};

use jiff::Timestamp;
use kstore_agent_machinery::objects::labels::Labels;
use kstore_agent_machinery::objects::pods::{self, HostPort};
use kstore_agent_machinery::world::kinds::{Key, Watched as _};
use kstore_kubernetes_types::core::{Container, Pod, PodSpec, Toleration};

use super::resources::{self, Resources};
use super::term::{self, Term};

#[derive(Debug)]
pub(crate) struct PodInfo {
    pub(crate) key: Key,
    /// While the pod is only assumed to be on a node, its spec does not name that node.
    pub(crate) pod: Arc<Pod>,
    pub(crate) priority: i32,
    /// A pod that has not started counts as the youngest.
    pub(crate) started: Timestamp,
    pub(crate) requests: Resources,
    pub(crate) ports: Vec<HostPort>,
    /// Its affinities and anti-affinities to other pods.
    pub(crate) terms: Vec<Term>,
    /// Equal for pods that agree in namespace, labels and whether they terminate.
    pub(crate) group: String,
}

impl PodInfo {
    pub(crate) fn new(pod: Arc<Pod>) -> Self {
        let mut group = [if pod.is_deleting() { "-" } else { "+" }, pod.namespace()].concat();
        for (key, value) in pod.metadata.labels.iter().flatten() {
            group.extend([",", key, "=", value]);
        }
        let started = pod.status.as_ref().and_then(|status| status.start_time.as_ref());
        Self {
            key: pod.key(),
            priority: pod.spec.as_ref().and_then(|spec| spec.priority).unwrap_or(0),
            started: started.map_or(Timestamp::MAX, |time| time.0),
            requests: resources::requests(&pod),
            ports: pods::host_ports(&pod),
            terms: term::terms(&pod),
            group,
            pod,
        }
    }

    pub(crate) fn spec(&self) -> &PodSpec {
        static EMPTY: LazyLock<PodSpec> = LazyLock::new(PodSpec::default);
        self.pod.spec.as_ref().unwrap_or_else(|| &EMPTY)
    }

    pub(crate) fn scheduler_name(&self) -> &str {
        self.spec().scheduler_name.as_deref().unwrap_or(crate::NAME)
    }

    pub(crate) fn namespace(&self) -> &str {
        self.pod.namespace()
    }

    pub(crate) fn labels(&self) -> Option<&Labels> {
        self.pod.metadata.labels.as_ref()
    }

    pub(crate) fn tolerations(&self) -> &[Toleration] {
        self.spec().tolerations.as_deref().unwrap_or_default()
    }

    /// Init containers and the others.
    pub(crate) fn containers(&self) -> impl Iterator<Item = &Container> {
        self.spec().init_containers.iter().flatten().chain(&self.spec().containers)
    }

    /// The nomination in its status. That in the snapshot may be newer.
    pub(crate) fn written_nomination(&self) -> Option<&str> {
        self.pod.status.as_ref()?.nominated_node_name.as_deref().filter(|name| !name.is_empty())
    }
}
