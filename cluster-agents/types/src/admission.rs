//! Group `admissionregistration.k8s.io`: policies.

use crate::record::{object, record};

object! {
    /// Expressions that writes must satisfy.
    ValidatingAdmissionPolicy in "admissionregistration.k8s.io" "v1", "validatingadmissionpolicies" {
        status: ValidatingAdmissionPolicyStatus = "status",
    }
}

record! {
    /// Which generation of a policy has been type-checked.
    ValidatingAdmissionPolicyStatus {
        observed_generation: Option<i64> = "observedGeneration",
    }
}
