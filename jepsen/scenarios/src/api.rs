//! Requests with JSON trees, and the resources that the server serves.

use http::Request;
use http::request::Builder;
use kstore_kubernetes_client::{Client, Error};
use serde_json::Value;

use crate::path::{items_of, text_of};

pub(crate) const JSON: &str = "application/json";
pub(crate) const MERGE_PATCH: &str = "application/merge-patch+json";

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Resource {
    pub(crate) kind: String,
    pub(crate) api_version: String,
    pub(crate) is_namespaced: bool,
    plural: String,
    short_names: Vec<String>,
}

impl Resource {
    /// Whether kubectl would take `word` for it: `deploy`, `deployment`, `deployments.apps`.
    pub(crate) fn is_called(&self, word: &str) -> bool {
        let (name, group) = word.split_once('.').unwrap_or((word, ""));
        self.api_version.starts_with(group)
            && (name == self.plural
                || name.eq_ignore_ascii_case(&self.kind)
                || self.short_names.iter().any(|short| short == name))
    }

    /// The path of the collection, in all namespaces if `namespace` is empty.
    pub(crate) fn path(&self, namespace: &str) -> String {
        let (root, plural) = (root(&self.api_version), &self.plural);
        match namespace {
            "" => format!("{root}/{plural}"),
            _ => format!("{root}/namespaces/{namespace}/{plural}"),
        }
    }
}

fn root(api_version: &str) -> String {
    format!("/{}/{api_version}", if api_version == "v1" { "api" } else { "apis" })
}

pub(crate) fn request(method: &str, path: &str, content_type: &str) -> Builder {
    Request::builder().method(method).uri(path).header("Content-Type", content_type)
}

pub(crate) fn broken(why: impl std::fmt::Display) -> Error {
    Error::Broken(why.to_string())
}

pub(crate) async fn send(client: &Client, head: Builder, body: &Value) -> Result<Value, Error> {
    let body = if body.is_null() { Vec::new() } else { body.to_string().into_bytes() };
    serde_json::from_str(&client.text(head.body(body).map_err(broken)?).await?).map_err(broken)
}

pub(crate) async fn read(client: &Client, path: &str) -> Result<Value, Error> {
    send(client, Request::get(path), &Value::Null).await
}

/// The resources that can be watched, each in its first version. Events are taken from the core
/// group only, and groups that do not answer are left out.
pub(crate) async fn discover(client: &Client) -> Result<Vec<Resource>, Error> {
    let mut all = resources_of(client, "v1").await?;
    let groups = read(client, "/apis").await?;
    for group in items_of(&groups["groups"]) {
        let start = all.len();
        for version in items_of(&group["versions"]) {
            let found = resources_of(client, text_of(&version["groupVersion"])).await;
            for new in found.unwrap_or_default() {
                if new.kind != "Event" && all[start..].iter().all(|known| known.kind != new.kind) {
                    all.push(new);
                }
            }
        }
    }
    Ok(all)
}

async fn resources_of(client: &Client, api_version: &str) -> Result<Vec<Resource>, Error> {
    let list = read(client, &root(api_version)).await?;
    let can_watch = |entry: &&Value| items_of(&entry["verbs"]).iter().any(|verb| verb == "watch");
    let resources = items_of(&list["resources"]).iter().filter(can_watch).map(|entry| Resource {
        kind: text_of(&entry["kind"]).to_owned(),
        api_version: api_version.to_owned(),
        is_namespaced: entry["namespaced"] == true,
        plural: text_of(&entry["name"]).to_owned(),
        short_names: items_of(&entry["shortNames"]).iter().map(crate::path::plain).collect(),
    });
    Ok(resources.collect())
}
