//! A whole node in one process: a container runtime, the kubelet, the service proxy, the pod network and DNS.
//!
//! ```text
//!   DIR/node.json      which runtime and cgroup the node uses, for `reset`
//!       containerd/    configuration, socket, log, images and containers of the node's own runtime
//!       ipam/          the addresses that pods have
//!       kubelet/       volumes and checkpoints
//! ```
//!
//! Invariant: containers outlive this process and its containerd; only [`reset`] and the kubelet remove them.

#![allow(clippy::disallowed_methods, reason = "a node works on its machine's files")]

mod addons;
mod agents;
mod claim;
mod command;
mod containerd;
mod flags;
mod pause;
mod preflight;

use std::convert::Infallible;
use std::fmt::Display;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use futures_util::future::BoxFuture;
use kstore_cri::Runtime;
use kstore_kubernetes_client::Client;

pub(crate) use addons::{find, install};
pub(crate) use claim::{current_data_dir, is_in};
pub(crate) use command::{check, help, run_alone};
pub(crate) use flags::Flags;
pub(crate) use preflight::{lacks, require};

use claim::Claim;
use containerd::Containerd;

/// The addresses of pods, unless the operator names others.
pub(crate) const POD_RANGE: &str = "10.244.0.0/16";

/// Which node this is.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    pub(crate) dir: PathBuf,
    pub(crate) name: String,
    pub(crate) address: IpAddr,
    /// The cluster's certificate authority in PEM, by which the kubelet knows API servers.
    pub(crate) authority: String,
    /// The ranges of all pods, with commas between them. No Node is given a route to other addresses.
    pub(crate) pod_ranges: String,
    pub(crate) flags: Flags,
}

/// A node at work; dropping this stops it.
pub(crate) type Running = BoxFuture<'static, Result<(), String>>;

/// Starts the node and runs it. `client` has the node's own identity.
pub(crate) fn run(client: Client, settings: Settings) -> Running {
    Box::pin(async move { start(client, settings).await?.await })
}

/// Takes the machine and starts the runtime. The agents work while the result is polled.
pub(crate) async fn start(client: Client, mut settings: Settings) -> Result<Running, String> {
    let lock = claim::lock_machine()?;
    settings.dir = claim::make_dir(&settings.dir)?;
    claim::own_machine(&settings.dir)?;
    let containerd = Containerd::below(&settings.dir);
    let named = settings.flags.container_runtime_endpoint.as_ref();
    let kubelet = agents::kubelet_options(&settings, named.unwrap_or(&containerd.endpoint()))?;
    Claim::of(&settings.flags).take(&settings.dir).await?;
    let runtime: BoxFuture<'static, Infallible> = match named {
        Some(_) => Box::pin(std::future::pending()),
        None => {
            containerd.configure(&settings.flags).await?;
            let process = containerd.start().await?;
            containerd.import(&pause::archive()).await?;
            Box::pin(containerd.supervise(process))
        }
    };
    Ok(Box::pin(async move {
        let _lock = lock;
        tokio::select! {
            biased;
            never = runtime => match never {},
            ended = agents::run(client, &settings, kubelet) => ended,
        }
    }))
}

/// Removes the pods, mounts, cgroups and network of the stopped node in `dir`, if there is one. Its files stay.
pub(crate) fn reset(dir: &Path) -> BoxFuture<'static, Result<(), String>> {
    let dir = dir.to_owned();
    Box::pin(async move {
        let Some(claim) = Claim::read(&dir)? else { return Ok(()) };
        let _lock = claim::lock_machine()?;
        let dir = dir.canonicalize().map_err(failed("find", &dir))?;
        if claim::owner().is_some_and(|owner| owner != dir) {
            // What runs on this machine is another node's.
            return Ok(());
        }
        match &claim.runtime {
            Some(endpoint) => remove_pods(endpoint).await?,
            None => {
                // After a reboot the runtime has no network to take pods out of. Their cgroups go below.
                if let Err(why) = empty_own_runtime(&dir).await {
                    tracing::warn!(why, "the runtime did not remove all pods");
                }
            }
        }
        kstore_kubelet_node::remove_cgroups(&claim.cgroup_root).await?;
        kstore_kubelet_volumes::unmount_below(&dir).map_err(failed("unmount below", &dir))?;
        kstore_network::clean_up().await?;
        claim.remove_cni_configuration()
    })
}

async fn empty_own_runtime(dir: &Path) -> Result<(), String> {
    let containerd = Containerd::below(dir);
    let mut process = containerd.start().await?;
    let removed = remove_pods(&containerd.endpoint()).await;
    process.kill().await.map_err(|error| format!("stop containerd: {error}"))?;
    removed
}

/// Tries every pod, and returns the first failure.
async fn remove_pods(endpoint: &str) -> Result<(), String> {
    let runtime = Runtime::connect(endpoint)?;
    let mut outcome = Ok(());
    for sandbox in sandboxes(&runtime).await? {
        outcome = outcome.and(runtime.stop_pod_sandbox(&sandbox.id).await);
        outcome = outcome.and(runtime.remove_pod_sandbox(&sandbox.id).await);
    }
    outcome.map_err(|error| format!("remove a pod: {error}"))
}

async fn sandboxes(runtime: &Runtime) -> Result<Vec<kstore_cri::v1::PodSandbox>, String> {
    let all = runtime.list_pod_sandboxes(Default::default()).await;
    all.map_err(|error| format!("list the runtime's pods: {error}"))
}

/// Turns an error into a line that says what was tried with which file.
fn failed<E: Display>(verb: &str, path: &Path) -> impl Fn(E) -> String {
    move |error| format!("{verb} {}: {error}", path.display())
}
