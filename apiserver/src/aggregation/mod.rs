//! The aggregation layer: APIServices say which server answers for each version of each API group.
//!
//! ```text
//!   catalogue ─► registration ─► local APIServices ─┐
//!                                                   ├─► Aggregator ─► order of discovery
//!   clients ──────────────────► remote APIServices ─┘       │
//!                                       ▲                   ▼
//!                       `Available` ◄── availability ◄── Backend ─► proxy, discovery, OpenAPI
//! ```
//!
//! Invariant: only a proxied request waits for a backend. Discovery and the OpenAPI index are answered from what
//! the last availability check found.
//! Invariant: what the catalogue has is served whether or not its local APIService exists yet.

pub(crate) mod availability;
mod backend;
mod documents;
pub(crate) mod embedded;
mod priority;
pub(crate) mod proxy;
pub(crate) mod registration;

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, Weak};

use kstore_host::process::most_connections;
use kstore_kinds::{Catalogue, api_service};
use kstore_objects::object::{self, Object};
use tokio::sync::{Notify, Semaphore};

use crate::http::reviews;
use crate::openapi::RemoteSchemas;
pub(crate) use backend::Backend;
use embedded::EmbeddedApi;
use priority::Priority;
use registration::Managed;

/// The APIServices as this server has seen them last.
pub(crate) struct Aggregator {
    known: RwLock<Known>,
    /// A notice whenever the catalogue or an APIService changes.
    pub(crate) registration_due: Notify,
    /// A notice whenever a backend may have come or gone.
    backends_changed: Notify,
    /// Each proxied request takes a file, and the store must keep enough; beyond this bound the answer is 429.
    connections: Arc<Semaphore>,
}

/// The maps are by the name of the APIService.
#[derive(Default)]
struct Known {
    entries: BTreeMap<String, Entry>,
    backends: BTreeMap<String, Arc<Backend>>,
    embedded: Weak<EmbeddedApi>,
}

/// What registration and discovery need of an APIService.
#[derive(Debug, Clone, Copy)]
struct Entry {
    priority: Priority,
    managed: Option<Managed>,
    is_local: bool,
    has_local_condition: bool,
    has_finalizers: bool,
}

impl Entry {
    fn of(api_service: &Object) -> Self {
        let number = |field| object::number(api_service, &["spec", field]).unwrap_or(0);
        Self {
            priority: Priority {
                group: number("groupPriorityMinimum"),
                version: number("versionPriority"),
            },
            managed: Managed::of(api_service),
            is_local: api_service::is_local(api_service),
            has_local_condition: api_service::availability(api_service) == ("True", "Local"),
            has_finalizers: !object::list(api_service, &["metadata", "finalizers"]).is_empty(),
        }
    }
}

/// A version of a group that discovery lists.
pub(crate) struct GroupVersion {
    pub(crate) group: String,
    pub(crate) version: String,
    pub(crate) priority: Priority,
    /// Who serves it, if this server does not.
    pub(crate) backend: Option<Arc<Backend>>,
    pub(crate) embedded: Option<Arc<EmbeddedApi>>,
}

impl Default for Aggregator {
    fn default() -> Self {
        let connections = (most_connections() / 2).min(Semaphore::MAX_PERMITS);
        Self {
            known: RwLock::default(),
            registration_due: Notify::new(),
            backends_changed: Notify::new(),
            connections: Arc::new(Semaphore::new(connections)),
        }
    }
}

impl Aggregator {
    fn known(&self) -> RwLockReadGuard<'_, Known> {
        self.known.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes over the new state of an APIService; `None` if it was deleted.
    pub(crate) fn take(&self, name: &str, api_service: Option<&Object>) {
        let mut known = self.known.write().unwrap_or_else(PoisonError::into_inner);
        known.entries.remove(name);
        let before = known.backends.remove(name);
        if let Some(api_service) = api_service {
            let entry = Entry::of(api_service);
            known.entries.insert(name.to_owned(), entry);
            // Without these two groups no backend could be found, and no mistake be taken back.
            let stays_here = matches!(group_and_version(name).0, "" | api_service::GROUP);
            if !entry.is_local && !stays_here {
                known.backends.insert(name.to_owned(), Backend::of(api_service, before));
            }
        }
        self.registration_due.notify_one();
        self.backends_changed.notify_one();
    }

    /// The backend that answers at a path, if this server does not.
    pub(crate) fn backend_at(&self, path: &str) -> Option<Arc<Backend>> {
        let schemas = path.strip_prefix("/openapi/v3");
        let mut parts = schemas.unwrap_or(path).strip_prefix("/apis/")?.split('/');
        let (group, version) = (parts.next()?, parts.next()?);
        // A backend that cleans paths would serve something else than what was authorised.
        if parts.any(|part| schemas.is_some() || matches!(part, "." | "..")) {
            return None;
        }
        let known = self.known();
        // With a dot in the version, a request authorised for one group would reach the backend of another.
        if known.backends.is_empty() || version.contains('.') {
            return None;
        }
        known.backends.get(&format!("{version}.{group}")).cloned()
    }

    /// All versions that are served, here or by a backend, in the order of their APIServices' names.
    pub(crate) fn versions(&self, catalogue: &Catalogue) -> Vec<GroupVersion> {
        let local = local_versions(catalogue);
        let known = self.known();
        let embedded = known.embedded();
        let mut all: BTreeMap<&String, Priority> =
            local.iter().map(|(name, managed)| (name, managed.priority(name))).collect();
        for (name, entry) in &known.entries {
            if local.contains_key(name) || known.backends.contains_key(name) {
                all.insert(name, entry.priority);
            }
        }
        all.extend(embedded.iter().map(|api| (&api.name, Priority::EMBEDDED)));
        let version = |(name, priority): (&String, Priority)| {
            let (group, version) = group_and_version(name);
            let backend = known.backends.get(name).cloned();
            let embedded = embedded.clone().filter(|api| api.name == *name);
            GroupVersion {
                group: group.to_owned(),
                version: version.to_owned(),
                priority,
                backend,
                embedded,
            }
        };
        all.into_iter().map(version).collect()
    }

    /// What the backends publish of OpenAPI.
    pub(crate) fn schemas(&self) -> Vec<Arc<RemoteSchemas>> {
        self.known().backends.values().filter_map(|backend| backend.findings().schemas).collect()
    }
}

fn group_and_version(name: &str) -> (&str, &str) {
    let (version, group) = name.split_once('.').unwrap_or((name, ""));
    (group, version)
}

/// The versions that this server serves itself, by the names of their APIServices.
fn local_versions(catalogue: &Catalogue) -> BTreeMap<String, Managed> {
    let reviewed = reviews::ALL.iter().map(|review| (review.group, "v1", Managed::OnStart));
    let stored = catalogue.iter().map(|kind| {
        let managed = if kind.custom().is_some() { Managed::Always } else { Managed::OnStart };
        (&*kind.group, &*kind.version, managed)
    });
    let mut all: Vec<_> = reviewed.chain(stored).collect();
    all.dedup();
    let mut by_name = BTreeMap::new();
    for (group, version, managed) in all {
        by_name.entry(format!("{version}.{group}")).or_insert(managed);
    }
    by_name
}
