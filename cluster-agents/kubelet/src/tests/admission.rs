//! Admission, preemption and resizes.

use serde_json::json;

use super::support::{TestNode, container, pass, server};

fn asking(cpu: &str) -> serde_json::Value {
    json!({"containers": [container("app", json!({"resources": {"requests": {"cpu": cpu}}}))]})
}

#[tokio::test(start_paused = true)]
async fn pods_that_cannot_run_here_are_rejected() {
    let port = json!({"containers": [container("app", json!({"ports": [{"hostPort": 80}]}))]});
    let sysctl = |name| json!({"sysctls": [{"name": name, "value": "1"}]});
    let node = TestNode::with(port.clone()).await;
    let cases = [
        ("NodePorts", port),
        ("OutOfcpu", asking("3")),
        ("NodeAffinity", json!({"nodeSelector": {"disk": "fast"}})),
        ("PodOSNotSupported", json!({"os": {"name": "windows"}})),
        ("SysctlForbidden", json!({"securityContext": sysctl("kernel.msgmax")})),
        (
            "SysctlForbidden",
            json!({"hostNetwork": true, "securityContext": sysctl("net/ipv4/tcp_rmem")}),
        ),
    ];
    for (index, (reason, mut spec)) in cases.into_iter().enumerate() {
        spec.as_object_mut().unwrap().entry("containers").or_insert(json!([server("app")]));
        node.create(&index.to_string(), spec);
        pass(1).await;
        assert_eq!(node.status_of(&index.to_string())["reason"], reason);
    }
    assert_eq!(node.sandboxes().await.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_critical_pod_preempts_another() {
    let node = TestNode::with(asking("2")).await;
    let mut critical = asking("1");
    critical["priority"] = 2_000_001_000.into();
    node.create("critical", critical);
    pass(3).await;
    assert_eq!(node.status()["reason"], "Preempting");
    assert_eq!(node.status_of("critical")["phase"], "Running");
}

#[tokio::test(start_paused = true)]
async fn a_resize_waits_for_room_even_across_a_restart() {
    let mut node = TestNode::with(asking("1")).await;
    node.create("q", asking("1"));
    node.patch(json!({"spec": asking("3")})).await;
    assert_eq!(node.condition("PodResizePending")["reason"], "Infeasible");
    node.patch(json!({"spec": asking("2")})).await;
    node.restart().await;
    pass(3).await;
    assert_eq!(node.condition("PodResizePending")["reason"], "Deferred");
    node.delete("q", 1);
    pass(3).await;
    assert!(node.condition("PodResizePending").is_null());
    assert!(node.condition("PodResizeInProgress").is_null());
    assert_eq!(node.app_config().linux.unwrap().resources.unwrap().cpu_shares, 2048);
    assert_eq!(node.app()["restartCount"], 0);
}

#[tokio::test(start_paused = true)]
async fn a_resize_restarts_a_container_that_asks_for_it() {
    let mut spec = asking("1");
    spec["containers"][0]["resizePolicy"] =
        json!([{"resourceName": "cpu", "restartPolicy": "RestartContainer"}]);
    let node = TestNode::with(spec).await;
    for (cpu, restarts) in [("2", 1), ("500m", 2)] {
        node.patch(json!({"spec": asking(cpu)})).await;
        assert_eq!(node.app()["restartCount"], restarts);
        assert_eq!(node.app()["resources"]["requests"]["cpu"], cpu);
    }
}
