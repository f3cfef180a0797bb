//! `pods/exec`, `pods/attach` and `pods/portforward`: an upgraded connection to the pod's kubelet.
//!
//! WebSocket v5 is always translated here, so every kubelet will do.

use axum::body::Body;
use axum::response::Response;
use http::Request;
use kstore_objects::object::{self, Object};
use kstore_objects::status::Status;
use kstore_streams::{Bridge, Stdio};
use serde_json::Value;

use super::locate::existing;
use super::{Connect, bad_request, chosen_container, failure};
use crate::auth::lookup::Answer;
use crate::auth::{self, Attributes};
use crate::http::info::Query;
use crate::outbound::relay;

/// The switches of exec and attach, and what kubelets call them.
const SWITCHES: [(&str, &str); 4] =
    [("stdin", "input"), ("stdout", "output"), ("stderr", "error"), ("tty", "tty")];

impl Connect<'_> {
    pub(super) async fn stream(&self) -> Answer<Response> {
        let (registry, connector) = (&*self.server.registry, &self.server.connector);
        self.require_create()?;
        let options = self.admitted(options(self.part.name, self.query)?).await?;
        let pod = registry.get(&self.call()).await?;
        let target = kubelet_target(self.part.name, &pod, &options)?;
        let node = match object::text(&pod, &["spec", "nodeName"]) {
            "" => {
                return Err(bad_request(format!(
                    "pod {} does not have a host assigned",
                    self.info.name
                )));
            }
            node => existing(registry, "nodes", "", node).await?,
        };
        let permit = self.permit()?;
        let kubelet = connector.kubelet(&node, &connector.kubelet_tls).await?;

        let bridge =
            self.bridge(&options).ok_or_else(|| bad_request("Upgrade request required"))?;
        let mut request =
            Request::builder().uri(target).body(Body::empty()).map_err(bad_request)?;
        (*request.method_mut(), *request.headers_mut()) = bridge.backend_request();
        let response = kubelet.send(request).await;
        let response = response.map_err(|why| failure(format!("error dialing backend: {why}")))?;
        Ok(relay::response(response, Some(bridge), permit).map_err(Status::internal)?)
    }

    /// A WebSocket begins with a GET, but whoever may only read must not run commands.
    fn require_create(&self) -> Answer<()> {
        let asked = Attributes { verb: "create".to_owned(), ..self.info.attributes() };
        let decision = self.server.access.authorise(self.user, &asked);
        if decision.is_allowed() {
            return Ok(());
        }
        Err(Box::new(auth::forbidden(self.user, &asked, decision.reason())))
    }

    fn bridge(&self, options: &Object) -> Option<Bridge<'_>> {
        let bridge = Bridge::of(self.request)?;
        let [stdin, stdout, stderr, tty] = SWITCHES.map(|(name, _)| object::flag(options, &[name]));
        Some(match self.part.name {
            "portforward" => bridge.for_port_forward(),
            _ => bridge.for_remote_command(Stdio { stdin, stdout, stderr, tty }),
        })
    }
}

/// The members of `PodExecOptions`, `PodAttachOptions` or `PodPortForwardOptions`.
fn options(subresource: &str, query: &Query) -> Answer<Object> {
    let mut options = Object::new();
    if subresource == "portforward" {
        let ports = query.all("ports").flat_map(|list| list.split(',')).map(str::parse);
        let ports: Result<Vec<u16>, _> = ports.collect();
        let ports =
            ports.map_err(|why| bad_request(format!("cannot convert to []int32: {why}")))?;
        if !ports.is_empty() {
            object::set(&mut options, &["ports"], ports);
        }
        return Ok(options);
    }
    for (name, _) in SWITCHES.into_iter().filter(|(name, _)| query.is_on(name)) {
        object::set(&mut options, &[name], true);
    }
    if !query.get("container").is_empty() {
        object::set(&mut options, &["container"], query.get("container"));
    }
    if subresource == "exec" {
        object::set(&mut options, &["command"], Value::from_iter(query.all("command")));
    }
    Ok(options)
}

/// Path and query of the request to the kubelet.
fn kubelet_target(subresource: &str, pod: &Object, options: &Object) -> Answer<String> {
    let (namespace, name, mut query) =
        (object::namespace(pod), object::name(pod), Query::default());
    if subresource == "portforward" {
        for port in object::list(options, &["ports"]) {
            query.push("port", &port.to_string());
        }
        return Ok(format!("/portForward/{namespace}/{name}{}", query.encoded()));
    }
    let container = chosen_container(pod, object::text(options, &["container"]))?;
    for word in object::list(options, &["command"]).iter().filter_map(Value::as_str) {
        query.push("command", word);
    }
    for (_, parameter) in SWITCHES.into_iter().filter(|(name, _)| object::flag(options, &[name])) {
        query.push(parameter, "1");
    }
    Ok(format!("/{subresource}/{namespace}/{name}/{container}{}", query.encoded()))
}
