//! Pods as they are.

use std::collections::BTreeMap;

use super::ResourceRequirements;
use crate::meta::{Quantity, Time};
use crate::record::record;

record! {
    /// What the node of a pod reports.
    PodStatus {
        resource_claim_statuses: Option<Vec<super::PodResourceClaimStatus>> = "resourceClaimStatuses",
        extended_resource_claim_status: Option<Box<super::PodExtendedResourceClaimStatus>>
            = "extendedResourceClaimStatus",
        observed_generation: Option<i64> = "observedGeneration",
        phase: Option<String> = "phase",
        conditions: Option<Vec<PodCondition>> = "conditions",
        message: Option<String> = "message",
        reason: Option<String> = "reason",
        host_ip: Option<String> = "hostIP",
        host_ips: Option<Vec<HostIP>> = "hostIPs",
        pod_ip: Option<String> = "podIP",
        pod_ips: Option<Vec<PodIP>> = "podIPs",
        start_time: Option<Time> = "startTime",
        init_container_statuses: Option<Vec<ContainerStatus>> = "initContainerStatuses",
        container_statuses: Option<Vec<ContainerStatus>> = "containerStatuses",
        ephemeral_container_statuses: Option<Vec<ContainerStatus>> = "ephemeralContainerStatuses",
        qos_class: Option<String> = "qosClass",
        nominated_node_name: Option<String> = "nominatedNodeName",
        allocated_resources: Option<BTreeMap<String, Quantity>> = "allocatedResources",
        resources: Option<ResourceRequirements> = "resources",
    }

    /// One thing that is so, or not, about a pod.
    PodCondition {
        type_: String = "type",
        observed_generation: Option<i64> = "observedGeneration",
        status: String = "status",
        last_transition_time: Option<Time> = "lastTransitionTime",
        reason: Option<String> = "reason",
        message: Option<String> = "message",
    }

    /// An address of a pod's node.
    HostIP {
        ip: String = "ip",
    }

    /// An address of a pod.
    PodIP {
        ip: String = "ip",
    }

    /// How one container does.
    ContainerStatus {
        name: String = "name",
        state: Option<ContainerState> = "state",
        last_state: Option<Box<ContainerState>> = "lastState",
        ready: bool = "ready",
        restart_count: i32 = "restartCount",
        image: String = "image",
        image_id: String = "imageID",
        container_id: Option<String> = "containerID",
        started: Option<bool> = "started",
        resources: Option<ResourceRequirements> = "resources",
        allocated_resources: Option<BTreeMap<String, Quantity>> = "allocatedResources",
    }

    /// Whether a container runs or has ended.
    ContainerState {
        waiting: Option<Box<ContainerStateWaiting>> = "waiting",
        running: Option<ContainerStateRunning> = "running",
        terminated: Option<ContainerStateTerminated> = "terminated",
    }

    /// It has yet to start, or to start again.
    ContainerStateWaiting {
        reason: Option<String> = "reason",
        message: Option<String> = "message",
    }

    /// It runs.
    ContainerStateRunning {
        started_at: Option<Time> = "startedAt",
    }

    /// It has ended.
    ContainerStateTerminated {
        exit_code: i32 = "exitCode",
        reason: Option<String> = "reason",
        message: Option<String> = "message",
        started_at: Option<Time> = "startedAt",
        finished_at: Option<Time> = "finishedAt",
        container_id: Option<String> = "containerID",
    }
}
