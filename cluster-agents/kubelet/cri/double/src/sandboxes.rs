//! Sandboxes: ready, then not ready, then removed.

use std::net::Ipv4Addr;

use kstore_cri::Error;
use kstore_cri::v1::{self, ContainerEventType as Event, PodSandboxState};

use crate::script::{Exit, KILLED};
use crate::state::{State, not_found, refuse_unless, selects};

/// Pods get the addresses after it.
const GATEWAY: Ipv4Addr = Ipv4Addr::new(10, 244, 0, 1);

#[derive(Debug)]
pub(crate) struct Sandbox {
    pub config: v1::PodSandboxConfig,
    pub status: v1::PodSandboxStatus,
}

impl State {
    pub(crate) fn sandbox(&mut self, id: &str) -> Result<&mut Sandbox, Error> {
        self.sandboxes.get_mut(id).ok_or_else(|| not_found("sandbox", id))
    }

    pub(crate) fn run_sandbox(
        &mut self,
        request: v1::RunPodSandboxRequest,
    ) -> Result<String, Error> {
        let (config, runtime_handler) =
            (request.config.unwrap_or_default(), request.runtime_handler);
        self.note_call("RunPodSandbox", config.metadata.as_ref().map_or("", |it| &it.name));
        let is_new = self.sandboxes.values().all(|other| other.config.metadata != config.metadata);
        refuse_unless(is_new, "failed to reserve sandbox name")?;
        let unknown = format!("no runtime for {runtime_handler:?} is configured");
        refuse_unless(matches!(runtime_handler.as_str(), "" | "runc"), &unknown)?;
        let id = self.new_id();
        let options =
            config.linux.clone().and_then(|linux| linux.security_context?.namespace_options);
        let ip = match options.as_ref().map(v1::NamespaceOption::network) {
            Some(v1::NamespaceMode::Node) => String::new(),
            _ => Ipv4Addr::from_bits(GATEWAY.to_bits() + self.serial).to_string(),
        };
        let status = v1::PodSandboxStatus {
            id: id.clone(),
            metadata: config.metadata.clone(),
            state: PodSandboxState::SandboxReady.into(),
            created_at: self.stamp(),
            network: Some(v1::PodSandboxNetworkStatus { ip, additional_ips: Vec::new() }),
            linux: Some(v1::LinuxPodSandboxStatus { namespaces: Some(v1::Namespace { options }) }),
            labels: config.labels.clone(),
            annotations: config.annotations.clone(),
            runtime_handler,
        };
        self.sandboxes.insert(id.clone(), Sandbox { config, status });
        self.announce(&id, Event::ContainerCreatedEvent);
        self.announce(&id, Event::ContainerStartedEvent);
        Ok(id)
    }

    pub(crate) fn end_sandbox(&mut self, id: &str, exit: Exit) {
        let filter = v1::ContainerFilter { pod_sandbox_id: id.to_owned(), ..Default::default() };
        for container in self.list_containers(&filter) {
            self.exit(&container.id, exit);
        }
        if let Ok(sandbox) = self.sandbox(id)
            && sandbox.status.state() == PodSandboxState::SandboxReady
        {
            sandbox.status.set_state(PodSandboxState::SandboxNotready);
            self.announce(id, Event::ContainerStoppedEvent);
        }
    }

    pub(crate) fn stop_sandbox(&mut self, id: &str) -> Result<(), Error> {
        self.sandbox(id)?.status.network = Some(v1::PodSandboxNetworkStatus::default());
        self.end_sandbox(id, KILLED);
        Ok(())
    }

    pub(crate) fn remove_sandbox(&mut self, id: &str) -> Result<(), Error> {
        self.stop_sandbox(id)?;
        self.containers.retain(|_, container| container.sandbox_id != id);
        self.sandboxes.remove(id);
        self.announce(id, Event::ContainerDeletedEvent);
        Ok(())
    }

    pub(crate) fn list_sandboxes(&self, filter: &v1::PodSandboxFilter) -> Vec<v1::PodSandbox> {
        let matches = |status: &&v1::PodSandboxStatus| {
            status.id.starts_with(&filter.id)
                && filter.state.is_none_or(|wanted| wanted.state == status.state)
                && selects(&filter.label_selector, &status.labels)
        };
        let item = |status: v1::PodSandboxStatus| v1::PodSandbox {
            id: status.id,
            metadata: status.metadata,
            state: status.state,
            created_at: status.created_at,
            labels: status.labels,
            annotations: status.annotations,
            runtime_handler: status.runtime_handler,
        };
        self.sandboxes.values().map(|it| &it.status).filter(matches).cloned().map(item).collect()
    }
}
