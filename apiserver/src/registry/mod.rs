//! What the verbs do: between an object that was decoded and checked for its shape, and the store.
//!
//! ```text
//!   create ─┐                                   ┌─► prepare, default, admit, validate
//!   update ─┼─► current state ─► what it becomes ┤
//!   patch  ─┤        ▲                           └─► one write, guarded by the revision read
//!   delete ─┘        └───────── somebody was faster: again ──────────┘
//!   get, list ─► stored bytes at a revision ─┬─► the client's form (http)
//!   watch ─► feed of the kind ───────────────┘
//! ```
//!
//! Invariant: every write is guarded by the revision of the state that it was made from, so that
//! nothing that somebody else wrote in between is lost.
//! Invariant: a write that changes nothing makes no revision.

mod admit;
mod apply;
pub(crate) mod cache;
mod call;
mod convert;
mod create;
mod delete;
mod event_lease;
mod evict;
mod feed;
mod filter;
mod list;
mod lookup;
mod made;
pub(crate) mod metadata;
mod patch;
pub(crate) mod revision;
mod scale;
mod service;
pub(crate) mod splice;
pub(crate) mod stored;
mod turns;
mod update;
mod watch;

use std::sync::{Arc, PoisonError, RwLock};

use bytes::Bytes;
use kstore_host::{Clock, Random};
use kstore_kinds::{Catalogue, Kind};
use kstore_objects::object::{self, Object};
use kstore_objects::status::Status;
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::access::Access;
use crate::admission::dynamic::Configuration;
use crate::auth::lookup::Answer;
use crate::managers::Trackers;
use crate::storage::{
    ANY, Condition, Freshness, Guarded, History, Storage, StorageError, Stored, WRITER, Written,
};
use crate::throttle::Throttle;

pub(crate) use apply::Wish;
pub(crate) use cache::Cache;
pub(crate) use call::{Call, DryRun, Noted};
pub(crate) use convert::Converters;
pub(crate) use delete::{DeleteOptions, Deleted, Propagation};
pub(crate) use event_lease::EventLeases;
pub(crate) use feed::{Feeds, Form as EventForm, Told};
pub(crate) use filter::{Filter, Traits};
pub(crate) use list::{ListOptions, Page, Rest};
pub(crate) use patch::Patch;
pub(crate) use service::ServiceNetwork;
pub(crate) use turns::Turns;
pub(crate) use update::{Part, Updated};
pub(crate) use watch::{Shown as WatchShown, WatchEvent, WatchOptions, Watcher};

/// How often a write is tried when what it depends on keeps changing; then it is a conflict.
const ATTEMPTS: usize = 16;

/// The same when others change the object itself. Each lost race is another's won, so this is more than there are
/// writes under way: behind a webhook all of them may race. (Upstream tries until the request's time is over.)
const RACES: usize = 256;

/// The objects, and what may be done to them.
pub(crate) struct Registry {
    pub(crate) storage: Arc<dyn Storage>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) random: Arc<dyn Random>,
    pub(crate) network: ServiceNetwork,
    pub(crate) access: Arc<Access>,
    pub(crate) event_leases: EventLeases,
    /// The admission plugins that the operator left out.
    pub(crate) left_out: Vec<String>,
    /// The webhooks and policies in force.
    pub(crate) admission: Configuration,
    pub(crate) converters: Converters,
    pub(crate) feeds: Feeds,
    pub(crate) turns: Turns,
    pub(crate) throttle: Throttle,
    pub(crate) trackers: Trackers,
    /// Forms of objects for lists.
    pub(crate) forms: Cache<Bytes>,
    /// What selectors look at.
    pub(crate) traits: Cache<Arc<Traits>>,
    /// Objects that admission reads again and again.
    pub(crate) trees: Cache<Arc<Object>>,
    /// A turn for each write of a large object: its tree takes a second of a processor at worst, and whoever else
    /// asks must not wait for that.
    pub(crate) large_writes: Semaphore,
    /// The same for writes that may wait for a webhook, which must not hold up the others.
    pub(crate) large_writes_with_webhooks: Semaphore,
    /// A turn for each long list that is made of trees.
    pub(crate) trees_of_lists: Semaphore,
    /// What is served now.
    pub(crate) catalogue: RwLock<Arc<Catalogue>>,
}

/// From so many bytes on the write of an object takes its turn.
const LARGE_BYTES: usize = 64 << 10;

/// Large writes that wait for webhooks have so many times [`LARGE_BYTES`] together; further ones wait for them.
pub(crate) const WAITING_SHARES: usize = 48;

/// States of a namespace that are looked at for its beginning.
const NAMESPACE_STATES: usize = 100;

impl Registry {
    /// What is served now; a request keeps the catalogue that it began with.
    pub(crate) fn catalogue(&self) -> Arc<Catalogue> {
        Arc::clone(&self.catalogue.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Seconds since 1970.
    pub(crate) fn now(&self) -> i64 {
        i64::try_from(self.clock.wall().as_secs()).unwrap_or(i64::MAX)
    }

    /// A new unique id.
    pub(crate) fn uuid(&self) -> String {
        metadata::uuid(&*self.random)
    }

    /// What is stored of an object as of now.
    pub(crate) async fn stored(&self, call: &Call<'_>) -> Answer<Stored> {
        self.stored_at(call, Freshness::Latest).await
    }

    /// What is stored of an object, that fresh.
    pub(crate) async fn stored_at(&self, call: &Call<'_>, freshness: Freshness) -> Answer<Stored> {
        let got = self.storage.get(call.key(), freshness).await.map_err(failure)?;
        got.stored.ok_or_else(|| call.not_found())
    }

    /// What an object was, newest first. What lay in an earlier namespace of the same name belonged to
    /// others, and is left out.
    pub(crate) async fn history(&self, call: &Call<'_>, count: usize) -> Answer<History> {
        let mut history = self.storage.history(call.key(), count).await.map_err(failure)?;
        if call.kind.is_namespaced() && !call.namespace.is_empty() {
            let begun = self.begin_of_namespace(call.namespace).await?;
            let all = history.states.len();
            history.states.retain(|state| state.revision > begun);
            history.forgotten |= history.states.len() < all;
        }
        Ok(history)
    }

    /// The revision behind which everything belongs to the namespace that has this name now, or had it
    /// last: that of the newest deletion, or of the oldest state that is looked at.
    async fn begin_of_namespace(&self, name: &str) -> Answer<u64> {
        let key = stored::namespace_key(name);
        let states = self.storage.history(key, NAMESPACE_STATES).await.map_err(failure)?.states;
        let deleted = states.iter().find(|state| state.value.is_none());
        let oldest = states.last().filter(|_| states.len() >= NAMESPACE_STATES);
        Ok(deleted.or(oldest).map_or(0, |state| state.revision))
    }

    /// Writes changes of objects, and who made them where that is remembered.
    pub(crate) async fn write(&self, call: &Call<'_>, writes: Vec<Guarded>) -> Answer<Written> {
        self.write_if(call, None, writes).await
    }

    /// The same, if what the changes depend on is as it was.
    async fn write_if(
        &self,
        call: &Call<'_>,
        condition: Option<Condition>,
        mut writes: Vec<Guarded>,
    ) -> Answer<Written> {
        if self.storage.keeps_history() {
            let value = Some(Bytes::from(call.user.name.clone()));
            writes.push(Guarded {
                key: Bytes::from_static(WRITER),
                expected: ANY,
                value,
                lease: 0,
            });
        }
        let mut conditions: Vec<Condition> = condition.into_iter().collect();
        conditions.extend(self.definition_stands(call, &writes).await?);
        let written = self.storage.write_if(conditions, writes).await;
        if let Ok(Written::Done { revision }) = written {
            self.admission.in_force(call.kind, revision).await;
        }
        written.map_err(|error| match error {
            // Whether it happened is not known, and clients repeat what they are told to try again.
            StorageError::Unavailable(_) => {
                Box::new(Status::new(503, "ServiceUnavailable", error.to_string()))
            }
            other => failure(other),
        })
    }

    /// That the definition of a custom resource is as the kind has it: nothing is written by rules that have
    /// changed, and nothing is made of a kind that ends.
    async fn definition_stands(
        &self,
        call: &Call<'_>,
        writes: &[Guarded],
    ) -> Answer<Option<Condition>> {
        let Some(custom) = call.kind.custom() else { return Ok(None) };
        let known = &custom.definition;
        let is_new = writes.first().is_some_and(|write| write.expected == 0);
        let key = stored::definition_key(&known.name);
        let got = self.storage.get(key, Freshness::NotOlderThan(0)).await.map_err(failure)?;
        let now = match got.stored {
            Some(stored) if stored.mod_revision == known.revision => {
                Some((stored, known.is_ending))
            }
            Some(stored) => {
                let object = stored::decode(&stored.value, stored.mod_revision)?;
                if !known.is_still(&object) {
                    let text = format!("the definition {} has changed", known.name);
                    return Err(Box::new(Status::unavailable(text).with_retry_after(1)));
                }
                Some((stored, object::is_deleting(&object)))
            }
            None => None,
        };
        match now {
            None if is_new => Err(Box::new(Status::no_such_path())),
            None => Ok(None),
            Some((_, true)) if is_new => {
                let why = "create not allowed while custom resource definition is terminating";
                Err(Box::new(Status::forbidden(call.kind.named(), call.name, why)))
            }
            Some((stored, _)) => {
                Ok(Some(Condition { key: stored.key, revision: stored.mod_revision }))
            }
        }
    }

    /// Waits for a turn to write an object of so many bytes, if that is large.
    async fn turn_for(&self, call: &Call<'_>, bytes: usize) -> Option<SemaphorePermit<'_>> {
        if bytes < LARGE_BYTES {
            return None;
        }
        let may_wait = call.kind.converted_by_webhook().is_some()
            || self.admission.may_call_webhook(self, call.kind, call.namespace).await;
        let shares = u32::try_from((bytes / LARGE_BYTES).min(WAITING_SHARES)).unwrap_or(1);
        // It fails only when it is closed, which nobody does.
        match may_wait {
            true => self.large_writes_with_webhooks.acquire_many(shares).await.ok(),
            false => self.large_writes.acquire().await.ok(),
        }
    }

    /// Runs the checks of a kind. Those of a custom resource evaluate its rules.
    async fn checked<T>(&self, call: &Call<'_>, check: impl FnOnce() -> T) -> T {
        match call.kind.custom() {
            Some(_) => self.throttle.run(call.namespace, check).await,
            None => check(),
        }
    }

    /// That the namespace of a new object is as it is now.
    async fn namespace_stands(&self, call: &Call<'_>) -> Answer<Option<Condition>> {
        if call.namespace.is_empty() {
            return Ok(None);
        }
        let key = stored::namespace_key(call.namespace);
        let got = self.storage.get(key, Freshness::NotOlderThan(0)).await.map_err(failure)?;
        Ok(got.stored.map(|stored| Condition { key: stored.key, revision: stored.mod_revision }))
    }

    /// An object as of now, in the version that was asked for.
    pub(crate) async fn get(&self, call: &Call<'_>) -> Answer<Object> {
        let stored = self.stored(call).await?;
        self.decode(call.kind, &stored.value, stored.mod_revision).await
    }

    /// The answer when a revision is yet to come.
    pub(crate) async fn too_large(&self, asked: u64) -> Box<Status> {
        match self.storage.current_revision().await {
            Ok(current) => list::too_large(asked, current),
            Err(error) => failure(error),
        }
    }

    /// The object of some stored bytes, in the version of a kind.
    pub(crate) fn object_of(&self, kind: &Kind, stored: &Stored) -> Answer<Object> {
        object_of(kind, &stored.value, stored.mod_revision)
    }
}

/// The object of some stored bytes, in the version of a kind. If that takes a webhook, the bytes must have been
/// converted ([`convert`]).
pub(crate) fn object_of(kind: &Kind, value: &[u8], revision: u64) -> Answer<Object> {
    let mut object = stored::decode(value, revision)?;
    if kind.converted_by_webhook().is_none() {
        kind.from_stored(&mut object);
    } else if object::text(&object, &["apiVersion"]) != kind.api_version() {
        return Err(Box::new(Status::internal("an object has not been converted by its webhook")));
    }
    Ok(object)
}

/// What clients are told when the store does not do it.
pub(crate) fn failure(error: StorageError) -> Box<Status> {
    Box::new(match error {
        StorageError::Compacted(_) => Status::expired(error.to_string()),
        StorageError::Future(_) => Status::timeout(error.to_string(), 1),
        StorageError::TooLarge => Status::too_large(
            "Request entity too large: limit is 1572864 (the store takes no larger objects)",
        ),
        StorageError::NoSpace => Status::new(507, "InsufficientStorage", error.to_string()),
        StorageError::Unavailable(_) => {
            Status::new(503, "ServiceUnavailable", error.to_string()).with_retry_after(1)
        }
        StorageError::Damaged(_) => Status::internal(error),
        StorageError::Unsupported(_) => Status::new(501, "NotImplemented", error.to_string()),
    })
}
