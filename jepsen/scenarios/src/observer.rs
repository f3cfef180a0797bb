//! One watch for each resource, shared by all scenarios, and which scenario each object belongs to.
//!
//! An object belongs to the scenario whose namespace it mentions anywhere. If it mentions none, it
//! belongs to the scenario that runs alone when it changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use http::Request;
use kstore_kubernetes_client::{Client, Error};
use serde_json::Value;
use tokio::time::sleep;

use crate::api::{self, Resource, broken};
use crate::path::{items_of, name_of, text_of};
use crate::recording::mask::Aliases;

const NAMESPACE_PREFIX: &str = "scn-a";
const NAMESPACE_DIGITS: usize = 6;

/// The pause before a broken watch is replaced.
const RETRY: Duration = Duration::from_millis(300);

/// The namespace of a scenario. All have one length, so that names are truncated alike.
pub(crate) fn namespace(number: u64) -> String {
    format!("{NAMESPACE_PREFIX}{:0NAMESPACE_DIGITS$}", number % 1_000_000)
}

fn mentioned_namespace(text: &str) -> Option<&str> {
    text[text.find(NAMESPACE_PREFIX)?..].get(..NAMESPACE_PREFIX.len() + NAMESPACE_DIGITS)
}

pub(crate) fn version_of(object: &Value) -> u64 {
    text_of(&object["metadata"]["resourceVersion"]).parse().unwrap_or(0)
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key {
    pub(crate) resource: Arc<Resource>,
    pub(crate) namespace: String,
    pub(crate) name: String,
}

impl Key {
    pub(crate) fn new(resource: &Arc<Resource>, namespace: &str, name: &str) -> Self {
        let namespace = if resource.is_namespaced { namespace } else { "" };
        Self { resource: resource.clone(), namespace: namespace.to_owned(), name: name.to_owned() }
    }

    pub(crate) fn of(resource: &Arc<Resource>, object: &Value) -> Self {
        Self::new(resource, text_of(&object["metadata"]["namespace"]), name_of(object))
    }

    pub(crate) fn kind(&self) -> &str {
        &self.resource.kind
    }

    pub(crate) fn path(&self) -> String {
        format!("{}/{}", self.resource.path(&self.namespace), self.name)
    }
}

/// An object when its scenario began, and now.
#[derive(Clone, Debug, Default)]
pub(crate) struct History {
    pub(crate) before: Option<Arc<Value>>,
    pub(crate) now: Option<Arc<Value>>,
}

/// What belongs to one scenario.
#[derive(Clone, Debug, Default)]
pub(crate) struct Owned {
    pub(crate) objects: BTreeMap<Key, History>,
    pub(crate) aliases: Aliases,
    /// Counts changes, but not repetitions of events.
    pub(crate) changes: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Observed {
    /// The watched resources, each with the newest resource version seen, once it has been listed.
    pub(crate) resources: BTreeMap<Arc<Resource>, Option<u64>>,
    objects: BTreeMap<Key, Arc<Value>>,
    /// The running scenarios, by namespace.
    pub(crate) scenarios: BTreeMap<String, Owned>,
    /// The namespace of the scenario that runs alone.
    pub(crate) alone: Option<String>,
}

impl Observed {
    pub(crate) fn resource(&self, word: &str) -> Option<Arc<Resource>> {
        self.resources.keys().find(|resource| resource.is_called(word)).cloned()
    }

    /// The objects of a resource in a namespace, by name.
    pub(crate) fn within(&self, resource: &Arc<Resource>, namespace: &str) -> Vec<Arc<Value>> {
        let first = Key::new(resource, namespace, "");
        let is_within = |key: &Key| key.resource == *resource && key.namespace == first.namespace;
        let found = self.objects.range(&first..).take_while(|(key, _)| is_within(key));
        found.map(|(_, object)| object.clone()).collect()
    }

    pub(crate) fn owned(&mut self, namespace: &str) -> &mut Owned {
        self.scenarios.entry(namespace.to_owned()).or_default()
    }

    /// Makes an object belong to a scenario, whatever it mentions.
    pub(crate) fn adopt(&mut self, namespace: &str, key: &Key) {
        let now = self.objects.get(key).cloned();
        let history = History { before: now.clone(), now };
        self.owned(namespace).objects.entry(key.clone()).or_insert(history);
    }

    fn owner(&self, key: &Key, text: &str) -> Option<String> {
        let known = self.scenarios.iter().find(|(_, owned)| owned.objects.contains_key(key));
        let owner = known.map(|(namespace, _)| namespace.as_str()).or_else(|| match key.kind() {
            // A node mentions the volumes of several scenarios.
            "Node" => self.alone.as_deref(),
            // Heartbeats never settle.
            "Lease" => mentioned_namespace(&key.namespace),
            _ => mentioned_namespace(text).or(self.alone.as_deref()),
        });
        owner.map(str::to_owned)
    }

    /// Notes a change; `text` is the object as JSON.
    fn change(&mut self, key: Key, now: Option<Arc<Value>>, text: &str) {
        let before = match &now {
            Some(object) => self.objects.insert(key.clone(), object.clone()),
            None => self.objects.remove(&key),
        };
        let owner = self.owner(&key, text);
        let Some(owned) = owner.and_then(|owner| self.scenarios.get_mut(&owner)) else { return };
        if let Some(object) = &now {
            owned.aliases.learn(object);
        }
        let is_repetition = key.kind() == "Event"
            && before.as_ref().zip(now.as_ref()).is_some_and(|(a, b)| a["message"] == b["message"]);
        owned.changes += u64::from(!is_repetition);
        owned.objects.entry(key).or_insert(History { before, now: None }).now = now;
    }

    fn replace(&mut self, resource: &Arc<Resource>, list: &Value) {
        let known = self.objects.keys().filter(|key| key.resource == *resource);
        let mut gone: BTreeSet<Key> = known.cloned().collect();
        for object in items_of(&list["items"]) {
            let key = Key::of(resource, object);
            gone.remove(&key);
            if self.objects.get(&key).is_none_or(|known| version_of(known) != version_of(object)) {
                self.change(key, Some(stored(object.clone())), &object.to_string());
            }
        }
        for key in gone {
            self.change(key, None, "");
        }
        self.resources.insert(resource.clone(), Some(version_of(list)));
    }
}

fn stored(mut object: Value) -> Arc<Value> {
    object["metadata"]["managedFields"].take();
    Arc::new(object)
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Observer(Arc<Mutex<Observed>>);

impl Observer {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Observed> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Follows a resource until it is no longer served.
    pub(crate) async fn follow(self, client: Client, resource: Arc<Resource>) {
        while !self.list_and_watch(&client, &resource).await.is_err_and(|e| e.code() == Some(404)) {
            sleep(RETRY).await;
        }
        let mut observed = self.lock();
        observed.replace(&resource, &Value::Null);
        observed.resources.remove(&resource);
    }

    async fn list_and_watch(&self, client: &Client, resource: &Arc<Resource>) -> Result<(), Error> {
        let path = resource.path("");
        let list = api::read(client, &path).await?;
        self.lock().replace(resource, &list);
        let watch = format!("{path}?watch=true&resourceVersion={}", version_of(&list));
        let mut lines = client.lines(Request::get(watch).body(Vec::new()).map_err(broken)?).await?;
        while let Some(line) = lines.next().await? {
            let mut event: Value = serde_json::from_str(&line).map_err(broken)?;
            if event["type"] == "ERROR" {
                break;
            }
            let object = stored(event["object"].take());
            let key = Key::of(resource, &object);
            let mut observed = self.lock();
            observed.resources.insert(resource.clone(), Some(version_of(&object)));
            observed.change(key, (event["type"] != "DELETED").then_some(object), &line);
        }
        Ok(())
    }
}
