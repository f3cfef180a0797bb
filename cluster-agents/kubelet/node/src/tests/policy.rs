//! From specs to numbers.

use std::sync::LazyLock;

use kstore_cri::v1::LinuxContainerResources;
use kstore_kubernetes_types::core::Pod;
use serde_json::json;

use super::support::{MI, container, options, pod};
use crate::cgroups::Support;
use crate::machine::Machine;
use crate::resources::Policy;
use crate::resources::pod::containers;
use crate::{NodeOptions, QosClass, is_critical, qos_class};

fn policy() -> Policy<'static> {
    static OPTIONS: LazyLock<NodeOptions> =
        LazyLock::new(|| options(&["kube-reserved=cpu=100m,memory=50Mi", "system-reserved=cpu=1"]));
    static MACHINE: LazyLock<Machine> = LazyLock::new(|| Machine {
        cpus: 4,
        memory: 1000 * MI,
        huge_pages: [(2 * MI, 10 * MI)].into(),
        storage: 100 * MI,
        ..Machine::default()
    });
    Policy {
        options: &OPTIONS,
        machine: &MACHINE,
        support: Support { is_v2: false, swap: true, huge_pages: true },
    }
}

fn first_container(pod: &Pod) -> LinuxContainerResources {
    let container = containers(pod).next().unwrap();
    policy().container(pod, container.resources.as_ref(), &container.name)
}

#[test]
fn allocatable_is_the_capacity_without_reservations_thresholds_and_huge_pages() {
    let listed = policy().allocatable().into_iter().map(|(name, it)| format!("{name}={} ", it.0));
    assert_eq!(
        listed.collect::<String>(),
        "cpu=2900m ephemeral-storage=90Mi hugepages-2Mi=10Mi memory=840Mi pods=110 "
    );
    assert_eq!(policy().all_pods().memory, Some(950 * MI));
}

#[test]
fn requests_and_limits_give_the_class_shares_quota_and_oom_score() {
    let cases = [
        ("", "", (QosClass::BestEffort, 2, 0, 1000)),
        ("cpu=0", "", (QosClass::BestEffort, 2, 0, 1000)),
        ("cpu=1m", "cpu=1m", (QosClass::Burstable, 2, 1000, 999)),
        ("cpu=250m memory=100Mi", "cpu=2", (QosClass::Burstable, 256, 200_000, 900)),
        (
            "cpu=1 memory=1Gi",
            "cpu=1000m memory=1024Mi",
            (QosClass::Guaranteed, 1024, 100_000, -997),
        ),
        ("cpu=9E memory=1e99", "cpu=9E", (QosClass::Burstable, 262_144, i64::MAX, 3)),
    ];
    for (requests, limits, expected) in cases {
        let pod = pod("p", json!({"containers": [container("a", requests, limits)]}));
        let it = first_container(&pod);
        assert_eq!((qos_class(&pod), it.cpu_shares, it.cpu_quota, it.oom_score_adj), expected);
    }
}

#[test]
fn containers_inherit_the_resources_of_their_pod() {
    let whole = container("", "memory=400Mi", "cpu=1 memory=500Mi hugepages-2Mi=4Mi");
    let both = [container("a", "", ""), container("b", "memory=200Mi", "")];
    let pod = pod("p", json!({"resources": whole["resources"], "containers": both}));
    let it = first_container(&pod);
    assert_eq!(
        (it.cpu_quota, it.memory_swap_limit_in_bytes, it.oom_score_adj),
        (100_000, 500 << 20, 900)
    );
    assert_eq!((&*it.hugepage_limits[0].page_size, it.hugepage_limits[0].limit), ("2MB", 4 * MI));
    assert_eq!(policy().pod(&pod).memory, Some(500 * MI));
}

#[test]
fn a_sidecar_counts_beside_init_containers_and_is_not_killed_first() {
    let mut sidecar = container("side", "memory=1Mi", "memory=10Mi");
    sidecar["restartPolicy"] = json!("Always");
    let spec = json!({
        "initContainers": [sidecar, container("init", "", "memory=300Mi")],
        "containers": [container("a", "memory=100Mi", "cpu=1 memory=100Mi")],
        "overhead": {"memory": "5Mi"},
    });
    let pod = pod("p", spec);
    let limits = policy().pod(&pod);
    assert_eq!((limits.memory, limits.cpu_quota), (Some(315 * MI), None));
    assert_eq!(first_container(&pod).oom_score_adj, 900);
}

#[test]
fn a_pod_from_the_api_cannot_claim_to_be_static() {
    let mut pod = Pod::clone(&pod("p", json!({})));
    pod.metadata.annotations = Some([("kubernetes.io/config.source".into(), "file".into())].into());
    assert!(!is_critical(&pod));
    pod.metadata.resource_version = None;
    assert!(is_critical(&pod));
}
