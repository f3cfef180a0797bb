//! What scenarios cannot show of daemon sets: the steps of a rollout, and the back-off.

use kstore_agent_machinery::objects::pods;
use kstore_agent_testing::{Server, node, template};
use serde_json::{Value, json};

use super::*;

struct Cluster {
    server: Server,
    controllers: [Controller; 1],
}

impl Cluster {
    fn new(nodes: usize, limits: &Value) -> Self {
        let mut server = Server::with((0..nodes).map(|at| node(&format!("n{at}"), "1")));
        server.put(json!({
            "kind": "DaemonSet", "metadata": {"name": "agent"},
            "spec": {"selector": {"matchLabels": {"app": "web"}}, "template": template("x:1"),
                     "updateStrategy": {"rollingUpdate": limits}},
        }));
        let mut cluster = Self { server, controllers: [controller()] };
        cluster.settle();
        cluster
    }

    fn settle(&mut self) {
        self.server.settle(&mut self.controllers);
    }

    fn report_all(&mut self, status: &Value) {
        let all: Vec<_> = self.server.world.tables.pods.all().cloned().collect();
        for pod in all {
            self.server.patch("Pod", pod.name(), &json!({"status": status}));
        }
        self.settle();
    }

    fn count(&self, test: fn(&Pod) -> bool) -> usize {
        self.server.world.tables.pods.all().filter(|pod| test(pod)).count()
    }
}

/// The numbers of pods, and of ready ones, at each step of an update of five nodes.
fn steps_of_an_update(limits: &Value) -> [(usize, usize); 4] {
    let ready = json!({"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]});
    let mut cluster = Cluster::new(5, limits);
    cluster.server.patch("DaemonSet", "agent", &json!({"spec": {"template": template("x:2")}}));
    std::array::from_fn(|_| {
        cluster.report_all(&ready);
        (cluster.count(pods::is_active), cluster.count(pods::is_ready))
    })
}

#[test]
fn an_update_stays_within_its_limits() {
    assert_eq!(steps_of_an_update(&json!({"maxUnavailable": 2})), [(5, 3), (5, 3), (5, 4), (5, 5)]);
    assert_eq!(steps_of_an_update(&json!({"maxSurge": "30%"})), [(7, 5), (7, 5), (6, 5), (5, 5)]);
}

#[test]
fn failed_pods_are_replaced_ever_more_slowly() {
    let mut cluster = Cluster::new(1, &json!({"maxSurge": 1}));
    for delay in [0, 1, 2, 4] {
        cluster.report_all(&json!({"phase": "Failed"}));
        for _ in 0..delay {
            assert_eq!(cluster.count(pods::is_active), 0);
            cluster.server.advance(1);
            cluster.settle();
        }
        assert_eq!(cluster.count(pods::is_active), 1);
    }
}

#[test]
fn pods_follow_nodes_that_come_go_and_are_tainted() {
    let mut cluster = Cluster::new(2, &json!({}));
    cluster.server.put(node("new", "1"));
    cluster.server.remove("Node", "n0");
    cluster.server.patch(
        "Node",
        "n1",
        &json!({"spec": {"taints": [{"key": "a", "effect": "NoExecute"}]}}),
    );
    cluster.settle();
    let nodes =
        cluster.server.world.tables.pods.all().filter_map(|pod| placement::target_node(pod));
    assert_eq!(nodes.collect::<Vec<_>>(), ["new"]);
}

#[test]
fn labelling_and_copying_a_revision_does_not_wake_its_set() {
    let mut cluster = Cluster::new(1, &json!({}));
    let revision = cluster.server.world.tables.revisions.all().next().unwrap().clone();
    cluster.server.patch(
        "ControllerRevision",
        revision.name(),
        &json!({"metadata": {"labels": {"a": "b"}}}),
    );
    let mut copy = json!(*revision);
    copy["metadata"]["name"] = json!("copy");
    copy["metadata"]["uid"] = json!("copy");
    cluster.server.put(copy);
    cluster.settle();
    assert_eq!(cluster.server.world.tables.revisions.len(), 2);
}
