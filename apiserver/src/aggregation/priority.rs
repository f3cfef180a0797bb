//! The priorities by which discovery orders groups and versions, with upstream's numbers.

use kstore_kinds::api_service;

/// `groupPriorityMinimum` and `versionPriority` of an APIService; higher comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Priority {
    pub(crate) group: i64,
    pub(crate) version: i64,
}

impl Priority {
    /// Of every version of custom resources.
    pub(super) const CUSTOM: Self = Self { group: 1_000, version: 100 };

    /// Of an embedded API: metrics-server's numbers.
    pub(super) const EMBEDDED: Self = Self { group: 100, version: 100 };

    pub(super) fn built_in(group: &str, version: &str) -> Self {
        let version = match (group, version) {
            ("", _) => 1,
            ("autoscaling", "v2") => 30,
            ("flowcontrol.apiserver.k8s.io" | "resource.k8s.io", "v1") => 21,
            ("admissionregistration.k8s.io", "v1beta1") => 12,
            ("coordination.k8s.io", "v1beta1") => 13,
            (_, "v1" | "v1beta2") => 15,
            _ => 9,
        };
        let group = match group {
            // Above whatever an APIService can ask for.
            api_service::GROUP => 20_001,
            "" => 18_000,
            "apps" => 17_800,
            "events.k8s.io" => 17_750,
            "authentication.k8s.io" => 17_700,
            "authorization.k8s.io" => 17_600,
            "autoscaling" => 17_500,
            "batch" => 17_400,
            "certificates.k8s.io" => 17_300,
            "networking.k8s.io" => 17_200,
            "policy" => 17_100,
            "rbac.authorization.k8s.io" => 17_000,
            "storage.k8s.io" => 16_800,
            "admissionregistration.k8s.io" | "apiextensions.k8s.io" => 16_700,
            "scheduling.k8s.io" => 16_600,
            "coordination.k8s.io" => 16_500,
            "node.k8s.io" => 16_300,
            "discovery.k8s.io" | "resource.k8s.io" => 16_200,
            "flowcontrol.apiserver.k8s.io" => 16_100,
            _ => 16_000,
        };
        Self { group, version }
    }
}
