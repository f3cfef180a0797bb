//! The Kubernetes side of the binary: an API server on the member in this process, or on an etcd
//! elsewhere; and the agents.
//!
//! ```text
//!   kstore up, server ──► LocalStorage (the member) ─┐
//!                                                    ├─► ApiServer ──► listener
//!   kstore apiserver  ──► EtcdStorage (any etcd) ────┘      │
//!                                              files, shared (keys, certificates, kubeconfigs)
//! ```

mod agents;
mod alone;
pub(crate) mod files;
mod fixed_tokens;
mod flags;
mod front_proxy;
mod kubelets;
mod local;
mod serve;
mod shared;

pub(crate) use agents::{
    Agent, Embedded, NodeAgent, config_of, run_alone, set_flag, until_stopped,
};
pub(crate) use alone::{Program, run_api_server};
pub(crate) use files::Maker;
pub(crate) use local::LocalStorage;
pub(crate) use serve::{ApiConfig, ApiHost, ApiServer, OwnKeys};

/// The help of each command.
pub(crate) fn helps() -> Vec<(&'static str, String)> {
    let agents = Agent::ALL.into_iter().map(|agent| (agent.name(), agent.help()));
    [("apiserver", alone::HELP.to_owned()), ("node", crate::node::help())]
        .into_iter()
        .chain(agents)
        .collect()
}
