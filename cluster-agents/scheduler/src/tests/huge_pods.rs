//! Pods with lists so long that their product with the number of nodes must not be worked through.

use kstore_agent_testing::node;
use serde_json::{Value, json};

use super::{Cluster, pod};

#[test]
fn thousands_of_topology_keys_do_not_stall_the_scheduler() {
    let with_each_key = |mut item: Value| {
        Value::from_iter((0..10_000).map(|at| {
            item["topologyKey"] = json!(format!("k{at}"));
            item.clone()
        }))
    };
    let terms = with_each_key(json!({"labelSelector": {}}));
    let affinity =
        json!({"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}});
    let spread = with_each_key(json!({"maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}));
    let mut cluster = Cluster::new((0..2_000).map(|at| node(&format!("n{at}"), "1")));
    assert_ne!(cluster.schedule(pod("averse", "1", json!({"affinity": affinity}))), "");
    assert_ne!(cluster.schedule(pod("plain", "1", json!({}))), "");
    cluster.schedule(pod("spread", "1", json!({"topologySpreadConstraints": spread})));
    assert!(cluster.message("spread").contains("missing required label"));
}

#[test]
fn a_rejection_does_not_name_thousands_of_resources() {
    let mut greedy = pod("greedy", "1", json!({}));
    greedy["spec"]["containers"][0]["resources"]["requests"] =
        (0..2_000).map(|at| (format!("example.com/r{at}"), "1")).collect();
    let mut cluster = Cluster::new([node("a", "1")]);
    cluster.schedule(greedy);
    assert_eq!(cluster.message("greedy").matches("Insufficient").count(), 32);
}
