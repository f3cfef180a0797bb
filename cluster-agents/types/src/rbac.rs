//! Group `rbac.authorization.k8s.io`: roles.

use crate::meta::LabelSelector;
use crate::record::{object, record};

object! {
    /// Permissions that can be granted in any namespace, or in all.
    ClusterRole in "rbac.authorization.k8s.io" "v1", "clusterroles" {
        rules: Vec<PolicyRule> = "rules",
        aggregation_rule: Option<AggregationRule> = "aggregationRule",
    }
}

record! {
    /// Verbs, and what they may be used on.
    PolicyRule {
        verbs: Vec<String> = "verbs",
    }

    /// The roles whose rules a role aggregates.
    AggregationRule {
        cluster_role_selectors: Vec<LabelSelector> = "clusterRoleSelectors",
    }
}
