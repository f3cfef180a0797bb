//! Decodes calls, injects faults, and hands them to the state.

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream};
use kstore_cri::grpc::Transport;
use kstore_cri::{Code, Error, v1};
use kstore_proto::codec::{decode, encode};

use crate::Double;
use crate::state::State;

type Reply = Result<Bytes, Error>;

impl Transport for Double {
    fn unary(&self, path: &'static str, request: Bytes) -> BoxFuture<'static, Reply> {
        let (double, method) = (self.clone(), path.rsplit('/').next().unwrap_or(path));
        Box::pin(async move {
            double.inject_faults(method).await?;
            match method {
                "StartContainer" => double.start_container(id(&request)?).map(nothing),
                "StopContainer" => double.stop_container(decode(request)?).await.map(nothing),
                "ExecSync" => Ok(encode(&double.exec_sync(decode(request)?).await?)),
                _ => double.state().change(method, request),
            }
        })
    }

    fn listen(&self, path: &'static str, _: Bytes) -> BoxStream<'static, Reply> {
        let Some(events) = self.state().events.as_ref().map(|events| events.subscribe()) else {
            return stream::iter([Err(Error::new(Code::Unimplemented, path))]).boxed();
        };
        stream::unfold(events, |mut events| async {
            Some((Ok(encode(&events.recv().await.ok()?)), events))
        })
        .boxed()
    }
}

impl Double {
    async fn inject_faults(&self, method: &str) -> Result<(), Error> {
        let keys = [method, "*"];
        match keys.iter().find_map(|key| self.state().delays.get(*key).copied()) {
            Some(delay) => tokio::time::sleep(delay).await,
            // As on a socket, other tasks run during a call.
            None => tokio::task::yield_now().await,
        }
        keys.iter().find_map(|key| self.state().failures.get(*key).cloned()).map_or(Ok(()), Err)
    }
}

impl State {
    fn change(&mut self, method: &str, request: Bytes) -> Reply {
        let subject = match method {
            "RunPodSandbox" => return self.run_sandbox(decode(request)?).map(text),
            "CreateContainer" => return self.create_container(decode(request)?).map(text),
            "PullImage" | "RemoveImage" => image(&request)?,
            "StopPodSandbox" | "RemovePodSandbox" | "RemoveContainer" => id(&request)?,
            "ReopenContainerLog" | "UpdateContainerResources" => id(&request)?,
            _ => return self.read(method, request),
        };
        self.note_call(method, &subject);
        match method {
            "PullImage" => return self.images.pull(&subject).map(text),
            "RemoveImage" => self.images.remove(&subject),
            "StopPodSandbox" => self.stop_sandbox(&subject)?,
            "RemovePodSandbox" => self.remove_sandbox(&subject)?,
            "RemoveContainer" => self.remove_container(&subject)?,
            "ReopenContainerLog" => self.running(&subject)?.open_log(),
            _ => {
                let v1::UpdateContainerResourcesRequest { linux, .. } = decode(request)?;
                self.container(&subject)?.set_resources(linux);
            }
        }
        Ok(Bytes::new())
    }

    fn read(&mut self, method: &str, request: Bytes) -> Reply {
        Ok(match method {
            "Version" => encode(&v1::VersionResponse {
                version: "0.1.0".to_owned(),
                runtime_name: "double".to_owned(),
                runtime_version: "1".to_owned(),
                runtime_api_version: "v1".to_owned(),
            }),
            "Status" => encode(&ready()),
            "PodSandboxStatus" => encode(&v1::PodSandboxStatusResponse {
                status: Some(self.sandbox(&id(&request)?)?.status.clone()),
            }),
            "ContainerStatus" => encode(&v1::ContainerStatusResponse {
                status: Some(self.container(&id(&request)?)?.status.clone()),
            }),
            "ListPodSandbox" => {
                let v1::ListPodSandboxRequest { filter } = decode(request)?;
                encode(&v1::ListPodSandboxResponse {
                    items: self.list_sandboxes(&filter.unwrap_or_default()),
                })
            }
            "ListContainers" => {
                let v1::ListContainersRequest { filter } = decode(request)?;
                encode(&v1::ListContainersResponse {
                    containers: self.list_containers(&filter.unwrap_or_default()),
                })
            }
            "ListContainerStats" => {
                let v1::ListContainerStatsRequest { filter } = decode(request)?;
                encode(&v1::ListContainerStatsResponse {
                    stats: self.list_stats(filter.unwrap_or_default()),
                })
            }
            "ListImages" => encode(&v1::ListImagesResponse {
                images: self.images.present.values().cloned().collect(),
            }),
            "ImageStatus" => {
                encode(&v1::ImageStatusResponse { image: self.images.find(&image(&request)?) })
            }
            // Without an image file system, no test depends on how full the machine's disk is.
            "ImageFsInfo" | "UpdateRuntimeConfig" => Bytes::new(),
            _ => return Err(Error::new(Code::Unimplemented, method)),
        })
    }
}

fn ready() -> v1::StatusResponse {
    let holds = |name: &str| v1::RuntimeCondition {
        r#type: name.to_owned(),
        status: true,
        ..Default::default()
    };
    let conditions = ["RuntimeReady", "NetworkReady"].map(holds).into();
    v1::StatusResponse { status: Some(v1::RuntimeStatus { conditions }), ..Default::default() }
}

/// The id with which a request begins.
fn id(request: &Bytes) -> Result<String, Error> {
    Ok(decode::<v1::Text>(request.clone())?.value)
}

/// The image with which a request begins.
fn image(request: &Bytes) -> Result<String, Error> {
    Ok(decode::<v1::ImageRequest>(request.clone())?.image.unwrap_or_default().image)
}

fn text(value: String) -> Bytes {
    encode(&v1::Text { value })
}

fn nothing((): ()) -> Bytes {
    Bytes::new()
}
