//! What probes and lifecycle hooks do to a container: exec, HTTP, TCP, gRPC and sleep.

use std::sync::Arc;
use std::time::Duration;

use kstore_cri::Code;
use kstore_cri::grpc::Connection;
use kstore_kubelet_volumes::expand;
use kstore_kubernetes_types::meta::IntOrString;
use tokio::time::timeout;

use super::http;
use crate::context::Context;
use crate::pods::PodHandle;
use crate::spec::fields::{Hook, NetworkAction, Probe};
use crate::spec::{ContainerSpec, seconds};

/// Output of a command that goes into an event; the rest is cut.
const OUTPUT_MOST: usize = 10 << 10;

/// A command line after expansion; a longer one is not run.
const COMMAND_MOST: usize = 2 << 20;

#[derive(Debug)]
pub(super) enum Outcome {
    Success,
    Failure(String),
    /// The probe could not be made, for instance because the runtime is down. It says nothing about the container.
    Unknown(String),
}

/// A running container.
pub(crate) struct Target {
    pub(crate) context: Arc<Context>,
    pub(crate) pod: Arc<PodHandle>,
    pub(crate) container: Arc<ContainerSpec>,
    pub(crate) id: String,
}

impl Target {
    pub(super) async fn probe(&self, probe: &Probe) -> Outcome {
        self.try_probe(probe).await.unwrap_or_else(Outcome::Unknown)
    }

    async fn try_probe(&self, probe: &Probe) -> Result<Outcome, String> {
        let limit = seconds(probe.timeout_seconds.max(1));
        let result = if let Some(exec) = &probe.exec {
            return Ok(self.exec(self.expanded(&exec.command)?, Some(limit)).await);
        } else if let Some(action) = &probe.http_get {
            match http::get(&self.address(action)?, action, "kube-probe", limit).await {
                Ok(200..400) => Ok(()),
                Ok(code) => Err(format!("HTTP probe failed with statuscode: {code}")),
                Err(error) => Err(error),
            }
        } else if let Some(action) = &probe.tcp_socket {
            let address = self.address(action)?;
            let late = |_| Err(format!("dial tcp {address}: i/o timeout"));
            timeout(limit, http::dial(&address)).await.unwrap_or_else(late).map(drop)
        } else if let Some(action) = &probe.grpc {
            check_grpc(&self.address(action)?, &action.service, limit).await
        } else {
            return Err("missing probe handler".to_owned());
        };
        Ok(result.map_or_else(Outcome::Failure, |()| Outcome::Success))
    }

    /// A hook has no time limit of its own, and any HTTP status is a success.
    pub(crate) async fn run_hook(&self, hook: &Hook) -> Result<(), String> {
        let (what, error) = if let Some(exec) = &hook.exec {
            match self.exec(exec.command.clone(), None).await {
                Outcome::Success => return Ok(()),
                Outcome::Failure(error) | Outcome::Unknown(error) => {
                    (format!("Exec lifecycle hook ([{}])", exec.command.join(" ")), error)
                }
            }
        } else if let Some(action) = &hook.http_get {
            match http::get(&self.address(action)?, action, "kube-lifecycle", seconds(i64::MAX))
                .await
            {
                Ok(_) => return Ok(()),
                Err(error) => (format!("HTTP lifecycle hook ({})", action.path), error),
            }
        } else {
            let sleep = hook.sleep.as_ref().ok_or("Cannot run handler: invalid handler")?;
            tokio::time::sleep(seconds(sleep.seconds)).await;
            return Ok(());
        };
        let (container, pod) = (self.container.name(), self.pod.spec());
        Err(format!("{what} for Container {container:?} in Pod \"{pod}\" failed - error: {error}"))
    }

    /// Probes see only the variables whose values stand in the pod.
    fn expanded(&self, command: &[String]) -> Result<Vec<String>, String> {
        let env = self.container.fields.env.iter().map(|one| (one.name.as_str(), &one.value));
        let env: std::collections::BTreeMap<_, _> = env.collect();
        let mut room = COMMAND_MOST;
        let words = command.iter().map(|word| {
            let word = expand(word, &|name| env.get(name).copied().cloned())?;
            room = room.checked_sub(word.len()).ok_or("the command is too long")?;
            Ok(word)
        });
        words.collect()
    }

    async fn exec(&self, command: Vec<String>, limit: Option<Duration>) -> Outcome {
        let line = command.join(" ");
        match self.context.runtime.exec_sync(&self.id, command, limit).await {
            Ok(done) if done.exit_code == 0 => Outcome::Success,
            Ok(done) => {
                let output: Vec<u8> =
                    done.stdout.into_iter().chain(done.stderr).take(OUTPUT_MOST).collect();
                Outcome::Failure(String::from_utf8_lossy(&output).into_owned())
            }
            Err(error) if error.code == Code::DeadlineExceeded => {
                let limit = limit.unwrap_or_default();
                Outcome::Failure(format!("command timed out: {line:?} timed out after {limit:?}"))
            }
            Err(error) => Outcome::Unknown(error.to_string()),
        }
    }

    /// `host:port`
    fn address(&self, action: &NetworkAction) -> Result<String, String> {
        let port = match &action.port {
            IntOrString::Int(number) => *number,
            IntOrString::String(name) => {
                let mut ports = self.container.base.ports.iter().flatten();
                let named = ports.find(|port| port.name.as_ref() == Some(name));
                let number = named.map(|port| port.container_port).or(name.parse().ok());
                number.ok_or_else(|| format!("port {name:?} not found"))?
            }
        };
        let pod_ip =
            self.pod.report.borrow().status.as_ref().and_then(|status| status.pod_ip.clone());
        let host = Some(action.host.clone()).filter(|host| !host.is_empty()).or(pod_ip);
        let host = host.ok_or("the pod has no IP address")?;
        Ok(if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") })
    }
}

/// Request and response of the health protocol have one field each, so they are encoded as a plain text and number are.
async fn check_grpc(address: &str, service: &str, limit: Duration) -> Result<(), String> {
    let (connection, request) = (Connection::tcp(address)?, service.to_owned());
    let status = match connection.call::<i32>("/grpc.health.v1.Health/Check", &request, limit).await
    {
        Ok(1) => return Ok(()),
        Ok(2) => "NOT_SERVING",
        Ok(3) => "SERVICE_UNKNOWN",
        Ok(_) => "UNKNOWN",
        Err(error) if error.code == Code::DeadlineExceeded => {
            return Err(format!("timeout: health rpc did not complete within {limit:?}"));
        }
        Err(error) => return Err(format!("error: health rpc probe failed: {error}")),
    };
    Err(format!("service unhealthy (responded with {status:?})"))
}
