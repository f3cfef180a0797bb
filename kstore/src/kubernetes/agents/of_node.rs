//! The agents that work on the machine that they run on. They need no election.

use futures_util::future::BoxFuture;
use kstore_cluster_agents::Surroundings;
use kstore_kubelet::KubeletOptions;
use kstore_network::{pod_network, proxy};

/// One of them, with its options.
#[derive(Clone, Debug)]
pub(crate) enum NodeAgent {
    Kubelet(Box<KubeletOptions>),
    Proxy(proxy::Options),
    PodNetwork(pod_network::Options),
    Dns(kstore_dns::Options),
}

impl NodeAgent {
    /// Runs it until the future is dropped.
    pub(crate) fn run(self, surroundings: Surroundings) -> BoxFuture<'static, Result<(), String>> {
        match self {
            Self::Kubelet(options) => kstore_kubelet::run(surroundings, *options),
            Self::Proxy(options) => proxy::run(surroundings, options),
            Self::PodNetwork(options) => pod_network::run(surroundings, options),
            Self::Dns(options) => kstore_dns::run(surroundings, options),
        }
    }
}
