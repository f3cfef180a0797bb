//! Group `apps`: what keeps pods running.

mod sets;

pub use sets::{
    ClaimRetentionPolicy, ControllerRevision, DaemonSet, DaemonSetSpec, DaemonSetStatus,
    DaemonSetUpdateStrategy, RollingUpdateStatefulSet, StatefulSet, StatefulSetOrdinals,
    StatefulSetSpec, StatefulSetStatus, StatefulSetUpdateStrategy,
};

use crate::core::PodTemplateSpec;
use crate::meta::{IntOrString, LabelSelector, Time};
use crate::record::{object, record};

object! {
    /// Pods of one template, led from one version of it to the next.
    Deployment in "apps" "v1", "deployments" {
        spec: Option<DeploymentSpec> = "spec",
        status: Option<DeploymentStatus> = "status",
    }

    /// As many pods of one template as are wanted.
    ReplicaSet in "apps" "v1", "replicasets" {
        spec: Option<ReplicaSetSpec> = "spec",
        status: Option<ReplicaSetStatus> = "status",
    }
}

record! {
    /// What a deployment is to be.
    DeploymentSpec {
        replicas: Option<i32> = "replicas",
        selector: LabelSelector = "selector",
        template: PodTemplateSpec = "template",
        strategy: Option<DeploymentStrategy> = "strategy",
        min_ready_seconds: Option<i32> = "minReadySeconds",
        revision_history_limit: Option<i32> = "revisionHistoryLimit",
        paused: Option<bool> = "paused",
        progress_deadline_seconds: Option<i32> = "progressDeadlineSeconds",
    }

    /// How a deployment goes from one template to the next.
    DeploymentStrategy {
        type_: Option<String> = "type",
        rolling_update: Option<RollingUpdateDeployment> = "rollingUpdate",
    }

    /// How many pods there may be above and below the wanted number meanwhile.
    RollingUpdateDeployment {
        max_unavailable: Option<IntOrString> = "maxUnavailable",
        max_surge: Option<IntOrString> = "maxSurge",
    }

    /// How far a deployment has got.
    DeploymentStatus {
        observed_generation: Option<i64> = "observedGeneration",
        replicas: Option<i32> = "replicas",
        updated_replicas: Option<i32> = "updatedReplicas",
        ready_replicas: Option<i32> = "readyReplicas",
        available_replicas: Option<i32> = "availableReplicas",
        unavailable_replicas: Option<i32> = "unavailableReplicas",
        terminating_replicas: Option<i32> = "terminatingReplicas",
        conditions: Option<Vec<DeploymentCondition>> = "conditions",
        collision_count: Option<i32> = "collisionCount",
    }

    /// One thing that is so, or not, about a deployment.
    DeploymentCondition {
        type_: String = "type",
        status: String = "status",
        last_update_time: Option<Time> = "lastUpdateTime",
        last_transition_time: Option<Time> = "lastTransitionTime",
        reason: Option<String> = "reason",
        message: Option<String> = "message",
    }

    /// What a replica set is to be.
    ReplicaSetSpec {
        replicas: Option<i32> = "replicas",
        min_ready_seconds: Option<i32> = "minReadySeconds",
        selector: LabelSelector = "selector",
        template: Option<PodTemplateSpec> = "template",
    }

    /// How many pods a replica set has.
    ReplicaSetStatus {
        replicas: i32 = "replicas",
        fully_labeled_replicas: Option<i32> = "fullyLabeledReplicas",
        ready_replicas: Option<i32> = "readyReplicas",
        available_replicas: Option<i32> = "availableReplicas",
        terminating_replicas: Option<i32> = "terminatingReplicas",
        observed_generation: Option<i64> = "observedGeneration",
        conditions: Option<Vec<ReplicaSetCondition>> = "conditions",
    }

    /// One thing that is so, or not, about a replica set.
    ReplicaSetCondition {
        type_: String = "type",
        status: String = "status",
        last_transition_time: Option<Time> = "lastTransitionTime",
        reason: Option<String> = "reason",
        message: Option<String> = "message",
    }
}
