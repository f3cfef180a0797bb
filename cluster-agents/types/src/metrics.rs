//! What the resource, custom and external metrics APIs answer.

use std::collections::BTreeMap;

use crate::core::ObjectReference;
use crate::meta::{Quantity, Time};
use crate::record::{object, record};

object! {
    /// The resource usage of a pod during the `window` before `timestamp`.
    PodMetrics in "metrics.k8s.io" "v1beta1", "pods" {
        timestamp: Time = "timestamp",
        window: String = "window",
        containers: Vec<ContainerMetrics> = "containers",
    }
}

record! {
    /// The resource usage of several pods.
    PodMetricsList {
        items: Vec<PodMetrics> = "items",
    }

    /// The resource usage of one container.
    ContainerMetrics {
        name: String = "name",
        usage: BTreeMap<String, Quantity> = "usage",
    }

    /// The values of a custom or an external metric.
    SampleList {
        items: Vec<Sample> = "items",
    }

    /// One value; that of an external metric describes no object.
    Sample {
        described_object: ObjectReference = "describedObject",
        value: Quantity = "value",
    }
}
