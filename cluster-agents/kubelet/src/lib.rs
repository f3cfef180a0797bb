//! The kubelet: runs the pods of one node on a container runtime.
//!
//! ```text
//!   API server ─┐                       ┌─────────────── a worker for each pod ───────────────┐
//!               ├─► manager ─► spec ──► │ observe ─► plan ─► steps, stops ─► status ─► writer │ ─► API server
//!   manifests ──┘   admission           └────▲────────▲──────────┬────────────────────────────┘
//!                                          relist   probes       ▼ config, images, volumes, cgroups
//!                                            └──────────── the runtime
//! ```
//!
//! `plan` and `status` are pure. Volumes, the Node with its cgroups, and the server are crates of their own.
//!
//! Invariant: the kubelet may be killed at any moment. It reads what it needs from the runtime, the API server and its
//! checkpoints, and stops no container that it would not have stopped otherwise. (The runtime fails a container whose
//! start is cut off halfway.)

mod checkpoints;
mod config;
mod context;
mod files;
mod images;
mod logs;
mod manager;
mod options;
mod plan;
mod pods;
mod probes;
mod runtime;
mod spec;
mod status;
#[cfg(test)]
mod tests;
mod worker;

use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use kstore_agent_machinery::{Recorder, Surroundings};
use kstore_cri::Runtime;
use kstore_kubelet_node::NodeManager;
use kstore_kubelet_volumes::{Mounter, Settings, SystemMounter, Volumes};
use kstore_kubernetes_client::Actor;
use tokio::sync::{Semaphore, watch};
use tokio::task::{JoinError, JoinSet};

use checkpoints::Checkpoints;
use context::Context;
pub use options::{FLAGS, KubeletOptions};

const PROGRAM: &str = "kubelet";
const PARALLEL_STATUS_WRITES: usize = 4;

/// Runs a kubelet until the future is dropped. Its containers go on running after that.
#[must_use]
pub fn run(
    mut surroundings: Surroundings,
    options: KubeletOptions,
) -> BoxFuture<'static, Result<(), String>> {
    Box::pin(async move {
        surroundings.client =
            surroundings.client.acting_as(Actor { program: PROGRAM, account: None });
        let options = files::blocking(|| options.prepared()).await?;
        lower_oom_score().await;
        let runtime = Runtime::connect(&options.container_runtime_endpoint)?;
        let runtime = runtime.with_timeout(options.runtime_request_timeout);
        let checkpoints = Checkpoints::open(options.root_dir.join("pod-checkpoints")).await;
        let checkpoints =
            checkpoints.map_err(|error| format!("open the kubelet's checkpoints: {error}"))?;
        let (server, name) = (options.server.clone(), options.node_name.clone());
        let (context, mut tasks) =
            start(&surroundings, options, runtime.clone(), Arc::new(SystemMounter), checkpoints)
                .await?;
        tasks.spawn(context.volumes.run());
        let mut server = kstore_kubelet_server::serve(surroundings, server, name, runtime, context);
        loop {
            tokio::select! {
                ended = &mut server => return ended,
                Some(ended) = tasks.join_next() => ended.unwrap_or_else(pass_panic_on),
            }
        }
    })
}

/// When memory runs out, the kernel has to kill even a Guaranteed pod (-997) before the kubelet.
async fn lower_oom_score() {
    if let Err(error) = files::blocking(|| std::fs::write("/proc/self/oom_score_adj", "-999")).await
    {
        tracing::info!(error, "cannot lower the kubelet's OOM score");
    }
}

/// Starts all that needs no socket. It runs until the tasks are dropped.
async fn start(
    surroundings: &Surroundings,
    options: KubeletOptions,
    runtime: Runtime,
    mounter: Arc<dyn Mounter>,
    checkpoints: Checkpoints,
) -> Result<(Arc<Context>, JoinSet<()>), String> {
    let mut tasks = JoinSet::new();
    let recorder = Recorder::start(surroundings, PROGRAM, &mut tasks).on_host(&options.node_name);
    let events: kstore_kubelet_volumes::Events = {
        let recorder = recorder.clone();
        Arc::new(move |note| recorder.record(note))
    };
    let node =
        NodeManager::new(surroundings.clone(), options.node.clone(), runtime.clone()).await?;
    let (root, node_name) = (options.root_dir.clone(), options.node_name.clone());
    let volumes = Volumes::new(
        surroundings,
        Settings { root, node_name, mounter, events: Arc::clone(&events) },
    );
    volumes.set_allocatable(node.allocatable());
    let context = Arc::new(Context {
        images: images::Images::new(
            runtime.clone(),
            volumes.clone(),
            events,
            options.parallel_pulls(),
        ),
        options: Arc::new(options),
        client: surroundings.client.clone(),
        clock: surroundings.clock.clone(),
        metrics: surroundings.metrics.clone(),
        recorder,
        runtime,
        node,
        volumes,
        checkpoints,
        machine: files::blocking(|| Ok(config::Machine::read())).await?,
        host_ids: config::HostIds::default(),
        pods: pods::Pods::default(),
        listing: watch::Sender::new(None),
        service_links: watch::Sender::new(None),
        status_writes: Semaphore::new(PARALLEL_STATUS_WRITES),
    });
    let shared = || Arc::clone(&context);
    tasks.spawn(context.node.run(shared()));
    tasks.spawn(manager::run(shared()).boxed());
    tasks.spawn(runtime::relist::run(shared()).boxed());
    tasks.spawn(config::service_links::follow(shared()).boxed());
    tasks.spawn(logs::rotate_for_ever(shared()).boxed());
    tasks.spawn(report_volumes_in_use(shared()).boxed());
    Ok((context, tasks))
}

async fn report_volumes_in_use(context: Arc<Context>) {
    let mut in_use = context.volumes.in_use();
    while in_use.changed().await.is_ok() {
        context.node.report_now();
    }
}

/// A task that panics ends the whole kubelet, which is safe, rather than leaving a pod unattended.
fn pass_panic_on(error: JoinError) {
    if let Ok(panic) = error.try_into_panic() {
        std::panic::resume_unwind(panic);
    }
}
