//! A watch that keeps only what is needed of each object, and reports only changes of that.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kstore_agent_machinery::watch::{Event, Watch};
use kstore_agent_machinery::world::kinds::Key;
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::Object;

/// Events that are taken in at once; further ones wait for the next call.
const EVENTS_AT_ONCE: usize = 4096;

/// The keys whose values have changed, each with its previous value.
pub(crate) type Changes<V> = Vec<(Key, Option<V>)>;

/// The objects of kind `K`, each reduced to a `V`.
#[derive(Debug)]
pub(crate) struct Mirror<K, V = Arc<K>> {
    watch: Watch<K>,
    reduce: fn(Arc<K>) -> Option<V>,
    pub(crate) values: BTreeMap<Key, V>,
}

impl<K: Object + Send + Sync + 'static, V: PartialEq> Mirror<K, V> {
    /// Starts watching and waits for the first list. Objects that `reduce` declines are left out.
    pub(crate) async fn start(
        client: &Client,
        field_selector: Option<&str>,
        reduce: fn(Arc<K>) -> Option<V>,
    ) -> Self {
        let mut watch = Watch::start(client, "", field_selector);
        let listed = watch.next().await;
        let mut mirror = Self { watch, reduce, values: BTreeMap::new() };
        mirror.apply(listed, &mut Changes::new());
        mirror
    }

    /// Waits until a value has changed. Cancel-safe.
    pub(crate) async fn changed(&mut self) -> Changes<V> {
        let mut changes = Changes::new();
        while changes.is_empty() {
            let event = self.watch.next().await;
            self.apply(event, &mut changes);
            changes.extend(self.catch_up());
        }
        changes
    }

    /// Takes in the events that have arrived already.
    pub(crate) fn catch_up(&mut self) -> Changes<V> {
        let mut changes = Changes::new();
        for _ in 0..EVENTS_AT_ONCE {
            let Some(event) = self.watch.try_next() else { break };
            self.apply(event, &mut changes);
        }
        changes
    }

    fn apply(&mut self, event: Event<K>, changes: &mut Changes<V>) {
        match event {
            Event::Applied(object) => {
                self.set(Key::of(object.metadata()), (self.reduce)(object), changes);
            }
            Event::Deleted(object) => self.set(Key::of(object.metadata()), None, changes),
            Event::Listed(objects) => {
                let mut gone: BTreeSet<Key> = self.values.keys().cloned().collect();
                for object in objects {
                    gone.remove(&Key::of(object.metadata()));
                    self.apply(Event::Applied(object), changes);
                }
                for key in gone {
                    self.set(key, None, changes);
                }
            }
        }
    }

    fn set(&mut self, key: Key, value: Option<V>, changes: &mut Changes<V>) {
        if self.values.get(&key) == value.as_ref() {
            return;
        }
        let previous = match value {
            Some(value) => self.values.insert(key.clone(), value),
            None => self.values.remove(&key),
        };
        changes.push((key, previous));
    }
}
