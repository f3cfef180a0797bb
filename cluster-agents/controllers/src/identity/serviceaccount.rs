//! Gives every namespace its `default` service account.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kstore_agent_machinery::Controller;
use kstore_agent_machinery::action::{Action, Decision};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_kubernetes_types::core::{Namespace, ServiceAccount};
use kstore_kubernetes_types::meta::ObjectMeta;

const ACCOUNT: &str = "default";

pub(crate) fn controller() -> Controller {
    Controller::new("serviceaccount-controller", keys, decide)
        .watching(&[Kind::Namespace, Kind::ServiceAccount])
}

/// Nothing may be created in a namespace that is going away.
pub(crate) fn is_active(namespace: &Namespace) -> bool {
    let phase = namespace.status.as_ref().and_then(|status| status.phase.as_deref());
    !namespace.is_deleting() && phase != Some("Terminating")
}

fn keys(_: &World, change: &Change, out: &mut BTreeSet<Key>) {
    match change {
        Change::Object { new: Some(Object::Namespace(namespace)), .. } => {
            out.insert(namespace.key());
        }
        Change::Object { old: Some(Object::ServiceAccount(account)), new: None } => {
            out.insert(Key::new("", account.namespace()));
        }
        _ => {}
    }
}

fn decide(world: &World, key: &Key, _: Timestamp) -> Decision {
    let namespace = world.tables.namespaces.find(key);
    if !namespace.is_some_and(|namespace| is_active(namespace))
        || world.tables.service_accounts.named(&key.name, ACCOUNT).is_some()
    {
        return Decision::nothing();
    }
    Decision::one(Action::create(&ServiceAccount {
        metadata: ObjectMeta {
            name: Some(ACCOUNT.to_owned()),
            namespace: Some(key.name.clone()),
            ..ObjectMeta::default()
        },
        ..ServiceAccount::default()
    }))
}

#[cfg(test)]
mod tests;
