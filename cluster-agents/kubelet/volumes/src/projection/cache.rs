//! The secrets and config maps that the node's pods name.
//!
//! The Node authorizer allows no list but one by name, so each object has a watch of its own. It is shared by the pods
//! that name the object, and ends with the last [`Subscription`].

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use kstore_agent_machinery::rest::{self, FailureKind};
use kstore_agent_machinery::watch::{Event, Watch};
use kstore_agent_machinery::world::kinds::{Key, Watched};
use kstore_kubernetes_client::{Client, MULTIPLEXED_MOST};
use kstore_kubernetes_types::core::{ConfigMap, Secret};
use tokio::sync::{OnceCell, watch};
use tokio::task::AbortHandle;
use tokio::time::timeout;

use crate::locked;

/// How long a reader waits for the first list of a watch; then it asks the server itself.
const SYNC_WAIT: Duration = Duration::from_secs(1);

/// The decoded values of a secret or a config map.
pub type Data = BTreeMap<String, Vec<u8>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SourceKind {
    Secret,
    ConfigMap,
}

/// What is known of an object.
#[derive(Clone)]
pub(crate) enum Source {
    Missing,
    Secret(Arc<Secret>),
    ConfigMap(Arc<ConfigMap>),
}

impl Source {
    /// The values, unless the object is missing.
    pub(crate) fn data(&self) -> Result<Option<Data>, String> {
        let (plain, encoded) = match self {
            Self::Missing => return Ok(None),
            Self::Secret(secret) => (&None, &secret.data),
            Self::ConfigMap(map) => (&map.data, &map.binary_data),
        };
        let mut data: Data =
            plain.iter().flatten().map(|(key, text)| (key.clone(), text.clone().into())).collect();
        for (key, text) in encoded.iter().flatten() {
            let value = BASE64_STANDARD
                .decode(text)
                .map_err(|_| format!("the value of {key} is not base64"))?;
            data.insert(key.clone(), value);
        }
        Ok(Some(data))
    }
}

/// A running watch. Its value is `None` before the first list.
struct Entry {
    latest: watch::Receiver<Option<Source>>,
    task: AbortHandle,
}

impl Drop for Entry {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Keeps an object in the cache.
pub(crate) struct Subscription {
    seen: watch::Receiver<Option<Source>>,
    _entry: Arc<Entry>,
}

impl Subscription {
    pub(crate) fn mark_seen(&mut self) {
        self.seen.mark_unchanged();
    }

    /// Waits until the object differs from when it was last seen.
    pub(crate) async fn changed(&mut self) {
        if self.seen.changed().await.is_err() {
            std::future::pending().await
        }
    }
}

/// An HTTP/2 connection; each of its watches holds one reference.
type Connection = OnceCell<Client>;

pub(crate) struct Cache {
    client: Client,
    entries: Mutex<BTreeMap<(SourceKind, Key), Weak<Entry>>>,
    connections: Mutex<Vec<Weak<Connection>>>,
}

impl Cache {
    pub(crate) fn new(client: Client) -> Self {
        Self { client, entries: Mutex::default(), connections: Mutex::default() }
    }

    pub(crate) fn subscribe(&self, kind: SourceKind, key: &Key) -> Subscription {
        let mut entries = locked(&self.entries);
        entries.retain(|_, entry| entry.strong_count() > 0);
        let slot = entries.entry((kind, key.clone())).or_default();
        let entry = slot.upgrade().unwrap_or_else(|| Arc::new(self.start(kind, key.clone())));
        *slot = Arc::downgrade(&entry);
        Subscription { seen: entry.latest.clone(), _entry: entry }
    }

    /// An object from its watch, or from the server if there is none.
    pub(crate) async fn find(&self, kind: SourceKind, key: &Key) -> Result<Source, String> {
        if !is_possible_name(&key.name) {
            return Ok(Source::Missing);
        }
        let entry = locked(&self.entries).get(&(kind, key.clone())).and_then(Weak::upgrade);
        if let Some(entry) = entry {
            drop(timeout(SYNC_WAIT, entry.latest.clone().wait_for(Option::is_some)).await);
            if let Some(source) = &*entry.latest.borrow() {
                return Ok(source.clone());
            }
        }
        match kind {
            SourceKind::Secret => fetch(&self.client, key, Source::Secret).await,
            SourceKind::ConfigMap => fetch(&self.client, key, Source::ConfigMap).await,
        }
    }

    fn start(&self, kind: SourceKind, key: Key) -> Entry {
        let (sender, latest) = watch::channel(None);
        let (client, connection) = (self.client.clone(), self.connection_with_room());
        let task = tokio::spawn(async move {
            let client = connection.get_or_init(|| Box::pin(client.multiplexed())).await;
            match kind {
                SourceKind::Secret => follow(client, &key, Source::Secret, &sender).await,
                SourceKind::ConfigMap => follow(client, &key, Source::ConfigMap, &sender).await,
            }
        });
        Entry { latest, task: task.abort_handle() }
    }

    fn connection_with_room(&self) -> Arc<Connection> {
        let mut connections = locked(&self.connections);
        connections.retain(|connection| connection.strong_count() > 0);
        let with_room =
            connections.iter().find(|connection| connection.strong_count() < MULTIPLEXED_MOST);
        with_room.and_then(Weak::upgrade).unwrap_or_else(|| {
            let connection = Arc::default();
            connections.push(Arc::downgrade(&connection));
            connection
        })
    }
}

/// Pods may name anything, even what would be a second term of a field selector.
pub(crate) fn is_possible_name(name: &str) -> bool {
    kstore_objects::names::dns_subdomain(name).is_empty()
}

async fn fetch<K: Watched>(
    client: &Client,
    key: &Key,
    wrap: fn(Arc<K>) -> Source,
) -> Result<Source, String> {
    match rest::get(client, &K::resource().path_of(key)).await {
        Ok(object) => Ok(wrap(Arc::new(object))),
        Err(failure) if failure.kind == FailureKind::NotFound => Ok(Source::Missing),
        Err(failure) => Err(failure.message),
    }
}

async fn follow<K: Watched>(
    client: &Client,
    key: &Key,
    wrap: fn(Arc<K>) -> Source,
    latest: &watch::Sender<Option<Source>>,
) {
    let mut watch = watch_one(client, key);
    loop {
        latest.send_replace(Some(only_object(watch.next().await).map_or(Source::Missing, wrap)));
    }
}

/// Watches one object by its name.
pub(crate) fn watch_one<K: Watched>(client: &Client, key: &Key) -> Watch<K> {
    Watch::start(client, &key.namespace, Some(&format!("metadata.name={}", key.name)))
}

/// What is left of the object of such a watch after an event.
pub(crate) fn only_object<K>(event: Event<K>) -> Option<Arc<K>> {
    match event {
        Event::Listed(mut objects) => objects.pop(),
        Event::Applied(object) => Some(object),
        Event::Deleted(_) => None,
    }
}
