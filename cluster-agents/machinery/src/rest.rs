//! Single REST calls, and how they fail.

use http::Request;
use kstore_kubernetes_client::{Client, Error};
use kstore_kubernetes_types::meta::{ObjectMeta, PartialObject};
use kstore_kubernetes_types::{Field, json};
use kstore_objects::schema::json::escaped;
use serde_json::Value;

/// Why a call failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// Somebody else wrote in between, or a precondition does not hold.
    Conflict,
    /// An object has that name.
    AlreadyExists,
    /// There is no such object.
    NotFound,
    /// The namespace is being deleted.
    NamespaceTerminating,
    /// The server refused for another reason, or could not be reached.
    Other,
}

/// A call that failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// Why.
    pub kind: FailureKind,
    /// The status code, if the server answered.
    pub code: Option<i32>,
    /// The server's message.
    pub message: String,
}

impl Failure {
    /// A failure that is no answer of the server.
    pub fn other(message: impl std::fmt::Display) -> Self {
        Self { kind: FailureKind::Other, code: None, message: message.to_string() }
    }

    /// The cache was found to be behind the server; the key is tried again without a warning.
    pub fn conflict(message: impl std::fmt::Display) -> Self {
        Self { kind: FailureKind::Conflict, code: Some(409), message: message.to_string() }
    }

    /// Whether the write may have happened all the same, or may yet happen.
    #[must_use]
    pub fn is_ambiguous(&self) -> bool {
        self.code.is_none_or(|code| code >= 500)
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let Error::Refused(status) = error else { return Self::other(error) };
        let mut causes = status.details.iter().flat_map(|details| &details.causes);
        let terminating = causes.any(|cause| cause.reason == "NamespaceTerminating");
        let kind = match status.reason.as_str() {
            _ if terminating => FailureKind::NamespaceTerminating,
            "AlreadyExists" => FailureKind::AlreadyExists,
            "Conflict" => FailureKind::Conflict,
            _ if status.code == 404 => FailureKind::NotFound,
            _ => FailureKind::Other,
        };
        Self { kind, code: Some(status.code), message: status.message }
    }
}

/// The content type of objects.
pub const JSON: &str = "application/json";

/// Sends a body, unless it is null, and returns the text of the answer.
pub async fn send(
    client: &Client,
    method: &str,
    path: &str,
    content_type: &str,
    body: &Value,
) -> Result<String, Failure> {
    // Upstream stores raw extensions as they are sent, and compares them with what Go would write.
    let body = if body.is_null() { Vec::new() } else { escaped(body).into_bytes() };
    let request = Request::builder().method(method).uri(path);
    let request = request.header("Content-Type", content_type).header("Accept", JSON).body(body);
    Ok(client.text(request.map_err(Failure::other)?).await?)
}

/// Sends JSON and reads JSON.
pub async fn exchange(
    client: &Client,
    method: &str,
    path: &str,
    body: &Value,
) -> Result<Value, Failure> {
    serde_json::from_str(&send(client, method, path, JSON, body).await?).map_err(Failure::other)
}

/// Reads one object.
pub async fn get<T: Field + Default>(client: &Client, path: &str) -> Result<T, Failure> {
    json::parse(&send(client, "GET", path, JSON, &Value::Null).await?).map_err(Failure::other)
}

/// Reads the items of a list.
pub async fn list<T: Field + Default>(client: &Client, path: &str) -> Result<Vec<T>, Failure> {
    let text = send(client, "GET", path, JSON, &Value::Null).await?;
    let fields = json::fields(&text).map_err(Failure::other)?;
    let items = fields.iter().find(|(name, items)| name == "items" && *items != "null");
    json::parse(items.map_or("[]", |(_, items)| items)).map_err(Failure::other)
}

/// Reads the metadata of an object; `None` if there is no such object.
pub async fn metadata(client: &Client, path: &str) -> Result<Option<ObjectMeta>, Failure> {
    let accept = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json";
    // No object has a name that is too long for a path.
    let Ok(request) = Request::get(path).header("Accept", accept).body(Vec::new()) else {
        return Ok(None);
    };
    match client.object::<PartialObject>(request).await {
        Ok(found) => Ok(Some(found.metadata)),
        Err(error) if error.code() == Some(404) => Ok(None),
        Err(error) => Err(error.into()),
    }
}
