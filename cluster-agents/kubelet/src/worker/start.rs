//! Starts a container: pull, configure, create, start, and the postStart hook.

use std::sync::Arc;

use futures_util::FutureExt as _;
use kstore_cri::v1::{ContainerConfig, PodSandboxConfig};
use tokio::time::Instant;

use super::retries::StepError;
use super::steps::Executor;
use crate::config::{self, Pulled};
use crate::images::{Request, Waiting};
use crate::logs;
use crate::plan::{Start, Stop};
use crate::runtime::{Instance, State};

impl Executor {
    pub(super) async fn start(&self, start: &Start) -> Result<(), StepError> {
        let (runtime, name) = (&self.context.runtime, start.container.name());
        let id = if let Some(id) = &start.created {
            id.clone()
        } else {
            let configured = self.unless_terminating(self.configure(start).boxed()).await;
            let Some((container, sandbox)) = configured.transpose()? else { return Ok(()) };
            let created = runtime.create_container(&start.sandbox.id, container, sandbox).await;
            let id = created
                .map_err(|error| self.failed(name, "CreateContainerError", error.message))?;
            self.events().of(name).normal("Created", "Container created");
            id
        };
        logs::link(&self.context.options, &self.spec, name, start.attempt, &id).await;
        let started = runtime.start_container(&id).await;
        started.map_err(|error| self.failed(name, "RunContainerError", error.message))?;
        self.events().of(name).normal("Started", "Container started");
        self.post_start(start, id).await
    }

    fn failed(&self, container: &str, reason: &'static str, message: String) -> StepError {
        self.events().of(container).warning("Failed", format!("Error: {message}"));
        StepError::new(reason, message)
    }

    async fn configure(
        &self,
        start: &Start,
    ) -> Result<(ContainerConfig, PodSandboxConfig), StepError> {
        let (context, spec) = (&self.context, &self.spec);
        let invalid =
            |message| self.failed(start.container.name(), "CreateContainerConfigError", message);
        let sandbox =
            config::sandbox(context, spec, start.sandbox.attempt, start.sandbox.first_host_id);
        let sandbox = sandbox.await.map_err(invalid)?;
        let pulled = self.pull(start, &sandbox).await.map_err(|waiting| {
            self.events()
                .of(start.container.name())
                .warning("Failed", format!("Error: {}", waiting.reason));
            StepError {
                retry_after: Some(waiting.retry_after),
                ..StepError::new(waiting.reason, waiting.message)
            }
        })?;
        Ok((config::container(context, spec, start, &pulled).await.map_err(invalid)?, sandbox))
    }

    async fn pull(&self, start: &Start, sandbox: &PodSandboxConfig) -> Result<Pulled, Waiting> {
        let (images, pod, container) = (&self.context.images, &*self.spec.pod, &start.container);
        let runtime_handler = &start.sandbox.runtime_handler;
        let volumes = images.ensure_volumes(pod, sandbox, runtime_handler).await?;
        let about = self.events().of(container.name()).reference();
        let (image, policy) = (container.image(), &container.fields.image_pull_policy);
        let request = Request { pod, about, image, policy, sandbox, runtime_handler };
        Ok(Pulled { image: images.ensure(request).await?, volumes })
    }

    async fn post_start(&self, start: &Start, id: String) -> Result<(), StepError> {
        let container = &start.container;
        let Some(hook) = &container.fields.lifecycle.post_start else { return Ok(()) };
        let target = self.target(container, &id);
        let result = self.unless_terminating(target.run_hook(hook).boxed()).await;
        let Some(Err(message)) = result else { return Ok(()) };
        // The hook's output may hold secrets, so it is not in the event.
        self.events().of(container.name()).warning("FailedPostStartHook", "PostStartHook failed");
        let name = container.name().to_owned();
        let instance =
            Arc::new(Instance { id, name, state: State::Running, ..Instance::default() });
        let grace = self.spec.grace_period();
        let stop =
            Stop { message: "FailedPostStartHook".to_owned(), ..Stop::new(&instance, grace) };
        self.unless_terminating(self.clone().stop(stop, Instant::now() + grace).boxed()).await;
        Err(StepError::new("PostStartHookError", message))
    }
}
