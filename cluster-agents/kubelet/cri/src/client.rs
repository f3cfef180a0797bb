//! The methods of `RuntimeService` and `ImageService`.

use std::path::Path;
use std::time::Duration;

use futures_util::stream::BoxStream;

use crate::grpc::Connection;
use crate::{Code, Error, v1};

/// The default of upstream's `--runtime-request-timeout`.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(120);

macro_rules! runtime {
    ($method:literal) => {
        concat!("/runtime.v1.RuntimeService/", $method)
    };
}

macro_rules! images {
    ($method:literal) => {
        concat!("/runtime.v1.ImageService/", $method)
    };
}

/// A handle to a container runtime; clones share the connection.
///
/// A call that failed with `Unavailable` or `DeadlineExceeded` may have taken effect.
#[derive(Clone, Debug)]
pub struct Runtime {
    grpc: Connection,
    timeout: Duration,
}

impl Runtime {
    /// A client of `unix:///path` or `/path`. The runtime need not be up yet.
    pub fn connect(endpoint: &str) -> Result<Self, String> {
        let socket = endpoint.strip_prefix("unix://").unwrap_or(endpoint);
        if socket.is_empty() || socket.contains("://") {
            return Err(format!("the runtime endpoint {endpoint:?} is not a unix socket"));
        }
        Ok(Self::over(Connection::unix(Path::new(socket))))
    }

    /// A client on a given connection.
    #[must_use]
    pub fn over(grpc: Connection) -> Self {
        Self { grpc, timeout: DEFAULT_TIMEOUT }
    }

    /// With another timeout for all calls but pulls.
    #[must_use]
    pub fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// The runtime's name and version.
    pub async fn version(&self) -> Result<v1::VersionResponse, Error> {
        self.grpc.call(runtime!("Version"), &text("0.1.0"), self.timeout).await
    }

    /// The conditions `RuntimeReady` and `NetworkReady`, and the features that the runtime supports.
    pub async fn status(&self) -> Result<v1::StatusResponse, Error> {
        self.grpc.call(runtime!("Status"), &(), self.timeout).await
    }

    /// The runtime's cgroup driver; `None` if it does not tell, as containerd 1.x.
    pub async fn cgroup_driver(&self) -> Result<Option<v1::CgroupDriver>, Error> {
        match self.grpc.call(runtime!("RuntimeConfig"), &(), self.timeout).await {
            Ok(v1::RuntimeConfigResponse { linux }) => Ok(linux.map(|linux| linux.cgroup_driver())),
            Err(error) if error.code == Code::Unimplemented => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Tells the runtime the node's pod CIDRs, separated by commas.
    pub async fn update_pod_cidr(&self, cidrs: &str) -> Result<(), Error> {
        let network_config = Some(v1::NetworkConfig { pod_cidr: cidrs.to_owned() });
        let runtime_config = Some(v1::RuntimeConfig { network_config });
        let request = v1::UpdateRuntimeConfigRequest { runtime_config };
        self.grpc.call(runtime!("UpdateRuntimeConfig"), &request, self.timeout).await
    }

    /// Creates and starts a sandbox, and returns its id.
    pub async fn run_pod_sandbox(
        &self,
        config: v1::PodSandboxConfig,
        handler: &str,
    ) -> Result<String, Error> {
        let request =
            v1::RunPodSandboxRequest { config: Some(config), runtime_handler: handler.to_owned() };
        // The runtime may have to pull the sandbox image.
        let timeout = self.timeout.saturating_mul(2);
        self.grpc.call(runtime!("RunPodSandbox"), &request, timeout).await.map(value)
    }

    /// Kills a sandbox's containers and releases its addresses. A sandbox that is gone counts as stopped.
    pub async fn stop_pod_sandbox(&self, id: &str) -> Result<(), Error> {
        or_gone(self.grpc.call(runtime!("StopPodSandbox"), &text(id), self.timeout).await)
    }

    /// Removes a sandbox with its containers, if it exists.
    pub async fn remove_pod_sandbox(&self, id: &str) -> Result<(), Error> {
        or_gone(self.grpc.call(runtime!("RemovePodSandbox"), &text(id), self.timeout).await)
    }

    /// The state and addresses of a sandbox.
    pub async fn pod_sandbox_status(&self, id: &str) -> Result<v1::PodSandboxStatus, Error> {
        let v1::PodSandboxStatusResponse { status } =
            self.grpc.call(runtime!("PodSandboxStatus"), &text(id), self.timeout).await?;
        status.ok_or_else(no_status)
    }

    /// The sandboxes that match, in no order.
    pub async fn list_pod_sandboxes(
        &self,
        filter: v1::PodSandboxFilter,
    ) -> Result<Vec<v1::PodSandbox>, Error> {
        let request = v1::ListPodSandboxRequest { filter: Some(filter) };
        let v1::ListPodSandboxResponse { items } =
            self.grpc.call(runtime!("ListPodSandbox"), &request, self.timeout).await?;
        Ok(items)
    }

    /// Creates a container from an image that is present, and returns its id.
    pub async fn create_container(
        &self,
        sandbox_id: &str,
        config: v1::ContainerConfig,
        sandbox_config: v1::PodSandboxConfig,
    ) -> Result<String, Error> {
        let request = v1::CreateContainerRequest {
            pod_sandbox_id: sandbox_id.to_owned(),
            config: Some(config),
            sandbox_config: Some(sandbox_config),
        };
        self.grpc.call(runtime!("CreateContainer"), &request, self.timeout).await.map(value)
    }

    /// Starts a container that has never run.
    pub async fn start_container(&self, id: &str) -> Result<(), Error> {
        self.grpc.call(runtime!("StartContainer"), &text(id), self.timeout).await
    }

    /// Sends the stop signal, then SIGKILL after `grace`, and waits. A container that is gone counts as stopped.
    pub async fn stop_container(&self, id: &str, grace: Duration) -> Result<(), Error> {
        let request =
            v1::StopContainerRequest { container_id: id.to_owned(), timeout: seconds(grace) };
        let timeout = self.timeout.saturating_add(grace);
        or_gone(self.grpc.call(runtime!("StopContainer"), &request, timeout).await)
    }

    /// Kills and removes a container, if it exists. Its log stays.
    pub async fn remove_container(&self, id: &str) -> Result<(), Error> {
        or_gone(self.grpc.call(runtime!("RemoveContainer"), &text(id), self.timeout).await)
    }

    /// The state, times and exit code of a container.
    pub async fn container_status(&self, id: &str) -> Result<v1::ContainerStatus, Error> {
        let v1::ContainerStatusResponse { status } =
            self.grpc.call(runtime!("ContainerStatus"), &text(id), self.timeout).await?;
        status.ok_or_else(no_status)
    }

    /// The containers that match, in no order.
    pub async fn list_containers(
        &self,
        filter: v1::ContainerFilter,
    ) -> Result<Vec<v1::Container>, Error> {
        let request = v1::ListContainersRequest { filter: Some(filter) };
        let v1::ListContainersResponse { containers } =
            self.grpc.call(runtime!("ListContainers"), &request, self.timeout).await?;
        Ok(containers)
    }

    /// Changes the limits of a container in place.
    pub async fn update_container_resources(
        &self,
        id: &str,
        resources: v1::LinuxContainerResources,
    ) -> Result<(), Error> {
        let request = v1::UpdateContainerResourcesRequest {
            container_id: id.to_owned(),
            linux: Some(resources),
        };
        self.grpc.call(runtime!("UpdateContainerResources"), &request, self.timeout).await
    }

    /// Makes a running container write to a new log file, after the old one was renamed.
    pub async fn reopen_container_log(&self, id: &str) -> Result<(), Error> {
        self.grpc.call(runtime!("ReopenContainerLog"), &text(id), self.timeout).await
    }

    /// The usage of the containers that match. Those that do not run have only a writable layer.
    pub async fn list_container_stats(
        &self,
        filter: v1::ContainerStatsFilter,
    ) -> Result<Vec<v1::ContainerStats>, Error> {
        let request = v1::ListContainerStatsRequest { filter: Some(filter) };
        let v1::ListContainerStatsResponse { stats } =
            self.grpc.call(runtime!("ListContainerStats"), &request, self.timeout).await?;
        Ok(stats)
    }

    /// Changes of sandboxes and containers. Events can be lost, and containerd 1.6 answers `Unimplemented`.
    #[must_use]
    pub fn container_events(
        &self,
    ) -> BoxStream<'static, Result<v1::ContainerEventResponse, Error>> {
        self.grpc.listen(runtime!("GetContainerEvents"))
    }

    /// Runs a command in a container. After `timeout` the runtime kills it and answers `DeadlineExceeded`.
    pub async fn exec_sync(
        &self,
        id: &str,
        cmd: Vec<String>,
        timeout: Option<Duration>,
    ) -> Result<v1::ExecSyncResponse, Error> {
        let request = v1::ExecSyncRequest {
            container_id: id.to_owned(),
            cmd,
            timeout: timeout.map_or(0, seconds),
        };
        let timeout = timeout.unwrap_or(Duration::MAX).saturating_add(self.timeout);
        self.grpc.call(runtime!("ExecSync"), &request, timeout).await
    }

    /// A URL, good for one use, that streams a new process in a container.
    pub async fn exec(&self, request: v1::ExecRequest) -> Result<String, Error> {
        self.grpc.call(runtime!("Exec"), &request, self.timeout).await.map(value)
    }

    /// A URL, good for one use, that streams a container's first process.
    pub async fn attach(&self, request: v1::AttachRequest) -> Result<String, Error> {
        self.grpc.call(runtime!("Attach"), &request, self.timeout).await.map(value)
    }

    /// A URL, good for one use, that forwards to the ports of a sandbox.
    pub async fn port_forward(&self, request: v1::PortForwardRequest) -> Result<String, Error> {
        self.grpc.call(runtime!("PortForward"), &request, self.timeout).await.map(value)
    }

    /// All images that are present.
    pub async fn list_images(&self) -> Result<Vec<v1::Image>, Error> {
        let v1::ListImagesResponse { images } =
            self.grpc.call(images!("ListImages"), &(), self.timeout).await?;
        Ok(images)
    }

    /// The image with this tag, digest or id, if it is present.
    pub async fn image_status(&self, image: &str) -> Result<Option<v1::Image>, Error> {
        let v1::ImageStatusResponse { image } =
            self.grpc.call(images!("ImageStatus"), &image_request(image), self.timeout).await?;
        Ok(image)
    }

    /// Pulls an image, however long that takes, and returns its id or digest.
    pub async fn pull_image(
        &self,
        image: v1::ImageSpec,
        auth: Option<v1::AuthConfig>,
        sandbox_config: Option<v1::PodSandboxConfig>,
    ) -> Result<String, Error> {
        let request = v1::PullImageRequest { image: Some(image), auth, sandbox_config };
        self.grpc.call(images!("PullImage"), &request, Duration::MAX).await.map(value)
    }

    /// Removes an image with all of its tags, if it is present.
    pub async fn remove_image(&self, image: &str) -> Result<(), Error> {
        self.grpc.call(images!("RemoveImage"), &image_request(image), self.timeout).await
    }

    /// Where images are stored, and how much they take.
    pub async fn image_fs_info(&self) -> Result<v1::ImageFsInfoResponse, Error> {
        self.grpc.call(images!("ImageFsInfo"), &(), self.timeout).await
    }
}

fn text(value: &str) -> v1::Text {
    v1::Text { value: value.to_owned() }
}

fn value(text: v1::Text) -> String {
    text.value
}

fn image_request(image: &str) -> v1::ImageRequest {
    v1::ImageRequest {
        image: Some(v1::ImageSpec { image: image.to_owned(), ..Default::default() }),
    }
}

/// Rounded up, and capped so that the runtime can count it in nanoseconds.
fn seconds(duration: Duration) -> i64 {
    i32::try_from(duration.as_millis().div_ceil(1000)).unwrap_or(i32::MAX).into()
}

/// Runtimes differ in whether it is an error to stop or remove what does not exist.
fn or_gone(result: Result<(), Error>) -> Result<(), Error> {
    result.or_else(|error| if error.is_not_found() { Ok(()) } else { Err(error) })
}

fn no_status() -> Error {
    Error::new(Code::Internal, "the runtime's response has no status")
}
