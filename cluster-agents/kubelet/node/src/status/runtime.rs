//! Follows the container runtime: whether it and its network are ready, what it supports, which images it has.

use std::cmp::Reverse;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use kstore_cri::v1::{Image, StatusResponse, VersionResponse};
use kstore_cri::{Error, Runtime};
use kstore_kubernetes_types::core::ContainerImage;
use tokio::time::{Instant, sleep};
use tracing::debug;

use crate::NodeManager;
use crate::resources::signed;

const PERIOD: Duration = Duration::from_secs(5);
const PERIOD_WHILE_NOT_READY: Duration = Duration::from_millis(500);

/// How often versions and images are read, too.
const FULL_PERIOD: Duration = Duration::from_secs(30);

/// A runtime that has not answered for this long is down. A restart is over sooner.
const DOWN_AFTER: Duration = Duration::from_secs(30);

const MAX_IMAGES: usize = 50;
const MAX_NAMES_OF_IMAGE: usize = 5;

/// The last answers of the runtime.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct RuntimeState {
    pub version: VersionResponse,
    pub status: Arc<StatusResponse>,
    pub images: Arc<[ContainerImage]>,
    /// A path on `imagefs`.
    pub image_directory: PathBuf,
    pub is_down: bool,
}

impl RuntimeState {
    pub(crate) async fn read(runtime: &Runtime) -> Result<Self, Error> {
        let file_systems = runtime.image_fs_info().await?.image_filesystems;
        let imagefs = file_systems.into_iter().find_map(|usage| usage.fs_id).unwrap_or_default();
        Ok(Self {
            version: runtime.version().await?,
            status: read_status(runtime).await?,
            images: largest(runtime.list_images().await?),
            image_directory: imagefs.mountpoint.into(),
            is_down: false,
        })
    }

    /// Why the node is not ready.
    pub(super) fn errors(&self) -> Vec<String> {
        let down = self.is_down.then(|| "container runtime is down".to_owned());
        let runtime =
            self.unmet("RuntimeReady").map(|why| format!("container runtime not ready: {why}"));
        [down, runtime, self.network_error()].into_iter().flatten().collect()
    }

    fn network_error(&self) -> Option<String> {
        self.unmet("NetworkReady").map(|why| format!("container runtime network not ready: {why}"))
    }

    fn unmet(&self, name: &str) -> Option<String> {
        let mut conditions = self.status.status.iter().flat_map(|status| &status.conditions);
        let found = conditions.find(|it| it.r#type == name).cloned().unwrap_or_default();
        (!found.status)
            .then(|| format!("{name}=false reason:{} message:{}", found.reason, found.message))
    }
}

async fn read_status(runtime: &Runtime) -> Result<Arc<StatusResponse>, Error> {
    let mut status = runtime.status().await?;
    status.runtime_handlers.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(Arc::new(status))
}

/// In a fixed order, so that the same images make the same status.
fn largest(mut images: Vec<Image>) -> Arc<[ContainerImage]> {
    images.sort_by_cached_key(|image| (Reverse(image.size), image.id.clone()));
    let reported = |Image { mut repo_digests, mut repo_tags, size, .. }| {
        repo_digests.sort();
        repo_tags.sort();
        let names: Vec<String> =
            repo_digests.into_iter().chain(repo_tags).take(MAX_NAMES_OF_IMAGE).collect();
        ContainerImage {
            names: (!names.is_empty()).then_some(names),
            size_bytes: (size > 0).then_some(signed(size)),
            ..ContainerImage::default()
        }
    };
    images.into_iter().take(MAX_IMAGES).map(reported).collect()
}

impl NodeManager {
    /// The handlers and features that the runtime reported last.
    #[must_use]
    pub fn runtime_status(&self) -> Arc<StatusResponse> {
        Arc::clone(&self.runtime_state.borrow().status)
    }

    /// Why only pods on the host's network can start.
    #[must_use]
    pub fn network_error(&self) -> Option<String> {
        self.runtime_state.borrow().network_error()
    }

    pub(crate) async fn poll_runtime(&self) {
        let runtime = self.runtime.clone().with_timeout(DOWN_AFTER);
        let (mut answered, mut read_in_full) = (Instant::now(), Instant::now());
        let mut told_cidrs = None;
        loop {
            let old = self.runtime_state.borrow().clone();
            sleep(if old.errors().is_empty() { PERIOD } else { PERIOD_WHILE_NOT_READY }).await;
            let read = if read_in_full.elapsed() >= FULL_PERIOD {
                read_in_full = Instant::now();
                RuntimeState::read(&runtime).await
            } else {
                read_status(&runtime).await.map(|status| RuntimeState { status, ..old.clone() })
            };
            match &read {
                Ok(_) => answered = Instant::now(),
                Err(error) => debug!(%error, "the container runtime does not answer"),
            }
            let is_down = answered.elapsed() >= DOWN_AFTER;
            let new = RuntimeState { is_down, ..read.unwrap_or_else(|_| old.clone()) };
            if new != old {
                self.runtime_state.send_replace(new);
                self.report_now();
            }
            if let Some(cidrs) = self.pod_cidrs().filter(|it| Some(it) != told_cidrs.as_ref()) {
                told_cidrs = runtime.update_pod_cidr(&cidrs).await.ok().map(|()| cidrs);
            }
        }
    }

    fn pod_cidrs(&self) -> Option<String> {
        Some(self.node.borrow().as_ref()?.spec.as_ref()?.pod_cidrs.as_ref()?.join(","))
    }
}
