//! The controllers of upstream's controller manager, by area. `catalogue` lists them under upstream's names.

mod catalogue;
mod conditions;
mod options;
mod query;

mod autoscaler;
mod batch;
mod cleanup;
mod devices;
mod gated;
mod identity;
mod network;
mod nodes;
mod policy;
mod storage;
mod workloads;

pub use autoscaler::AutoscalerOptions;
pub use catalogue::agent;
pub use identity::Signer;
pub use nodes::{NodeIpamOptions, NodeLifecycleOptions};
pub use options::{ControllerOptions, FLAGS};
