//! A cluster of several machines, made as kubeadm makes one: `init`, `join`, `reset`, `token` and `certs`.
//!
//! ```text
//!   init ─► authorities, certificates ─► control_plane ─► cluster-info, RBAC, a token ─► prints the join command
//!
//!   join ─► discovery ─┬─ worker:         token ─► signing request ─► client certificate ─► node
//!                      └─ control plane:  uploaded authorities ─► certificates ─► members::add ─► control_plane
//! ```
//!
//! `init` and `join` stay in the foreground and are the machine's only process of kstore. `state` records how far they
//! have come, so that the same command resumes after any interruption.
//!
//! Invariant: the store's ports accept only certificates of the store's own authority, `pki/etcd/ca`, and no signing
//! request reaches that authority. So no node, pod or user of the API can read the store or pose as a member.

mod api;
mod certificates;
mod commands;
mod configuration;
pub(crate) mod connection;
mod control_plane;
mod directory;
mod discovery;
mod kubeconfig;
mod machine;
mod members;
mod rbac;
mod state;
mod text;
mod token;
mod uploaded_certs;

use kstore_cluster_agents::Clock;

pub(crate) use commands::{entries, run};

/// Seconds since 1970.
fn now() -> i64 {
    Clock::system().now().as_second()
}

/// Runs a future on a runtime of its own, and abandons the tasks that it leaves.
fn block_on<T>(work: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.map_err(|error| format!("start threads: {error}"))?;
    let outcome = runtime.block_on(work);
    runtime.shutdown_background();
    outcome
}
