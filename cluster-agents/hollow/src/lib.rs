//! Hollow nodes: they take pods and lead them through their lives without containers.
//!
//! To everybody who reads the API they look like nodes: they register, renew their leases, give pods addresses and report
//! them as running and ready. Nothing runs, and the label `kstore.io/hollow: "true"` says so. Annotations make pods and
//! nodes fail on demand; `docs/agents.md` lists them.

mod addresses;
mod admit;
mod containers;
mod kubelet;
mod node;
mod options;
mod status;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use kstore_agent_machinery::Agent;
use kstore_agent_machinery::world::kinds::Kind;

pub use options::{FLAGS, Fleet, HollowOptions};

/// The nodes of this process, by name.
type Nodes = Arc<BTreeMap<String, HollowOptions>>;

/// The agent that plays these nodes.
#[must_use]
pub fn agent(nodes: Vec<HollowOptions>) -> Agent {
    let fields = [
        (Kind::Pod, "spec.nodeName"),
        (Kind::Node, "metadata.name"),
        (Kind::Lease, "metadata.name"),
    ];
    let selectors = match nodes.as_slice() {
        [only] => fields.map(|(kind, field)| (kind, format!("{field}={}", only.name))).into(),
        _ => [(Kind::Pod, "spec.nodeName!=".to_owned())].into(),
    };
    let nodes: Nodes = Arc::new(nodes.into_iter().map(|node| (node.name.clone(), node)).collect());
    let controllers = vec![node::controller(Arc::clone(&nodes)), kubelet::controller(nodes)];
    Agent { selectors, ..Agent::new("kubelet", controllers) }
}
