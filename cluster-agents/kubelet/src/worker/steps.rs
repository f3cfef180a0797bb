//! Performs the planner's steps.

use std::fs;
use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use kstore_agent_machinery::rest::{self, FailureKind};
use kstore_kubernetes_types::record;

use super::retries::StepError;
use crate::context::{Context, Events};
use crate::manager::resize;
use crate::plan::Step;
use crate::pods::PodHandle;
use crate::runtime::Instance;
use crate::spec::Spec;
use crate::{config, files, logs};

record! {
    pub(super) RuntimeClass {
        handler: String = "handler",
    }
}

/// Acts on one pod.
#[derive(Clone)]
pub(super) struct Executor {
    pub(super) context: Arc<Context>,
    pub(super) handle: Arc<PodHandle>,
    pub(super) spec: Arc<Spec>,
}

/// What is gone already need not be stopped or removed.
pub(super) fn unless_gone(result: Result<(), kstore_cri::Error>) -> Result<(), String> {
    result.or_else(|error| if error.is_not_found() { Ok(()) } else { Err(error.to_string()) })
}

impl Executor {
    pub(super) fn events(&self) -> Events<'_> {
        self.context.events(&self.spec)
    }

    /// Gives up work that is safe to cancel when the pod begins to terminate.
    pub(super) async fn unless_terminating<T>(&self, work: BoxFuture<'_, T>) -> Option<T> {
        tokio::select! {
            biased;
            () = self.handle.until(|report| report.is_terminating) => None,
            result = work => Some(result),
        }
    }

    pub(super) async fn perform(self, step: Step) -> Result<(), StepError> {
        let (context, spec) = (&self.context, &self.spec);
        match step {
            Step::Prepare => {
                let result =
                    self.unless_terminating(context.volumes.set_up(&spec.pod).boxed()).await;
                result.unwrap_or(Ok(()))?;
            }
            Step::RunSandbox { attempt } => self.run_sandbox(attempt).boxed().await?,
            Step::Start(start) => self.start(&start).boxed().await?,
            Step::Resize(running) => {
                context.node.resize(&spec.pod, &running).await.inspect_err(|error| {
                    self.events()
                        .warning("ResizeError", resize::message("error", spec, Some(error)));
                })?
            }
            Step::StopSandbox(id) => unless_gone(context.runtime.stop_pod_sandbox(&id).await)
                .inspect_err(|error| self.failed_to_kill(error))?,
            Step::RemoveContainer(instance) => self.remove_container(instance).await?,
            Step::RemoveSandbox(id) => unless_gone(context.runtime.remove_pod_sandbox(&id).await)?,
            Step::Release => {
                context.node.remove_pod_cgroup(spec.uid()).await?;
                context.volumes.tear_down(spec.uid()).await?;
                context.images.forget(spec.uid());
                context.host_ids.release(spec.uid());
            }
            Step::Purge => {
                let (options, uid) = (Arc::clone(&context.options), spec.uid().to_owned());
                files::blocking(move || logs::remove_of_pod(&options, &uid)).await?;
                context.volumes.remove_pod_dir(spec.uid()).await?;
            }
        }
        Ok(())
    }

    pub(super) fn failed_to_kill(&self, error: &str) {
        self.events().warning("FailedKillPod", format!("error killing pod: {error}"));
    }

    async fn run_sandbox(&self, attempt: u32) -> Result<(), StepError> {
        let (node, events) = (&self.context.node, self.events());
        if let Some(error) = node.network_error().filter(|_| !self.spec.has_host_network()) {
            events.warning("NetworkNotReady", format!("network is not ready: {error}"));
            return Err(StepError::retry_soon(error));
        }
        if attempt > 0 {
            events
                .normal("SandboxChanged", "Pod sandbox changed, it will be killed and re-created.");
        }
        node.ensure_pod_cgroup(&self.spec.pod).await.inspect_err(|error| {
            events.warning(
                "FailedCreatePodContainer",
                format!("unable to ensure pod container exists: {error}"),
            );
        })?;
        self.context.metrics.number("kubelet_started_pods_total", &[]).increment();
        Ok(self.create_sandbox(attempt).await.inspect_err(|error| {
            self.context.metrics.number("kubelet_started_pods_errors_total", &[]).increment();
            events.warning(
                "FailedCreatePodSandBox",
                format!("Failed to create pod sandbox: {error}"),
            );
        })?)
    }

    async fn create_sandbox(&self, attempt: u32) -> Result<(), String> {
        let handler = self.runtime_handler().await?;
        let first_host_id = self.user_namespace(&handler)?;
        let config = config::sandbox(&self.context, &self.spec, attempt, first_host_id).await?;
        let log_folder = config.log_directory.clone();
        files::blocking(move || fs::create_dir_all(log_folder)).await?;
        let created = self.context.runtime.run_pod_sandbox(config, &handler).await;
        created.map(drop).map_err(|error| error.to_string())
    }

    async fn runtime_handler(&self) -> Result<String, String> {
        let name = &self.spec.fields.runtime_class_name;
        if name.is_empty() {
            return Ok(String::new());
        }
        let path = format!("/apis/node.k8s.io/v1/runtimeclasses/{name}");
        match rest::get::<RuntimeClass>(&self.context.client, &path).await {
            Ok(class) => Ok(class.handler),
            Err(failure) if failure.kind == FailureKind::NotFound => {
                Err(format!("runtimeclass.node.k8s.io {name:?} not found"))
            }
            Err(failure) => {
                Err(format!("failed to lookup RuntimeClass {name}: {}", failure.message))
            }
        }
    }

    /// Old runtimes would silently run the pod without its user namespace.
    fn user_namespace(&self, handler: &str) -> Result<Option<u32>, String> {
        if !self.spec.has_user_namespace() {
            return Ok(None);
        }
        if !self.context.handler_features(handler).user_namespaces {
            return Err(format!(
                "can't set `spec.hostUsers: false`, RuntimeClass handler {handler:?} does not support user namespaces"
            ));
        }
        let first = self.context.host_ids.allocate(self.spec.uid());
        Ok(Some(first.ok_or("could not find an empty slot to allocate a user namespace")?))
    }

    /// Files go first: afterwards nothing would lead to them.
    async fn remove_container(&self, instance: Arc<Instance>) -> Result<(), String> {
        let (options, id) = (Arc::clone(&self.context.options), instance.id.clone());
        let message = (instance.has_ended() && files::is_plain_name(&instance.name))
            .then(|| options.termination_file(self.spec.uid(), &instance.name, instance.attempt));
        files::blocking(move || {
            files::unless_missing(message.map_or(Ok(()), fs::remove_file))?;
            logs::remove_of_container(&options, &instance)
        })
        .await?;
        unless_gone(self.context.runtime.remove_container(&id).await)
    }
}
