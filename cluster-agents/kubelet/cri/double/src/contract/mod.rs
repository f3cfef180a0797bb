//! What the kubelet may expect of any runtime. The checks run on the double, or on a real runtime:
//!
//! ```text
//! KSTORE_CRI_ENDPOINT=unix:///… KSTORE_CRI_IMAGE=<a busybox to pull> cargo test -p kstore-cri-double -- --test-threads 1
//! ```
//!
//! The runtime needs a pod network and must serve no kubelet. The image is removed and pulled again.

mod containers;
mod runtime;

use std::time::Duration;

use jiff::Timestamp;
use kstore_cri::{Error, Runtime, labels, v1};

use crate::{Double, Scratch};

const SECOND: Duration = Duration::from_secs(1);

/// A runtime with the image, and a ready sandbox.
struct Pod {
    runtime: Runtime,
    image: String,
    id: String,
    uid: String,
    config: v1::PodSandboxConfig,
    logs: Scratch,
}

/// Runs a check, and removes its sandboxes.
async fn check(body: impl AsyncFnOnce(&Pod) -> Result<(), Error>) {
    let pod = Pod::new().await;
    body(&pod).await.unwrap();
    for sandbox in pod.sandboxes(None).await {
        pod.runtime.remove_pod_sandbox(&sandbox.id).await.unwrap();
    }
}

/// Waits for up to a minute.
async fn eventually(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    for _ in 0..1200 {
        if holds().await {
            return;
        }
        tokio::time::sleep(SECOND / 20).await;
    }
    panic!("waited in vain for {what}");
}

fn shell(script: &str) -> Vec<String> {
    ["sh", "-c", script].map(str::to_owned).into()
}

fn spec(image: &str) -> v1::ImageSpec {
    v1::ImageSpec { image: image.to_owned(), ..Default::default() }
}

impl Pod {
    async fn new() -> Self {
        let image = std::env::var("KSTORE_CRI_IMAGE").unwrap_or("registry.test/busybox:1".into());
        let runtime = if let Ok(endpoint) = std::env::var("KSTORE_CRI_ENDPOINT") {
            Runtime::connect(&endpoint).unwrap()
        } else {
            tokio::time::pause();
            let double = Double::new(Timestamp::UNIX_EPOCH);
            double.publish_image(&image);
            double.enable_events();
            double.runtime()
        };
        runtime.pull_image(spec(&image), None, None).await.unwrap();
        let logs = Scratch::default();
        let uid = logs.file_name().unwrap().display().to_string();
        let config = v1::PodSandboxConfig {
            metadata: Some(v1::PodSandboxMetadata {
                name: "pod".into(),
                namespace: "contract".into(),
                uid: uid.clone(),
                attempt: 0,
            }),
            log_directory: logs.display().to_string(),
            labels: labels::of_pod(&uid),
            annotations: [("note".into(), "kept".into())].into(),
            linux: Some(v1::LinuxPodSandboxConfig::default()),
            ..Default::default()
        };
        let id = runtime.run_pod_sandbox(config.clone(), "").await.unwrap();
        Self { runtime, image, id, uid, config, logs }
    }

    fn next_attempt(&self) -> v1::PodSandboxConfig {
        let mut config = self.config.clone();
        config.metadata.as_mut().unwrap().attempt += 1;
        config
    }

    /// With a PID namespace of its own and 32 MiB.
    fn container(&self, name: &str, command: Vec<String>) -> v1::ContainerConfig {
        let mut linux = v1::LinuxContainerConfig::default();
        linux.resources.get_or_insert_default().memory_limit_in_bytes = 32 << 20;
        let security = linux.security_context.get_or_insert_default();
        security.namespace_options.get_or_insert_default().set_pid(v1::NamespaceMode::Container);
        v1::ContainerConfig {
            metadata: Some(v1::ContainerMetadata { name: name.into(), attempt: 0 }),
            image: Some(spec(&self.image)),
            command,
            labels: self.config.labels.clone(),
            annotations: self.config.annotations.clone(),
            log_path: format!("{name}.log"),
            linux: Some(linux),
            ..Default::default()
        }
    }

    async fn create(&self, name: &str, command: Vec<String>) -> Result<String, Error> {
        let config = self.container(name, command);
        self.runtime.create_container(&self.id, config, self.config.clone()).await
    }

    async fn start(&self, name: &str, script: &str) -> Result<String, Error> {
        let id = self.create(name, shell(script)).await?;
        self.runtime.start_container(&id).await.map(|()| id)
    }

    /// Such as `CONTAINER_RUNNING`, or `137 Error` after the exit.
    async fn state(&self, id: &str) -> String {
        let status = self.runtime.container_status(id).await.unwrap();
        match status.state() {
            v1::ContainerState::ContainerExited => {
                format!("{} {}", status.exit_code, status.reason)
            }
            state => state.as_str_name().to_owned(),
        }
    }

    async fn reaches(&self, id: &str, state: &str) {
        eventually(state, async || self.state(id).await == state).await;
    }

    async fn first_log_line(&self, name: &str) -> String {
        let read = || std::fs::read_to_string(self.logs.join(format!("{name}.log"))).unwrap();
        eventually("a line in the log", async || read().contains('\n')).await;
        read().lines().next().unwrap().to_owned()
    }

    async fn sandboxes(&self, state: Option<v1::PodSandboxState>) -> Vec<v1::PodSandbox> {
        let state = state.map(|state| v1::PodSandboxStateValue { state: state.into() });
        let filter = v1::PodSandboxFilter {
            state,
            label_selector: labels::of_pod(&self.uid),
            id: String::new(),
        };
        self.runtime.list_pod_sandboxes(filter).await.unwrap()
    }
}
