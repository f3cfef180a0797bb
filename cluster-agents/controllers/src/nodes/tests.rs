//! What scenarios cannot show: long waits, wrong clocks, many nodes and failing writes.

use kstore_agent_machinery::Controller;
use kstore_agent_machinery::rest::Failure;
use kstore_agent_testing::Server;

use super::*;

fn node(name: &str, ready: &str) -> Value {
    json!({"kind": "Node", "metadata": {"name": name},
           "status": {"conditions": [{"type": "Ready", "status": ready}]}})
}

fn fleet(ready: &str, count: usize) -> impl Iterator<Item = Value> {
    (0..count).map(move |number| node(&format!("{ready}-{number}"), ready))
}

fn pod(name: &str, phase: &str) -> Value {
    json!({"kind": "Pod", "metadata": {"name": name}, "spec": {"nodeName": "n"}, "status": {"phase": phase}})
}

fn run_for(seconds: i64, server: &mut Server, controllers: &mut [Controller]) {
    server.settle(controllers);
    for _ in 0..seconds {
        server.advance(1);
        server.settle(controllers);
    }
}

fn lifecycle_without_heartbeats() -> [Controller; 1] {
    [node_lifecycle::controller(NodeLifecycleOptions {
        grace_period: Duration::MAX,
        ..Default::default()
    })]
}

fn evicting(server: &Server) -> usize {
    let taints = server.world.tables.nodes.all().flat_map(|node| nodes::taints(node));
    taints.filter(|taint| taint.effect == "NoExecute").count()
}

#[test]
fn a_heartbeat_counts_from_when_it_is_seen_whatever_time_it_names() {
    for renewed in ["1999-01-01T00:00:00.000000Z", "2999-01-01T00:00:00.000000Z"] {
        let mut server = Server::with([node("n", "True")]);
        let controllers = &mut [node_lifecycle::controller(NodeLifecycleOptions::default())];
        run_for(40, &mut server, controllers);
        server.put(
            json!({"kind": "Lease", "metadata": {"name": "n", "namespace": "kube-node-lease"},
                          "spec": {"renewTime": renewed}}),
        );
        for (seconds, expected) in [(49, "True"), (1, "Unknown")] {
            run_for(seconds, &mut server, controllers);
            assert_eq!(
                readiness(server.world.tables.nodes.named("", "n").unwrap()),
                Some(expected)
            );
        }
    }
}

#[test]
fn the_health_and_size_of_a_zone_set_its_eviction_rate() {
    for (ready, failed, tainted) in [(20, 20, 11), (2, 3, 0), (20, 31, 2), (0, 2, 0)] {
        let mut server = Server::with(fleet("True", ready).chain(fleet("False", failed)));
        run_for(110, &mut server, &mut lifecycle_without_heartbeats());
        assert_eq!(evicting(&server), tainted, "{ready} ready, {failed} failed");
    }
}

#[test]
fn evictions_stop_while_no_node_is_ready_and_resume_after_a_pause() {
    let mut server = Server::with([node("a", "True"), node("b", "False")]);
    let controllers = &mut lifecycle_without_heartbeats();
    for (ready, tainted) in [("True", 1), ("False", 0), ("True", 0), ("True", 1)] {
        server.patch("Node", "a", &node("a", ready));
        run_for(5, &mut server, controllers);
        assert_eq!(evicting(&server), tainted);
    }
}

#[test]
fn replacing_a_taint_does_not_restart_toleration_seconds() {
    let mut server = Server::with([node("n", "True")]);
    for (name, seconds) in [("brief", 20), ("endless", i64::MAX)] {
        let mut pod = pod(name, "Running");
        pod["spec"]["tolerations"] = json!([{"operator": "Exists", "tolerationSeconds": seconds}]);
        server.put(pod);
    }
    let controllers = &mut [taint_eviction::controller()];
    for key in ["first", "second"] {
        assert!(server.events.is_empty());
        server.patch(
            "Node",
            "n",
            &json!({"spec": {"taints": [{"key": key, "effect": "NoExecute"}]}}),
        );
        run_for(10, &mut server, controllers);
    }
    assert_eq!(server.events, ["TaintManagerEviction: Marking for deletion Pod default/brief"]);
}

#[test]
fn pods_of_a_missing_node_stay_until_the_server_confirms_it() {
    let mut server = Server::with([pod("p", "Running")]);
    let controllers = &mut [pod_garbage::controller(0)];
    run_for(39, &mut server, controllers);
    server.answers.insert("/api/v1/nodes/n".to_owned(), node("n", "True"));
    run_for(5, &mut server, controllers);
    assert_eq!(server.find("Pod", "p").unwrap()["status"]["phase"], "Running");
    server.answers.clear();
    run_for(1, &mut server, controllers);
    assert_eq!(server.find("Pod", "p"), None);
}

#[test]
fn evicted_and_then_old_pods_go_when_too_many_have_finished() {
    let mut server = Server::with([node("n", "True")]);
    for name in ["d", "c", "b", "a"] {
        server.put(pod(name, "Failed"));
        server.advance(1);
    }
    server.patch("Pod", "a", &json!({"status": {"reason": "Evicted"}}));
    server.settle(&mut [pod_garbage::controller(2)]);
    assert!(server.world.tables.pods.all().map(|pod| pod.name()).eq(["b", "c"]));
}

#[test]
fn the_ttl_rises_above_a_hundred_nodes_and_falls_below_ninety() {
    let mut server = Server::with(fleet("True", 102));
    let controllers = &mut [ttl::controller()];
    for left in (89..102).rev() {
        server.remove("Node", &format!("True-{left}"));
        server.patch("Node", "True-0", &json!({}));
        server.settle(controllers);
        let node = server.world.tables.nodes.named("", "True-0").unwrap();
        assert_eq!(
            node.annotation("node.alpha.kubernetes.io/ttl"),
            Some(if left < 90 { "0" } else { "15" })
        );
    }
}

#[test]
fn pod_cidrs_avoid_services_other_nodes_and_unanswered_patches() {
    let options = NodeIpamOptions {
        allocate: true,
        cluster_cidrs: "10.0.0.0/22,fd00::/8".to_owned(),
        service_cidrs: "10.0.0.128/25".to_owned(),
        ..Default::default()
    };
    let controllers = &mut node_ipam::controllers(&options).unwrap();
    let ranges =
        |server: &Server, name| server.find("Node", name).unwrap()["spec"]["podCIDRs"].take();
    let mut server = Server::with([node("a", "True"), node("wide", "True")]);
    server.patch("Node", "wide", &json!({"spec": {"podCIDRs": ["10.0.2.0/23", "fd00::/9"]}}));
    server.refuse = |_| Some(Failure::other("timeout"));
    server.settle(controllers);
    server.refuse = |_| None;
    server.put(node("b", "True"));
    run_for(1, &mut server, controllers);
    assert_eq!(ranges(&server, "a"), json!(["10.0.1.0/24", "fd80::/64"]));
    assert_eq!(
        server.events.last().unwrap(),
        "CIDRNotAvailable: Node b status is now: CIDRNotAvailable"
    );
    server.remove("Node", "wide");
    run_for(1, &mut server, controllers);
    assert_eq!(ranges(&server, "b"), json!(["10.0.2.0/24", "fd80:0:0:1::/64"]));
}

#[test]
fn a_half_deleted_pod_of_a_missing_node_does_not_stay_for_ever() {
    let mut pod = pod("p", "Failed");
    pod["metadata"]["deletionTimestamp"] = json!("2020-01-01T00:00:00Z");
    pod["metadata"]["deletionGracePeriodSeconds"] = json!(0);
    let mut server = Server::with([pod]);
    run_for(40, &mut server, &mut [pod_garbage::controller(0)]);
    assert_eq!(server.find("Pod", "p"), None);
}
