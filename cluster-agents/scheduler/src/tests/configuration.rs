//! Profiles and the arguments of plugins.

use kstore_agent_testing::node;
use serde_json::{Value, json};

use super::{Cluster, options, pod};
use crate::attempt::sample_size;

fn with_args(plugin: &str, args: &Value) -> Value {
    json!({"profiles": [{"pluginConfig": [{"name": plugin, "args": args}]}]})
}

fn with_plugins(plugins: &Value) -> Value {
    json!({"profiles": [{"plugins": plugins}]})
}

/// Nodes of 10 CPUs, of which 1, 4 and 8 are taken.
fn three_nodes(file: Value) -> Cluster {
    let objects = [("low", "1"), ("half", "4"), ("high", "8")]
        .map(|(name, cpu)| [node(name, "10"), pod(name, cpu, json!({"nodeName": name}))]);
    Cluster::configured(&options(file).unwrap(), objects.concat())
}

#[test]
fn the_scoring_strategy_chooses_the_node() {
    let peak = json!({"shape": [{}, {"utilization": 50, "score": 10}, {"utilization": 100}]});
    for (strategy, best) in [
        (json!({"type": "LeastAllocated", "resources": null}), "low"),
        (json!({"type": "MostAllocated"}), "high"),
        (json!({"type": "RequestedToCapacityRatio", "requestedToCapacityRatio": peak}), "half"),
    ] {
        let file = with_args("NodeResourcesFit", &json!({"scoringStrategy": strategy}));
        assert_eq!(three_nodes(file).schedule(pod("p", "1", json!({}))), best);
    }
}

#[test]
fn profiles_share_the_nodes_and_leave_other_schedulers_pods_alone() {
    let term = json!({"matchExpressions": [{"key": "name", "operator": "In", "values": ["low"]}]});
    let added =
        json!({"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}});
    let config = json!([{"name": "NodeAffinity", "args": {"addedAffinity": added}}]);
    let mut cluster = three_nodes(json!({"profiles": [
        {"schedulerName": "free"}, {"schedulerName": "pinned", "pluginConfig": config},
    ]}));
    assert_eq!(cluster.schedule(pod("a", "9", json!({"schedulerName": "free"}))), "low");
    assert_eq!(cluster.schedule(pod("b", "1", json!({"schedulerName": "pinned"}))), "");
    assert!(
        cluster.message("b").contains("2 node(s) didn't match scheduler-enforced node affinity")
    );
    assert_eq!(cluster.schedule(pod("c", "1", json!({}))), "");
    assert_eq!(cluster.message("c"), "");
}

#[test]
fn plugins_can_be_disabled_at_a_point() {
    let mut careless =
        three_nodes(with_plugins(&json!({"filter": {"disabled": [{"name": "NodeResourcesFit"}]}})));
    assert_ne!(careless.schedule(pod("p", "99", json!({}))), "");
    let mut gentle =
        three_nodes(with_plugins(&json!({"postFilter": {"disabled": [{"name": "*"}]}})));
    gentle.schedule(pod("p", "10", json!({"priority": 9})));
    assert_eq!(gentle.message("p"), "0/3 nodes are available: 3 Insufficient cpu.");
    assert_eq!(gentle.field("p", "/status/nominatedNodeName"), "");
}

#[test]
fn a_weight_lets_one_plugin_outvote_another() {
    let term = json!({"matchExpressions": [{"key": "name", "operator": "In", "values": ["high"]}]});
    let liking = json!({"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1, "preference": term}]});
    let likes_high = pod("p", "1", json!({"affinity": {"nodeAffinity": liking}}));
    assert_eq!(three_nodes(json!({})).schedule(likes_high.clone()), "high");
    for point in ["score", "multiPoint"] {
        let heavy = json!({point: {"enabled": [{"name": "NodeResourcesFit", "weight": 20}]}});
        assert_eq!(three_nodes(with_plugins(&heavy)).schedule(likes_high.clone()), "low");
    }
}

#[test]
fn a_wrong_configuration_is_refused_with_a_reason() {
    for (file, why) in [
        (json!({"profile": []}), "unknown field `profile`"),
        (json!({"profiles": [{}, {}]}), "needs a schedulerName"),
        (json!({"percentageOfNodesToScore": 101}), "from 0 to 100"),
        (json!({"podInitialBackoffSeconds": 11}), "podMaxBackoffSeconds"),
        (json!({"extenders": [{"urlPrefix": "http://x", "prioritizeVerb": "p"}]}), "weight"),
        (with_plugins(&json!({"score": {"enabled": [{"name": "Odd"}]}})), "Odd: it does not exist"),
        (with_plugins(&json!({"bind": {"disabled": [{"name": "*"}]}})), "no bind plugin"),
        (with_args("InterPodAffinity", &json!({"hardPodAffinityWeight": 101})), "from 0 to 100"),
    ] {
        let error = options(file).unwrap_err();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn the_sampled_share_shrinks_as_the_cluster_grows() {
    assert_eq!([150, 1000, 5000, 10_000].map(|nodes| sample_size(0, nodes)), [100, 420, 500, 500]);
    assert_eq!(sample_size(30, 5000), 1500);
}
