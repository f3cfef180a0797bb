//! As much of an API server as a kubelet needs. Only pods and events can be written by requests.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use futures_util::{FutureExt as _, StreamExt as _, stream};
use http::Request;
use kstore_kubernetes_client::{Answer, Error, Transport};
use kstore_objects::patch::strategic_merge_patch;
use kstore_objects::schema::types;
use serde_json::{Value, json};
use tokio::sync::watch;

#[derive(Clone, Default)]
pub(super) struct Api(pub(super) watch::Sender<State>);

#[derive(Default)]
pub(super) struct State {
    /// By resource and name.
    objects: BTreeMap<(String, String), Value>,
    /// Watch events with their resource. A resource version is a length of this list.
    log: Vec<(String, Value)>,
    pub(super) is_down: bool,
}

impl Api {
    pub(super) fn find(&self, resource: &str, name: &str) -> Option<Value> {
        self.0.borrow().objects.get(&(resource.into(), name.into())).cloned()
    }

    /// All versions of the objects of a resource.
    pub(super) fn history(&self, resource: &str) -> Vec<Value> {
        let log = &self.0.borrow().log;
        log.iter()
            .filter(|entry| entry.0 == resource)
            .map(|entry| entry.1["object"].clone())
            .collect()
    }

    pub(super) fn put(&self, resource: &str, object: Value) -> Value {
        self.commit("MODIFIED", resource, object)
    }

    pub(super) fn remove_pod(&self, name: &str) -> Option<Value> {
        Some(self.commit("DELETED", "pods", self.find("pods", name)?))
    }

    pub(super) fn patch_pod(&self, name: &str, patch: &Value) -> Option<Value> {
        let (old, patch) =
            (self.find("pods", name)?.as_object()?.clone(), patch.as_object()?.clone());
        let new = strategic_merge_patch(types().kind_of("v1", "Pod")?, old, patch).unwrap();
        Some(self.put("pods", new.into()))
    }

    fn commit(&self, type_: &str, resource: &str, mut object: Value) -> Value {
        self.0.send_modify(|state| {
            let (meta, version) = (&mut object["metadata"], state.log.len() + 1);
            meta["resourceVersion"] = version.to_string().into();
            meta.as_object_mut().unwrap().entry("uid").or_insert(format!("uid-{version}").into());
            let key = (resource.to_owned(), meta["name"].as_str().unwrap().to_owned());
            state.log.push((resource.to_owned(), json!({"type": type_, "object": object})));
            match type_ {
                "DELETED" => state.objects.remove(&key),
                _ => state.objects.insert(key, object.clone()),
            };
        });
        object
    }

    fn list(&self, resource: &str, name: Option<&str>) -> Value {
        let state = self.0.borrow();
        let items = state
            .objects
            .iter()
            .filter(|(key, _)| key.0 == resource && name.is_none_or(|name| key.1 == name));
        let items: Vec<_> = items.map(|(_, object)| object).collect();
        json!({"metadata": {"resourceVersion": state.log.len().to_string()}, "items": items})
    }

    fn watch(&self, resource: String, from: usize) -> Answer {
        let entries = stream::unfold((self.0.subscribe(), from), |(mut state, at)| async move {
            let entry = state.wait_for(|state| state.log.len() > at).await.ok()?.log[at].clone();
            Some((entry, (state, at + 1)))
        });
        let own = entries.filter(move |entry| ready(entry.0 == resource));
        Answer { code: 200, body: own.map(|entry| Ok(format!("{}\n", entry.1).into())).boxed() }
    }

    fn answer(&self, request: &Request<Bytes>) -> Answer {
        let path = request.uri().path().replace("/namespaces/default", "");
        let path: Vec<_> = path.split('/').skip_while(|part| *part != "v1").skip(1).collect();
        let query = |name| request.uri().query()?.split('&').find_map(|one| one.strip_prefix(name));
        let body = serde_json::from_slice(request.body()).unwrap_or_default();
        let found = match (request.method().as_str(), &path[..]) {
            ("GET", [resource]) if query("watch=").is_some() => {
                return self.watch(
                    resource.to_string(),
                    query("resourceVersion=").unwrap().parse().unwrap(),
                );
            }
            ("GET", [resource]) => Some(self.list(resource, query("fieldSelector=metadata.name="))),
            ("POST", [resource @ ("pods" | "events")]) => Some(self.put(resource, body)),
            ("PATCH", ["pods", name, "status"]) => self.patch_pod(name, &body),
            ("DELETE", ["pods", name]) => self.remove_pod(name),
            (_, [resource, name, ..]) => self.find(resource, name),
            _ => None,
        };
        let code = if found.is_some() { 200 } else { 404 };
        Answer {
            code,
            body: stream::iter([Ok(found.unwrap_or_default().to_string().into())]).boxed(),
        }
    }
}

impl Transport for Api {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
        let is_down = self.0.borrow().is_down;
        ready(if is_down { Err(Error::Broken("down".into())) } else { Ok(self.answer(&request)) })
            .boxed()
    }
}
