//! Starts, restarts and probes.

use serde_json::json;

use super::support::{TestNode, container, pass, script, server};

#[tokio::test(start_paused = true)]
async fn init_containers_and_sidecars_start_in_order() {
    let probe = json!({"exec": {"command": ["true"]}, "periodSeconds": 5});
    let sidecar = container("side", json!({"restartPolicy": "Always", "startupProbe": probe}));
    let init = [script("first", "true"), sidecar, script("last", "true")];
    let node = TestNode::with(json!({"initContainers": init, "containers": [server("app")]})).await;
    assert_eq!(node.calls("StartContainer"), "first side");
    assert_eq!(
        node.condition("Initialized")["message"],
        "containers with incomplete status: [side last]"
    );
    pass(5).await;
    assert_eq!(node.calls("StartContainer"), "last app");
    assert_eq!(node.condition("Ready")["status"], "True");
}

#[tokio::test(start_paused = true)]
async fn a_failed_init_container_fails_a_pod_that_never_restarts() {
    let (init, app) = (script("init", "exit 3"), server("app"));
    let node = TestNode::with(
        json!({"restartPolicy": "Never", "initContainers": [init], "containers": [app]}),
    )
    .await;
    assert_eq!(node.status()["phase"], "Failed");
    assert_eq!(node.app()["state"]["waiting"]["reason"], "PodInitializing");
}

#[tokio::test(start_paused = true)]
async fn the_back_off_doubles_and_survives_the_kubelet() {
    let mut node = TestNode::with(json!({"containers": [script("app", "exit 1")]})).await;
    assert_eq!(node.app()["restartCount"], 1);
    pass(35).await;
    node.restart().await;
    pass(20).await;
    assert_eq!(node.app()["restartCount"], 3);
    assert_eq!(
        node.app()["state"]["waiting"]["message"],
        "back-off 40s restarting failed container=app pod=p_default(p)"
    );
    assert_eq!(node.count_files("links"), 2, "older runs are removed");
}

#[tokio::test(start_paused = true)]
async fn restart_rules_restart_one_container_or_all() {
    let rule =
        |action, code| json!({"action": action, "exitCodes": {"operator": "In", "values": [code]}});
    let rules = [rule("Restart", 1), rule("RestartAllContainers", 2)];
    let all = [container("app", json!({"restartPolicyRules": rules})), server("other")];
    let init = [script("init", "true")];
    let node = TestNode::with(
        json!({"restartPolicy": "Never", "initContainers": init, "containers": all}),
    )
    .await;
    node.double.take_calls();
    for (code, started) in [(2, "init app other"), (1, "app"), (3, "")] {
        node.double.exit_container(&node.app_id(), code);
        pass(30).await;
        assert_eq!(node.calls("StartContainer"), started);
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_image_restarts_even_a_container_that_never_restarts() {
    let node =
        TestNode::with(json!({"restartPolicy": "Never", "containers": [server("app")]})).await;
    node.patch(json!({"spec": {"containers": [{"name": "app", "image": "app:2"}]}})).await;
    assert_eq!(node.app()["restartCount"], 1);
    assert_eq!(node.status()["phase"], "Running");
}

#[tokio::test(start_paused = true)]
async fn a_container_is_restarted_after_three_failed_liveness_probes() {
    let app = container("app", json!({"livenessProbe": {"exec": {"command": ["false"]}}}));
    let node = TestNode::with(json!({"restartPolicy": "OnFailure", "containers": [app]})).await;
    pass(24).await;
    assert_eq!(node.app()["restartCount"], 0);
    pass(8).await;
    assert_eq!(node.app()["restartCount"], 1);
    assert!(node.has_event("Container app failed liveness probe, will be restarted"));
}

#[tokio::test(start_paused = true)]
async fn a_container_is_not_running_before_its_post_start_hook_has_returned() {
    let app = container("app", json!({"lifecycle": {"postStart": {"sleep": {"seconds": 5}}}}));
    let node = TestNode::with(json!({"containers": [app]})).await;
    assert_eq!(node.app()["state"]["waiting"]["reason"], "ContainerCreating");
    pass(4).await;
    assert_eq!(node.app()["ready"], true);
}

#[tokio::test(start_paused = true)]
async fn conditions_of_others_are_kept_and_the_kubelets_are_restored() {
    let gates = json!([{"conditionType": "Gate"}]);
    let node =
        TestNode::with(json!({"readinessGates": gates, "containers": [server("app")]})).await;
    assert_eq!(node.condition("Ready")["reason"], "ReadinessGatesNotReady");
    for (type_, status) in [("Gate", "True"), ("Ready", "False"), ("Ready", "False")] {
        node.patch(json!({"status": {"conditions": [{"type": type_, "status": status}]}})).await;
        assert_eq!(node.condition("Ready")["status"], "True");
    }
    assert!(node.condition("Ready")["reason"].is_null());
}

#[tokio::test(start_paused = true)]
async fn an_ephemeral_container_runs_once() {
    let node = TestNode::with(json!({"containers": [server("app")]})).await;
    node.patch(json!({"spec": {"ephemeralContainers": [script("debug", "exit 1")]}})).await;
    assert_eq!(node.calls("StartContainer"), "app debug");
}

#[tokio::test(start_paused = true)]
async fn logs_are_rotated_and_the_oldest_are_removed() {
    let chatter = "echo one; echo two; echo three; echo four; sleep 7; ".repeat(12) + "true";
    let node = TestNode::with(json!({"containers": [script("app", &chatter)]})).await;
    pass(62).await;
    assert_eq!(node.count_files("logs/default_p_p/app"), 3);
}

#[tokio::test(start_paused = true)]
async fn a_static_pod_follows_its_file_and_not_its_mirror() {
    let node = TestNode::new().await;
    let file = node.dir.join("static.yaml");
    for name in ["old", "new"] {
        let spec = json!({"containers": [server(name)]});
        let manifest = format!("apiVersion: v1\nkind: Pod\nmetadata: {{name: p}}\nspec: {spec}");
        std::fs::write(&file, manifest).unwrap();
        pass(5).await;
        node.api.remove_pod("p-node").unwrap();
        std::fs::write(&file, "half a manifest").unwrap();
        pass(5).await;
        assert_eq!(node.status_of("p-node")["phase"], "Running");
        assert_eq!(node.calls("StartContainer"), name);
    }
    std::fs::remove_file(file).unwrap();
    pass(5).await;
    assert_eq!(node.api.find("pods", "p-node"), None);
    node.assert_nothing_is_left().await;
}
