//! Exec, attach and port-forward: asks the runtime for a URL of its streaming server, and bridges the client to it.
//!
//! The URL is a secret that is good for one session: it appears in no response.

use std::error::Error;
use std::num::NonZeroU16;
use std::sync::Arc;
use std::time::Duration;

use http::header::HOST;
use http::request::Parts;
use http::{Request, Response, StatusCode, Uri};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_cri::v1::{AttachRequest, ExecRequest, PortForwardRequest};
use kstore_kubernetes_types::core::Pod;
use kstore_streams::query::Query;
use kstore_streams::{Body, Bridge, Stdio, exchange};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::reply::{Refusal, Reply};
use crate::{Server, pods};

/// How long the streaming server may take to switch protocols.
const UPGRADE: Duration = Duration::from_secs(30);

pub(crate) async fn exec(
    server: &Server,
    request: &Parts,
    query: &Query,
    pod: &[&str],
    container: &str,
) -> Reply {
    let stdio @ Stdio { stdin, stdout, stderr, tty } = stdio(query)?;
    let pod = pod_at(server, pod)?;
    let bridge = bridge(request)?.for_remote_command(stdio);
    let found = pods::running_container(&server.runtime, &pod, container).await;
    let container_id = found
        .map_err(Refusal::internal)?
        .ok_or_else(|| Refusal::internal(format!("container not found ({container:?})")))?;
    let cmd = query.all("command").map(str::to_owned).collect();
    let url =
        server.runtime.exec(ExecRequest { container_id, cmd, tty, stdin, stdout, stderr }).await;
    connect(server, bridge, &url.map_err(Refusal::internal)?).await
}

pub(crate) async fn attach(
    server: &Server,
    request: &Parts,
    query: &Query,
    pod: &[&str],
    container: &str,
) -> Reply {
    let Stdio { stdin, stdout, stderr, .. } = stdio(query)?;
    let pod = pod_at(server, pod)?;
    // Whether there is a terminal was decided when the container was created.
    let tty = pods::container_spec(&pod, container).is_some_and(|spec| spec["tty"] == true);
    let bridge = bridge(request)?.for_remote_command(Stdio { stdin, stdout, stderr, tty });
    let found = pods::running_container(&server.runtime, &pod, container).await;
    let container_id = found.map_err(Refusal::internal)?.ok_or_else(|| {
        Refusal::internal(format!("container {container} not found in pod {}", full_name(&pod)))
    })?;
    let url =
        server.runtime.attach(AttachRequest { container_id, stdin, tty, stdout, stderr }).await;
    connect(server, bridge, &url.map_err(Refusal::internal)?).await
}

pub(crate) async fn port_forward(
    server: &Server,
    request: &Parts,
    query: &Query,
    pod: &[&str],
) -> Reply {
    let port = ports(query)?;
    let pod = pod_at(server, pod)?;
    let bridge = bridge(request)?.for_port_forward();
    let found = pods::ready_sandbox(&server.runtime, &pod).await.map_err(Refusal::internal)?;
    let pod_sandbox_id =
        found.ok_or_else(|| Refusal::internal(format!("pod not found ({:?})", full_name(&pod))))?;
    let url = server.runtime.port_forward(PortForwardRequest { pod_sandbox_id, port }).await;
    connect(server, bridge, &url.map_err(Refusal::internal)?).await
}

/// The pod that path segments name: its namespace, its name, and maybe its uid.
fn pod_at(server: &Server, segments: &[&str]) -> Result<Arc<Pod>, Refusal> {
    let [namespace, name, uid @ ..] = segments else { return Err(Refusal::no_such_path()) };
    pods::find(&*server.kubelet, namespace, name)
        .filter(|pod| uid.is_empty() || uid == [pod.uid()])
        .ok_or_else(|| Refusal::not_found("pod does not exist"))
}

fn full_name(pod: &Pod) -> String {
    format!("{}_{}", pod.name(), pod.namespace())
}

fn stdio(query: &Query) -> Result<Stdio, Refusal> {
    let [stdin, stdout, stderr, tty] =
        ["input", "output", "error", "tty"].map(|it| query.get(it) == "1");
    let stderr = stderr && !tty;
    if !(stdin || stdout || stderr) {
        return Err(Refusal::bad_request("you must specify at least 1 of stdin, stdout, stderr"));
    }
    Ok(Stdio { stdin, stdout, stderr, tty })
}

/// The ports of the older WebSocket protocols. On SPDY each stream names its own.
fn ports(query: &Query) -> Result<Vec<i32>, Refusal> {
    let parse = |text: &str| match text.parse::<NonZeroU16>() {
        Ok(port) => Ok(port.get().into()),
        Err(why) => Err(Refusal::bad_request(format!("unable to parse {text:?} as a port: {why}"))),
    };
    query.all("port").flat_map(|list| list.split(',')).map(parse).collect()
}

fn bridge(request: &Parts) -> Result<Bridge<'_>, Refusal> {
    Bridge::of(request).ok_or_else(|| Refusal::bad_request("Upgrade request required"))
}

async fn connect(server: &Server, bridge: Bridge<'_>, url: &str) -> Reply {
    let permit = Arc::clone(&server.sessions)
        .try_acquire_owned()
        .map_err(|_| Refusal::new(StatusCode::TOO_MANY_REQUESTS, "too many open streams"))?;
    let response = timeout(UPGRADE, request_upgrade(&bridge, url))
        .await
        .unwrap_or_else(|late| Err(late.into()))
        .map_err(|why| Refusal::internal(format!("error dialing backend: {why}")))?;
    if response.status().as_u16() >= 400 {
        return Ok(response.map(|body| Body::new(body.map_err(std::io::Error::other))));
    }
    Ok(bridge.join(response).map_err(Refusal::internal)?.start(permit))
}

async fn request_upgrade(
    bridge: &Bridge<'_>,
    url: &str,
) -> Result<Response<Incoming>, Box<dyn Error + Send + Sync>> {
    let url: Uri = url.parse()?;
    let (Some("http"), Some(authority), Some(path)) =
        (url.scheme_str(), url.authority(), url.path_and_query())
    else {
        return Err("the runtime's streaming server must speak plain HTTP".into());
    };
    let mut request = Request::builder().uri(path.clone()).body(Body::default())?;
    (*request.method_mut(), *request.headers_mut()) = bridge.backend_request();
    request.headers_mut().insert(HOST, authority.as_str().parse()?);
    let socket = TcpStream::connect(authority.as_str()).await?;
    socket.set_nodelay(true)?;
    Ok(exchange(Box::new(socket), request).await?)
}
