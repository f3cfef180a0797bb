//! Bindings that fail, and the room that pods keep meanwhile.

use kstore_agent_machinery::action::{Action, Part};
use kstore_agent_machinery::rest::Failure;
use kstore_agent_testing::node;
use serde_json::json;

use super::{Cluster, pod};

fn fails_first<const CODE: i32>(action: &Action) -> Option<Failure> {
    let is_first = matches!(action, Action::Bind { pod, .. } if pod.name == "first");
    is_first.then(|| Failure { code: Some(CODE), ..Failure::other("no") })
}

/// One node with room for one pod, whose binding has timed out, and a second pod.
fn in_doubt() -> Cluster {
    let mut cluster = Cluster::new([node("a", "1")]);
    cluster.server.refuse = fails_first::<504>;
    cluster.schedule(pod("first", "1", json!({})));
    assert_eq!(cluster.schedule(pod("second", "1", json!({}))), "", "the room is kept");
    cluster
}

#[test]
fn a_refused_binding_frees_its_room_and_is_reported() {
    let mut cluster = Cluster::new([node("a", "1")]);
    cluster.server.refuse = fails_first::<403>;
    cluster.schedule(pod("first", "1", json!({})));
    cluster.wait(1);
    assert_eq!(cluster.message("first"), r#"running Bind plugin "DefaultBinder": no"#);
    assert_eq!(cluster.schedule(pod("second", "1", json!({}))), "a");
}

#[test]
fn a_binding_in_doubt_is_repeated_for_the_same_node() {
    let mut cluster = in_doubt();
    cluster.server.put(node("better", "64"));
    cluster.server.refuse = |_| None;
    cluster.wait(1);
    assert_eq!([cluster.node_of("first"), cluster.node_of("second")], ["a", "better"]);
}

#[test]
fn a_refusal_ends_the_doubt_only_when_the_earlier_request_has_expired() {
    let mut cluster = in_doubt();
    cluster.server.refuse = fails_first::<403>;
    cluster.wait(1);
    assert_eq!(cluster.node_of("second"), "");
    cluster.wait(120);
    assert_eq!(cluster.node_of("second"), "a");
}

#[test]
fn a_pod_that_somebody_binds_elsewhere_frees_its_room() {
    let mut cluster = in_doubt();
    cluster.server.patch("Pod", "first", &json!({"spec": {"nodeName": "elsewhere"}}));
    cluster.settle();
    assert_eq!(cluster.node_of("second"), "a");
}

#[test]
fn absurd_requests_do_not_spoil_the_sums_of_a_node() {
    let on_a = |name, cpu| pod(name, cpu, json!({"nodeName": "a"}));
    let mut cluster =
        Cluster::new([on_a("x", "9E"), on_a("y", "1e99"), on_a("z", "1"), node("a", "2")]);
    assert_eq!(cluster.schedule(pod("first", "1", json!({}))), "");
    cluster.server.remove("Pod", "x");
    cluster.server.remove("Pod", "y");
    assert_eq!(cluster.schedule(pod("second", "1", json!({}))), "");
    assert_eq!(cluster.node_of("first"), "a");
}

#[test]
fn many_preemptors_take_a_node_each_and_are_bound_when_their_victims_have_gone() {
    let names: Vec<String> = (0..150).map(|number| format!("n{number}")).collect();
    let mut cluster = Cluster::new(names.iter().flat_map(|name| {
        let high = pod(&format!("high-{name}"), "1", json!({"priority": 9}));
        [node(name, "1"), pod(name, "1", json!({"nodeName": name})), high]
    }));
    cluster.settle();
    for name in &names {
        assert_ne!(cluster.field(name, "/metadata/deletionTimestamp"), "");
        cluster.server.remove("Pod", name);
    }
    cluster.settle();
    assert!(names.iter().all(|name| !cluster.node_of(&format!("high-{name}")).is_empty()));
    assert_eq!(cluster.server.events.len(), 3 * names.len(), "failed, preempted, scheduled");
}

#[test]
fn a_device_whose_allocation_is_in_doubt_goes_to_no_other_claim() {
    let mut cluster = Cluster::new([
        node("a", "2"),
        json!({"kind": "DeviceClass", "metadata": {"name": "any"}}),
        json!({"kind": "ResourceSlice", "metadata": {"name": "s"}, "spec": {"driver": "d", "allNodes": true,
            "pool": {"name": "p", "resourceSliceCount": 1}, "devices": [{"name": "only"}]}}),
    ]);
    cluster.server.refuse = |action| match action {
        Action::Replace { target, part: Part::Status, .. } | Action::Refresh(target) => {
            (target.key.name == "first").then(|| Failure::other("timeout"))
        }
        _ => None,
    };
    for name in ["first", "second"] {
        cluster.server.put(json!({"kind": "ResourceClaim", "metadata": {"name": name},
            "spec": {"devices": {"requests": [{"name": "r", "exactly": {"deviceClassName": "any"}}]}}}));
        let spec = json!({"resourceClaims": [{"name": "c", "resourceClaimName": name}]});
        assert_eq!(cluster.schedule(pod(name, "1", spec)), "");
        cluster.wait(1);
    }
    cluster.server.refuse = |_| None;
    cluster.wait(1);
    cluster.wait(1);
    assert_eq!(cluster.node_of("first") + &cluster.node_of("second"), "a");
}
