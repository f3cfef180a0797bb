//! How many replicas the controllers of some pods want: from the cache for built-in workloads, from the scale
//! subresource for all others.

use std::collections::BTreeMap;

use kstore_agent_machinery::rest::{self, Failure, FailureKind};
use kstore_agent_machinery::world::kinds::{Key, Object, Resource, Scope, Watched};
use kstore_agent_machinery::world::{Table, World};
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::core::{Pod, PodTemplateSpec};
use kstore_kubernetes_types::meta::{ApiResourceList, OwnerReference};
use serde_json::Value;

/// The replicas that the server has named, by the uids of their controllers; `None` for one that does not exist.
pub(super) type Fetched = BTreeMap<String, Result<Option<i32>, String>>;

/// Why the scale is not known.
pub(super) enum Unknown {
    /// The server has to be asked about these controllers.
    Unfetched(Vec<OwnerReference>),
    Failed(String),
}

/// The replicas and the template of a built-in workload.
pub(super) fn of_workload(object: &Object) -> Option<(Option<i32>, Option<&PodTemplateSpec>)> {
    match object {
        Object::Deployment(it) => it.spec.as_ref().map(|it| (it.replicas, Some(&it.template))),
        Object::StatefulSet(it) => it.spec.as_ref().map(|it| (it.replicas, Some(&it.template))),
        Object::ReplicaSet(it) => it.spec.as_ref().map(|it| (it.replicas, it.template.as_ref())),
        Object::ReplicationController(it) => {
            it.spec.as_ref().map(|it| (it.replicas, it.template.as_ref()))
        }
        _ => None,
    }
}

/// The sum over all controllers. Pods without one do not count.
pub(super) fn total(world: &World, pods: &[&Pod], fetched: &Fetched) -> Result<i32, Unknown> {
    let (mut scales, mut uncached) = (BTreeMap::new(), BTreeMap::new());
    for (pod, owner) in pods.iter().filter_map(|pod| Some((pod, pod.controller()?))) {
        match cached(world, pod.namespace(), owner) {
            Some(scale) => scales.extend([scale]),
            None => uncached.extend([(owner.uid.as_str(), (pod.name(), owner))]),
        }
    }
    for (uid, (pod, _)) in &uncached {
        let unfetched = || Unknown::Unfetched(uncached.values().map(|it| it.1.clone()).collect());
        let scale = fetched.get(*uid).ok_or_else(unfetched)?.clone().map_err(Unknown::Failed)?;
        let absent = || Unknown::Failed(format!("found no controllers for pod {pod:?}"));
        scales.insert(uid, scale.ok_or_else(absent)?);
    }
    Ok(scales.into_values().fold(0, i32::saturating_add))
}

fn find<'a, K: Watched>(
    table: &'a Table<K>,
    namespace: &str,
    owner: &OwnerReference,
) -> Option<&'a K> {
    table.named(namespace, &owner.name).map(|it| &**it).filter(|it| it.uid() == owner.uid)
}

/// Uid and replicas of the controller that is scaled, which for pods of a deployment is not the replica set.
fn cached<'a>(
    world: &'a World,
    namespace: &str,
    owner: &'a OwnerReference,
) -> Option<(&'a str, i32)> {
    let tables = &world.tables;
    let replicas = match owner.kind.as_str() {
        "Deployment" => find(&tables.deployments, namespace, owner)?.spec.as_ref()?.replicas,
        "StatefulSet" => find(&tables.stateful_sets, namespace, owner)?.spec.as_ref()?.replicas,
        "ReplicationController" => {
            find(&tables.replication_controllers, namespace, owner)?.spec.as_ref()?.replicas
        }
        "ReplicaSet" => {
            let set = find(&tables.replica_sets, namespace, owner)?;
            if let Some(deployment) = set.controller().filter(|it| it.kind == "Deployment") {
                return cached(world, namespace, deployment);
            }
            set.spec.as_ref()?.replicas
        }
        _ => return None,
    };
    Some((&owner.uid, replicas.unwrap_or(1)))
}

/// Asks in order, up to the first controller that has no scale.
pub(super) async fn fetch(
    client: Client,
    (namespace, owners): (String, Vec<OwnerReference>),
) -> Result<Fetched, Failure> {
    let mut fetched = Fetched::new();
    for owner in owners {
        let scale = fetch_one(&client, &namespace, &owner).await.map_err(|failure| failure.message);
        let has_scale = matches!(scale, Ok(Some(_)));
        fetched.insert(owner.uid, scale);
        if !has_scale {
            break;
        }
    }
    Ok(fetched)
}

async fn fetch_one(
    client: &Client,
    namespace: &str,
    owner: &OwnerReference,
) -> Result<Option<i32>, Failure> {
    let path = scalable(client, owner).await?.path_of(&Key::new(namespace, &owner.name)) + "/scale";
    let scale = match rest::exchange(client, "GET", &path, &Value::Null).await {
        Err(failure) if failure.kind == FailureKind::NotFound => return Ok(None),
        answer => answer?,
    };
    let replicas = scale["spec"]["replicas"].as_i64().unwrap_or(0).try_into().unwrap_or(i32::MAX);
    Ok((scale["metadata"]["uid"] == owner.uid).then_some(replicas))
}

/// The resource of an owner, if it has a scale subresource.
async fn scalable(client: &Client, owner: &OwnerReference) -> Result<Resource, Failure> {
    let OwnerReference { api_version, kind, .. } = owner;
    let unknown =
        Failure::other(format!("no matches for kind {kind:?} in version {api_version:?}"));
    // It becomes part of a path.
    if api_version.contains(['?', '#', '%']) || api_version.contains("..") {
        return Err(unknown);
    }
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    let path = format!("/{}/{api_version}", if group.is_empty() { "api" } else { "apis" });
    let served = match rest::get::<ApiResourceList>(client, &path).await {
        Err(failure) if failure.kind == FailureKind::NotFound => return Err(unknown),
        answer => answer?.resources,
    };
    let plural =
        &served.iter().find(|it| it.kind == *kind && !it.name.contains('/')).ok_or(unknown)?.name;
    if served.iter().all(|it| it.name.strip_suffix("/scale") != Some(plural)) {
        let name = kstore_objects::status::Resource { group, name: plural };
        return Err(Failure::other(format!("{name} does not implement the scale subresource")));
    }
    let [group, version, plural, kind] =
        [group, version, plural, kind].map(|it| it.to_owned().into());
    Ok(Resource { group, version, plural, kind, scope: Scope::Namespaced })
}
