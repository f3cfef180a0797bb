//! Empties a namespace: asks the server what there is to serve, and deletes all of it.
//!
//! Pods go first and everything else only when they are gone, so that what still runs keeps its
//! service accounts, secrets and services until it has ended.

use std::collections::BTreeMap;

use http::Request;
use kstore_agent_machinery::rest::{self, Failure, FailureKind};
use kstore_agent_machinery::watch::discovery::{self, Served};
use kstore_agent_machinery::world::kinds::{Key, Resource, Watched};
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::core::Namespace;
use kstore_kubernetes_types::meta::PartialObjectList;
use serde_json::json;

/// Objects of one kind that are looked at to count finalizers; a namespace with more has enough to
/// say.
const COUNTED_MOST: usize = 500;

/// What was left in a namespace when it was last emptied.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Remains {
    /// Pods are still there, so nothing else was deleted. As on upstream, conditions do not count them.
    pub(crate) awaits_pods: bool,
    /// Resources (as `plural.group`) and how many objects they still have.
    pub(crate) objects: BTreeMap<String, usize>,
    /// Finalizers and how many of these objects carry them.
    pub(crate) finalizers: BTreeMap<String, usize>,
    pub(crate) discovery_failures: Vec<String>,
    pub(crate) deletion_failures: Vec<String>,
}

impl Remains {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

pub(crate) async fn clear(client: &Client, namespace: &Namespace) -> Result<Remains, Failure> {
    let served = discovery::served(client).await;
    let mut remains = Remains { discovery_failures: served.failures, ..Remains::default() };
    let resources = served.resources.into_iter().filter(Served::can_be_emptied);
    let (pods, others): (Vec<Served>, Vec<Served>) =
        resources.partition(|Served { resource, .. }| {
            resource.group.is_empty() && resource.plural == "pods"
        });
    for resource in &pods {
        require_same(client, namespace).await?;
        empty_resource(client, resource, namespace.name(), &mut remains).await;
    }
    if !remains.objects.is_empty() {
        let (objects, finalizers) = Default::default();
        return Ok(Remains { awaits_pods: true, objects, finalizers, ..remains });
    }
    for resource in &others {
        require_same(client, namespace).await?;
        empty_resource(client, resource, namespace.name(), &mut remains).await;
    }
    Ok(remains)
}

/// Collections are deleted by the name of their namespace, which a new one may have taken: the cache can lag, and
/// somebody can remove the finalizer while a slow extension API server is being asked.
async fn require_same(client: &Client, namespace: &Namespace) -> Result<(), Failure> {
    let path = Namespace::resource().path_of(&namespace.key());
    match rest::metadata(client, &path).await? {
        Some(meta) if meta.uid == namespace.metadata.uid => Ok(()),
        _ => Err(Failure::conflict(format!("{path} has gone"))),
    }
}

async fn empty_resource(client: &Client, served: &Served, namespace: &str, remains: &mut Remains) {
    let resource = &served.resource;
    let name = match resource.group.as_ref() {
        "" => format!("{}.", resource.plural),
        group => format!("{}.{group}", resource.plural),
    };
    let path = resource.path(namespace);
    let deleted = if served.can(&["deletecollection"]) {
        delete(client, path.clone()).await
    } else {
        delete_each(client, resource, namespace).await
    };
    match deleted {
        Err(failure) if failure.kind != FailureKind::NotFound => {
            remains.deletion_failures.push(failure.message);
            return;
        }
        _ => {}
    }
    match left(client, &path).await {
        Err(failure) if failure.kind == FailureKind::NotFound => {}
        Err(failure) => remains.deletion_failures.push(failure.message),
        Ok((0, _)) => {}
        Ok((count, finalizers)) => {
            remains.objects.insert(name, count);
            for finalizer in finalizers {
                *remains.finalizers.entry(finalizer).or_default() += 1;
            }
        }
    }
}

async fn delete(client: &Client, path: String) -> Result<(), Failure> {
    let body = json!({
        "kind": "DeleteOptions", "apiVersion": "v1", "propagationPolicy": "Background",
    });
    rest::send(client, "DELETE", &path, rest::JSON, &body).await.map(drop)
}

/// Deletes a page of objects one by one, for extension API servers that delete no collections.
async fn delete_each(client: &Client, resource: &Resource, namespace: &str) -> Result<(), Failure> {
    let items = first_page(client, &resource.path(namespace)).await?.items;
    for name in items.into_iter().filter_map(|item| item.metadata.name) {
        delete(client, resource.path_of(&Key::new(namespace, &name))).await?;
    }
    Ok(())
}

async fn first_page(client: &Client, path: &str) -> Result<PartialObjectList, Failure> {
    let accept =
        "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json";
    let request = Request::get(format!("{path}?limit={COUNTED_MOST}"))
        .header("Accept", accept)
        .body(Vec::new())
        .map_err(Failure::other)?;
    client.object(request).await.map_err(Failure::from)
}

/// How many objects there still are, and the finalizers that they have.
async fn left(client: &Client, path: &str) -> Result<(usize, Vec<String>), Failure> {
    let list = first_page(client, path).await?;
    let more = usize::try_from(list.metadata.remaining_item_count.unwrap_or(0)).unwrap_or(0);
    let count = list.items.len().saturating_add(more);
    let finalizers = list.items.into_iter().flat_map(|item| item.metadata.finalizers);
    Ok((count, finalizers.flatten().collect()))
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use bytes::Bytes;
    use futures_util::future::BoxFuture;
    use futures_util::stream;
    use kstore_kubernetes_client::{Answer, Error, Transport};

    use super::*;

    /// A group that is down, and one with metrics and a resource without `deletecollection`.
    #[derive(Default)]
    struct Extensions {
        deleted: Mutex<Vec<String>>,
    }

    impl Transport for Extensions {
        fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
            let group = |name| json!({"name": name, "versions": [{"groupVersion": format!("{name}/v1"), "version": "v1"}]});
            let resources = json!({"resources": [
                {"name": "pods", "namespaced": true, "verbs": ["get", "list"]},
                {"name": "cods", "namespaced": true, "verbs": ["delete", "list"]},
            ]});
            let mut deleted = self.deleted.lock().unwrap();
            if request.method() == "DELETE" {
                deleted.push(request.uri().to_string());
            }
            let (code, body) = match request.uri().path() {
                "/apis" => (200, json!({"groups": [group("down"), group("up")]})),
                "/api/v1/namespaces/a" => (200, json!(namespace("present"))),
                "/apis/down/v1" => (503, json!("service unavailable")),
                "/apis/up/v1" => (200, resources),
                _ if deleted.is_empty() => (200, json!({"items": [{"metadata": {"name": "c"}}]})),
                _ => (200, json!({})),
            };
            let body = Box::pin(stream::iter([Ok(body.to_string().into())]));
            Box::pin(async move { Ok(Answer { code, body }) })
        }
    }

    fn namespace(uid: &str) -> Namespace {
        serde_json::from_value(json!({"metadata": {"name": "a", "uid": uid}})).unwrap()
    }

    #[tokio::test]
    async fn a_new_namespace_is_not_emptied_in_the_place_of_its_namesake() {
        let server = Arc::new(Extensions::default());
        clear(&Client::over(server.clone()), &namespace("earlier")).await.unwrap_err();
        assert!(server.deleted.lock().unwrap().is_empty());
    }

    #[tokio::test]
    async fn what_can_be_deleted_goes_beside_metrics_and_a_group_that_is_down() {
        let server = Arc::new(Extensions::default());
        let client = Client::over(server.clone());
        let remains = clear(&client, &namespace("present")).await.unwrap();
        assert_eq!(*server.deleted.lock().unwrap(), ["/apis/up/v1/namespaces/a/cods/c"]);
        assert!(remains.objects.is_empty() && remains.deletion_failures.is_empty());
        assert_eq!(remains.discovery_failures.len(), 1);
        let served = discovery::served(&client).await;
        assert!(served.is_complete_for("up") && !served.is_complete_for("down"));
    }
}
