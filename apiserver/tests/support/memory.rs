//! A store in memory that keeps everything: the model that tests of the REST API run on.

mod model;

use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::{self, BoxStream};
use tokio::sync::watch;

use kstore_apiserver::storage::{
    Condition, Freshness, Got, Guarded, ListQuery, Listed, Storage, StorageError, StorageFuture,
    WatchItem, WatchStream, Written,
};

use model::Model;

/// A store in memory.
#[derive(Debug)]
pub(crate) struct MemoryStorage {
    state: std::sync::Arc<Mutex<Model>>,
    revision: watch::Sender<u64>,
}

impl Default for MemoryStorage {
    fn default() -> Self {
        let state = Model::empty();
        Self { state: std::sync::Arc::new(Mutex::new(state)), revision: watch::Sender::new(1) }
    }
}

fn lock(state: &Mutex<Model>) -> MutexGuard<'_, Model> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Storage for MemoryStorage {
    fn get(&self, key: Bytes, freshness: Freshness) -> StorageFuture<'_, Got> {
        let got = lock(&self.state).get(&key, freshness);
        // Others come in between a look and what is made of it, as they do in a real store.
        Box::pin(async move {
            tokio::task::yield_now().await;
            got
        })
    }

    fn list(&self, query: ListQuery) -> StorageFuture<'_, Listed> {
        let listed = lock(&self.state).list(&query);
        Box::pin(async move { listed })
    }

    fn write_if(
        &self,
        conditions: Vec<Condition>,
        writes: Vec<Guarded>,
    ) -> StorageFuture<'_, Written> {
        let mut state = lock(&self.state);
        let written = state.write(&conditions, writes);
        self.revision.send_replace(state.revision);
        Box::pin(async move { Ok(written) })
    }

    fn watch(&self, start: Bytes, end: Bytes, from: u64) -> StorageFuture<'_, WatchStream> {
        let state = std::sync::Arc::clone(&self.state);
        let revision = self.revision.subscribe();
        Box::pin(async move {
            let (now, compacted) = {
                let state = lock(&state);
                (state.revision, state.compacted)
            };
            let from = if from == 0 { now + 1 } else { from };
            if from < compacted {
                return Err(StorageError::Compacted(compacted));
            }
            Ok(changes(state, revision, (start, end), from))
        })
    }

    fn current_revision(&self) -> StorageFuture<'_, u64> {
        let revision = lock(&self.state).revision;
        Box::pin(async move { Ok(revision) })
    }

    fn compact(&self, revision: u64) -> StorageFuture<'_, ()> {
        let mut state = lock(&self.state);
        state.compacted = state.compacted.max(revision);
        Box::pin(async move { Ok(()) })
    }

    fn grant_lease(&self, _seconds: i64) -> StorageFuture<'_, i64> {
        let lease = lock(&self.state).grant_lease();
        Box::pin(async move { Ok(lease) })
    }
}

/// What happens to keys of a range from a revision on.
fn changes(
    state: std::sync::Arc<Mutex<Model>>,
    revision: watch::Receiver<u64>,
    range: (Bytes, Bytes),
    from: u64,
) -> BoxStream<'static, Result<WatchItem, StorageError>> {
    let start = (state, revision, range, from);
    stream::unfold(start, |(state, mut revision, range, from)| async move {
        loop {
            let now = *revision.borrow_and_update();
            let next = lock(&state).next(&range, from);
            if let Some((changes, after)) = next {
                return Some((Ok(WatchItem::Changes(changes)), (state, revision, range, after)));
            }
            if now >= from {
                let item = Ok(WatchItem::Progress(now));
                return Some((item, (state, revision, range, now + 1)));
            }
            revision.changed().await.ok()?;
        }
    })
    .boxed()
}
