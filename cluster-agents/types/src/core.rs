//! The first group, which has no name: pods, nodes, services and what belongs to them.

mod node;
mod placement;
mod pod;
mod resource_claim;
mod service;
mod status;
mod volume;

use std::collections::BTreeMap;

pub use node::{
    ContainerImage, Node, NodeAddress, NodeCondition, NodeDaemonEndpoints, NodeSpec, NodeStatus,
    NodeSystemInfo, Taint,
};
pub use placement::{
    PodAffinity, PodAffinityTerm, TopologySpreadConstraint, WeightedPodAffinityTerm,
};
pub use pod::{
    Affinity, Container, ContainerPort, ContainerRestartRule, NodeAffinity, NodeSelector,
    NodeSelectorRequirement, NodeSelectorTerm, Pod, PodReadinessGate, PodSchedulingGate, PodSpec,
    PodTemplateSpec, PreferredSchedulingTerm, ResourceRequirements, Toleration,
};
pub use resource_claim::{
    ContainerExtendedResourceRequest, PodExtendedResourceClaimStatus, PodResourceClaim,
    PodResourceClaimStatus,
};
pub use service::{
    EndpointAddress, EndpointPort, EndpointSubset, Endpoints, LoadBalancerIngress,
    LoadBalancerStatus, Service, ServicePort, ServiceSpec, ServiceStatus,
};
pub use status::{
    ContainerState, ContainerStateRunning, ContainerStateTerminated, ContainerStateWaiting,
    ContainerStatus, HostIP, PodCondition, PodIP, PodStatus,
};
pub use volume::{
    AttachedVolume, CSIPersistentVolumeSource, EphemeralVolumeSource, ModifyVolumeStatus,
    PersistentVolume, PersistentVolumeClaim, PersistentVolumeClaimSpec,
    PersistentVolumeClaimStatus, PersistentVolumeClaimTemplate, PersistentVolumeClaimVolumeSource,
    PersistentVolumeSpec, PersistentVolumeStatus, Volume, VolumeNodeAffinity,
};

use crate::meta::{Quantity, Time};
use crate::record::{object, record};

object! {
    /// A part of the cluster in which names are unique.
    Namespace in "" "v1", "namespaces" {
        spec: Option<NamespaceSpec> = "spec",
        status: Option<NamespaceStatus> = "status",
    }

    /// Who a pod is to the API.
    ServiceAccount in "" "v1", "serviceaccounts" {
        secrets: Option<Vec<ObjectReference>> = "secrets",
    }

    /// Confidential data; the values are in base64.
    Secret in "" "v1", "secrets" {
        data: Option<BTreeMap<String, String>> = "data",
        type_: String = "type",
    }

    /// The predecessor of the replica set, with the same status but for terminating replicas.
    ReplicationController in "" "v1", "replicationcontrollers" {
        spec: Option<ReplicationControllerSpec> = "spec",
        status: Option<crate::apps::ReplicaSetStatus> = "status",
    }

    /// Settings that pods read.
    ConfigMap in "" "v1", "configmaps" {
        data: Option<BTreeMap<String, String>> = "data",
        binary_data: Option<BTreeMap<String, String>> = "binaryData",
    }

    /// How much a namespace may use.
    ResourceQuota in "" "v1", "resourcequotas" {
        spec: Option<ResourceQuotaSpec> = "spec",
        status: Option<ResourceQuotaStatus> = "status",
    }
}

record! {
    /// The desired state of a replication controller.
    ReplicationControllerSpec {
        replicas: Option<i32> = "replicas",
        min_ready_seconds: Option<i32> = "minReadySeconds",
        selector: Option<BTreeMap<String, String>> = "selector",
        template: Option<PodTemplateSpec> = "template",
    }

    /// Who has to agree before a namespace goes.
    NamespaceSpec {
        finalizers: Option<Vec<String>> = "finalizers",
    }

    /// Whether a namespace is there or on its way out.
    NamespaceStatus {
        phase: Option<String> = "phase",
        conditions: Option<Vec<NamespaceCondition>> = "conditions",
    }

    /// One thing that is so, or not, about a namespace.
    NamespaceCondition {
        type_: String = "type",
        status: String = "status",
        last_transition_time: Option<Time> = "lastTransitionTime",
        reason: Option<String> = "reason",
        message: Option<String> = "message",
    }

    /// What a quota allows, and what it counts.
    ResourceQuotaSpec {
        hard: Option<BTreeMap<String, Quantity>> = "hard",
        scopes: Option<Vec<String>> = "scopes",
        scope_selector: Option<ScopeSelector> = "scopeSelector",
    }

    /// What is used of a quota.
    ResourceQuotaStatus {
        hard: Option<BTreeMap<String, Quantity>> = "hard",
        used: Option<BTreeMap<String, Quantity>> = "used",
    }

    /// Which pods a quota counts.
    ScopeSelector {
        match_expressions: Option<Vec<ScopedResourceSelectorRequirement>> = "matchExpressions",
    }

    /// One condition on what a quota counts.
    ScopedResourceSelectorRequirement {
        scope_name: String = "scopeName",
        operator: String = "operator",
        values: Option<Vec<String>> = "values",
    }

    /// One object as another one names it.
    ObjectReference {
        kind: Option<String> = "kind",
        namespace: Option<String> = "namespace",
        name: Option<String> = "name",
        uid: Option<String> = "uid",
        api_version: Option<String> = "apiVersion",
        resource_version: Option<String> = "resourceVersion",
        field_path: Option<String> = "fieldPath",
    }
}
