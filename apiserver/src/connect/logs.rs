//! `pods/log`: the kubelet's text, as a response or as WebSocket messages.

use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::response::Response;
use futures_util::StreamExt as _;
use http::{Request, StatusCode};
use kstore_objects::field::{FieldErrors, Path};
use kstore_objects::object;
use kstore_objects::schema::time;
use kstore_objects::status::Status;
use kstore_streams::{handshake, stream_over_websocket};
use tokio::time::timeout;

use super::connector::is_hollow;
use super::locate::existing;
use super::{Connect, bad_request, chosen_container, failure};
use crate::auth::lookup::Answer;
use crate::http::answer;
use crate::http::info::Query;
use crate::outbound::relay;

/// A longer or slower refusal of a kubelet is not quoted.
const REFUSAL_BYTES: usize = 50_000;
const REFUSAL_TIME: Duration = Duration::from_secs(10);

impl Connect<'_> {
    pub(super) async fn log(&self) -> Answer<Response> {
        let Some(text) = self.log_text().await? else {
            return Ok(answer::bytes(204, "text/plain", ""));
        };
        if !handshake::is_websocket(&self.request.headers) {
            return Ok(answer::bytes(200, "text/plain", "").map(|_| text));
        }
        let chunks = text.into_data_stream().scan((), |(), chunk| std::future::ready(chunk.ok()));
        let switched = stream_over_websocket(self.request, chunks.boxed())
            .ok_or_else(|| bad_request("the requested WebSocket protocols are not supported"))?;
        Ok(switched.start(self.permit()?))
    }

    /// `None` if the pod has no node yet.
    async fn log_text(&self) -> Answer<Option<Body>> {
        let (registry, connector) = (&*self.server.registry, &self.server.connector);
        let (namespace, name) = (&self.info.namespace, &self.info.name);
        let query = kubelet_query(self.query, name)?.encoded();
        let pod = registry.get(&self.call()).await?;
        let container = chosen_container(&pod, self.query.get("container"))?;
        let node = match object::text(&pod, &["spec", "nodeName"]) {
            "" => return Ok(None),
            node => existing(registry, "nodes", "", node).await?,
        };
        if is_hollow(&node) {
            return Ok(Some(Body::from(format!(
                "container {container} of pod {name} runs on a hollow node: no process was started, \
                 so there is no log\n"
            ))));
        }
        let tls = match self.query.is_on("insecureSkipTLSVerifyBackend") {
            true => &connector.unverified_kubelet_tls,
            false => &connector.kubelet_tls,
        };
        let permit = self.permit()?;
        let kubelet = connector.kubelet(&node, tls).await?;
        let target = format!("/containerLogs/{namespace}/{name}/{container}{query}");
        let request = Request::get(&target).body(Body::empty()).map_err(bad_request)?;
        let failed = |why| failure(format!("Get \"https://{}{target}\": {why}", kubelet.authority));
        let (head, body) = kubelet.send(request).await.map_err(failed)?.into_parts();
        let body = relay::holding(body, permit);
        if head.status.is_success() {
            return Ok(Some(body));
        }
        if head.status.is_redirection() {
            return Err(Box::new(Status::internal("redirects forbidden")));
        }
        let text = timeout(REFUSAL_TIME, to_bytes(body, REFUSAL_BYTES)).await;
        let text = text.ok().and_then(Result::ok).unwrap_or_default();
        Err(Box::new(refusal(head.status, &String::from_utf8_lossy(&text), name)))
    }
}

/// The client's `PodLogOptions`, checked.
fn kubelet_query(asked: &Query, pod: &str) -> Answer<Query> {
    let (mut query, mut errors) = (Query::default(), FieldErrors::default());
    for switch in ["follow", "previous", "timestamps"].into_iter().filter(|it| asked.is_on(it)) {
        query.push(switch, "true");
    }
    for (name, least, rule) in [
        ("tailLines", 0, "must be greater than or equal to 0"),
        ("limitBytes", 1, "must be greater than 0"),
        ("sinceSeconds", 1, "must be greater than 0"),
    ] {
        let Some(text) = asked.all(name).next() else { continue };
        let no_number =
            |_| bad_request(format!("strconv.ParseInt: parsing {text:?}: invalid syntax"));
        let number: i64 = text.parse().map_err(no_number)?;
        if number < least {
            errors.invalid(&Path::new(name), number, rule);
        }
        query.push(name, &number.to_string());
    }
    if let Some(text) = asked.all("sinceTime").find(|text| !text.is_empty())
        && let Some(since) = time::normal(text).map_err(bad_request)?
    {
        if !query.get("sinceSeconds").is_empty() {
            let rule = "at most one of `sinceTime` or `sinceSeconds` may be specified";
            errors.forbidden(&Path::new("[]"), rule);
        }
        query.push("sinceTime", &since);
    }
    if !asked.get("stream").is_empty() {
        errors.forbidden(&Path::new("stream"), "may not be specified");
    }
    if errors.is_empty() {
        Ok(query)
    } else {
        Err(Box::new(Status::invalid("", "PodLogOptions", pod, &errors)))
    }
}

/// A kubelet's refusal as a `Status`.
fn refusal(code: StatusCode, text: &str, pod: &str) -> Status {
    let (reason, message) = match code.as_u16() {
        400 => return Status::bad_request(text),
        401 => ("Unauthorized", "the server has asked for the client to provide credentials"),
        403 => ("Forbidden", text),
        404 => ("NotFound", "the server could not find the requested resource"),
        _ => return Status::internal(text),
    };
    Status::new(code.as_u16(), reason, format!("{message} ( pods/log {pod})"))
}
