//! Pulls an image, with a back-off for each pod and image.

use std::collections::BTreeMap;
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

use kstore_agent_machinery::action::Mood;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_cri::Code;
use kstore_cri::v1::{AuthConfig, Image, ImageSpec};
use kstore_objects::schema::time::format_duration;
use tokio::time::Instant;

use super::reference::Reference;
use super::{Images, Request, Waiting};

const BACK_OFF_FIRST: Duration = Duration::from_secs(10);
const BACK_OFF_MOST: Duration = Duration::from_mins(5);

/// How long a container shows `ErrImagePull` before it shows `ImagePullBackOff`.
const ERROR_SHOWN: Duration = Duration::from_secs(2);

pub(super) struct BackOff {
    pause: Duration,
    until: Instant,
    error: String,
}

/// By the uid of the pod and the image.
pub(super) type BackOffs = BTreeMap<(String, String), BackOff>;

impl Images {
    /// Drops what is kept for a pod.
    pub(crate) fn forget(&self, pod_uid: &str) {
        self.back_offs().retain(|(uid, _), _| uid != pod_uid);
    }

    pub(super) async fn pull(
        &self,
        request: &Request<'_>,
        name: &Reference<'_>,
        credentials: &[AuthConfig],
    ) -> Result<Image, Waiting> {
        self.check_back_off(request)?;
        self.record(request, Mood::Normal, "Pulling", format!("Pulling image {:?}", request.image));
        let asked = Instant::now();
        let turn = self.turns.acquire().await;
        let begun = Instant::now();
        let pulled = match credentials {
            [] => self.pull_once(request, name, None).await,
            _ => self.pull_with_any(request, name, credentials).await,
        };
        drop(turn);
        let image = pulled.map_err(|error| self.back_off(request, error))?;
        let message = format!(
            "Successfully pulled image {:?} in {} ({} including waiting). Image size: {} bytes.",
            request.image,
            time_since(begun),
            time_since(asked),
            image.size
        );
        self.record(request, Mood::Normal, "Pulled", message);
        self.back_offs().remove(&key(request));
        if !credentials.is_empty() {
            self.prune_grants().await;
        }
        Ok(image)
    }

    /// Tries credentials until one works, and returns the error of the most specific.
    async fn pull_with_any(
        &self,
        request: &Request<'_>,
        name: &Reference<'_>,
        all: &[AuthConfig],
    ) -> Result<Image, String> {
        let marker =
            self.grants.begin(name).await.map_err(|error| format!("record the pull: {error}"))?;
        let mut first_error = None;
        for credentials in all {
            match self.pull_once(request, name, Some(credentials)).await {
                Ok(image) => {
                    self.grants.end(marker).await;
                    return Ok(image);
                }
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        // The image may have come all the same.
        if self.runtime.image_status(&name.full).await == Ok(None) {
            self.grants.end(marker).await;
        }
        Err(first_error.unwrap_or_default())
    }

    async fn pull_once(
        &self,
        request: &Request<'_>,
        name: &Reference<'_>,
        credentials: Option<&AuthConfig>,
    ) -> Result<Image, String> {
        let spec = ImageSpec {
            image: name.full.clone(),
            annotations: request.pod.metadata.annotations.clone().unwrap_or_default(),
            runtime_handler: request.runtime_handler.to_owned(),
            ..ImageSpec::default()
        };
        let text = |error: kstore_cri::Error| match error.code {
            Code::Unknown => error.message,
            _ => error.to_string(),
        };
        let id = self
            .runtime
            .pull_image(spec, credentials.cloned(), Some(request.sandbox.clone()))
            .await;
        let image = self.runtime.image_status(&id.map_err(text)?).await.map_err(text)?;
        let image = image.ok_or("the image was removed right after it was pulled")?;
        self.grants
            .add(&image, name, credentials)
            .await
            .map_err(|error| format!("record the pull: {error}"))?;
        Ok(image)
    }

    /// What is not pruned now is after a later pull.
    async fn prune_grants(&self) {
        let Ok(_all_turns) = self.turns.try_acquire_many(self.parallel_pulls.into()) else {
            return;
        };
        if let Ok(present) = self.runtime.list_images().await {
            drop(self.grants.retain(&present).await);
        }
    }

    fn check_back_off(&self, request: &Request<'_>) -> Result<(), Waiting> {
        let (back_offs, now) = (self.back_offs(), Instant::now());
        let Some(back_off) = back_offs.get(&key(request)).filter(|back_off| now < back_off.until)
        else {
            return Ok(());
        };
        let message = format!("Back-off pulling image {:?}", request.image);
        self.record(request, Mood::Normal, "BackOff", message.clone());
        let message = format!("{message}: {}", back_off.error);
        Err(Waiting { reason: "ImagePullBackOff", message, retry_after: back_off.until - now })
    }

    fn back_off(&self, request: &Request<'_>, message: String) -> Waiting {
        let event = format!("Failed to pull image {:?}: {message}", request.image);
        self.record(request, Mood::Warning, "Failed", event);
        let named_by_runtime = ["RegistryUnavailable", "SignatureValidationFailed"];
        let reason = named_by_runtime
            .into_iter()
            .find(|reason| message.starts_with(reason))
            .unwrap_or("ErrImagePull");
        let (mut back_offs, now) = (self.back_offs(), Instant::now());
        back_offs.retain(|_, back_off| now < back_off.until + BACK_OFF_MOST);
        let last = back_offs.get(&key(request));
        let pause = last.map_or(BACK_OFF_FIRST, |last| BACK_OFF_MOST.min(last.pause * 2));
        let error = format!("{reason}: {message}");
        back_offs.insert(key(request), BackOff { pause, until: now + pause, error });
        Waiting { reason, message, retry_after: ERROR_SHOWN }
    }

    fn back_offs(&self) -> MutexGuard<'_, BackOffs> {
        self.back_offs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn key(request: &Request<'_>) -> (String, String) {
    (request.pod.uid().to_owned(), request.image.to_owned())
}

fn time_since(begin: Instant) -> String {
    format_duration((begin.elapsed().as_millis() * 1_000_000).try_into().unwrap_or(i64::MAX))
}
