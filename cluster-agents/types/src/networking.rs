//! Group `networking.k8s.io`: the ranges and addresses of services.

use crate::meta::Condition;
use crate::record::{object, record};

object! {
    /// A range from which services get their cluster IPs.
    ServiceCIDR in "networking.k8s.io" "v1", "servicecidrs" {
        spec: Option<ServiceCIDRSpec> = "spec",
        status: Option<ServiceCIDRStatus> = "status",
    }

    /// An allocated address, which is the object's name.
    IPAddress in "networking.k8s.io" "v1", "ipaddresses" {}
}

record! {
    /// At most one range for each IP family.
    ServiceCIDRSpec {
        cidrs: Option<Vec<String>> = "cidrs",
    }

    /// Whether addresses may be allocated from the range.
    ServiceCIDRStatus {
        conditions: Option<Vec<Condition>> = "conditions",
    }
}
