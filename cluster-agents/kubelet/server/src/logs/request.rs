//! Which part of which container's log is asked for.

use std::str::FromStr;

use http::StatusCode;
use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::{ContainerState, Pod};
use kstore_streams::query::Query;

use crate::reply::Refusal;

/// `PodLogOptions`.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct LogOptions {
    pub(super) follow: bool,
    pub(super) previous: bool,
    pub(super) timestamps: bool,
    pub(super) since: Option<Timestamp>,
    pub(super) tail_lines: Option<u64>,
    pub(super) limit_bytes: Option<usize>,
}

impl LogOptions {
    pub(super) fn of(query: &Query, now: Timestamp) -> Result<Self, Refusal> {
        let invalid =
            || Refusal::new(StatusCode::UNPROCESSABLE_ENTITY, r#"{"message": "Invalid request."}"#);
        let since = match (parameter(query, "sinceSeconds")?, parameter(query, "sinceTime")?) {
            (None, time) => time,
            (Some(seconds @ 1..), None) => now.checked_sub(SignedDuration::from_secs(seconds)).ok(),
            _ => return Err(invalid()),
        };
        let (tail_lines, limit_bytes) =
            (parameter(query, "tailLines")?, parameter(query, "limitBytes")?);
        if limit_bytes == Some(0) || !matches!(query.get("stream"), "" | "All") {
            return Err(invalid());
        }
        let [follow, previous, timestamps] =
            ["follow", "previous", "timestamps"].map(|it| query.is_on(it));
        Ok(Self { follow, previous, timestamps, since, tail_lines, limit_bytes })
    }

    /// The `containerID` of the run whose log is meant, or why there is none.
    pub(super) fn container_id<'a>(&self, pod: &'a Pod, name: &str) -> Result<&'a str, String> {
        let subject = format!("container {name:?} in pod {:?}", pod.name());
        let lists = pod.status.iter().flat_map(|it| {
            [&it.container_statuses, &it.init_container_statuses, &it.ephemeral_container_statuses]
        });
        let status = lists.flatten().flatten().find(|status| status.name == name);
        let status = status.ok_or_else(|| format!("{subject} is not available"))?;
        let (state, last) = (status.state.as_ref(), status.last_state.as_deref());
        if self.previous {
            return terminated_id(last)
                .ok_or_else(|| format!("previous terminated {subject} not found"));
        }
        let running = state.and_then(|it| it.running.as_ref()).and(status.container_id.as_deref());
        let id = running.or(terminated_id(state)).or(terminated_id(last));
        id.ok_or_else(|| format!("{subject} is {}", without_log(state, last)))
    }
}

fn parameter<T: FromStr>(query: &Query, name: &str) -> Result<Option<T>, Refusal> {
    let parsed = query.all(name).next().map(str::parse).transpose();
    parsed.map_err(|_| Refusal::bad_request(r#"{"message": "Unable to decode query."}"#))
}

fn terminated_id(state: Option<&ContainerState>) -> Option<&str> {
    state?.terminated.as_ref()?.container_id.as_deref().filter(|id| !id.is_empty())
}

/// The state of a container that has no log, in upstream's words.
fn without_log(state: Option<&ContainerState>, last: Option<&ContainerState>) -> String {
    if state.into_iter().chain(last).any(|it| it.terminated.is_some()) {
        return "terminated".to_owned();
    }
    let reason = match state.and_then(|it| it.waiting.as_ref()?.reason.as_deref()) {
        None => return "waiting to start - no logs yet".to_owned(),
        Some("ErrImagePull") => "image can't be pulled",
        Some("ImagePullBackOff") => "trying and failing to pull image",
        Some(reason) => reason,
    };
    format!("waiting to start: {reason}")
}
