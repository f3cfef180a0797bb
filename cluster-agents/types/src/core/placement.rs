//! Where a pod is to run in relation to other pods.

use crate::meta::LabelSelector;
use crate::record::record;

record! {
    /// The terms of `podAffinity` or of `podAntiAffinity`.
    PodAffinity {
        required_during_scheduling_ignored_during_execution: Option<Vec<PodAffinityTerm>>
            = "requiredDuringSchedulingIgnoredDuringExecution",
        preferred_during_scheduling_ignored_during_execution: Option<Vec<WeightedPodAffinityTerm>>
            = "preferredDuringSchedulingIgnoredDuringExecution",
    }

    /// Some pods, and the node label that says which nodes are near them.
    PodAffinityTerm {
        label_selector: Option<LabelSelector> = "labelSelector",
        namespaces: Option<Vec<String>> = "namespaces",
        topology_key: String = "topologyKey",
        namespace_selector: Option<LabelSelector> = "namespaceSelector",
    }

    /// A preferred term.
    WeightedPodAffinityTerm {
        weight: i32 = "weight",
        pod_affinity_term: PodAffinityTerm = "podAffinityTerm",
    }

    /// How evenly some pods are to be spread over the values of a node label.
    TopologySpreadConstraint {
        max_skew: i32 = "maxSkew",
        topology_key: String = "topologyKey",
        when_unsatisfiable: String = "whenUnsatisfiable",
        label_selector: Option<LabelSelector> = "labelSelector",
        min_domains: Option<i32> = "minDomains",
        node_affinity_policy: Option<String> = "nodeAffinityPolicy",
        node_taints_policy: Option<String> = "nodeTaintsPolicy",
        match_label_keys: Option<Vec<String>> = "matchLabelKeys",
    }
}
