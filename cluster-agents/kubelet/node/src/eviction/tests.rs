//! Thresholds over time, the order of victims, and storage limits.

use kstore_kubelet_volumes::VolumeUsage;
use serde_json::json;

use super::*;
use crate::stats::{ContainerStats, DiskUsage, FileSystem, PodStats};
use crate::tests::support::{MI, container, options, pod};

fn with_logs(uid: &str, mebibytes: u64) -> PodStats {
    let logs = DiskUsage { bytes: mebibytes * MI, inodes: 1 };
    let containers = vec![ContainerStats { name: "a".into(), logs, ..Default::default() }];
    PodStats { uid: uid.into(), containers, files: logs, ..Default::default() }
}

#[test]
fn a_soft_threshold_waits_and_a_shortage_lasts_until_the_minimum_is_reclaimed() {
    let options = options(&[
        "eviction-soft=nodefs.available<20.5%",
        "eviction-soft-grace-period=nodefs.available=1m",
        "eviction-minimum-reclaim=nodefs.available=50",
    ]);
    let mut monitor = Monitor::default();
    let mut observe = |second, available| {
        let nodefs = Some(FileSystem { capacity: 1000, available, ..Default::default() });
        let node = NodeStats { nodefs, ..Default::default() };
        let shortage = monitor.observe(&options, &node, Duration::from_secs(second));
        (shortage.map(|it| it.severity), monitor.pressure().contains(&Pressure::Disk))
    };
    assert_eq!(observe(0, 205), (None, false));
    assert_eq!(observe(10, 204), (None, true));
    assert_eq!(observe(20, 205), (None, true));
    assert_eq!(observe(80, 204), (None, true), "the grace period begins again");
    assert_eq!(observe(90, 99), (Some(Severity::Hard), true));
    assert_eq!(observe(140, 204), (Some(Severity::Soft), true));
    assert_eq!(observe(150, 254), (Some(Severity::Soft), true));
    assert_eq!(observe(160, 255), (None, true));
    assert_eq!(observe(450, 255), (None, false));
}

#[test]
fn victims_go_by_excess_then_priority_then_size_and_critical_pods_stay() {
    let cases = [
        ("critical", 2_000_000_000, 99),
        ("within", -1, 9),
        ("important", 5, 90),
        ("small", 0, 20),
        ("large", 0, 30),
    ];
    let containers = [container("a", "ephemeral-storage=10Mi", "")];
    let spec = |priority| json!({"priority": priority, "containers": containers});
    let mut pods = cases.map(|(name, priority, _)| pod(name, spec(priority))).to_vec();
    let stats = cases.map(|(name, _, used)| with_logs(name, used));
    let shortage =
        Shortage { signal: Signal::NodeFs, severity: Severity::Hard, threshold: 2, available: 1 };
    let mut order = Vec::new();
    while let Some((victim, _)) = victims::choose(shortage, &pods, &NodeStats::default(), &stats) {
        order.push(victim.name().to_owned());
        pods.retain(|pod| pod.metadata.name.as_ref() != order.last());
    }
    assert_eq!(order, ["large", "small", "important", "within"]);
}

#[test]
fn volumes_pods_and_containers_each_have_their_storage_limit() {
    let both = ["a", "b"].map(|name| container(name, "", "ephemeral-storage=10Mi"));
    let limited = pod("p", json!({"containers": both}));
    let verdict = |stats| {
        victims::exceeded_limit(&limited, &NodeStats::default(), &stats).unwrap_or_default().1
    };
    assert_eq!(verdict(with_logs("p", 10)), "");
    assert_eq!(
        verdict(with_logs("p", 11)),
        r#"Container a exceeded its local ephemeral storage limit "10Mi". "#
    );
    assert!(verdict(with_logs("p", 21)).ends_with("the total limit of containers 20Mi. "));
    let volume = VolumeUsage {
        name: "v".into(),
        size_limit: Some(MI),
        used_bytes: MI + 1,
        ..Default::default()
    };
    assert_eq!(
        verdict(PodStats { volumes: [volume].into(), ..Default::default() }),
        r#"Usage of EmptyDir volume "v" exceeds the limit "1Mi". "#
    );
    let volumes = json!([{"name": "v", "emptyDir": {"sizeLimit": "1Mi"}}]);
    assert!(victims::has_storage_limits(&pod("p", json!({"volumes": volumes}))));
}
