//! The store under the API servers: the model of etcd that their tests run on, with the judge at every commit.

#[path = "../../../apiserver/tests/support/model.rs"]
mod model;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use kstore_apiserver::storage::{
    ANY, Condition, Freshness, Got, Guarded, ListQuery, Listed, Storage, StorageError,
    StorageFuture, WatchItem, WatchStream, Written,
};
use kstore_host::Clock as _;
use kstore_testkit::{mix, mix_bytes};
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::faults::Fault;
use crate::judge::Judge;
use crate::network::Origin;
use crate::process::{Broken, Process};
use crate::simulation::{Simulation, lock};
use model::Model;

/// How often an idle watch is told the revision. A real store's second would be most of a run's cost.
const PROGRESS: Duration = Duration::from_secs(20);

/// The first key, and the key behind the last.
type Range = (Bytes, Bytes);

pub(crate) struct Store {
    simulation: Arc<Simulation>,
    model: Mutex<Model>,
    watched: Mutex<BTreeMap<Range, Arc<Notify>>>,
    judge: Mutex<Judge>,
}

impl Store {
    pub(crate) fn new(simulation: &Arc<Simulation>, judge: Judge) -> Arc<Self> {
        Arc::new(Self {
            simulation: Arc::clone(simulation),
            model: Mutex::new(Model::empty()),
            watched: Mutex::default(),
            judge: Mutex::new(judge),
        })
    }

    pub(crate) fn judge(&self) -> MutexGuard<'_, Judge> {
        lock(&self.judge)
    }

    /// Forgets what was before a revision, or before the newest if that is earlier.
    pub(crate) fn compact(&self, revision: u64) {
        let mut model = lock(&self.model);
        model.compacted = revision.clamp(model.compacted, model.revision);
    }

    fn write(
        &self,
        origin: Option<&Arc<Origin>>,
        conditions: &[Condition],
        writes: &[Guarded],
    ) -> Written {
        let written = lock(&self.model).write(conditions, writes.to_vec());
        if matches!(written, Written::Done { .. }) {
            self.simulation.report().writes += 1;
            for write in writes {
                self.digest(write);
                self.judge().observe(origin, &write.key, write.value.as_deref());
                self.wake_watches(&write.key);
            }
        }
        written
    }

    /// Gives a key a new revision, so that writes guarded by the old one conflict.
    fn touch(&self, key: &[u8]) {
        let got = lock(&self.model).get(key, Freshness::Latest);
        if let Ok(Got { stored: Some(stored), .. }) = got {
            let (key, value) = (stored.key, Some(stored.value));
            self.write(None, &[], &[Guarded { key, expected: ANY, value, lease: stored.lease }]);
        }
    }

    fn digest(&self, write: &Guarded) {
        let time = self.simulation.monotonic().as_secs_f64().to_bits();
        let mut report = self.simulation.report();
        let hash = mix_bytes(mix(report.digest, time), &write.key);
        report.digest = mix_bytes(hash, write.value.as_deref().unwrap_or_default());
    }

    fn wake_watches(&self, key: &Bytes) {
        for ((start, end), changed) in lock(&self.watched).iter() {
            if (start..end).contains(&key) {
                changed.notify_waiters();
            }
        }
    }

    /// What a watch at the revision `from` is told next, and where it stands then.
    async fn next(&self, range: &Range, from: u64) -> (WatchItem, u64) {
        let changes = || lock(&self.model).next(range, from);
        let mut found = changes();
        if found.is_none() {
            let changed = Arc::clone(lock(&self.watched).entry(range.clone()).or_default());
            drop(timeout(PROGRESS, changed.notified()).await);
            found = changes();
        }
        let newest = lock(&self.model).revision;
        match found {
            Some((changes, after)) => (WatchItem::Changes(changes), after),
            None => (WatchItem::Progress(newest), from.max(newest + 1)),
        }
    }
}

/// The store as one API server reaches it.
#[derive(Clone)]
pub(crate) struct StoreConnection {
    pub(crate) store: Arc<Store>,
    pub(crate) server: Arc<Process>,
}

impl From<Broken> for StorageError {
    fn from(_: Broken) -> Self {
        Self::Unavailable("the connection broke".to_owned())
    }
}

impl StoreConnection {
    fn call<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Store) -> Result<T, StorageError> + Send + 'static,
    ) -> StorageFuture<'_, T> {
        let store = Arc::clone(&self.store);
        Box::pin(async move { self.server.call(async move { work(&store) }).await? })
    }

    fn events(self, range: Range, from: u64) -> WatchStream {
        let events =
            stream::try_unfold((self, range, from), |(connection, range, from)| async move {
                let (item, from) = connection.store.next(&range, from).await;
                connection.server.receive_event().await?;
                Ok(Some((item, (connection, range, from))))
            });
        events.boxed()
    }
}

impl Storage for StoreConnection {
    fn get(&self, key: Bytes, freshness: Freshness) -> StorageFuture<'_, Got> {
        self.call(move |store| lock(&store.model).get(&key, freshness))
    }

    fn list(&self, query: ListQuery) -> StorageFuture<'_, Listed> {
        self.call(move |store| lock(&store.model).list(&query))
    }

    fn write_if(
        &self,
        conditions: Vec<Condition>,
        writes: Vec<Guarded>,
    ) -> StorageFuture<'_, Written> {
        let origin = Origin::current();
        self.call(move |store| {
            if let (Some(origin), Some(first)) = (&origin, writes.first())
                && first.expected != 0
                && origin.process.is_hit(Fault::Conflict, 3)
            {
                store.touch(&first.key);
            }
            Ok(store.write(origin.as_ref(), &conditions, &writes))
        })
    }

    fn watch(&self, start: Bytes, end: Bytes, from: u64) -> StorageFuture<'_, WatchStream> {
        let connection = self.clone();
        self.call(move |store| {
            let model = lock(&store.model);
            let from = if from == 0 { model.revision + 1 } else { from };
            if from < model.compacted {
                return Err(StorageError::Compacted(model.compacted));
            }
            Ok(connection.events((start, end), from))
        })
    }

    fn current_revision(&self) -> StorageFuture<'_, u64> {
        self.call(|store| Ok(lock(&store.model).revision))
    }

    fn compact(&self, revision: u64) -> StorageFuture<'_, ()> {
        self.call(move |store| {
            store.compact(revision);
            Ok(())
        })
    }

    fn grant_lease(&self, _seconds: i64) -> StorageFuture<'_, i64> {
        self.call(|store| Ok(lock(&store.model).grant_lease()))
    }
}
