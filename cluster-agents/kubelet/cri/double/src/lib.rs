//! A container runtime in memory, for tests of the kubelet. It is no part of the binary.
//!
//! It answers the encoded calls of a [`Runtime`] without a socket and on tokio's timers, so a test with paused time is
//! deterministic. Containers run a small subset of the shell (`script`), and write real log files.
//!
//! Invariant: it behaves as containerd does in everything that `contract` checks. Tests should rely on nothing else.
//!
//! Deliberately missing: streams (exec, attach, port-forward), mounts, security settings, credentials.

mod calls;
mod containers;
#[cfg(test)]
mod contract;
mod images;
mod sandboxes;
mod script;
mod state;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use jiff::Timestamp;
use kstore_cri::grpc::Connection;
use kstore_cri::{Error, Runtime, v1};
use tokio::sync::broadcast;

use state::State;

/// A listener that is further behind loses its stream.
const EVENT_BACKLOG: usize = 1024;

/// A handle to one runtime; clones share it.
#[derive(Clone, Debug)]
pub struct Double(Arc<Mutex<State>>);

impl Double {
    /// A runtime without images, whose clock starts at `epoch`.
    #[must_use]
    pub fn new(epoch: Timestamp) -> Self {
        Self(Arc::new(Mutex::new(State::new(epoch))))
    }

    /// A client of it.
    #[must_use]
    pub fn runtime(&self) -> Runtime {
        Runtime::over(Connection::over(Arc::new(self.clone())))
    }

    /// The epoch, plus the time that has passed for tokio.
    #[must_use]
    pub fn now(&self) -> Timestamp {
        self.state().now()
    }

    /// Makes an image present, and pullable.
    pub fn add_image(&self, name: &str) {
        self.publish_image(name);
        self.state().images.pull(name).expect("it has been published");
    }

    /// Makes an image pullable.
    pub fn publish_image(&self, name: &str) {
        self.state().images.publish(name);
    }

    /// Serves `GetContainerEvents`, as containerd does from 1.7 on.
    pub fn enable_events(&self) {
        self.state().events = Some(broadcast::Sender::new(EVENT_BACKLOG));
    }

    /// Fails a method, such as `RunPodSandbox` or `*` for all, without effect.
    pub fn fail(&self, method: &str, error: Error) {
        self.state().failures.insert(method.to_owned(), error);
    }

    /// Delays a method, or `*` for all, before it has an effect.
    pub fn delay(&self, method: &str, delay: Duration) {
        self.state().delays.insert(method.to_owned(), delay);
    }

    /// Ends all failures and delays.
    pub fn heal(&self) {
        let mut state = self.state();
        state.failures.clear();
        state.delays.clear();
    }

    /// Ends a running container.
    pub fn exit_container(&self, id: &str, code: i32) {
        self.state().exit(id, code.into());
    }

    /// Ends a sandbox and its containers, as the death of its shim does. It keeps its address until it is stopped.
    pub fn kill_sandbox(&self, id: &str) {
        self.state().end_sandbox(id, script::KILLED);
    }

    /// Ends everything, as a reboot does. Images and records stay.
    pub fn cut_power(&self) {
        let mut state = self.state();
        for id in state.sandboxes.keys().cloned().collect::<Vec<_>>() {
            state.end_sandbox(&id, script::LOST);
        }
    }

    /// Sets the memory that a container uses.
    pub fn set_memory_usage(&self, id: &str, bytes: u64) {
        self.state().container(id).expect("the container exists").memory = bytes;
    }

    /// The calls since the last look that ask for a change, each with the name of its object: `StartContainer app`.
    pub fn take_calls(&self) -> Vec<String> {
        std::mem::take(&mut self.state().calls)
    }

    /// What a container was created from, with its present resources.
    #[must_use]
    pub fn container_config(&self, id: &str) -> v1::ContainerConfig {
        self.state().containers[id].config.clone()
    }

    /// What a sandbox was created from.
    #[must_use]
    pub fn sandbox_config(&self, id: &str) -> v1::PodSandboxConfig {
        self.state().sandboxes[id].config.clone()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// An empty directory for the logs and files of one test; it is removed on drop.
#[derive(Debug)]
pub struct Scratch(PathBuf);

impl Default for Scratch {
    fn default() -> Self {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let (process, count) = (std::process::id(), COUNT.fetch_add(1, Ordering::Relaxed));
        let path = std::env::temp_dir().join(format!("cri-double-{process}-{count}"));
        std::fs::remove_dir_all(&path).ok();
        std::fs::create_dir_all(&path).expect("the temporary directory is writable");
        Self(path)
    }
}

impl std::ops::Deref for Scratch {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.0
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        std::fs::remove_dir_all(&self.0).ok();
    }
}
