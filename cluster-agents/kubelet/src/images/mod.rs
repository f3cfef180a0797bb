//! Provides the images of containers and of image volumes: pull policies, pull secrets, back-off and events.

mod grants;
mod keyring;
mod pull;
mod reference;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use kstore_agent_machinery::action::{self, Mood, Note};
use kstore_agent_machinery::objects::volumes;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_cri::Runtime;
use kstore_cri::v1::{AuthConfig, Image, PodSandboxConfig};
use kstore_kubelet_volumes::{Events, Volumes};
use kstore_kubernetes_types::core::{ObjectReference, Pod};
use tokio::sync::Semaphore;

use self::grants::Grants;
use self::keyring::Keyring;
use self::pull::BackOffs;
use self::reference::Reference;

/// When to ask again after a failure that has no back-off.
const RETRY: Duration = Duration::from_secs(10);

/// An image that a pod needs.
pub(crate) struct Request<'a> {
    pub(crate) pod: &'a Pod,
    /// What events are about: the pod, or one of its containers.
    pub(crate) about: ObjectReference,
    pub(crate) image: &'a str,
    pub(crate) policy: &'a str,
    pub(crate) sandbox: &'a PodSandboxConfig,
    pub(crate) runtime_handler: &'a str,
}

/// Why a container has no image yet, as its status says it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Waiting {
    pub(crate) reason: &'static str,
    pub(crate) message: String,
    pub(crate) retry_after: Duration,
}

/// The images of the node; clones share all state.
#[derive(Clone)]
pub(crate) struct Images {
    runtime: Runtime,
    volumes: Volumes,
    events: Events,
    grants: Arc<Grants>,
    parallel_pulls: u16,
    /// One permit for each pull that may run.
    turns: Arc<Semaphore>,
    back_offs: Arc<Mutex<BackOffs>>,
}

impl Images {
    pub(crate) fn new(
        runtime: Runtime,
        volumes: Volumes,
        events: Events,
        parallel_pulls: usize,
    ) -> Self {
        let grants = Arc::new(Grants::below(volumes.root()));
        let parallel_pulls = parallel_pulls.max(1).try_into().unwrap_or(u16::MAX);
        let turns = Arc::new(Semaphore::new(parallel_pulls.into()));
        Self { runtime, volumes, events, grants, parallel_pulls, turns, back_offs: Arc::default() }
    }

    /// Finds or pulls an image, as its policy says. Cancel safe.
    pub(crate) async fn ensure(&self, request: Request<'_>) -> Result<Image, Waiting> {
        let image = request.image;
        let refuse = |event, reason, message: String| {
            self.record(&request, Mood::Warning, event, message.clone());
            Waiting { reason, message, retry_after: RETRY }
        };
        let name = Reference::parse(image).map_err(|why| {
            let why = format!("couldn't parse image name {image:?}: {why}");
            refuse(
                "InspectFailed",
                "InvalidImageName",
                format!("Failed to apply default image tag {image:?}: {why}"),
            )
        })?;
        let credentials = self.credentials(request.pod, &name).await;
        let present = match request.policy {
            "Always" => None,
            _ => self.accessible(&name, &credentials).await.map_err(|why| {
                refuse(
                    "InspectFailed",
                    "ImageInspectError",
                    format!("Failed to inspect image {image:?}: {why}"),
                )
            })?,
        };
        if let Some(present) = present {
            let message = format!(
                "Container image {image:?} already present on machine and can be accessed by the pod"
            );
            self.record(&request, Mood::Normal, "Pulled", message);
            return Ok(present);
        }
        if request.policy == "Never" {
            let message =
                format!("Container image {image:?} is not present with pull policy of Never");
            return Err(refuse("ErrImageNeverPull", "ErrImageNeverPull", message));
        }
        Box::pin(self.pull(&request, &name, &credentials)).await
    }

    /// The id of the image of each image volume, by the volume's name.
    pub(crate) async fn ensure_volumes(
        &self,
        pod: &Pod,
        sandbox: &PodSandboxConfig,
        runtime_handler: &str,
    ) -> Result<BTreeMap<String, String>, Waiting> {
        let mut ids = BTreeMap::new();
        for volume in volumes::of_pod(pod).iter().filter(|volume| volume.rest.mention("image")) {
            let source = &volume.rest.value()["image"];
            let Some(image) = source["reference"].as_str() else { continue };
            let policy = source["pullPolicy"].as_str().unwrap_or_default();
            let request = Request {
                pod,
                about: action::reference(pod),
                image,
                policy,
                sandbox,
                runtime_handler,
            };
            ids.insert(volume.name.clone(), self.ensure(request).await?.id);
        }
        Ok(ids)
    }

    /// The image, if it is present and these credentials are known to be good for it.
    async fn accessible(
        &self,
        name: &Reference<'_>,
        credentials: &[AuthConfig],
    ) -> Result<Option<Image>, String> {
        let present =
            self.runtime.image_status(&name.full).await.map_err(|error| error.to_string())?;
        let Some(image) = present else { return Ok(None) };
        let is_allowed = self.grants.allow(&image, name, credentials).await;
        Ok(is_allowed.map_err(|error| error.to_string())?.then_some(image))
    }

    async fn credentials(&self, pod: &Pod, image: &Reference<'_>) -> Vec<AuthConfig> {
        let spec = pod.spec.as_ref().map(|spec| spec.rest.value()).unwrap_or_default();
        let (mut keyring, mut missing) = (Keyring::default(), Vec::new());
        for secret in spec["imagePullSecrets"].as_array().map(Vec::as_slice).unwrap_or_default() {
            let Some(name) = secret["name"].as_str() else { continue };
            match self.volumes.secret(pod.namespace(), name).await {
                Ok(Some(secret)) => keyring.add(&secret, image),
                _ => missing.push(name),
            }
        }
        if !missing.is_empty() {
            let message = format!(
                "Unable to retrieve some image pull secrets ({}); attempting to pull the image may \
                 not succeed.",
                missing.join(", ")
            );
            (self.events)(Note::warning(
                pod,
                "kubelet",
                "FailedToRetrieveImagePullSecret",
                message,
            ));
        }
        keyring.into_credentials()
    }

    fn record(&self, request: &Request<'_>, mood: Mood, reason: &str, message: String) {
        (self.events)(Note::new(request.about.clone(), mood, "kubelet", reason, message));
    }
}
