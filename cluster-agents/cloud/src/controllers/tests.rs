//! The cloud controllers on the local provider.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures_util::future::{BoxFuture, ok};
use futures_util::{FutureExt, stream};
use kstore_agent_machinery::action::Action;
use kstore_agent_machinery::rest::Failure;
use kstore_agent_testing::{Server, target};
use kstore_kubernetes_client::{Answer, Client, Error, Transport};
use serde_json::{Value, json};

use super::*;

/// An API server that has IPAddress objects and nothing else.
#[derive(Default)]
struct Claims(Mutex<BTreeMap<String, String>>);

impl Transport for Claims {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
        let (mut claims, uri) = (self.0.lock().unwrap(), request.uri());
        let last = uri.path().rsplit('/').next().unwrap();
        if request.method() == "POST" {
            let claim: Value = serde_json::from_slice(request.body()).unwrap();
            let name = claim["metadata"]["name"].as_str().unwrap().to_owned();
            assert_eq!(claims.insert(name, claim.to_string()), None);
        } else if request.method() == "DELETE" {
            claims.remove(last);
        }
        let uid = uri.query().unwrap_or_default().rsplit("%3D").next().unwrap();
        let items = Vec::from_iter(claims.values().filter(|claim| claim.contains(uid)).cloned());
        let list = Bytes::from(format!(r#"{{"items":[{}]}}"#, items.join(",")));
        let code = if last == "services" { 503 } else { 200 };
        Box::pin(ok(Answer { code, body: Box::pin(stream::iter([Ok(list)])) }))
    }
}

struct Cluster {
    server: Server,
    provider: Provider,
    controllers: Vec<Controller>,
}

impl Cluster {
    fn start(claims: &Arc<Claims>, objects: impl IntoIterator<Item = Value>) -> Self {
        let options = CloudOptions {
            cluster_cidrs: vec!["10.244.0.0/16".parse().unwrap()],
            ..CloudOptions::default()
        };
        let provider = crate::local::provider(&options, Client::over(claims.clone()));
        let controllers = selected(&provider, &options).unwrap();
        let mut cluster = Self { server: Server::with(objects), provider, controllers };
        cluster.settle();
        cluster
    }

    fn settle(&mut self) {
        self.server.advance(10);
        self.server.settle(&mut self.controllers);
    }

    /// Returns the object as it has settled, or null.
    fn patch(&mut self, kind: &str, name: &str, patch: &Value) -> Value {
        self.server.patch(kind, name, patch);
        self.settle();
        self.server.find(kind, name).unwrap_or_default()
    }

    fn address(&self, service: &str) -> Value {
        self.server.find("Service", service).unwrap()["status"]["loadBalancer"]["ingress"][0]["ip"]
            .clone()
    }

    fn reasons(&mut self) -> Vec<String> {
        self.server
            .events
            .drain(..)
            .map(|event| event.split(':').next().unwrap().to_owned())
            .collect()
    }
}

fn node(name: &str, spec: &Value) -> Value {
    json!({"kind": "Node", "metadata": {"name": name}, "spec": spec})
}

fn service(name: &str) -> Value {
    json!({"kind": "Service", "metadata": {"name": name, "uid": format!("uid-{name}")},
           "spec": {"type": "LoadBalancer", "ipFamilies": ["IPv4"]}})
}

#[test]
fn a_node_is_initialised_once_its_node_ip_is_valid() {
    let provided = |ip| json!({"alpha.kubernetes.io/provided-node-ip": ip});
    let taints = json!([{"key": "node.cloudprovider.kubernetes.io/uninitialized"}]);
    let mut new = node("n", &json!({"taints": taints}));
    new["metadata"]["annotations"] = provided("nonsense");
    let mut cluster = Cluster::start(&Arc::default(), [new]);
    assert!(cluster.reasons().is_empty());
    let node =
        cluster.patch("Node", "n", &json!({"metadata": {"annotations": provided("192.0.2.1")}}));
    assert_eq!(node["spec"], json!({"providerID": "local://kubernetes/n", "taints": []}));
    assert_eq!(node["metadata"]["labels"]["topology.kubernetes.io/zone"], "local-a");
    assert_eq!(
        node["status"]["addresses"],
        json!([{"type": "InternalIP", "address": "192.0.2.1"}])
    );
    assert_eq!(cluster.reasons(), ["Synced"]);
}

#[test]
fn only_a_node_that_is_not_ready_is_tainted_or_deleted() {
    let mut cluster = Cluster::start(&Arc::default(), [node("n", &json!({}))]);
    for (instance, ready, taints) in
        [("shutdown", "False", Some(1)), ("deleted", "True", Some(0)), ("deleted", "Unknown", None)]
    {
        let patch = json!({"metadata": {"annotations": {"cloud.kstore.io/instance": instance}},
                           "status": {"conditions": [{"type": "Ready", "status": ready}]}});
        assert_eq!(
            cluster.patch("Node", "n", &patch)["spec"]["taints"].as_array().map(Vec::len),
            taints
        );
    }
    assert_eq!(cluster.reasons(), ["DeletingNode"]);
}

#[test]
fn routes_follow_nodes_within_the_cluster_cidr() {
    let ranges = [("a", "10.244.1.0/24"), ("twin", "10.244.1.0/24"), ("greedy", "0.0.0.0/0")];
    let mut cluster = Cluster::start(
        &Arc::default(),
        ranges.map(|(name, range)| node(name, &json!({"podCIDRs": [range]}))),
    );
    let reason = |cluster: &Cluster, name| {
        cluster.server.find("Node", name).unwrap()["status"]["conditions"][0]["reason"].take()
    };
    assert_eq!(
        ranges.map(|(name, _)| reason(&cluster, name)),
        ["RouteCreated", "NoRouteCreated", "NoRouteCreated"]
    );
    cluster.server.remove("Node", "a");
    cluster.settle();
    assert_eq!(reason(&cluster, "twin"), "RouteCreated");
    assert_eq!(cluster.provider.routes.unwrap().list().now_or_never().unwrap().unwrap().len(), 1);
}

#[test]
fn a_load_balancer_follows_nodes_and_holds_its_service_until_it_is_deleted() {
    let claims = Arc::default();
    let mut cluster = Cluster::start(&claims, [service("a")]);
    assert_eq!(
        cluster.reasons(),
        ["EnsuringLoadBalancer", "UnAvailableLoadBalancer", "EnsuredLoadBalancer"]
    );
    cluster.server.put(node("n", &json!({})));
    cluster.settle();
    assert_eq!(cluster.reasons(), ["UpdatedLoadBalancer"]);
    cluster.server.refuse =
        |action| matches!(action, Action::Run(_)).then(|| Failure::other("down"));
    cluster.server.delete(&target("Service", "a"), None, None);
    cluster.settle();
    assert_eq!(cluster.address("a"), Value::Null);
    cluster.server.refuse = |_| None;
    cluster.settle();
    assert_eq!(cluster.server.find("Service", "a"), None);
    assert!(claims.0.lock().unwrap().is_empty());
}

#[test]
fn an_address_survives_a_restart_even_if_its_status_was_never_written() {
    let claims = Arc::default();
    Cluster::start(&claims, [service("b")]);
    let cluster = Cluster::start(&claims, [service("a"), service("b")]);
    assert_eq!([cluster.address("a"), cluster.address("b")], ["198.18.0.2", "198.18.0.1"]);
}

#[test]
fn a_requested_address_is_given_when_it_is_free() {
    let claims = Arc::default();
    let mut cluster = Cluster::start(&claims, [service("a"), service("b")]);
    cluster.patch("Service", "b", &json!({"spec": {"loadBalancerIP": "198.18.0.1"}}));
    assert_eq!(cluster.address("b"), "198.18.0.2");
    cluster.server.remove("Service", "a");
    cluster.settle();
    assert_eq!(cluster.address("b"), "198.18.0.1");
    assert!(claims.0.lock().unwrap().keys().eq(["198.18.0.1"]));
}
