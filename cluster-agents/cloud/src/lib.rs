//! The cloud controller manager: controllers that connect nodes, services and routes to a cloud.
//!
//! [`provider`] is what a cloud has to implement; `local` implements it for one machine.

mod controllers;
mod local;
mod options;
pub mod provider;

use kstore_agent_machinery::Agent;
use kstore_kubernetes_client::{Actor, Client};

pub use options::{CloudOptions, FLAGS, LocalOptions};
use provider::Provider;

const PROGRAM: &str = "cloud-controller-manager";

/// The cloud controller manager with the provider for one machine, which keeps its state behind `client`.
pub fn agent(options: &CloudOptions, client: &Client) -> Result<Agent, String> {
    let client = client.acting_as(Actor { program: PROGRAM, account: None });
    agent_for(&local::provider(options, client), options)
}

/// The cloud controller manager with any provider, or what is wrong with its options.
pub fn agent_for(provider: &Provider, options: &CloudOptions) -> Result<Agent, String> {
    Ok(Agent::new(PROGRAM, controllers::selected(provider, options)?))
}
