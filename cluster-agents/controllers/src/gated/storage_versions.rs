//! Removes from storage versions the reports of API servers whose identity lease has gone.

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Deletion, Task};
use kstore_agent_machinery::rest::{self, Failure};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::gated::{ServerStorageVersion, StorageVersion};
use kstore_kubernetes_types::meta::ObjectMeta;

use crate::conditions;

pub(super) const NAME: &str = "storageversion-garbage-collector-controller";

pub(super) fn controller() -> Controller {
    Controller::new(NAME, keys, decide).watching(&[Kind::StorageVersion, Kind::SystemLease])
}

fn keys(world: &World, change: &Change, out: &mut Keys) {
    match change {
        Change::Object { new: Some(Object::StorageVersion(version)), .. } => {
            out.insert(version.key());
        }
        Change::Object { old: Some(Object::SystemLease(_)), new: None } => {
            out.extend(world.tables.storage_versions.all().map(|version| version.key()));
        }
        _ => {}
    }
}

fn lease_of(server: &ServerStorageVersion) -> Key {
    Key::new("kube-system", &server.api_server_id)
}

fn is_identity(lease: &ObjectMeta) -> bool {
    let label = lease.labels.as_ref().and_then(|all| all.get("apiserver.kubernetes.io/identity"));
    label.is_some_and(|component| component == "kube-apiserver")
}

fn decide(world: &World, key: &Key, now: Timestamp) -> Decision {
    let Some(version) = world.tables.storage_versions.find(key) else { return Decision::nothing() };
    let (alive, gone): (Vec<_>, Vec<_>) =
        version.status.storage_versions.iter().cloned().partition(|server| {
            let lease = world.tables.system_leases.find(&lease_of(server));
            lease.is_some_and(|lease| is_identity(&lease.metadata))
        });
    if gone.is_empty() {
        return Decision::nothing();
    }
    let write = if alive.is_empty() {
        let unchanged = version.metadata.resource_version.clone();
        Action::delete_with(&**version, Deletion { version: unchanged, ..Deletion::default() })
    } else {
        Action::replace_status(&with_servers((**version).clone(), alive, now))
    };
    Decision::all(vec![Action::Run(Task::new("require gone", gone, require_gone)), write])
}

/// The lease of a server that has just started may not be in the cache yet.
async fn require_gone(client: Client, servers: Vec<ServerStorageVersion>) -> Result<(), Failure> {
    for server in &servers {
        let path = Kind::SystemLease.resource().path_of(&lease_of(server));
        if rest::metadata(&client, &path).await?.is_some_and(|lease| is_identity(&lease)) {
            return Err(Failure::conflict(format!("{path} exists")));
        }
    }
    Ok(())
}

fn with_servers(
    mut version: StorageVersion,
    servers: Vec<ServerStorageVersion>,
    now: Timestamp,
) -> StorageVersion {
    let mut encodings = servers.iter().map(|server| &server.encoding_version);
    let common = encodings.next().filter(|first| encodings.all(|other| other == *first)).cloned();
    let (status, reason, message) = match common {
        Some(_) => ("True", "CommonEncodingVersionSet", "Common encoding version set"),
        None => ("False", "CommonEncodingVersionUnset", "Common encoding version unset"),
    };
    let mut agreement = conditions::new("AllEncodingVersionsEqual", status, reason, message, now);
    agreement.observed_generation = version.metadata.generation;
    conditions::set(&mut version.status.conditions, agreement);
    version.status.common_encoding_version = common;
    version.status.storage_versions = servers;
    version
}
