//! What an API server does by itself: default objects, its own service, roles kept current,
//! compaction.
//!
//! ```text
//!   prepare ─► default namespaces, roles, classes: those that are missing, together
//!           ─► roles, bindings, pods, volumes, webhooks, policies and APIServices read and followed
//!           ─► local APIServices registered ─► ready
//!           ─► rules of roles that collect others' ([`crate::collected_roles`])
//!           ─► the `kubernetes` service and its endpoints; events beyond an hour go by their lease
//!           ─► every five minutes: what was written five minutes ago is compacted; what caches hold for
//!              nobody is forgotten
//! ```

mod policy_status;
mod service;

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use kstore_kinds::{Catalogue, Kind, api_service};
use kstore_objects::object::{self, Object};
use kstore_objects::raw::{Wanted, sketch};
use kstore_objects::status::Status;
use tokio::sync::oneshot;
use tokio::time::sleep;

use crate::admission::dynamic;
use crate::aggregation::{availability, registration};
use crate::auth::lookup::Answer;
use crate::auth::node::read_of_pods;
use crate::auth::rbac::PolicyKind;
use crate::auth::secret_token::day;
use crate::registry::metadata;
use crate::registry::stored::{behind, encode, key, prefix};
use crate::registry::{failure, object_of};
use crate::server::Server;
use crate::storage::{Freshness, Guarded, ListQuery, StorageError, WatchItem, Written};
use crate::{bootstrap, collected_roles, definitions};

/// How long to wait before something that failed is tried again.
const PAUSE: Duration = Duration::from_millis(500);

/// How often history is compacted, and how old what goes is (upstream's number).
const COMPACTION: Duration = Duration::from_secs(300);

/// How long caches keep what nobody asks for, at least.
const UNUSED: Duration = Duration::from_secs(300);

/// How many objects are written at once: a transaction has room for 128 operations.
pub(crate) const TOGETHER: usize = 100;

/// Makes the server ready, then keeps house for as long as it is polled. Boxed, so that all of it is
/// compiled with this crate.
#[must_use]
pub fn run(server: Arc<Server>) -> BoxFuture<'static, ()> {
    Box::pin(keep(server))
}

async fn keep(server: Arc<Server>) {
    let mut told = false;
    while let Err(status) = prepare(&server).await {
        if !told {
            tracing::warn!(why = %status, "not ready yet; trying again");
            told = true;
        }
        sleep(PAUSE).await;
    }
    let mut tasks = tokio::task::JoinSet::new();
    let mut read = Vec::new();
    for followed in
        FOLLOWED.into_iter().chain(dynamic::RESOURCES.map(|name| (dynamic::GROUP, name)))
    {
        let (done, is_read) = oneshot::channel();
        tasks.spawn(follow(Arc::clone(&server), followed, done));
        read.push(is_read);
    }
    let (done, is_read) = oneshot::channel();
    tasks.spawn(definitions::run(Arc::clone(&server), done));
    read.push(is_read);
    for is_read in read {
        // It fails only if the task ended, and those do not.
        drop(is_read.await);
    }
    server.registry.admission.mark_read();
    tasks.spawn(availability::run(Arc::clone(&server)));
    let (tried, has_tried) = oneshot::channel();
    tasks.spawn(registration::run(Arc::clone(&server), tried));
    // It fails if APIServices are not served.
    drop(has_tried.await);
    server.ready.store(true, Ordering::Release);
    tasks.spawn(service::keep(Arc::clone(&server)));
    tasks.spawn(policy_status::run(Arc::clone(&server.registry)));
    tasks.spawn(compact(Arc::clone(&server)));
    tasks.spawn(forget_unused(Arc::clone(&server)));
    tasks.spawn(collected_roles::run(Arc::clone(&server)));
    while tasks.join_next().await.is_some() {}
}

/// Writes the default objects that are missing, and brings roles up to date that say they may be.
async fn prepare(server: &Server) -> Answer<()> {
    let registry = &server.registry;
    registry.storage.learn().await.map_err(failure)?;
    let mut missing = Vec::new();
    // One look for all: what another server writes meanwhile refuses the writes, which are guarded.
    let mut freshness = Freshness::Latest;
    let now = metadata::timestamp(registry.now());
    let range = bootstrap::service_range(&registry.network.cidrs(), &now);
    let all = bootstrap::objects().into_iter().chain(bootstrap::controller_bindings());
    let mut authorities = bootstrap::client_authorities(&server.client_authorities);
    server.front_proxy.publish(&mut authorities);
    let all = all.chain([range, authorities, bootstrap::token_tracking(&day(registry.now()))]);
    let catalogue = registry.catalogue();
    for object in all {
        let Some(kind) = kind_of(&catalogue, &object) else { continue };
        let key = key(kind, object::namespace(&object), object::name(&object));
        let got = registry.storage.get(key.clone(), freshness).await.map_err(failure)?;
        freshness = Freshness::NotOlderThan(got.revision);
        let (expected, object) = match got.stored {
            None => (0, server.dressed(kind, object)),
            Some(stored) => {
                let old = object_of(kind, &stored.value, stored.mod_revision)?;
                let Some(new) = bootstrap::reconciled(&old, &object) else { continue };
                (stored.mod_revision, new)
            }
        };
        let value = Some(encode(&object)?);
        missing.push(Guarded { key, expected, value, lease: 0 });
    }
    for writes in missing.chunks(TOGETHER) {
        match registry.storage.write(writes.to_vec()).await.map_err(failure)? {
            Written::Done { .. } => {}
            // Another server was faster with one of them: look again.
            Written::Refused { .. } => return Err(Box::new(Status::unavailable("again"))),
        }
    }
    Ok(())
}

fn kind_of<'a>(catalogue: &'a Catalogue, object: &Object) -> Option<&'a Arc<Kind>> {
    let version = object::text(object, &["apiVersion"]);
    let (group, version) = version.split_once('/').unwrap_or(("", version));
    catalogue.kind(group, version, object::text(object, &["kind"]))
}

impl Server {
    /// A default object as a create would have made it.
    fn dressed(&self, kind: &Kind, mut object: Object) -> Object {
        kind.default(&mut object);
        let registry = &self.registry;
        metadata::fill_new(&mut object, kind, registry.now(), registry.uuid());
        let status = object.remove("status");
        kind.prepare_create(&mut object);
        // Nobody else will say it.
        object.extend(status.map(|status| ("status".to_owned(), status)));
        object
    }
}

/// What is kept in memory: group and plural name.
const FOLLOWED: [(&str, &str); 8] = [
    (api_service::GROUP, api_service::RESOURCE),
    ("rbac.authorization.k8s.io", "clusterroles"),
    ("rbac.authorization.k8s.io", "clusterrolebindings"),
    ("rbac.authorization.k8s.io", "roles"),
    ("rbac.authorization.k8s.io", "rolebindings"),
    ("", "pods"),
    ("", "persistentvolumes"),
    ("storage.k8s.io", "volumeattachments"),
];

/// Reads all objects of a kind, says so, and follows what happens to them.
async fn follow(
    server: Arc<Server>,
    (group, resource): (&'static str, &'static str),
    done: oneshot::Sender<()>,
) {
    let catalogue = server.registry.catalogue();
    let Some(kind) = catalogue.preferred(group, resource) else { return };
    let mut done = Some(done);
    let mut known = BTreeSet::new();
    loop {
        let outcome = follow_once(&server, kind, &mut done, &mut known).await;
        if let Err(error) = outcome
            && !matches!(error, StorageError::Compacted(_))
        {
            tracing::warn!(%error, resource, "following again");
        }
        sleep(PAUSE).await;
    }
}

async fn follow_once(
    server: &Server,
    kind: &Kind,
    done: &mut Option<oneshot::Sender<()>>,
    known: &mut BTreeSet<Bytes>,
) -> Result<(), StorageError> {
    let storage = &server.registry.storage;
    let start = Bytes::from(prefix(kind, ""));
    let end = behind(&prefix(kind, ""));
    let query = ListQuery { start: start.clone(), end: end.clone(), ..ListQuery::default() };
    let listed = storage.list(query).await?;
    let mut gone = std::mem::take(known);
    for stored in &listed.items {
        gone.remove(&stored.key);
        known.insert(stored.key.clone());
        server.take(kind, &stored.key, Some(&stored.value));
    }
    for key in gone {
        server.take(kind, &key, None);
    }
    server.registry.admission.followed(kind, listed.revision);
    if let Some(done) = done.take() {
        // Nobody listens any more when the server stops.
        let _unheard = done.send(());
    }
    let mut changes = storage.watch(start, end, listed.revision + 1).await?;
    while let Some(item) = changes.next().await {
        let WatchItem::Changes(changes) = item? else { continue };
        for change in changes {
            match change.value {
                Some(_) => known.insert(change.key.clone()),
                None => known.remove(&change.key),
            };
            server.take(kind, &change.key, change.value.as_ref());
            server.registry.admission.followed(kind, change.revision);
        }
    }
    Ok(())
}

impl Server {
    /// Takes over how an object stands.
    fn take(&self, kind: &Kind, key: &Bytes, value: Option<&Bytes>) {
        let which = PolicyKind::of_resource(&kind.resource);
        let object = value.and_then(|value| match &*kind.resource {
            "pods" => part_of_pod(kind, value),
            _ => object_of(kind, value, 0).ok(),
        });
        let text = String::from_utf8_lossy(key);
        let own = text.strip_prefix(&prefix(kind, "")).unwrap_or_default();
        let (namespace, name) = own.split_once('/').unwrap_or(("", own));
        match which {
            Some(which) => {
                self.access
                    .change_policy(|policy| policy.apply(which, object.as_ref(), namespace, name));
                if which == PolicyKind::ClusterRole {
                    self.roles_changed.notify_one();
                }
            }
            None if kind.group == api_service::GROUP => self.aggregator.take(name, object.as_ref()),
            None if kind.group == dynamic::GROUP => {
                self.registry.admission.take(&kind.resource, name, object.as_ref());
            }
            None => self.access.change_nodes(|nodes| match &*kind.resource {
                "persistentvolumes" => nodes.apply_volume(object.as_ref(), name),
                "volumeattachments" => nodes.apply_attachment(object.as_ref(), name),
                _ => nodes.apply_pod(object.as_ref(), namespace, name),
            }),
        }
    }
}

/// What is followed of a pod: its status, which changes most, is no part of it.
fn part_of_pod(kind: &Kind, value: &Bytes) -> Option<Object> {
    static READ: LazyLock<Wanted> = LazyLock::new(read_of_pods);
    sketch(value, &READ).ok().or_else(|| object_of(kind, value, 0).ok())
}

/// Gives memory back that caches hold for nobody.
async fn forget_unused(server: Arc<Server>) {
    loop {
        sleep(UNUSED).await;
        server.schemas.forget_unused();
        server.registry.forms.forget_unused();
        server.registry.traits.forget_unused();
        server.registry.trees.forget_unused();
        server.registry.converters.clear();
        for custom in server.registry.catalogue().iter().filter_map(|kind| kind.custom()) {
            custom.definition.forget_unused();
        }
    }
}

/// Moves the horizon below which history goes, five minutes behind. Of several servers the first
/// one in each round does it: they agree by upstream's key, `compact_rev_key`.
async fn compact(server: Arc<Server>) {
    let storage = &server.registry.storage;
    let key = Bytes::from_static(b"compact_rev_key");
    let mut seen = 0;
    let mut revision = 0;
    loop {
        sleep(COMPACTION).await;
        let Ok(got) = storage.get(key.clone(), Freshness::Latest).await else { continue };
        let held = got.stored.map_or(0, |stored| stored.mod_revision);
        if held != seen {
            // Somebody else has compacted in this round.
            seen = held;
            revision = got.revision;
            continue;
        }
        let value = Some(Bytes::from(revision.to_string()));
        let write = Guarded { key: key.clone(), expected: held, value, lease: 0 };
        if let Ok(Written::Done { revision: now }) = storage.write(vec![write]).await {
            if revision > 0
                && let Err(error) = storage.compact(revision).await
            {
                tracing::warn!(%error, revision, "not compacted; the next round tries again");
            }
            seen = now;
            revision = now;
        }
    }
}
