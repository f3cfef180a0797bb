//! Stateful sets, daemon sets, and the revisions of their templates.

use super::RollingUpdateDeployment;
use crate::core::{PersistentVolumeClaim, PodTemplateSpec};
use crate::meta::{IntOrString, LabelSelector, RawJson};
use crate::record::{object, record};

object! {
    /// Pods with stable names and volumes.
    StatefulSet in "apps" "v1", "statefulsets" {
        spec: Option<StatefulSetSpec> = "spec",
        status: Option<StatefulSetStatus> = "status",
    }

    /// One pod on each node.
    DaemonSet in "apps" "v1", "daemonsets" {
        spec: Option<DaemonSetSpec> = "spec",
        status: Option<DaemonSetStatus> = "status",
    }

    /// One version of the template of a stateful set or daemon set.
    ControllerRevision in "apps" "v1", "controllerrevisions" {
        data: Option<RawJson> = "data",
        revision: i64 = "revision",
    }
}

record! {
    /// The desired state of a stateful set.
    StatefulSetSpec {
        replicas: Option<i32> = "replicas",
        selector: LabelSelector = "selector",
        template: PodTemplateSpec = "template",
        volume_claim_templates: Option<Vec<PersistentVolumeClaim>> = "volumeClaimTemplates",
        service_name: String = "serviceName",
        pod_management_policy: String = "podManagementPolicy",
        update_strategy: StatefulSetUpdateStrategy = "updateStrategy",
        revision_history_limit: Option<i32> = "revisionHistoryLimit",
        min_ready_seconds: i32 = "minReadySeconds",
        claim_retention_policy: Option<ClaimRetentionPolicy> = "persistentVolumeClaimRetentionPolicy",
        ordinals: Option<StatefulSetOrdinals> = "ordinals",
    }

    /// `RollingUpdate` or `OnDelete`.
    StatefulSetUpdateStrategy {
        type_: String = "type",
        rolling_update: Option<RollingUpdateStatefulSet> = "rollingUpdate",
    }

    /// Which pods are updated, and how many at a time.
    RollingUpdateStatefulSet {
        partition: i32 = "partition",
        max_unavailable: Option<IntOrString> = "maxUnavailable",
    }

    /// Whether claims are retained or deleted with their pods.
    ClaimRetentionPolicy {
        when_deleted: String = "whenDeleted",
        when_scaled: String = "whenScaled",
    }

    /// The ordinal of the first pod.
    StatefulSetOrdinals {
        start: i32 = "start",
    }

    /// The observed state of a stateful set.
    StatefulSetStatus {
        observed_generation: i64 = "observedGeneration",
        replicas: i32 = "replicas",
        ready_replicas: i32 = "readyReplicas",
        current_replicas: i32 = "currentReplicas",
        updated_replicas: i32 = "updatedReplicas",
        current_revision: String = "currentRevision",
        update_revision: String = "updateRevision",
        collision_count: Option<i32> = "collisionCount",
        available_replicas: i32 = "availableReplicas",
    }

    /// The desired state of a daemon set.
    DaemonSetSpec {
        selector: LabelSelector = "selector",
        template: PodTemplateSpec = "template",
        update_strategy: DaemonSetUpdateStrategy = "updateStrategy",
        min_ready_seconds: i32 = "minReadySeconds",
        revision_history_limit: Option<i32> = "revisionHistoryLimit",
    }

    /// `RollingUpdate`, with the same limits as a deployment's, or `OnDelete`.
    DaemonSetUpdateStrategy {
        type_: String = "type",
        rolling_update: Option<RollingUpdateDeployment> = "rollingUpdate",
    }

    /// The observed state of a daemon set, in numbers of nodes.
    DaemonSetStatus {
        current_number_scheduled: i32 = "currentNumberScheduled",
        number_misscheduled: i32 = "numberMisscheduled",
        desired_number_scheduled: i32 = "desiredNumberScheduled",
        number_ready: i32 = "numberReady",
        observed_generation: i64 = "observedGeneration",
        updated_number_scheduled: i32 = "updatedNumberScheduled",
        number_available: i32 = "numberAvailable",
        number_unavailable: i32 = "numberUnavailable",
        collision_count: Option<i32> = "collisionCount",
    }
}
