//! Calling a webhook, for admission or conversion: a review is posted, and the same review comes back with a response.
//!
//! Invariant: a call ends within its timeout, and its answer is bounded by the size of the request.

use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use http::header::{ACCEPT, CONTENT_TYPE, USER_AGENT};
use http::{Request, Uri};
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use kstore_objects::object::{self, Object};
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;
use tokio::time::timeout;

use super::{Client, Destination, Trust, root_cause};
use crate::auth::lookup::Lookup;

/// An answer may have so many bytes, and three times those of the request, which many webhooks send back. A longer
/// one is a failed call.
const ANSWER_BYTES: usize = 4 << 20;

/// So many bytes of an error page are shown.
const SHOWN_BYTES: usize = 2048;

/// A webhook's client and path.
#[derive(Debug)]
pub(crate) struct Endpoint {
    client: Client,
    path: String,
}

impl Endpoint {
    /// That of a `clientConfig`.
    pub(crate) fn of(config: Option<&Object>) -> Result<Self, String> {
        let config = config.ok_or("webhook configuration must have either service or URL")?;
        let (destination, path) = match object::map(config, &["service"]) {
            Some(service) => {
                (Destination::service(service), object::text(service, &["path"]).to_owned())
            }
            None => {
                let url = object::text(config, &["url"]).parse::<Uri>();
                let url = url.map_err(|why| format!("Unparsable URL: {why}"))?;
                let host = url.authority().ok_or("Unparsable URL: there is no host")?;
                (Destination::Host(host.clone()), url.path().to_owned())
            }
        };
        // Upstream's client cleans the path: no slash at the end, and none doubled.
        let steps: Vec<&str> = path.split('/').filter(|step| !step.is_empty()).collect();
        let path = format!("/{}", steps.join("/"));
        Ok(Self { client: Client::new(destination, &Trust::of(config), None)?, path })
    }

    /// Posts a review and reads the answer.
    pub(crate) async fn post(
        &self,
        lookup: &dyn Lookup,
        review: Vec<u8>,
        limit: Duration,
    ) -> Result<Reply, String> {
        let path = format!("{}?timeout={}s", self.path, limit.as_secs());
        let answered = timeout(limit, self.exchange(lookup, &path, review)).await;
        let (code, body) = answered
            .unwrap_or_else(|_| Err("context deadline exceeded".to_owned()))
            .map_err(|why| format!("Post {:?}: {why}", self.client.url(&path)))?;
        if !(200..=206).contains(&code) {
            return Err(http_failure(code, &body));
        }
        serde_json::from_slice(&body).map_err(|why| unreadable(&why))
    }

    async fn exchange(
        &self,
        lookup: &dyn Lookup,
        path: &str,
        review: Vec<u8>,
    ) -> Result<(u16, Bytes), String> {
        let most = ANSWER_BYTES + 3 * review.len();
        let request = Request::post(path)
            .header(CONTENT_TYPE, "application/json")
            .header(ACCEPT, "application/json, */*")
            .header(USER_AGENT, "kube-apiserver-admission")
            .body(Body::from(review));
        let response = self.client.send(lookup, request.map_err(|why| why.to_string())?).await?;
        let code = response.status().as_u16();
        match Limited::new(response.into_body(), most).collect().await {
            Ok(body) => Ok((code, body.to_bytes())),
            Err(error) if error.is::<LengthLimitError>() => {
                Err(format!("the response is longer than {most} bytes"))
            }
            Err(error) => Err(root_cause(&*error)),
        }
    }
}

/// What client-go says about a status code.
fn http_failure(code: u16, body: &[u8]) -> String {
    let page = String::from_utf8_lossy(&body[..body.len().min(SHOWN_BYTES)]);
    let page = page.trim();
    match code {
        400 => "the server rejected our request for an unknown reason".to_owned(),
        401 => "the server has asked for the client to provide credentials".to_owned(),
        403 | 415 => page.to_owned(),
        404 => "the server could not find the requested resource".to_owned(),
        405 => "the server does not allow this method on the requested resource".to_owned(),
        503 => "the server is currently unable to handle the request".to_owned(),
        500.. => {
            format!("an error on the server ({page:?}) has prevented the request from succeeding")
        }
        _ => format!(
            "the server responded with the status code {code} but did not return more information"
        ),
    }
}

/// Why an answer is not the JSON that was expected. The parser's message may quote all of it.
pub(crate) fn unreadable(why: &serde_json::Error) -> String {
    format!("json parse error: {:.SHOWN_BYTES$}", why.to_string())
}

/// The version of the reviews that a webhook takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReviewVersion {
    V1,
    /// Its answers need not name their kind, nor the request that they answer.
    V1Beta1,
}

impl ReviewVersion {
    /// The first known one of those that a webhook lists.
    pub(crate) fn first_of(listed: &[Value]) -> Option<Self> {
        let known =
            |name: &Value| [Self::V1, Self::V1Beta1].into_iter().find(|it| name == it.name());
        listed.iter().find_map(known)
    }

    fn name(self) -> &'static str {
        match self {
            Self::V1 => "v1",
            Self::V1Beta1 => "v1beta1",
        }
    }
}

/// What a review and its answer must agree in.
#[derive(Debug)]
pub(crate) struct Envelope {
    pub(crate) group: &'static str,
    pub(crate) version: ReviewVersion,
    pub(crate) kind: &'static str,
    pub(crate) uid: String,
}

impl Envelope {
    /// The review around the JSON text of a request.
    pub(crate) fn around(&self, request: &str) -> Vec<u8> {
        let (kind, version) = (self.kind, self.api_version());
        format!(r#"{{"kind":"{kind}","apiVersion":"{version}","request":{request}}}"#).into()
    }

    fn api_version(&self) -> String {
        format!("{}/{}", self.group, self.version.name())
    }

    /// Checks that a reply, whose response names `uid`, answers this review.
    pub(crate) fn check(&self, reply: &Reply, uid: Option<&str>) -> Result<(), String> {
        if self.version == ReviewVersion::V1Beta1 {
            return Ok(());
        }
        let uid = uid.unwrap_or_default();
        if uid != self.uid {
            return Err(format!("expected response.uid={:?}, got {uid:?}", self.uid));
        }
        let wanted = format!("{}, Kind={}", self.api_version(), self.kind);
        let version = reply.api_version.as_deref().unwrap_or("/");
        let got = format!("{version}, Kind={}", reply.kind.as_deref().unwrap_or_default());
        if got != wanted {
            return Err(format!("expected webhook response of {wanted}, got {got}"));
        }
        Ok(())
    }
}

/// A review as it comes back. What else it has is skipped without becoming a tree.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Reply {
    api_version: Option<String>,
    kind: Option<String>,
    pub(crate) response: Option<Box<RawValue>>,
}
