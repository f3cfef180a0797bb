//! The kubelet, the runtime, the API server or the power fails.

use serde_json::json;

use super::support::{TestNode, container, pass, script, server};

#[tokio::test(start_paused = true)]
async fn a_restarted_kubelet_changes_nothing() {
    let probe = json!({"exec": {"command": ["true"]}, "periodSeconds": 1});
    let app = container("app", json!({"startupProbe": probe, "readinessProbe": probe}));
    let mut node =
        TestNode::with(json!({"initContainers": [script("init", "true")], "containers": [app]}))
            .await;
    pass(3).await;
    assert_eq!(node.app()["ready"], true);
    let versions = node.api.history("pods").len();
    node.restart().await;
    pass(20).await;
    assert_eq!(node.calls("StartContainer"), "init app");
    assert_eq!(node.api.history("pods").len(), versions);
}

#[tokio::test(start_paused = true)]
async fn a_job_runs_once_whichever_call_the_kubelet_dies_in() {
    for method in
        ["RunPodSandbox", "CreateContainer", "StartContainer", "ContainerStatus", "StopPodSandbox"]
    {
        let mut node = TestNode::new().await;
        node.double.delay(method, std::time::Duration::from_secs(100));
        node.create("p", json!({"restartPolicy": "Never", "containers": [script("app", "true")]}));
        pass(3).await;
        node.double.heal();
        node.restart().await;
        pass(3).await;
        assert_eq!(node.status()["phase"], "Succeeded", "{method}");
        assert_eq!(node.calls("StartContainer"), "app", "{method}");
    }
}

#[tokio::test(start_paused = true)]
async fn logs_are_rotated_by_a_kubelet_that_has_never_reached_the_api_server() {
    let app = script("app", "echo one; echo two; echo three; echo four; sleep 1000");
    let mut node = TestNode::with(json!({"containers": [app]})).await;
    node.api.0.send_modify(|api| api.is_down = true);
    node.restart().await;
    pass(15).await;
    assert_eq!(node.count_files("logs/default_p_p/app"), 2);
}

#[tokio::test(start_paused = true)]
async fn checkpoints_that_cannot_be_created_do_not_keep_the_kubelet_from_starting() {
    let checkpoints = crate::checkpoints::Checkpoints::open("/dev/null/folder".into()).await;
    assert!(checkpoints.unwrap().uids().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_finished_pod_does_not_free_the_host_ids_of_its_successor() {
    let mut node = TestNode::with(json!({"containers": [server("app")]})).await;
    let mut config = node.double.sandbox_config(&node.sandboxes().await[0]);
    config.annotations.insert(crate::runtime::annotation::FIRST_HOST_ID.into(), "65536".into());
    node.api.0.send_modify(|api| api.is_down = true);
    node.kubelet = None;
    for uid in ["finished-1", "successor", "finished-2"] {
        config.metadata.as_mut().unwrap().uid = uid.into();
        config.labels.extend(kstore_cri::labels::of_pod(uid));
        let id = node.double.runtime().run_pod_sandbox(config.clone(), "").await.unwrap();
        if uid != "successor" {
            node.double.kill_sandbox(&id);
        }
    }
    node.restart().await;
    pass(3).await;
    assert_eq!(node.kubelet.as_ref().unwrap().0.host_ids.allocate("successor"), Some(65536));
}

#[tokio::test(start_paused = true)]
async fn an_eviction_survives_the_kubelet() {
    let mut node = TestNode::with(json!({"containers": [script("app", "sleep 1000")]})).await;
    let pod = node.kubelet.as_ref().unwrap().0.pods.find("p").unwrap();
    pod.evict(crate::checkpoints::Verdict::new("Evicted", "low on memory"));
    pass(3).await;
    node.restart().await;
    pass(35).await;
    assert_eq!(node.status()["reason"], "Evicted");
    assert!(node.sandboxes().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn after_a_power_cut_servers_start_over_and_jobs_fail() {
    let mut node = TestNode::with(
        json!({"initContainers": [script("init", "true")], "containers": [server("app")]}),
    )
    .await;
    node.create("job", json!({"restartPolicy": "Never", "containers": [server("job")]}));
    pass(3).await;
    node.kubelet = None;
    node.double.cut_power();
    node.restart().await;
    pass(5).await;
    assert_eq!(node.calls("StartContainer"), "init app job init app");
    assert_eq!(node.app()["restartCount"], 1);
    assert_eq!(node.status_of("job")["phase"], "Failed");
}

#[tokio::test(start_paused = true)]
async fn finished_work_is_not_repeated_when_the_runtime_forgets_it() {
    let containers = [script("app", "true"), server("other")];
    let node =
        TestNode::with(json!({"restartPolicy": "OnFailure", "containers": containers})).await;
    node.double.runtime().remove_container(&node.app_id()).await.unwrap();
    pass(5).await;
    assert_eq!(node.calls("StartContainer"), "app other");
    assert_eq!(node.app()["state"]["terminated"]["exitCode"], 0);
}

#[tokio::test(start_paused = true)]
async fn probes_that_the_runtime_cannot_make_do_not_count() {
    let probe = json!({"exec": {"command": ["true"]}, "periodSeconds": 1});
    let app = container("app", json!({"livenessProbe": probe, "readinessProbe": probe}));
    let node = TestNode::with(json!({"containers": [app]})).await;
    let before = node.status();
    node.double.fail("*", kstore_cri::Error::new(kstore_cri::Code::Unavailable, "down"));
    pass(20).await;
    node.double.heal();
    pass(5).await;
    assert_eq!(node.status(), before);
}

#[tokio::test(start_paused = true)]
async fn containers_restart_while_the_api_server_is_away() {
    let node = TestNode::with(json!({"containers": [server("app")]})).await;
    node.api.0.send_modify(|api| api.is_down = true);
    node.double.exit_container(&node.app_id(), 1);
    pass(5).await;
    assert_eq!(node.calls("StartContainer"), "app app");
    node.api.0.send_modify(|api| api.is_down = false);
    pass(12).await;
    assert_eq!(node.app()["restartCount"], 1);
}

#[tokio::test(start_paused = true)]
async fn an_orphan_is_removed_but_not_before_the_api_server_has_answered() {
    let mut node = TestNode::with(json!({"containers": [server("app")]})).await;
    node.api.0.send_modify(|api| api.is_down = true);
    node.restart().await;
    node.api.remove_pod("p");
    pass(60).await;
    assert_eq!(node.calls("StopContainer"), "");
    node.api.0.send_modify(|api| api.is_down = false);
    pass(15).await;
    node.assert_nothing_is_left().await;
}

#[tokio::test(start_paused = true)]
async fn a_container_that_never_ran_and_cannot_be_removed_does_not_block_its_pod() {
    let mut node = TestNode::new().await;
    node.double.delay("StartContainer", std::time::Duration::from_secs(100));
    node.create("p", json!({"containers": [server("app")]}));
    pass(3).await;
    node.double.heal();
    node.double.fail("RemoveContainer", kstore_cri::Error::new(kstore_cri::Code::Unknown, "busy"));
    node.kubelet = None;
    node.double.cut_power();
    node.restart().await;
    pass(5).await;
    assert_eq!(node.app()["ready"], true);
    assert_eq!(node.app()["restartCount"], 0);
}
