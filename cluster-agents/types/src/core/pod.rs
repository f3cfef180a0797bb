//! Pods as they are asked for.

use std::collections::BTreeMap;

use super::PodStatus;
use crate::meta::{ObjectMeta, Quantity};
use crate::record::{object, record};

object! {
    /// Containers that run together on one node.
    Pod in "" "v1", "pods" {
        spec: Option<PodSpec> = "spec",
        status: Option<PodStatus> = "status",
    }
}

record! {
    /// What the pods of a controller are made from.
    PodTemplateSpec {
        metadata: Option<ObjectMeta> = "metadata",
        spec: Option<PodSpec> = "spec",
    }

    /// What a pod is to be.
    PodSpec {
        volumes: Option<Vec<super::Volume>> = "volumes",
        resource_claims: Option<Vec<super::PodResourceClaim>> = "resourceClaims",
        init_containers: Option<Vec<Container>> = "initContainers",
        containers: Vec<Container> = "containers",
        restart_policy: Option<String> = "restartPolicy",
        active_deadline_seconds: Option<i64> = "activeDeadlineSeconds",
        node_selector: Option<BTreeMap<String, String>> = "nodeSelector",
        node_name: Option<String> = "nodeName",
        host_network: Option<bool> = "hostNetwork",
        hostname: Option<String> = "hostname",
        subdomain: Option<String> = "subdomain",
        affinity: Option<Affinity> = "affinity",
        scheduler_name: Option<String> = "schedulerName",
        scheduling_group: Option<crate::gated::PodSchedulingGroup> = "schedulingGroup",
        tolerations: Option<Vec<Toleration>> = "tolerations",
        priority_class_name: Option<String> = "priorityClassName",
        priority: Option<i32> = "priority",
        preemption_policy: Option<String> = "preemptionPolicy",
        readiness_gates: Option<Vec<PodReadinessGate>> = "readinessGates",
        scheduling_gates: Option<Vec<PodSchedulingGate>> = "schedulingGates",
        overhead: Option<BTreeMap<String, Quantity>> = "overhead",
        resources: Option<ResourceRequirements> = "resources",
        topology_spread_constraints: Option<Vec<super::TopologySpreadConstraint>>
            = "topologySpreadConstraints",
        host_users: Option<bool> = "hostUsers",
    }

    /// One container of a pod.
    Container {
        name: String = "name",
        image: Option<String> = "image",
        ports: Option<Vec<ContainerPort>> = "ports",
        resources: Option<ResourceRequirements> = "resources",
        restart_policy: Option<String> = "restartPolicy",
        restart_policy_rules: Option<Vec<ContainerRestartRule>> = "restartPolicyRules",
    }

    /// What happens when a container ends in a certain way.
    ContainerRestartRule {
        action: String = "action",
    }

    /// A port that a container listens on.
    ContainerPort {
        name: Option<String> = "name",
        host_port: Option<i32> = "hostPort",
        container_port: i32 = "containerPort",
        protocol: Option<String> = "protocol",
        host_ip: Option<String> = "hostIP",
    }

    /// What a container asks for, and what it may use.
    ResourceRequirements {
        limits: Option<BTreeMap<String, Quantity>> = "limits",
        requests: Option<BTreeMap<String, Quantity>> = "requests",
    }

    /// Near what a pod is to run.
    Affinity {
        node_affinity: Option<NodeAffinity> = "nodeAffinity",
        pod_affinity: Option<super::PodAffinity> = "podAffinity",
        pod_anti_affinity: Option<super::PodAffinity> = "podAntiAffinity",
    }

    /// On which nodes a pod has to run, and on which it would like to.
    NodeAffinity {
        required_during_scheduling_ignored_during_execution: Option<NodeSelector>
            = "requiredDuringSchedulingIgnoredDuringExecution",
        preferred_during_scheduling_ignored_during_execution: Option<Vec<PreferredSchedulingTerm>>
            = "preferredDuringSchedulingIgnoredDuringExecution",
    }

    /// Takes the nodes that one of its terms takes.
    NodeSelector {
        node_selector_terms: Vec<NodeSelectorTerm> = "nodeSelectorTerms",
    }

    /// Takes the nodes that meet all of its requirements.
    NodeSelectorTerm {
        match_expressions: Option<Vec<NodeSelectorRequirement>> = "matchExpressions",
        match_fields: Option<Vec<NodeSelectorRequirement>> = "matchFields",
    }

    /// One condition on a label or a field of a node.
    NodeSelectorRequirement {
        key: String = "key",
        operator: String = "operator",
        values: Option<Vec<String>> = "values",
    }

    /// How much a pod would like a node.
    PreferredSchedulingTerm {
        weight: i32 = "weight",
        preference: NodeSelectorTerm = "preference",
    }

    /// A taint that a pod can live with.
    Toleration {
        key: Option<String> = "key",
        operator: Option<String> = "operator",
        value: Option<String> = "value",
        effect: Option<String> = "effect",
        toleration_seconds: Option<i64> = "tolerationSeconds",
    }

    /// A condition that a pod needs to be ready.
    PodReadinessGate {
        condition_type: String = "conditionType",
    }

    /// Keeps a pod from being scheduled as long as it is there.
    PodSchedulingGate {
        name: String = "name",
    }
}
