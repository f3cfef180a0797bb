//! How pods end.

use serde_json::json;

use super::support::{TestNode, container, pass, script, server};

#[tokio::test(start_paused = true)]
async fn sidecars_stop_last_and_nothing_is_left() {
    let sidecars = ["one", "two"].map(|name| container(name, json!({"restartPolicy": "Always"})));
    let app = container("app", json!({"lifecycle": {"preStop": {"sleep": {"seconds": 5}}}}));
    let node = TestNode::with(json!({"initContainers": sidecars, "containers": [app]})).await;
    node.delete("p", 30);
    pass(4).await;
    assert_eq!(node.calls("StopContainer"), "");
    pass(4).await;
    assert_eq!(node.calls("StopContainer"), "app two one");
    assert_eq!(node.status()["phase"], "Succeeded");
    node.assert_nothing_is_left().await;
}

#[tokio::test(start_paused = true)]
async fn a_grace_period_can_be_shortened() {
    let node = TestNode::with(json!({"containers": [script("app", "sleep 1000")]})).await;
    node.delete("p", i64::MAX);
    pass(10).await;
    assert_eq!(node.status()["phase"], "Running");
    node.delete("p", 3);
    pass(5).await;
    assert_eq!(node.app()["state"]["terminated"]["exitCode"], 137);
    assert!(!node.exists());
}

#[tokio::test(start_paused = true)]
async fn deletion_does_not_wait_for_a_pull() {
    let node = TestNode::new().await;
    node.double.delay("PullImage", std::time::Duration::from_secs(1000));
    node.create("p", json!({"containers": [{"name": "app", "image": "slow:1"}]}));
    pass(3).await;
    node.delete("p", 30);
    pass(3).await;
    assert_eq!(node.app()["state"]["terminated"]["reason"], "ContainerStatusUnknown");
    node.assert_nothing_is_left().await;
}

#[tokio::test(start_paused = true)]
async fn a_pod_fails_at_its_deadline_and_keeps_its_address() {
    let node =
        TestNode::with(json!({"activeDeadlineSeconds": 5, "containers": [server("app")]})).await;
    let address = node.status()["podIP"].clone();
    pass(4).await;
    assert_eq!(node.status()["phase"], "Failed");
    assert_eq!(node.status()["reason"], "DeadlineExceeded");
    assert_eq!(node.status()["podIP"], address);
}

#[tokio::test(start_paused = true)]
async fn the_termination_message_falls_back_on_the_log() {
    let mut app = script("app", "echo sorry; exit 1");
    app["terminationMessagePolicy"] = "FallbackToLogsOnError".into();
    let node = TestNode::with(json!({"restartPolicy": "Never", "containers": [app]})).await;
    assert_eq!(node.app()["state"]["terminated"]["message"], "sorry\n");
}

#[tokio::test(start_paused = true)]
async fn a_job_that_exits_with_0_when_its_probe_kills_it_is_not_reported_as_terminated() {
    let probe = json!({"exec": {"command": ["false"]}, "failureThreshold": 1});
    let app = container("app", json!({"livenessProbe": probe}));
    let node = TestNode::with(json!({"restartPolicy": "OnFailure", "containers": [app]})).await;
    node.double.delay("CreateContainer", std::time::Duration::from_secs(5));
    pass(9).await;
    assert_eq!(node.app()["state"], json!({"waiting": {"reason": "ContainerCreating"}}));
    assert_eq!(node.app()["lastState"]["terminated"]["exitCode"], 0);
    pass(6).await;
    assert_eq!(node.app()["restartCount"], 1);
}
