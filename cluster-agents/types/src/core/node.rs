//! Nodes.

use std::collections::BTreeMap;

use crate::meta::{Quantity, Time};
use crate::record::{object, record};

object! {
    /// A machine that runs pods.
    Node in "" "v1", "nodes" {
        spec: Option<NodeSpec> = "spec",
        status: Option<NodeStatus> = "status",
    }
}

record! {
    /// Which pods may come.
    NodeSpec {
        pod_cidr: Option<String> = "podCIDR",
        pod_cidrs: Option<Vec<String>> = "podCIDRs",
        provider_id: Option<String> = "providerID",
        unschedulable: Option<bool> = "unschedulable",
        taints: Option<Vec<Taint>> = "taints",
    }

    /// Keeps pods away that do not tolerate it.
    Taint {
        key: String = "key",
        value: Option<String> = "value",
        effect: String = "effect",
        time_added: Option<Time> = "timeAdded",
    }

    /// What a node reports of itself.
    NodeStatus {
        volumes_in_use: Option<Vec<String>> = "volumesInUse",
        volumes_attached: Option<Vec<super::AttachedVolume>> = "volumesAttached",
        capacity: Option<BTreeMap<String, Quantity>> = "capacity",
        allocatable: Option<BTreeMap<String, Quantity>> = "allocatable",
        conditions: Option<Vec<NodeCondition>> = "conditions",
        addresses: Option<Vec<NodeAddress>> = "addresses",
        daemon_endpoints: Option<NodeDaemonEndpoints> = "daemonEndpoints",
        node_info: Option<NodeSystemInfo> = "nodeInfo",
        images: Option<Vec<ContainerImage>> = "images",
        declared_features: Option<Vec<String>> = "declaredFeatures",
    }

    /// One thing that is so, or not, about a node.
    NodeCondition {
        type_: String = "type",
        status: String = "status",
        last_heartbeat_time: Option<Time> = "lastHeartbeatTime",
        last_transition_time: Option<Time> = "lastTransitionTime",
        reason: Option<String> = "reason",
        message: Option<String> = "message",
    }

    /// An image that a node has pulled.
    ContainerImage {
        names: Option<Vec<String>> = "names",
        size_bytes: Option<i64> = "sizeBytes",
    }

    /// How a node can be reached.
    NodeAddress {
        type_: String = "type",
        address: String = "address",
    }

    /// Ports on which a node's own programs answer.
    NodeDaemonEndpoints {
        kubelet_endpoint: Option<DaemonEndpoint> = "kubeletEndpoint",
    }

    /// A port on which a program of a node answers.
    DaemonEndpoint {
        port: i32 = "Port",
    }

    /// What runs on a node.
    NodeSystemInfo {
        machine_id: String = "machineID",
        system_uuid: String = "systemUUID",
        boot_id: String = "bootID",
        kernel_version: String = "kernelVersion",
        os_image: String = "osImage",
        container_runtime_version: String = "containerRuntimeVersion",
        kubelet_version: String = "kubeletVersion",
        kube_proxy_version: String = "kubeProxyVersion",
        operating_system: String = "operatingSystem",
        architecture: String = "architecture",
    }
}
