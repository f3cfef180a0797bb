//! The node as a whole, with paused time.

mod cgroups;
mod policy;
pub(crate) mod support;

use std::sync::Arc;

use kstore_cri::{Code, Error};
use serde_json::{Value, json};

use support::{Bench, MI, V2, container, pass, pod, write};

#[tokio::test(start_paused = true)]
async fn a_node_registers_and_then_writes_only_a_heartbeat_in_five_minutes() {
    let bench = Bench::start(V2, &["node-labels=a=b", "register-with-taints=c=d:NoSchedule"]).await;
    let node = bench.node();
    assert_eq!(node["metadata"]["labels"]["a"], "b");
    assert_eq!(node["spec"]["taints"], json!([{"key": "c", "value": "d", "effect": "NoSchedule"}]));
    assert_eq!(node["status"]["addresses"][0]["address"], "192.0.2.1");
    assert_eq!(node["status"]["daemonEndpoints"]["kubeletEndpoint"]["Port"], 10250);
    pass(290).await;
    assert_eq!(bench.take_writes(), ["POST Node"]);
    pass(30).await;
    assert_eq!(bench.take_writes(), ["PUT Node"]);
    assert_eq!(bench.condition("Ready")["lastTransitionTime"], "1970-01-01T00:00:00Z");
}

#[tokio::test(start_paused = true)]
async fn the_lease_is_renewed_while_the_node_exists_and_a_deleted_node_stays_away() {
    let bench = Bench::start(V2, &[]).await;
    bench.manager.node.send_replace(Some(Arc::new(serde_json::from_value(bench.node()).unwrap())));
    pass(25).await;
    assert_eq!(bench.take_writes(), ["POST Node", "POST Lease", "PATCH Lease", "PATCH Lease"]);
    bench.peers.objects.lock().unwrap().clear();
    bench.manager.node.send_replace(None);
    pass(60).await;
    assert!(bench.take_writes().is_empty());
}

#[tokio::test(start_paused = true)]
async fn own_fields_are_restored_and_those_of_others_stay() {
    let bench = Bench::start(V2, &[]).await;
    bench.change_node(|node| {
        let status = &mut node["status"];
        status["conditions"] = json!([{"type": "Ready", "status": "Unknown"}, {"type": "Odd"}]);
        status["capacity"]["example.com/dongle"] = json!("4");
        status["volumesInUse"] = json!(["disk"]);
        status["nodeInfo"]["bootID"] = json!("earlier");
    });
    pass(15).await;
    assert_eq!(bench.condition("Ready")["status"], "True");
    assert_eq!(bench.condition("Odd")["lastHeartbeatTime"], Value::Null);
    assert_eq!(bench.node()["status"]["allocatable"]["example.com/dongle"], "4");
    assert_eq!(bench.node()["status"]["volumesInUse"], json!(["disk"]));
    assert!(bench.peers.events.lock().unwrap().contains(&"Rebooted".to_owned()));
}

#[tokio::test(start_paused = true)]
async fn a_node_is_not_ready_after_its_runtime_has_been_down_for_half_a_minute() {
    let bench = Bench::start(V2, &[]).await;
    bench.double.fail("*", Error::new(Code::Unavailable, "down"));
    pass(20).await;
    assert_eq!(bench.condition("Ready")["status"], "True");
    pass(20).await;
    assert_eq!(bench.condition("Ready")["message"], "container runtime is down");
    bench.double.heal();
    pass(2).await;
    assert_eq!(bench.condition("Ready")["status"], "True");
}

#[tokio::test(start_paused = true)]
async fn a_shortage_of_memory_evicts_one_pod_and_keeps_best_effort_pods_out_for_a_while() {
    let bench = Bench::start(V2, &[]).await;
    let modest = pod("modest", json!({"containers": [container("a", "memory=9Mi", "")]}));
    let greedy = pod("greedy", json!({"containers": [container("a", "", "")]}));
    bench.run(&modest).await;
    bench.run(&greedy).await;
    let stat = ("kubepods/memory.stat", "anon 1024\nfile 2048\ninactive_file 1024");
    write(
        &bench.tree,
        &[stat, ("kubepods/cpu.stat", "usage_usec 1"), ("kubepods/memory.max", "8192")],
    );
    pass(14).await;
    write(&bench.tree, &[("kubepods/memory.max", "max")]);
    pass(60).await;
    let evictions = bench.peers.evictions.lock().unwrap().clone();
    assert_eq!((evictions.len(), evictions[0].uid.as_str()), (1, "greedy"));
    assert_eq!(
        evictions[0].message,
        "The node was low on resource: memory. Threshold quantity: 100Mi, available: 6Ki. \
         Container a was using 1Mi, request is 0, has larger consumption of memory. "
    );
    assert_eq!(bench.condition("MemoryPressure")["status"], "True");
    assert_eq!(bench.manager.admit(&modest), Ok(()));
    assert_eq!(
        bench.manager.admit(&greedy).unwrap_err(),
        "The node had condition: [MemoryPressure]. "
    );
    pass(300).await;
    assert_eq!(bench.condition("MemoryPressure")["status"], "False");
}

#[tokio::test(start_paused = true)]
async fn only_the_pod_above_its_storage_limit_is_evicted() {
    let bench = Bench::start(V2, &[]).await;
    for (name, limit) in [("above", "ephemeral-storage=4Mi"), ("below", "ephemeral-storage=6Mi")] {
        bench.run(&pod(name, json!({"containers": [container("a", "", limit)]}))).await;
    }
    pass(60).await;
    let evictions = bench.peers.evictions.lock().unwrap().clone();
    assert_eq!((evictions.len(), evictions[0].uid.as_str()), (1, "above"));
    assert_eq!(evictions[0].condition, None);
}

#[tokio::test(start_paused = true)]
async fn the_images_of_containers_and_of_the_sandbox_are_never_removed() {
    let flags = ["pod-infra-container-image=pause", "minimum-image-ttl-duration=0s"];
    let bench = Bench::start(V2, &flags).await;
    bench.double.add_image("pause");
    bench.double.add_image("unused");
    bench.run(&pod("p", json!({"containers": [container("a", "", "")]}))).await;
    assert_eq!(bench.manager.free_images(&*bench.peers, u64::MAX).await, MI);
    assert_eq!(bench.double.runtime().image_status("unused").await, Ok(None));
}

#[tokio::test(start_paused = true)]
async fn usage_is_served_as_a_summary_and_as_metrics() {
    let bench = Bench::start(V2, &[]).await;
    bench.run(&pod("p", json!({"containers": [container("a", "", "")]}))).await;
    pass(10).await;
    let summary: Value = bench.manager.summary().await.unwrap().parse().unwrap();
    let (pod, container) = (&summary["pods"][0], &summary["pods"][0]["containers"][0]);
    assert_eq!(pod["ephemeral-storage"]["usedBytes"], 5 * MI);
    assert_eq!(container["memory"]["workingSetBytes"], MI);
    assert!(container["cpu"]["usageNanoCores"].as_u64().unwrap().abs_diff(10_000_000) < 100);
    let line =
        r#"container_memory_working_set_bytes{container="a",namespace="ns",pod="p"} 1048576 "#;
    assert!(bench.manager.resource_metrics().await.unwrap().contains(line));
}
