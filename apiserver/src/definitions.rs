//! Definitions of custom resources: what they define is served, their names are accepted, and those that end are
//! emptied.
//!
//! ```text
//!   definitions ─► followed ─► names accepted, established ─► kinds ─► catalogue, which every request begins with
//!                     └─ being deleted ─► objects deleted ─► none left ─► let go
//! ```
//!
//! Every member does this; writes are guarded, so the first one counts.

mod accept;
mod end;
mod summary;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use kstore_kinds::custom::{self, Definition};
use kstore_kinds::{Catalogue, Kind};
use kstore_objects::object::{self, Object};
use kstore_objects::status::Status;
use tokio::sync::oneshot;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, sleep_until};

use crate::auth::lookup::Answer;
use crate::registry::stored::{self, DEFINITIONS, definition_key};
use crate::registry::{Call, Noted, Part, failure};
use crate::server::Server;
use crate::storage::{Freshness, ListQuery, StorageError, WatchItem};

use summary::Summary;

const GROUP: &str = "apiextensions.k8s.io";
const RESOURCE: &str = "customresourcedefinitions";

/// How long to wait before something that failed is tried again.
const PAUSE: Duration = Duration::from_millis(500);

/// How long a request waits for a kind that another member serves already.
const PATIENCE: Duration = Duration::from_secs(2);

/// How many bytes of definitions are read at a time.
const PAGE_BYTES: usize = 1 << 20;

/// A definition as it was seen last.
struct Known {
    summary: Summary,
    definition: Option<Arc<Definition>>,
    kinds: Vec<Arc<Kind>>,
}

/// All definitions, by name.
type All = BTreeMap<String, Known>;

/// What is to be done about definitions.
#[derive(Default)]
struct Work {
    /// Names of those whose names may have to be accepted, in the order in which they came.
    waiting: VecDeque<String>,
    /// Those for which that failed, and when they are tried again.
    failed: BTreeSet<String>,
    again: Option<Instant>,
    /// Those that are being emptied, by uid.
    ending: BTreeMap<String, AbortHandle>,
    endings: JoinSet<()>,
}

/// Follows the definitions for as long as it is polled; `read` hears when all are known.
pub(crate) async fn run(server: Arc<Server>, read: oneshot::Sender<()>) {
    let mut read = Some(read);
    let mut all = All::new();
    loop {
        if let Err(error) = follow(&server, &mut all, &mut read).await
            && !matches!(error, StorageError::Compacted(_))
        {
            tracing::warn!(%error, "definitions of custom resources are followed again");
        }
        sleep(PAUSE).await;
    }
}

/// Reads all definitions anew, page by page; returns the revision of their state.
async fn read_all(
    server: &Arc<Server>,
    all: &mut All,
    work: &mut Work,
) -> Result<u64, StorageError> {
    let (start, end) = (Bytes::from_static(DEFINITIONS.as_bytes()), stored::behind(DEFINITIONS));
    let mut query = ListQuery { start, end, bytes: PAGE_BYTES, ..ListQuery::default() };
    let (mut read, mut order) = (All::new(), BTreeSet::new());
    let revision = loop {
        let page = server.registry.storage.list(query.clone()).await?;
        for stored in &page.items {
            let name = name_of(&stored.key);
            let old = all.get(&name).and_then(|known| known.definition.clone());
            take(&mut read, (&name, old), Some(&stored.value), stored.mod_revision);
            order.insert((stored.mod_revision, name));
        }
        let Some(last) = page.items.last().filter(|_| page.more) else { break page.revision };
        query.start = [&last.key[..], &[0]].concat().into();
        query.freshness = Freshness::Exactly(page.revision);
    };
    *all = read;
    // Names are accepted in the order in which definitions were last changed.
    for (_, name) in order {
        work.add(server, all, &name);
    }
    Ok(revision)
}

async fn follow(
    server: &Arc<Server>,
    all: &mut All,
    read: &mut Option<oneshot::Sender<()>>,
) -> Result<(), StorageError> {
    let mut work = Work::default();
    let revision = read_all(server, all, &mut work).await?;
    publish(server, all);
    if let Some(read) = read.take() {
        // Nobody listens any more when the server stops.
        let _unheard = read.send(());
    }
    let (start, end) = (Bytes::from_static(DEFINITIONS.as_bytes()), stored::behind(DEFINITIONS));
    let mut changes = server.registry.storage.watch(start, end, revision + 1).await?;
    let mut settling = None;
    loop {
        // One at a time, so that each sees the names that the one before it got. What changes is served meanwhile.
        if settling.is_none() {
            settling = work.next(server, all);
        }
        tokio::select! {
            biased;
            (name, settled) = ended(&mut settling) => {
                settling = None;
                work.settled(all, name, settled);
            }
            () = sleep_until(work.again.unwrap_or_else(Instant::now)), if work.again.is_some() => {
                work.again = None;
                work.waiting.extend(std::mem::take(&mut work.failed));
            }
            item = changes.next() => {
                let Some(item) = item else { return Ok(()) };
                let WatchItem::Changes(changes) = item? else { continue };
                for change in changes {
                    let name = name_of(&change.key);
                    let old = all.get(&name).and_then(|known| known.definition.clone());
                    let group = all.get(&name).map(|known| known.summary.group.clone());
                    take(all, (&name, old), change.value.as_ref(), change.revision);
                    work.add(server, all, &name);
                    work.revisit(all, &group.unwrap_or_default(), &name);
                }
                publish(server, all);
            }
        }
    }
}

/// Names being accepted: the definition's name, and what it is then.
type Settling = BoxFuture<'static, (String, Answer<Option<Object>>)>;

async fn ended(settling: &mut Option<Settling>) -> (String, Answer<Option<Object>>) {
    match settling {
        Some(settling) => settling.await,
        None => std::future::pending().await,
    }
}

impl Work {
    /// Notes what is to be done about a definition that has changed.
    fn add(&mut self, server: &Arc<Server>, all: &All, name: &str) {
        let Some(known) = all.get(name) else { return };
        if !known.summary.is_deleting {
            return self.queue(name);
        }
        self.ending.retain(|_, task| !task.is_finished());
        while self.endings.try_join_next().is_some() {}
        let uid = known.summary.uid.clone();
        if known.summary.needs_cleanup && !self.ending.contains_key(&uid) {
            let ending = end::run(Arc::clone(server), name.to_owned(), uid.clone());
            self.ending.insert(uid, self.endings.spawn(ending));
        }
    }

    fn queue(&mut self, name: &str) {
        if !self.waiting.iter().any(|waiting| waiting == name) {
            self.waiting.push_back(name.to_owned());
        }
    }

    /// A definition that changed or went may have left names to others of its group.
    fn revisit(&mut self, all: &All, group: &str, but: &str) {
        for (name, known) in all {
            if name != but && known.summary.group == group && known.summary.is_refused {
                self.queue(name);
            }
        }
    }

    /// Begins to accept the names of the next definition.
    fn next(&mut self, server: &Arc<Server>, all: &All) -> Option<Settling> {
        while let Some(name) = self.waiting.pop_front() {
            let Some(known) = all.get(&name) else { continue };
            let others = all.values().filter(|other| !std::ptr::eq(*other, known));
            let taken = accept::Taken::by(others.map(|other| &other.summary), &known.summary.group);
            let server = Arc::clone(server);
            return Some(Box::pin(async move {
                let settled = accept::settle(&server, &name, &taken).await;
                (name, settled)
            }));
        }
        None
    }

    /// Notes which names a definition has now, so that nobody else gets them, or that it must be tried again.
    fn settled(&mut self, all: &mut All, name: String, settled: Answer<Option<Object>>) {
        let Some(known) = all.get_mut(&name) else { return };
        match settled {
            Ok(Some(new)) if object::uid(&new) == known.summary.uid => {
                let new = Summary::of(&new);
                known.summary.is_refused = new.is_refused;
                if known.summary.accepted != new.accepted {
                    known.summary.accepted = new.accepted;
                    self.revisit(all, &new.group, &name);
                }
            }
            Ok(_) => {}
            Err(status) => {
                tracing::warn!(why = %status, name, "the names of a definition are not accepted yet");
                // It may have happened all the same: until that is known, nobody else gets them.
                known.summary.accepted = known.summary.wanted.clone();
                self.failed.insert(name);
                self.again = Some(Instant::now() + PAUSE);
            }
        }
    }
}

fn name_of(key: &Bytes) -> String {
    String::from_utf8_lossy(key).strip_prefix(DEFINITIONS).unwrap_or_default().to_owned()
}

/// Takes over how a definition stands; it was `before`.
fn take(
    all: &mut All,
    (name, before): (&str, Option<Arc<Definition>>),
    value: Option<&Bytes>,
    revision: u64,
) {
    let object = value.and_then(|value| stored::decode(value, revision).ok());
    let Some(object) = object else {
        all.remove(name);
        return;
    };
    let kinds = custom::kinds(&object, revision, before.as_deref());
    let definition = kinds.first().and_then(|kind| kind.custom());
    let definition = definition.map(|custom| Arc::clone(&custom.definition));
    all.insert(name.to_owned(), Known { summary: Summary::of(&object), definition, kinds });
}

/// Serves what all definitions define from now on.
fn publish(server: &Server, all: &All) {
    let kinds: Vec<Arc<Kind>> = all.values().flat_map(|known| known.kinds.clone()).collect();
    let catalogue = &server.registry.catalogue;
    let next = server.registry.catalogue().with_custom(kinds);
    *catalogue.write().unwrap_or_else(PoisonError::into_inner) = Arc::clone(&next);
    // What was kept for kinds that have gone goes, too.
    server.registry.feeds.retain(&next);
    server.registry.trackers.retain(&next);
    server.aggregator.registration_due.notify_one();
}

/// Changes a definition as the server itself does; the answer is what it is then.
async fn change(
    server: &Server,
    name: &str,
    part: Part,
    mut make: impl FnMut(&mut Object) + Send,
) -> Answer<Option<Object>> {
    let catalogue = server.registry.catalogue();
    let kind = catalogue.preferred(GROUP, RESOURCE);
    let kind = kind.ok_or_else(|| Status::internal("there are no definitions"))?;
    let call = Call {
        subresource: if part == Part::Status { "status" } else { "" },
        noted: Noted::Manager("kube-apiserver"),
        ..Call::of_server(kind, "", name)
    };
    let changed = server.registry.change(&call, part, |old| {
        let mut new = old.clone();
        make(&mut new);
        Ok(new)
    });
    match changed.await {
        Err(status) if status.code == 404 => Ok(None),
        changed => changed.map(Some),
    }
}

/// The catalogue once it has a resource that another member may serve already; `None` if there is none.
pub(crate) async fn wait_until_served(
    server: &Server,
    (group, version, resource): (&str, &str, &str),
) -> Answer<Option<Arc<Catalogue>>> {
    let registry = &server.registry;
    let key = definition_key(&format!("{resource}.{group}"));
    let got = registry.storage.get(key, Freshness::Latest).await.map_err(failure)?;
    let Some(stored) = got.stored else { return Ok(None) };
    let object = stored::decode(&stored.value, stored.mod_revision)?;
    let kinds = custom::kinds(&object, stored.mod_revision, None);
    if !kinds.iter().any(|kind| kind.is_served() && kind.version == version) {
        return Ok(None);
    }
    let begun = Instant::now();
    while begun.elapsed() < PATIENCE {
        let catalogue = registry.catalogue();
        if catalogue.resource(group, version, resource).is_some() {
            return Ok(Some(catalogue));
        }
        sleep(Duration::from_millis(5)).await;
    }
    Ok(None)
}
