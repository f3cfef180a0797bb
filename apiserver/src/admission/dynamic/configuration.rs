//! The webhooks and policies in force: parsed once, kept in memory, and fed by watches.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kstore_kinds::Kind;
use kstore_objects::object::{Object, objects};
use tokio::sync::{Notify, watch};
use tokio::time::timeout;

use super::policies::{Binding, Policy, PolicySet};
use super::webhooks::Webhook;
use crate::auth::lookup::{Lookup, core};

/// The API group of the objects that configure admission.
pub(crate) const GROUP: &str = "admissionregistration.k8s.io";

const MUTATING_WEBHOOKS: &str = "mutatingwebhookconfigurations";
const VALIDATING_WEBHOOKS: &str = "validatingwebhookconfigurations";
pub(super) const MUTATING_POLICIES: &str = "mutatingadmissionpolicies";
pub(super) const MUTATING_BINDINGS: &str = "mutatingadmissionpolicybindings";
pub(crate) const VALIDATING_POLICIES: &str = "validatingadmissionpolicies";
pub(super) const VALIDATING_BINDINGS: &str = "validatingadmissionpolicybindings";

/// The resources that are followed.
pub(crate) const RESOURCES: [&str; 6] = [
    MUTATING_WEBHOOKS,
    VALIDATING_WEBHOOKS,
    MUTATING_POLICIES,
    MUTATING_BINDINGS,
    VALIDATING_POLICIES,
    VALIDATING_BINDINGS,
];

/// How long a write waits for the configuration to be read at the start; then it is refused (upstream's number).
const START: Duration = Duration::from_secs(10);

/// How long the answer to a change of the configuration waits for it to be in force; then it is sent anyway.
const IN_FORCE: Duration = Duration::from_secs(1);

/// Parsed objects by name, which is the order in which they are applied.
pub(super) type Named<T> = BTreeMap<String, Arc<T>>;

/// The configuration at one moment.
#[derive(Debug, Clone, Default)]
pub(super) struct Snapshot {
    mutating_webhooks: Named<[Webhook]>,
    validating_webhooks: Named<[Webhook]>,
    pub(super) mutating: PolicySet,
    pub(super) validating: PolicySet,
}

impl Snapshot {
    pub(super) fn is_empty(&self) -> bool {
        self.mutating_webhooks.is_empty()
            && self.validating_webhooks.is_empty()
            && self.mutating.bindings.is_empty()
            && self.validating.bindings.is_empty()
    }

    pub(super) fn mutating_webhooks(&self) -> Vec<&Webhook> {
        self.mutating_webhooks.values().flat_map(|all| all.iter()).collect()
    }

    pub(super) fn validating_webhooks(&self) -> Vec<&Webhook> {
        self.validating_webhooks.values().flat_map(|all| all.iter()).collect()
    }
}

#[derive(Debug, Default)]
struct State {
    snapshot: Arc<Snapshot>,
    is_read: bool,
    /// Up to which revision each resource has been followed.
    followed: [u64; RESOURCES.len()],
}

/// The configuration as it changes.
#[derive(Debug, Default)]
pub(crate) struct Configuration {
    state: watch::Sender<State>,
    /// Notified when a validating policy has changed.
    pub(crate) type_check_due: Notify,
}

impl Configuration {
    /// Takes over an object of one of the [`RESOURCES`]; `None` if it was deleted.
    pub(crate) fn take(&self, resource: &str, name: &str, object: Option<&Object>) {
        let webhooks = || object.map(|it| objects(it, &["webhooks"]).map(Webhook::read).collect());
        let policy = || object.map(Policy::read).map(Arc::new);
        let binding = || object.map(Binding::read).map(Arc::new);
        match resource {
            MUTATING_WEBHOOKS => self.put(|all| &mut all.mutating_webhooks, name, webhooks()),
            VALIDATING_WEBHOOKS => self.put(|all| &mut all.validating_webhooks, name, webhooks()),
            MUTATING_BINDINGS => self.put(|all| &mut all.mutating.bindings, name, binding()),
            VALIDATING_BINDINGS => self.put(|all| &mut all.validating.bindings, name, binding()),
            MUTATING_POLICIES => self.put(|all| &mut all.mutating.policies, name, policy()),
            VALIDATING_POLICIES => {
                self.put(|all| &mut all.validating.policies, name, policy());
                self.type_check_due.notify_one();
            }
            _ => {}
        }
    }

    fn put<T: ?Sized>(
        &self,
        of: fn(&mut Snapshot) -> &mut Named<T>,
        name: &str,
        new: Option<Arc<T>>,
    ) {
        self.state.send_modify(|state| {
            let named = of(Arc::make_mut(&mut state.snapshot));
            match new {
                Some(new) => named.insert(name.to_owned(), new),
                None => named.remove(name),
            };
        });
    }

    /// Notes that all changes of a kind up to a revision have been taken over.
    pub(crate) fn followed(&self, kind: &Kind, revision: u64) {
        if let Some(at) = position(kind) {
            self.state.send_modify(|state| state.followed[at] = revision);
        }
    }

    /// Notes that all resources have been read once.
    pub(crate) fn mark_read(&self) {
        self.state.send_modify(|state| state.is_read = true);
    }

    /// Waits until a write is in force on this server, if it changed the configuration: a test that registers a
    /// webhook and creates an object right away has that object admitted by it.
    pub(crate) async fn in_force(&self, kind: &Kind, revision: u64) {
        let Some(at) = position(kind) else { return };
        let mut changes = self.state.subscribe();
        drop(timeout(IN_FORCE, changes.wait_for(|state| state.followed[at] >= revision)).await);
    }

    /// Whether a write to a resource in a namespace may have to wait for a webhook.
    pub(crate) async fn may_call_webhook(
        &self,
        lookup: &dyn Lookup,
        kind: &Kind,
        namespace: &str,
    ) -> bool {
        let snapshot = Arc::clone(&self.state.borrow().snapshot);
        if kind.group == GROUP || snapshot.is_empty() {
            return false;
        }
        let namespace = match namespace {
            "" => None,
            name => lookup.get(core("namespaces"), "", name).await.ok().flatten(),
        };
        let mut all =
            snapshot.mutating_webhooks().into_iter().chain(snapshot.validating_webhooks());
        all.any(|webhook| webhook.criteria.may_match(&kind.resource, namespace.as_deref()))
    }

    /// The configuration now; `None` if it has not been read in time.
    pub(super) async fn snapshot(&self) -> Option<Arc<Snapshot>> {
        if !self.state.borrow().is_read {
            let mut changes = self.state.subscribe();
            timeout(START, changes.wait_for(|state| state.is_read)).await.ok()?.ok()?;
        }
        Some(Arc::clone(&self.state.borrow().snapshot))
    }
}

fn position(kind: &Kind) -> Option<usize> {
    RESOURCES.iter().position(|resource| kind.group == GROUP && kind.resource == *resource)
}
