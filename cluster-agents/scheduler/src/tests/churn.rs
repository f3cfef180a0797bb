//! The incremental snapshot and the hints, against rules that are computed from scratch.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_agent_testing::node;
use kstore_kubernetes_types::core::{Node, Pod};
use serde_json::{Value, json};

use super::{Cluster, pod};

const APPS: [&str; 4] = ["plain", "near", "apart", "spread"];

/// A pod whose rule, named by its app, is about the pods of the same app in a zone.
fn member(name: &str, app: &str) -> Value {
    let mut term = json!({"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": app}}});
    let required = json!({"requiredDuringSchedulingIgnoredDuringExecution": [term]});
    term["maxSkew"] = json!(1);
    term["whenUnsatisfiable"] = json!("DoNotSchedule");
    let spec = match app {
        "near" => json!({"affinity": {"podAffinity": required}}),
        "apart" => json!({"affinity": {"podAntiAffinity": required}}),
        "spread" => json!({"topologySpreadConstraints": [term]}),
        _ => json!({}),
    };
    let mut pod = pod(name, "1", spec);
    pod["metadata"]["labels"] = json!({"app": app});
    pod
}

fn label<'a>(object: &'a impl Watched, key: &str) -> &'a str {
    &object.metadata().labels.as_ref().unwrap()[key]
}

/// Whether a pod may be on a node, given all other pods.
fn fits(world: &World, pod: &Pod, node: &Node) -> bool {
    let nodes = || world.tables.nodes.all().map(|node| &**node);
    let others =
        |node: &Node| world.pods_on_node(node.name()).filter(|one| one.name() != pod.name());
    let app = label(pod, "app");
    let alike = |node: &Node| {
        let zone = nodes().filter(|other| label(*other, "zone") == label(node, "zone"));
        zone.flat_map(others).filter(|one| label(one.as_ref(), "app") == app).count()
    };
    others(node).count() < 3
        && match app {
            "near" => alike(node) > 0 || nodes().all(|other| alike(other) == 0),
            "apart" => alike(node) == 0,
            "spread" => nodes().all(|other| alike(node) <= alike(other)),
            _ => true,
        }
}

#[test]
fn while_nodes_and_pods_come_and_go_a_pod_is_bound_exactly_if_it_fits() {
    let mut cluster = Cluster::new([]);
    for step in 0..1500 {
        let draw = |below: u8| {
            let mut hasher = DefaultHasher::new();
            (step, below).hash(&mut hasher);
            usize::try_from(hasher.finish() % u64::from(below)).unwrap()
        };
        let (node_name, pod_name) = (format!("n{}", draw(8)), format!("p{}", draw(20)));
        match draw(7) {
            0 => cluster.server.remove("Node", &node_name),
            1 | 2 => {
                let mut node = node(&node_name, "3");
                node["metadata"]["uid"] = json!(node_name);
                node["metadata"]["labels"]["zone"] = json!((step / 100 + draw(3)).to_string());
                cluster.server.put(node);
            }
            _ => cluster.server.remove("Pod", &pod_name),
        }
        cluster.settle();
        for pod in cluster.server.world.pods_on_node("") {
            let world = &cluster.server.world;
            assert!(!world.tables.nodes.all().any(|node| fits(world, pod, node)), "step {step}");
        }
        if cluster.server.find("Pod", &pod_name).is_none() {
            cluster.server.put(member(&pod_name, APPS[draw(4)]));
            cluster.server.round(&mut cluster.scheduler);
            let world = &cluster.server.world;
            let pod = world.tables.pods.named("default", &pod_name).unwrap();
            let node = pods::node(pod).map(|name| world.tables.nodes.named("", name).unwrap());
            assert!(node.is_none_or(|node| fits(world, pod, node)), "step {step}");
        }
    }
}
