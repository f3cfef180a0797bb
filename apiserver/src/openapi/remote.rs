//! What extension API servers add to the OpenAPI documents.
//!
//! Invariant: a backend describes paths of its own version only, and replaces no definition of this server.

use bytes::Bytes;
use serde_json::Value;

/// What a backend publishes for one version of a group.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct RemoteSchemas {
    /// `apis/<group>/<version>`.
    pub(crate) path: String,
    /// The URL of its OpenAPI v3 document, with the hash. Requests for it are proxied.
    pub(crate) third: Option<String>,
    /// Its whole OpenAPI v2 document, in JSON.
    pub(crate) second: Option<Bytes>,
}

impl RemoteSchemas {
    /// Adds the backend's paths to an OpenAPI v2 document, with the definitions and parameters that they refer to.
    pub(super) fn merge_into(&self, document: &mut Value) {
        let theirs = self.second.as_ref().and_then(|text| serde_json::from_slice(text).ok());
        let theirs: Value = theirs.unwrap_or_default();
        let prefix = format!("/{}/", self.path);
        let mut pending = Vec::new();
        for (path, item) in theirs["paths"].as_object().into_iter().flatten() {
            if path.starts_with(&prefix) && item.is_object() {
                document["paths"][path] = item.clone();
                pending.push(item);
            }
        }
        // Each definition is added, and so walked, once at most.
        while let Some(value) = pending.pop() {
            pending.extend(value.as_array().into_iter().flatten());
            pending.extend(value.as_object().into_iter().flat_map(|members| members.values()));
            let target =
                value["$ref"].as_str().and_then(|it| it.strip_prefix("#/")?.split_once('/'));
            if let Some((section @ ("definitions" | "parameters"), name)) = target
                && document[section].get(name).is_none()
            {
                // Clients refuse the whole document over one dangling reference.
                let found = &theirs[section][name];
                document[section][name] = found.as_object().cloned().unwrap_or_default().into();
                pending.push(found);
            }
        }
    }
}
