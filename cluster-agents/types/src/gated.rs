//! Kinds that a server serves only when a feature gate is switched on.

use crate::meta::Condition;
use crate::record::{object, record};

object! {
    /// A kubelet's request for a pod's certificate.
    PodCertificateRequest in "certificates.k8s.io" "v1beta1", "podcertificaterequests" {}

    /// The trust anchors of a signer.
    ClusterTrustBundle in "certificates.k8s.io" "v1beta1", "clustertrustbundles" {
        spec: ClusterTrustBundleSpec = "spec",
    }

    /// Pods that are scheduled together.
    PodGroup in "scheduling.k8s.io" "v1alpha2", "podgroups" {}

    /// The versions in which the API servers encode one resource.
    StorageVersion in "internal.apiserver.k8s.io" "v1alpha1", "storageversions" {
        status: StorageVersionStatus = "status",
    }

    /// A request to count the devices in a driver's pools, once.
    ResourcePoolStatusRequest in "resource.k8s.io" "v1alpha3", "resourcepoolstatusrequests" {
        spec: ResourcePoolStatusRequestSpec = "spec",
        status: Option<ResourcePoolStatusRequestStatus> = "status",
    }

    /// A request to rewrite all objects of a resource in its storage version.
    StorageVersionMigration in "storagemigration.k8s.io" "v1beta1", "storageversionmigrations" {
        spec: StorageVersionMigrationSpec = "spec",
        status: StorageVersionMigrationStatus = "status",
    }
}

record! {
    /// A signer and its certificates, as PEM.
    ClusterTrustBundleSpec {
        signer_name: String = "signerName",
        trust_bundle: String = "trustBundle",
    }

    /// The group that a pod belongs to.
    PodSchedulingGroup {
        pod_group_name: Option<String> = "podGroupName",
    }

    /// What each API server reports, and whether they agree.
    StorageVersionStatus {
        storage_versions: Vec<ServerStorageVersion> = "storageVersions",
        common_encoding_version: Option<String> = "commonEncodingVersion",
        conditions: Vec<Condition> = "conditions",
    }

    /// The report of one API server.
    ServerStorageVersion {
        api_server_id: String = "apiServerID",
        encoding_version: String = "encodingVersion",
    }

    /// Which pools are to be counted.
    ResourcePoolStatusRequestSpec {
        driver: String = "driver",
        pool_name: Option<String> = "poolName",
        limit: Option<i32> = "limit",
    }

    /// When the pools were counted.
    ResourcePoolStatusRequestStatus {
        conditions: Vec<Condition> = "conditions",
    }

    /// What is to be migrated.
    StorageVersionMigrationSpec {
        resource: GroupResource = "resource",
    }

    /// A resource in any version.
    GroupResource {
        group: String = "group",
        resource: String = "resource",
    }

    /// How far a migration is.
    StorageVersionMigrationStatus {
        conditions: Vec<Condition> = "conditions",
        resource_version: Option<String> = "resourceVersion",
    }
}
