//! What scenarios cannot show: custom and external metrics, custom resources, and long windows.

use kstore_agent_testing::{Server, kubelet, template};
use serde_json::{Value, json};

use super::*;

const SCALE: &str = "/apis/example.com/v2/namespaces/default/herds/web/scale";
const CUSTOM: &str = "/apis/custom.metrics.k8s.io/v1beta2/namespaces/default";
const QUEUE: &str = "/apis/external.metrics.k8s.io/v1beta1/namespaces/default/queue";

/// An autoscaler of a custom resource with the four ready pods `web-0` to `web-3`.
struct Cluster {
    server: Server,
    controllers: [Controller; 2],
}

impl Cluster {
    fn new(metric: &Value, behavior: &Value) -> Self {
        let mut server = Server::with((0..4).map(|number| {
            let mut pod = template("x:1");
            pod["kind"] = json!("Pod");
            pod["metadata"]["name"] = json!(format!("web-{number}"));
            pod
        }));
        server.put(
            json!({"kind": "HorizontalPodAutoscaler", "metadata": {"name": "web"}, "spec": {
                "scaleTargetRef": {"apiVersion": "example.com/v1", "kind": "Herd", "name": "web"},
                "maxReplicas": 100, "metrics": [metric], "behavior": behavior,
            }}),
        );
        let controllers = [kubelet(), controller(AutoscalerOptions::default()).unwrap()];
        let mut cluster = Self { server, controllers };
        cluster.answer("/apis/example.com", json!({"versions": [{"version": "v2"}]}));
        cluster.answer(
            "/apis/example.com/v2",
            json!({"resources": [{"name": "herds", "kind": "Herd"}]}),
        );
        cluster
            .answer("/apis/custom.metrics.k8s.io", json!({"versions": [{"version": "v1beta2"}]}));
        cluster.scale_to(4);
        cluster
    }

    fn answer(&mut self, path: &str, body: Value) {
        self.server.answers.insert(path.to_owned(), body);
    }

    fn scale_to(&mut self, replicas: i64) {
        let status = json!({"replicas": replicas, "selector": "app=web"});
        self.answer(SCALE, json!({"spec": {"replicas": replicas}, "status": status}));
    }

    /// Syncs once with these values at `path`, and returns the desired replicas.
    fn sync(&mut self, path: &str, values: &[&str]) -> i64 {
        let sample = |(number, value)| json!({"describedObject": {"name": format!("web-{number}")}, "value": value});
        self.answer(
            path,
            json!({"items": values.iter().enumerate().map(sample).collect::<Value>()}),
        );
        self.server.advance(15);
        self.server.settle(&mut self.controllers);
        let autoscaler = self.server.find("HorizontalPodAutoscaler", "web").unwrap();
        let desired = autoscaler["status"]["desiredReplicas"].as_i64().unwrap();
        self.scale_to(desired);
        desired
    }
}

fn ten_of_the_queue_each() -> Value {
    json!({"type": "External", "external": {"metric": {"name": "queue"}, "target": {"averageValue": "10"}}})
}

#[test]
fn pods_without_a_value_dampen_scaling_in_both_directions() {
    let metric = json!({"type": "Pods", "pods": {"metric": {"name": "load"}, "target": {"averageValue": "10"}}});
    let rules =
        json!({"stabilizationWindowSeconds": 0, "policies": [{"type": "Pods", "value": 50}]});
    let behavior = json!({"scaleUp": rules, "scaleDown": rules});
    let desired = |values: &[&str]| {
        Cluster::new(&metric, &behavior).sync(&format!("{CUSTOM}/pods/%2A/load"), values)
    };
    assert_eq!(desired(&["20"; 4]), 8);
    assert_eq!(desired(&["20"; 3]), 6);
    assert_eq!(desired(&["20"]), 4, "the direction would be reversed");
    assert_eq!(desired(&["1"; 4]), 1);
    assert_eq!(desired(&["1"; 2]), 3);
    assert_eq!(desired(&["9e30"; 4]), 54);
}

#[test]
fn an_object_metric_scales_the_ready_pods() {
    let metric = json!({"type": "Object", "object": {
        "describedObject": {"apiVersion": "example.com/v1", "kind": "Herd", "name": "front"},
        "metric": {"name": "hits"}, "target": {"type": "Value", "value": "2k"},
    }});
    let mut cluster = Cluster::new(&metric, &Value::Null);
    assert_eq!(cluster.sync(&format!("{CUSTOM}/herds.example.com/front/hits"), &["3k"]), 6);
    assert_eq!(
        cluster.server.events,
        ["SuccessfulRescale: New size: 6; reason: Herd metric hits above target"]
    );
}

#[test]
fn scaling_down_waits_for_five_minutes() {
    let mut cluster = Cluster::new(&ten_of_the_queue_each(), &Value::Null);
    assert_eq!(cluster.sync(QUEUE, &["30", "35"]), 7);
    for _ in 1..20 {
        assert_eq!(cluster.sync(QUEUE, &["20"]), 7);
    }
    assert_eq!(cluster.sync(QUEUE, &["20"]), 2);
}

#[test]
fn a_policy_limits_the_change_within_its_period() {
    let policy = json!({"type": "Percent", "value": 50, "periodSeconds": 30});
    let behavior = json!({"scaleUp": {"stabilizationWindowSeconds": 15, "policies": [policy]}});
    let mut cluster = Cluster::new(&ten_of_the_queue_each(), &behavior);
    assert_eq!([(); 6].map(|()| cluster.sync(QUEUE, &["1k"])), [4, 6, 6, 9, 9, 14]);
}

#[test]
fn two_autoscalers_of_the_same_pods_stop_until_one_is_deleted() {
    let mut cluster = Cluster::new(&ten_of_the_queue_each(), &Value::Null);
    let mut rival = cluster.server.find("HorizontalPodAutoscaler", "web").unwrap();
    rival["metadata"] = json!({"name": "web-too"});
    cluster.server.put(rival);
    cluster.sync(QUEUE, &["40"]);
    assert_eq!(cluster.sync(QUEUE, &["80"]), 4);
    assert!(cluster.server.events[0].ends_with("multiple HPAs: [default/web default/web-too]"));
    cluster.server.remove("HorizontalPodAutoscaler", "web-too");
    assert_eq!(cluster.sync(QUEUE, &["80"]), 8);
}

#[test]
fn a_thousand_metrics_are_not_all_read() {
    let mut cluster = Cluster::new(&ten_of_the_queue_each(), &Value::Null);
    let spec = json!({"spec": {"metrics": vec![ten_of_the_queue_each(); 1000]}});
    cluster.server.patch("HorizontalPodAutoscaler", "web", &spec);
    assert_eq!(cluster.sync(QUEUE, &["60"]), 6);
    assert!(cluster.server.events[0].ends_with("only the first 64 metrics are read"));
}
