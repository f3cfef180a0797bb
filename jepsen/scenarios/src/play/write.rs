//! Sends the requests of a step that writes, and remembers what the script itself has written.

use kstore_kubernetes_client::Error;
use kstore_objects::patch::merge_patch;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::Play;
use crate::api::{self, JSON, MERGE_PATCH};
use crate::cluster::{TICK, eventually};
use crate::observer::{Key, version_of};
use crate::path::uid_of;
use crate::script::step::{Verb, Write};
use crate::script::text::merge;

/// How often a write is repeated that conflicts with an agent's.
const CONFLICTS_MOST: usize = 10;

impl Play<'_> {
    pub(super) async fn write(&mut self, write: &Write) -> crate::Result<()> {
        for key in self.keys(write).await? {
            if matches!(write.verb, Verb::Create | Verb::Apply) {
                self.cluster.observer.lock().adopt(self.namespace, &key);
            }
            let answer = match self.send_past_conflicts(write, &key).await {
                Ok(object) => {
                    self.await_observed(&key, version_of(&object)).await?;
                    self.remember(write, &key, object);
                    "accepted".to_owned()
                }
                Err(refusal @ Error::Refused(_)) if write.may_be_refused => refusal.to_string(),
                Err(why) => return Err(why.to_string()),
            };
            if write.may_be_refused {
                self.answers.push(format!("try {} {}: {answer}", key.kind(), key.name));
            }
        }
        Ok(())
    }

    /// The objects to write; waits for those that an agent has yet to create.
    async fn keys(&self, write: &Write) -> crate::Result<Vec<Key>> {
        let target = &write.target;
        let resource = self.cluster.resource(&target.resource).await?;
        let may_be_absent =
            write.may_be_refused || matches!(write.verb, Verb::Create | Verb::Apply);
        if let Some(names) = target.names().filter(|_| may_be_absent) {
            let namespace = target.namespace.as_deref().unwrap_or(self.namespace);
            return Ok(names.iter().map(|name| Key::new(&resource, namespace, name)).collect());
        }
        eventually(self.rules.pace.timeout, || {
            let found = self.select(target);
            if found.len() < target.least() {
                return Err(format!("found {} such objects", found.len()));
            }
            Ok(found.iter().map(|object| Key::of(&resource, object)).collect())
        })
        .await
    }

    async fn send_past_conflicts(&self, write: &Write, key: &Key) -> Result<Value, Error> {
        for _ in 0..CONFLICTS_MOST {
            match self.send(write, key).await {
                Err(Error::Refused(status)) if status.reason == "Conflict" => sleep(TICK).await,
                answer => return answer,
            }
        }
        self.send(write, key).await
    }

    async fn send(&self, write: &Write, key: &Key) -> Result<Value, Error> {
        let (client, resource) = (&self.cluster.client, &key.resource);
        let path = match &write.target.subresource {
            Some(subresource) => format!("{}/{subresource}", key.path()),
            None if write.verb == Verb::Create => resource.path(&key.namespace),
            None => key.path(),
        };
        let metadata = json!({"name": key.name});
        let mut body = match write.verb {
            Verb::Create | Verb::Apply => {
                json!({"apiVersion": resource.api_version, "kind": key.kind(), "metadata": metadata})
            }
            Verb::Post => json!({"metadata": metadata}),
            Verb::Put if path.ends_with("/scale") => api::read(client, &path).await?,
            Verb::Put => api::read(client, &key.path()).await?,
            Verb::Patch | Verb::Strategic | Verb::Delete => Value::Null,
        };
        merge(&mut body, write.body.clone());
        let (method, content_type) = match write.verb {
            Verb::Create | Verb::Post => ("POST", JSON),
            Verb::Apply => ("PATCH", "application/apply-patch+yaml"),
            Verb::Patch if body.is_array() => ("PATCH", "application/json-patch+json"),
            Verb::Patch => ("PATCH", MERGE_PATCH),
            Verb::Strategic => ("PATCH", "application/strategic-merge-patch+json"),
            Verb::Put => ("PUT", JSON),
            Verb::Delete => ("DELETE", JSON),
        };
        let force = if write.verb == Verb::Apply { "&force=true" } else { "" };
        let path = format!("{path}?fieldManager=scenario&fieldValidation=Strict{force}");
        let mut head = api::request(method, &path, content_type);
        for (at, name) in write.identity.iter().enumerate() {
            head =
                head.header(if at == 0 { "Impersonate-User" } else { "Impersonate-Group" }, name);
        }
        api::send(client, head, &body).await
    }

    /// Waits until the watch has delivered a write, so that later steps see no older state.
    async fn await_observed(&self, key: &Key, version: u64) -> crate::Result<()> {
        eventually(self.rules.pace.timeout, || {
            match self.cluster.observer.lock().resources.get(&key.resource) {
                Some(seen) if *seen < Some(version) => Err("the watch is behind".to_owned()),
                _ => Ok(()),
            }
        })
        .await
    }

    fn remember(&mut self, write: &Write, key: &Key, mut answer: Value) {
        let uid = uid_of(&answer).to_owned();
        match (write.verb, &write.body) {
            // The answer has the server's defaults, and nothing of any agent's yet.
            (Verb::Create, _) => {
                answer["status"].take();
                self.written.insert(uid, answer);
            }
            (Verb::Apply | Verb::Patch | Verb::Put, Value::Object(patch)) => {
                let mut observed = self.cluster.observer.lock();
                let history = observed.owned(self.namespace).objects.get(key);
                let before = history.and_then(|history| history.before.as_deref());
                let before = before.filter(|before| uid_of(before) == uid).cloned();
                let written = self.written.entry(uid).or_insert(before.unwrap_or(json!({})));
                if let Value::Object(written) = written {
                    merge_patch(written, patch.clone());
                }
            }
            _ => {}
        }
    }
}
