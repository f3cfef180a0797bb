//! Deletes what has lost its owners, and lets owners go when their dependents have gone.
//!
//! ```text
//!   an object with owners:  one is solid ──► take the others out of its references
//!                           one waits for its dependents ──► delete it
//!                           all are gone ──► delete it
//!   an owner that is deleted:  finalizer foregroundDeletion ──► when nobody blocks it, remove it
//!                              finalizer orphan ──► free the dependents, then remove it
//! ```
//!
//! Keys are uids, from `World::graph`. An owner that is not in the graph is looked up at the server
//! before anything is done because of its absence, for each dependent: two references with one uid
//! need not name the same object.
//!
//! Invariant: nothing is deleted as long as one of its owners exists and is not waiting for it.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::action::{
    Action, Decision, Deletion, Mood, Next, Note, Part, PatchKind, Propagation, Step, Target,
};
use kstore_agent_machinery::world::kinds::{Key, Resource, Scope};
use kstore_agent_machinery::world::owners::Item;
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::core::ObjectReference;
use kstore_kubernetes_types::meta::OwnerReference;
use kstore_planted::{Bug, is_planted};
use serde_json::json;

const FOREGROUND: &str = "foregroundDeletion";
const ORPHAN: &str = "orphan";

/// For how long owners wait for resources that cannot be listed.
const LISTING_PATIENCE: SignedDuration = SignedDuration::from_secs(30);

pub(crate) fn controller() -> Controller {
    Controller::with_state("garbage-collector", Collector::default())
        .watching_metadata()
        .writers(20)
}

#[derive(Default)]
struct Collector {
    /// Since when some resource has not been listed.
    incomplete_since: Option<Timestamp>,
}

impl Logic for Collector {
    fn keys(&mut self, _: &World, change: &Change, out: &mut Keys) {
        if let Change::Ownership { uid } = change {
            out.insert(Key::new("", uid));
        }
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        let uid = key.name.as_str();
        let Some(item) = world.graph.item(uid) else { return Decision::nothing() };
        self.incomplete_since =
            self.incomplete_since.or(Some(now)).filter(|_| !world.graph.is_complete());
        // An owner must not be released while some of its dependents may still be unlisted.
        if self.incomplete_since.is_some_and(|since| now.duration_since(since) < LISTING_PATIENCE) {
            return Decision::nothing().then(Next::Failed);
        }
        if item.orphans_dependents() {
            return release(world, uid, item);
        }
        if item.awaits_dependents() {
            return let_go(world, uid, item);
        }
        if item.deleting || item.owners.is_empty() {
            return Decision::nothing();
        }
        judge(world, uid, item)
    }
}

/// What an owner means for its dependent.
#[derive(PartialEq)]
enum Standing {
    Solid,
    /// Being deleted, when its dependents have gone.
    Waiting,
    /// Not in the graph; it would be at one of these paths.
    Absent(Vec<String>),
    /// Of a kind that is not served, or not yet.
    Unserved,
    /// Namespaced, and named by a cluster-scoped object, which is therefore never collected.
    Unresolvable,
}

fn standing(world: &World, item: &Item, owner: &OwnerReference) -> Standing {
    let Some(resource) = world.graph.resource_of(owner) else { return Standing::Unserved };
    let key = match (resource.scope, item.resource.scope) {
        (Scope::Cluster, _) => Key::new("", &owner.name),
        (Scope::Namespaced, Scope::Namespaced) => Key::new(&item.key.namespace, &owner.name),
        (Scope::Namespaced, Scope::Cluster) => return Standing::Unresolvable,
    };
    match world.graph.item(&owner.uid).filter(|it| it.key == key && it.resource.kind == owner.kind)
    {
        Some(known) if known.awaits_dependents() => Standing::Waiting,
        Some(_) => Standing::Solid,
        None => Standing::Absent(owner_paths(resource, owner, &key)),
    }
}

fn target(item: &Item) -> Target {
    Target { resource: item.resource.clone(), key: item.key.clone() }
}

fn judge(world: &World, uid: &str, item: &Item) -> Decision {
    let owners = || item.owners.iter();
    let standings: Vec<_> = owners().map(|owner| standing(world, item, owner)).collect();
    if standings.contains(&Standing::Unserved) {
        return Decision::nothing().then(Next::Failed);
    }
    let mut actions: Vec<_> =
        owners().filter_map(|it| wrong_namespace(world, uid, item, it)).collect();
    if standings.contains(&Standing::Unresolvable) {
        return Decision::all(actions);
    }
    let mut lost = Vec::new();
    for (owner, standing) in owners().zip(&standings).filter(|(_, it)| **it != Standing::Solid) {
        if let Standing::Absent(paths) = standing
            && !is_planted(Bug::OwnerUnverified)
        {
            let checks =
                paths.iter().map(|path| Action::require_gone_at(path.clone(), Some(&owner.uid)));
            actions.extend(checks);
        }
        lost.push(owner.uid.as_str());
    }
    if lost.len() == standings.len() {
        actions.extend(collect(world, uid, item, &standings));
    } else if !lost.is_empty() {
        actions.push(without_owners(uid, item, &lost));
    }
    Decision::all(actions)
}

/// The path of an owner in the version that discovery preferred, and in that of the reference. Either may no longer be
/// served, and is then answered with 404 although the owner exists.
fn owner_paths(preferred: &Resource, owner: &OwnerReference, key: &Key) -> Vec<String> {
    let version = owner.api_version.rsplit('/').next().unwrap_or_default();
    let named = Resource { version: crate::query::escape(version).into(), ..preferred.clone() };
    let mut paths = vec![preferred.path_of(key), named.path_of(key)];
    paths.dedup();
    paths
}

/// The warning about a reference to an object of another namespace.
fn wrong_namespace(
    world: &World,
    uid: &str,
    item: &Item,
    owner: &OwnerReference,
) -> Option<Action> {
    let namespace = &item.key.namespace;
    let known = world.graph.item(&owner.uid)?;
    if known.resource.scope == Scope::Cluster || known.key.namespace == *namespace {
        return None;
    }
    let about = ObjectReference {
        api_version: Some(item.resource.api_version()),
        kind: Some(item.resource.kind.to_string()),
        namespace: Some(namespace.clone()).filter(|namespace| !namespace.is_empty()),
        name: Some(item.key.name.clone()),
        uid: Some(uid.to_owned()),
        ..ObjectReference::default()
    };
    let OwnerReference { api_version, kind, name, uid, .. } = owner;
    let message = format!(
        "ownerRef [{api_version}/{kind}, namespace: {namespace}, name: {name}, uid: {uid}] \
         does not exist in namespace {namespace:?}"
    );
    let source = "garbage-collector-controller";
    Some(Note::new(about, Mood::Warning, source, "OwnerRefInvalidNamespace", message).into())
}

/// Deletes an object that has no solid owner.
fn collect(world: &World, uid: &str, item: &Item, owners: &[Standing]) -> Vec<Action> {
    let waiting = owners.contains(&Standing::Waiting);
    let dependents = world.graph.dependents(uid).next().is_some();
    let propagation = if waiting && dependents || item.has_finalizer(FOREGROUND) {
        Propagation::Foreground
    } else if item.has_finalizer(ORPHAN) {
        Propagation::Orphan
    } else {
        Propagation::Background
    };
    // In a circle everybody would wait for everybody: whoever comes second blocks nobody.
    if waiting && world.graph.dependents(uid).any(|(_, other)| other.awaits_dependents()) {
        let unblock = unblocked(uid, item);
        let at_any_version = Deletion { version: None, ..deletion(uid, item, propagation) };
        let delete = Action::Delete { target: target(item), deletion: at_any_version };
        return vec![unblock, delete];
    }
    let deletion = deletion(uid, item, propagation);
    vec![Action::Delete { target: target(item), deletion }]
}

fn deletion(uid: &str, item: &Item, propagation: Propagation) -> Deletion {
    Deletion {
        uid: Some(uid.to_owned()),
        // If somebody has changed its owners meanwhile, it must be judged anew.
        version: Some(item.version.to_string()),
        grace_seconds: None,
        propagation: Some(propagation),
    }
}

fn unblocked(uid: &str, item: &Item) -> Action {
    let mut owners = item.owners.clone();
    for owner in &mut owners {
        owner.block_owner_deletion = Some(false);
    }
    patch(uid, item, json!({"ownerReferences": owners}))
}

fn without_owners(uid: &str, item: &Item, useless: &[&str]) -> Action {
    let kept: Vec<&OwnerReference> =
        item.owners.iter().filter(|owner| !useless.contains(&owner.uid.as_str())).collect();
    patch(
        uid,
        item,
        json!({"ownerReferences": if kept.is_empty() { json!(null) } else { json!(kept) }}),
    )
}

fn patch(uid: &str, item: &Item, mut metadata: serde_json::Value) -> Action {
    metadata["uid"] = json!(uid);
    metadata["resourceVersion"] = json!(item.version.to_string());
    Action::Patch {
        target: target(item),
        part: Part::Whole,
        kind: PatchKind::Merge,
        body: json!({"metadata": metadata}),
    }
}

fn without_finalizer(uid: &str, item: &Item, name: &str) -> Action {
    let kept: Vec<&String> = item.finalizers.iter().filter(|known| *known != name).collect();
    patch(uid, item, json!({"finalizers": if kept.is_empty() { json!(null) } else { json!(kept) }}))
}

/// The owner stays until nobody who blocks it is left.
fn let_go(world: &World, uid: &str, item: &Item) -> Decision {
    let blocked = world.graph.dependents(uid).any(|(_, dependent)| {
        dependent
            .owners
            .iter()
            .any(|owner| owner.uid == uid && owner.block_owner_deletion == Some(true))
    });
    if blocked {
        Decision::nothing()
    } else {
        Decision::one(without_finalizer(uid, item, FOREGROUND))
    }
}

/// The dependents lose this owner; then it may go.
fn release(world: &World, uid: &str, item: &Item) -> Decision {
    let freed: Vec<Action> = world
        .graph
        .dependents(uid)
        .map(|(dependent, known)| without_owners(dependent, known, &[uid]))
        .collect();
    let mut steps = Vec::new();
    if freed.is_empty() {
        steps.push(Step::One(without_finalizer(uid, item, ORPHAN)));
        return Decision { steps, next: Next::Idle };
    }
    steps.push(Step::Each(freed));
    // The finalizer goes in a later decision, when the graph says that nobody is left.
    Decision { steps, next: Next::After(Duration::from_secs(1)) }
}

#[cfg(test)]
mod tests;
