//! How pods refer to claims for devices.

use crate::record::record;

record! {
    /// A resource claim that a pod needs, by name or from a template.
    PodResourceClaim {
        name: String = "name",
        resource_claim_name: Option<String> = "resourceClaimName",
        resource_claim_template_name: Option<String> = "resourceClaimTemplateName",
    }

    /// The claim that was generated from a template; none if none was needed.
    PodResourceClaimStatus {
        name: String = "name",
        resource_claim_name: Option<String> = "resourceClaimName",
    }

    /// The claim that the scheduler generated for a pod's extended resources.
    PodExtendedResourceClaimStatus {
        request_mappings: Vec<ContainerExtendedResourceRequest> = "requestMappings",
        resource_claim_name: String = "resourceClaimName",
    }

    /// The device request that stands for an extended resource of a container.
    ContainerExtendedResourceRequest {
        container_name: String = "containerName",
        resource_name: String = "resourceName",
        request_name: String = "requestName",
    }
}
