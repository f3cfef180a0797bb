//! Group `autoscaling`: horizontal pod autoscalers, and the `scale` subresource.

use crate::meta::{Condition, LabelSelector, Quantity, Time};
use crate::record::{object, record};

object! {
    /// Sets the replicas of a workload by metrics.
    HorizontalPodAutoscaler in "autoscaling" "v2", "horizontalpodautoscalers" {
        spec: AutoscalerSpec = "spec",
        status: AutoscalerStatus = "status",
    }

    /// The `scale` subresource of any workload.
    Scale in "autoscaling" "v1", "scale" {
        spec: ScaleSpec = "spec",
        status: ScaleStatus = "status",
    }
}

record! {
    /// The replicas that a workload is to have.
    ScaleSpec {
        replicas: i32 = "replicas",
    }

    /// The replicas that a workload has, and the label selector of its pods.
    ScaleStatus {
        replicas: i32 = "replicas",
        selector: String = "selector",
    }

    /// What is scaled, by which metrics and within which bounds.
    AutoscalerSpec {
        scale_target_ref: CrossVersionObjectReference = "scaleTargetRef",
        min_replicas: Option<i32> = "minReplicas",
        max_replicas: i32 = "maxReplicas",
        metrics: Vec<Metric> = "metrics",
        behavior: Option<ScalingBehavior> = "behavior",
    }

    /// What an autoscaler last measured and decided.
    AutoscalerStatus {
        last_scale_time: Option<Time> = "lastScaleTime",
        current_replicas: i32 = "currentReplicas",
        desired_replicas: i32 = "desiredReplicas",
        current_metrics: Vec<Metric> = "currentMetrics",
        conditions: Vec<Condition> = "conditions",
    }

    /// An object in the namespace of the autoscaler.
    CrossVersionObjectReference {
        kind: String = "kind",
        name: String = "name",
        api_version: String = "apiVersion",
    }

    /// Upstream's `MetricSpec` and `MetricStatus`: the source that `type` names is set.
    Metric {
        type_: String = "type",
        object: Option<MetricSource> = "object",
        pods: Option<MetricSource> = "pods",
        resource: Option<MetricSource> = "resource",
        container_resource: Option<MetricSource> = "containerResource",
        external: Option<MetricSource> = "external",
    }

    /// The fields of all five sources; `target` is set in a spec, `current` in a status.
    MetricSource {
        name: Option<String> = "name",
        container: Option<String> = "container",
        metric: Option<MetricIdentifier> = "metric",
        described_object: Option<CrossVersionObjectReference> = "describedObject",
        target: Option<MetricValue> = "target",
        current: Option<MetricValue> = "current",
    }

    /// Names a custom or an external metric.
    MetricIdentifier {
        name: String = "name",
        selector: Option<LabelSelector> = "selector",
    }

    /// The target or the current value of a metric.
    MetricValue {
        type_: Option<String> = "type",
        value: Option<Quantity> = "value",
        average_value: Option<Quantity> = "averageValue",
        average_utilization: Option<i32> = "averageUtilization",
    }

    /// How fast an autoscaler scales in each direction.
    ScalingBehavior {
        scale_up: ScalingRules = "scaleUp",
        scale_down: ScalingRules = "scaleDown",
    }

    /// How fast an autoscaler scales in one direction.
    ScalingRules {
        stabilization_window_seconds: Option<i32> = "stabilizationWindowSeconds",
        select_policy: Option<String> = "selectPolicy",
        policies: Vec<ScalingPolicy> = "policies",
        tolerance: Option<Quantity> = "tolerance",
    }

    /// The largest change within a period, in pods or in percent.
    ScalingPolicy {
        type_: String = "type",
        value: i32 = "value",
        period_seconds: i32 = "periodSeconds",
    }
}
