//! Extenders, played by functions.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use futures_util::stream;
use kstore_agent_testing::node;
use kstore_kubernetes_client::{Answer, Client, Error, Transport};
use serde_json::{Value, json};

use super::{Cluster, options, pod};

/// Answers a path and a body.
struct Played(fn(&str, &Value) -> Value);

impl Transport for Played {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
        let answer = self.0(request.uri().path(), &serde_json::from_slice(request.body()).unwrap());
        let body = Box::pin(stream::iter([Ok(Bytes::from(answer.to_string()))]));
        Box::pin(ready(Ok(Answer { code: 200, body })))
    }
}

fn extended(mut settings: Value, answer: fn(&str, &Value) -> Value) -> Cluster {
    settings["urlPrefix"] = json!("http://extender");
    let mut options = options(json!({"extenders": [settings]})).unwrap();
    options.file.extenders[0].client = Client::over(Arc::new(Played(answer)));
    Cluster::configured(&options, [node("a", "4"), node("b", "2"), node("c", "1")])
}

#[test]
fn an_extender_filters_and_scores_and_a_node_that_fills_up_meanwhile_is_not_taken() {
    let settings = json!({"filterVerb": "filter", "prioritizeVerb": "score", "weight": 1, "nodeCacheCapable": true});
    let mut cluster = extended(settings, |path, _| match path {
        "/filter" => json!({"nodenames": ["b", "c"], "failedNodes": {"a": "too warm"}}),
        _ => json!([{"Host": "c", "Score": 10}]),
    });
    cluster.server.put(pod("first", "1", json!({})));
    assert_eq!(cluster.schedule(pod("second", "1", json!({}))), "b");
    assert_eq!(cluster.node_of("first"), "c");
    assert_eq!(cluster.schedule(pod("third", "3", json!({}))), "");
    assert!(cluster.message("third").contains(": 1 too warm, 2 Insufficient cpu."));
}

#[test]
fn a_failing_extender_stops_a_pod_unless_it_is_ignorable_or_not_interested() {
    let broken = |_: &str, _: &Value| json!({"Error": "broken"});
    let mut cluster = extended(json!({"filterVerb": "f"}), broken);
    cluster.schedule(pod("p", "1", json!({})));
    cluster.wait(1);
    assert_eq!([cluster.node_of("p"), cluster.message("p")], ["", "broken"]);
    for settings in [
        json!({"filterVerb": "f", "ignorable": true}),
        json!({"filterVerb": "f", "managedResources": [{"name": "example.com/gpu"}]}),
    ] {
        assert_eq!(extended(settings, broken).schedule(pod("p", "1", json!({}))), "a");
    }
}

#[test]
fn an_extender_chooses_among_the_candidates_of_a_preemption() {
    let mut cluster = extended(json!({"preemptVerb": "preempt"}), |_, args| {
        let uid = &args["NodeNameToVictims"]["b"]["Pods"][0]["metadata"]["uid"];
        json!({"NodeNameToMetaVictims": {"b": {"Pods": [{"UID": uid}]}}})
    });
    cluster.server.put(pod("cheap", "4", json!({"nodeName": "a"})));
    cluster.server.put(pod("dear", "2", json!({"nodeName": "b", "priority": 5})));
    cluster.schedule(pod("p", "2", json!({"priority": 9})));
    assert_eq!(cluster.field("p", "/status/nominatedNodeName"), "b");
    assert_ne!(cluster.field("dear", "/metadata/deletionTimestamp"), "");
}

#[test]
fn an_extender_binds_in_place_of_the_scheduler() {
    let mut cluster = extended(json!({"bindVerb": "bind"}), |_, args| {
        assert_eq!([&args["PodName"], &args["Node"]], ["p", "a"]);
        json!({})
    });
    assert_eq!(cluster.schedule(pod("p", "1", json!({}))), "");
    assert_eq!(cluster.server.events, ["Scheduled: Successfully assigned default/p to a"]);
}
