//! Both versions of cgroups, on fake trees.

use std::sync::Arc;

use kstore_kubernetes_types::core::Pod;
use serde_json::json;

use super::support::{Bench, MI, V1, V2, container, pass, pod, write};

/// A Burstable pod with two containers, by their limits.
fn limited(a: &str, b: &str) -> Arc<Pod> {
    pod("1", json!({"containers": [container("a", "cpu=500m", a), container("b", "cpu=500m", b)]}))
}

#[tokio::test(start_paused = true)]
async fn v1_has_a_pods_limits_in_the_tree_of_each_controller() {
    let bench = Bench::start(V1, &["cgroup-root=/k", "pod-max-pids=99"]).await;
    let pod = limited("cpu=1 memory=1M", "cpu=1 memory=2M");
    bench.run(&pod).await;
    assert_eq!(bench.manager.cgroup_parent(&pod), "/k/kubepods/burstable/pod1");
    assert_eq!(bench.file("cpu/k/kubepods/burstable/pod1/cpu.cfs_quota_us"), "200000");
    assert_eq!(bench.file("memory/k/kubepods/burstable/pod1/memory.limit_in_bytes"), "3000000");
    assert_eq!(bench.file("pids/k/kubepods/burstable/pod1/pids.max"), "99");
    pass(15).await;
    assert_eq!(bench.file("cpu/k/kubepods/burstable/cpu.shares"), "1024");
    assert_eq!(bench.file("cpu/k/kubepods/besteffort/cpu.shares"), "2");
}

#[tokio::test(start_paused = true)]
async fn v2_has_the_controllers_enabled_down_to_the_pod() {
    let bench = Bench::start(V2, &["cgroup-root=/k"]).await;
    bench.run(&limited("cpu=1 memory=1M", "cpu=1")).await;
    for parent in [".", "k", "k/kubepods", "k/kubepods/burstable"] {
        assert_eq!(bench.file(&format!("{parent}/cgroup.subtree_control")), "+cpu +memory +pids");
    }
    assert_eq!(bench.file("k/kubepods/burstable/pod1/cpu.max"), "200000 100000");
    assert_eq!(bench.file("k/kubepods/burstable/pod1/cpu.weight"), "39");
    assert_eq!(bench.file("k/kubepods/burstable/pod1/memory.max"), "max");
}

#[tokio::test(start_paused = true)]
async fn a_cgroup_that_is_left_in_any_tree_is_found_and_removed() {
    let bench = Bench::start(V1, &[]).await;
    std::fs::create_dir_all(bench.tree.join("freezer/kubepods/besteffort/pod1-2/child")).unwrap();
    assert_eq!(bench.manager.pod_cgroups().await, ["1-2"]);
    for uid in ["1-2/../..", "1-2", "1-2"] {
        bench.manager.remove_pod_cgroup(uid).await.unwrap();
    }
    assert!(bench.manager.pod_cgroups().await.is_empty());
    assert!(bench.tree.join("freezer/kubepods/besteffort").exists());
}

#[tokio::test(start_paused = true)]
async fn a_resize_shrinks_before_it_grows_and_never_below_the_usage() {
    let bench = Bench::start(V2, &[]).await;
    let running = bench.run(&limited("memory=10M", "memory=30M")).await;
    write(&bench.tree, &[("kubepods/burstable/pod1/sandbox/cgroup.procs", "")]);
    let resized = limited("memory=20M", "memory=5M");
    bench.double.set_memory_usage(&running[1].1, 6_000_000);
    assert_eq!(
        bench.manager.resize(&resized, &running).await.unwrap_err(),
        "cannot decrease memory limits: attempting to set container \"b\" memory limit (5000000) \
         below current usage (6000000)"
    );
    bench.manager.ensure_pod_cgroup(&resized).await.unwrap();
    assert_eq!(bench.file("kubepods/burstable/pod1/memory.max"), "40000000");

    bench.double.set_memory_usage(&running[1].1, MI);
    bench.manager.resize(&resized, &running).await.unwrap();
    bench.manager.resize(&resized, &running).await.unwrap();
    assert_eq!(
        bench.double.take_calls(),
        ["UpdateContainerResources b", "UpdateContainerResources a"]
    );
    assert_eq!(bench.file("kubepods/burstable/pod1/memory.max"), "25000000");
}
