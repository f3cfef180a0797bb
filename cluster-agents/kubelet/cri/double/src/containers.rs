//! Containers: created, then running, then exited, then removed.

use std::collections::BTreeSet;
use std::fs::File;
use std::time::Duration;

use kstore_cri::v1::{self, ContainerEventType as Event, ContainerState};
use kstore_cri::{Code, Error};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::Double;
use crate::script::{self, Exit, KILLED, Output, Step};
use crate::state::{State, not_found, refuse_unless, selects};

/// What a container uses unless a test says otherwise.
const MEMORY: u64 = 1 << 20;
const MILLICORES: u64 = 10;

#[derive(Debug, Default)]
pub(crate) struct Container {
    pub sandbox_id: String,
    pub config: v1::ContainerConfig,
    pub status: v1::ContainerStatus,
    pub memory: u64,
    pub files: BTreeSet<String>,
    pub log: Option<File>,
    /// The exit code on SIGTERM. Without a handler the first process of a container ignores it.
    pub on_term: Option<i32>,
    /// Dropped at the exit, for which others wait.
    alive: Option<watch::Sender<()>>,
}

impl Container {
    pub(crate) fn open_log(&mut self) {
        self.log = File::options().create(true).append(true).open(&self.status.log_path).ok();
    }

    pub(crate) fn set_resources(&mut self, linux: Option<v1::LinuxContainerResources>) {
        self.config.linux.get_or_insert_default().resources.clone_from(&linux);
        self.status.resources = Some(v1::ContainerResources { linux });
    }
}

impl State {
    pub(crate) fn container(&mut self, id: &str) -> Result<&mut Container, Error> {
        self.containers.get_mut(id).ok_or_else(|| not_found("container", id))
    }

    pub(crate) fn running(&mut self, id: &str) -> Result<&mut Container, Error> {
        let container = self.container(id)?;
        refuse_unless(container.alive.is_some(), "container is not running")?;
        Ok(container)
    }

    pub(crate) fn create_container(
        &mut self,
        request: v1::CreateContainerRequest,
    ) -> Result<String, Error> {
        let (sandbox_id, config) = (request.pod_sandbox_id, request.config.unwrap_or_default());
        self.note_call("CreateContainer", config.metadata.as_ref().map_or("", |it| &it.name));
        self.check_ready(&sandbox_id)?;
        let pod = |id: &str| self.sandboxes[id].config.metadata.as_ref().map(|it| &it.uid);
        let mut siblings =
            self.containers.values().filter(|it| pod(&it.sandbox_id) == pod(&sandbox_id));
        refuse_unless(
            siblings.all(|it| it.config.metadata != config.metadata),
            "failed to reserve container name",
        )?;
        let name = config.image.clone().unwrap_or_default().image;
        let image = self.images.find(&name).ok_or_else(|| not_found("image", &name))?;
        let (id, logs) = (self.new_id(), request.sandbox_config.unwrap_or_default().log_directory);
        let has_log = !logs.is_empty() && !config.log_path.is_empty();
        let status = v1::ContainerStatus {
            id: id.clone(),
            metadata: config.metadata.clone(),
            created_at: self.stamp(),
            image: Some(v1::ImageSpec { image: image.repo_tags.concat(), ..Default::default() }),
            image_ref: image.repo_digests.concat(),
            image_id: image.id,
            labels: config.labels.clone(),
            annotations: config.annotations.clone(),
            mounts: config.mounts.clone(),
            log_path: if has_log { format!("{logs}/{}", config.log_path) } else { String::new() },
            resources: config
                .linux
                .clone()
                .map(|it| v1::ContainerResources { linux: it.resources }),
            ..Default::default()
        };
        let container =
            Container { sandbox_id, config, status, memory: MEMORY, ..Default::default() };
        self.containers.insert(id.clone(), container);
        self.announce(&id, Event::ContainerCreatedEvent);
        Ok(id)
    }

    fn check_ready(&mut self, sandbox_id: &str) -> Result<(), Error> {
        let state = self.sandbox(sandbox_id)?.status.state();
        refuse_unless(
            state == v1::PodSandboxState::SandboxReady,
            "sandbox container is not running",
        )
    }

    /// Returns what the container's first process has to do.
    fn start(&mut self, id: &str) -> Result<Vec<Step>, Error> {
        let container = self.container(id)?;
        let is_new = container.status.state() == ContainerState::ContainerCreated;
        refuse_unless(is_new, "failed to set starting state for container")?;
        container.alive = Some(watch::Sender::new(()));
        let command = [container.config.command.clone(), container.config.args.clone()].concat();
        let (sandbox_id, now) = (container.sandbox_id.clone(), self.stamp());
        let steps = self.check_ready(&sandbox_id).and_then(|()| script::parse(&command));
        let container = self.container(id)?;
        if let Err(error) = &steps {
            container.status.message.clone_from(&error.message);
            self.exit(id, script::START_ERROR);
        } else {
            container.status.set_state(ContainerState::ContainerRunning);
            container.status.started_at = now;
            container.open_log();
            self.announce(id, Event::ContainerStartedEvent);
        }
        steps
    }

    /// Ends a container, if it runs.
    pub(crate) fn exit(&mut self, id: &str, exit: Exit) {
        let now = self.stamp();
        let Ok(Container { status, alive, log, .. }) = self.running(id) else { return };
        (*alive, *log) = (None, None);
        status.set_state(ContainerState::ContainerExited);
        (status.finished_at, status.exit_code, status.reason) =
            (now, exit.code, exit.reason.into());
        self.announce(id, Event::ContainerStoppedEvent);
    }

    pub(crate) fn remove_container(&mut self, id: &str) -> Result<(), Error> {
        self.container(id)?;
        self.exit(id, KILLED);
        self.announce(id, Event::ContainerDeletedEvent);
        self.containers.remove(id);
        Ok(())
    }

    pub(crate) fn list_containers(&self, filter: &v1::ContainerFilter) -> Vec<v1::Container> {
        let matches = |Container { status, sandbox_id, .. }: &&Container| {
            status.id.starts_with(&filter.id)
                && sandbox_id.starts_with(&filter.pod_sandbox_id)
                && filter.state.is_none_or(|wanted| wanted.state == status.state)
                && selects(&filter.label_selector, &status.labels)
        };
        let item = |Container { status, sandbox_id, config, .. }: &Container| v1::Container {
            id: status.id.clone(),
            pod_sandbox_id: sandbox_id.clone(),
            metadata: status.metadata.clone(),
            image: config.image.clone(),
            image_ref: status.image_id.clone(),
            image_id: status.image_id.clone(),
            state: status.state,
            created_at: status.created_at,
            labels: status.labels.clone(),
            annotations: status.annotations.clone(),
        };
        self.containers.values().filter(matches).map(item).collect()
    }

    pub(crate) fn list_stats(
        &mut self,
        filter: v1::ContainerStatsFilter,
    ) -> Vec<v1::ContainerStats> {
        let v1::ContainerStatsFilter { id, pod_sandbox_id, label_selector } = filter;
        let filter = v1::ContainerFilter { id, pod_sandbox_id, label_selector, state: None };
        let timestamp = self.stamp();
        let stats = |v1::Container { id, metadata, labels, .. }| {
            let running = self.containers.get(&id).filter(|container| container.alive.is_some());
            let value = |value| Some(v1::UInt64Value { value });
            let cpu = |it: &Container| timestamp.abs_diff(it.status.started_at) / 1000 * MILLICORES;
            v1::ContainerStats {
                attributes: Some(v1::ContainerAttributes { id, metadata, labels }),
                cpu: running
                    .map(|it| v1::CpuUsage { timestamp, usage_core_nano_seconds: value(cpu(it)) }),
                memory: running.map(|it| v1::MemoryUsage {
                    timestamp,
                    working_set_bytes: value(it.memory),
                    usage_bytes: value(it.memory),
                    ..Default::default()
                }),
                writable_layer: Some(v1::FilesystemUsage::default()),
            }
        };
        self.list_containers(&filter).into_iter().map(stats).collect()
    }
}

impl Double {
    pub(crate) fn start_container(&self, id: String) -> Result<(), Error> {
        self.state().note_call("StartContainer", &id);
        let (steps, double) = (self.state().start(&id)?, self.clone());
        tokio::spawn(async move {
            let exit = double.run(&id, steps, &mut Output::Log).await;
            double.state().exit(&id, exit);
        });
        Ok(())
    }

    pub(crate) async fn stop_container(
        &self,
        request: v1::StopContainerRequest,
    ) -> Result<(), Error> {
        let (id, grace) =
            (&request.container_id, Duration::from_secs(request.timeout.unsigned_abs()));
        self.state().note_call("StopContainer", id);
        let on_term = self.state().container(id)?.on_term.filter(|_| !grace.is_zero());
        if on_term.is_none() {
            timeout(grace, self.exited(id)).await.ok();
        }
        self.state().exit(id, on_term.map_or(KILLED, Exit::from));
        Ok(())
    }

    pub(crate) async fn exec_sync(
        &self,
        request: v1::ExecSyncRequest,
    ) -> Result<v1::ExecSyncResponse, Error> {
        let (id, seconds) = (&request.container_id, request.timeout.unsigned_abs());
        self.state().running(id)?;
        let (steps, mut stdout) = (script::parse(&request.cmd)?, Vec::new());
        let limit = if seconds == 0 { Duration::MAX } else { Duration::from_secs(seconds) };
        let exit = timeout(limit, self.run(id, steps, &mut Output::Captured(&mut stdout))).await;
        let late = |_| Error::new(Code::DeadlineExceeded, format!("timeout {seconds}s exceeded"));
        Ok(v1::ExecSyncResponse { stdout, stderr: Vec::new(), exit_code: exit.map_err(late)?.code })
    }

    /// Ready when a container does not run.
    pub(crate) async fn exited(&self, id: &str) {
        let alive =
            self.state().container(id).ok().and_then(|it| Some(it.alive.as_ref()?.subscribe()));
        if let Some(mut alive) = alive {
            alive.changed().await.ok();
        }
    }
}
