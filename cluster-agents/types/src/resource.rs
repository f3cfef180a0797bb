//! Group `resource.k8s.io`: dynamic resource allocation.

use std::collections::BTreeMap;

use crate::core::{NodeSelector, Taint, Toleration};
use crate::meta::{Condition, ObjectMeta, Quantity, Time};
use crate::record::{object, record};

object! {
    /// Devices that a driver publishes.
    ResourceSlice in "resource.k8s.io" "v1", "resourceslices" {
        spec: ResourceSliceSpec = "spec",
    }

    /// A category of devices that claims can request.
    DeviceClass in "resource.k8s.io" "v1", "deviceclasses" {
        spec: DeviceClassSpec = "spec",
    }

    /// A request for devices.
    ResourceClaim in "resource.k8s.io" "v1", "resourceclaims" {
        spec: ResourceClaimSpec = "spec",
        status: ResourceClaimStatus = "status",
    }

    /// What the claims of single pods are made from.
    ResourceClaimTemplate in "resource.k8s.io" "v1", "resourceclaimtemplates" {
        spec: ResourceClaimTemplateSpec = "spec",
    }
}

record! {
    /// A part of a pool, and the nodes that can reach it.
    ResourceSliceSpec {
        driver: String = "driver",
        pool: ResourcePool = "pool",
        node_name: Option<String> = "nodeName",
        node_selector: Option<NodeSelector> = "nodeSelector",
        all_nodes: Option<bool> = "allNodes",
        devices: Option<Vec<Device>> = "devices",
        per_device_node_selection: Option<bool> = "perDeviceNodeSelection",
        shared_counters: Option<Vec<CounterSet>> = "sharedCounters",
    }

    /// The pool of a slice. Only its newest generation counts.
    ResourcePool {
        name: String = "name",
        generation: i64 = "generation",
        resource_slice_count: i64 = "resourceSliceCount",
    }

    /// Amounts that the partitions of a device share.
    CounterSet {
        name: String = "name",
        counters: BTreeMap<String, Counter> = "counters",
    }

    /// One amount of a counter set.
    Counter {
        value: Quantity = "value",
    }

    /// One device. Its taints have the same fields as those of nodes.
    Device {
        name: String = "name",
        attributes: Option<BTreeMap<String, DeviceAttribute>> = "attributes",
        capacity: Option<BTreeMap<String, DeviceCapacity>> = "capacity",
        consumes_counters: Option<Vec<DeviceCounterConsumption>> = "consumesCounters",
        node_name: Option<String> = "nodeName",
        node_selector: Option<NodeSelector> = "nodeSelector",
        all_nodes: Option<bool> = "allNodes",
        taints: Option<Vec<Taint>> = "taints",
        binds_to_node: Option<bool> = "bindsToNode",
        binding_conditions: Option<Vec<String>> = "bindingConditions",
        binding_failure_conditions: Option<Vec<String>> = "bindingFailureConditions",
        allow_multiple_allocations: Option<bool> = "allowMultipleAllocations",
    }

    /// A value of exactly one of these types.
    DeviceAttribute {
        int: Option<i64> = "int",
        bool: Option<bool> = "bool",
        string: Option<String> = "string",
        version: Option<String> = "version",
    }

    /// An amount that a device has.
    DeviceCapacity {
        value: Quantity = "value",
        request_policy: Option<CapacityRequestPolicy> = "requestPolicy",
    }

    /// The portions in which a capacity is handed out.
    CapacityRequestPolicy {
        default: Option<Quantity> = "default",
        valid_values: Option<Vec<Quantity>> = "validValues",
        valid_range: Option<CapacityRequestPolicyRange> = "validRange",
    }

    /// The smallest and largest portion, and the step between portions.
    CapacityRequestPolicyRange {
        min: Option<Quantity> = "min",
        max: Option<Quantity> = "max",
        step: Option<Quantity> = "step",
    }

    /// What an allocated device takes from a counter set.
    DeviceCounterConsumption {
        counter_set: String = "counterSet",
        counters: BTreeMap<String, Counter> = "counters",
    }

    /// The devices of a class, and their configuration.
    DeviceClassSpec {
        selectors: Option<Vec<DeviceSelector>> = "selectors",
        config: Option<Vec<DeviceConfiguration>> = "config",
        extended_resource_name: Option<String> = "extendedResourceName",
    }

    /// A condition on devices.
    DeviceSelector {
        cel: Option<CELDeviceSelector> = "cel",
    }

    /// A CEL expression over the variable `device`.
    CELDeviceSelector {
        expression: String = "expression",
    }

    /// Parameters for a driver, in a class, a claim or an allocation.
    DeviceConfiguration {
        source: Option<String> = "source",
        requests: Option<Vec<String>> = "requests",
    }

    /// Labels, annotations and spec of generated claims.
    ResourceClaimTemplateSpec {
        metadata: Option<ObjectMeta> = "metadata",
        spec: ResourceClaimSpec = "spec",
    }

    /// What a claim requests.
    ResourceClaimSpec {
        devices: DeviceClaim = "devices",
    }

    /// Requests, and the constraints between them.
    DeviceClaim {
        requests: Option<Vec<DeviceRequest>> = "requests",
        constraints: Option<Vec<DeviceConstraint>> = "constraints",
        config: Option<Vec<DeviceConfiguration>> = "config",
    }

    /// One request, or alternatives in order of preference.
    DeviceRequest {
        name: String = "name",
        exactly: Option<ExactDeviceRequest> = "exactly",
        first_available: Option<Vec<ExactDeviceRequest>> = "firstAvailable",
    }

    /// Devices of one class. With a name, it is a subrequest of `firstAvailable`.
    ExactDeviceRequest {
        name: Option<String> = "name",
        device_class_name: String = "deviceClassName",
        selectors: Option<Vec<DeviceSelector>> = "selectors",
        allocation_mode: Option<String> = "allocationMode",
        count: Option<i64> = "count",
        admin_access: Option<bool> = "adminAccess",
        tolerations: Option<Vec<Toleration>> = "tolerations",
        capacity: Option<CapacityRequirements> = "capacity",
    }

    /// How much of each capacity of a device is requested.
    CapacityRequirements {
        requests: Option<BTreeMap<String, Quantity>> = "requests",
    }

    /// An attribute in which devices must all agree, or all differ.
    DeviceConstraint {
        requests: Option<Vec<String>> = "requests",
        match_attribute: Option<String> = "matchAttribute",
        distinct_attribute: Option<String> = "distinctAttribute",
    }

    /// The devices of a claim, and who uses them.
    ResourceClaimStatus {
        allocation: Option<AllocationResult> = "allocation",
        reserved_for: Option<Vec<ResourceClaimConsumerReference>> = "reservedFor",
        devices: Option<Vec<AllocatedDeviceStatus>> = "devices",
    }

    /// A user of a claim, usually a pod.
    ResourceClaimConsumerReference {
        api_group: Option<String> = "apiGroup",
        resource: String = "resource",
        name: String = "name",
        uid: String = "uid",
    }

    /// Allocated devices, and the nodes that can reach them.
    AllocationResult {
        devices: DeviceAllocationResult = "devices",
        node_selector: Option<NodeSelector> = "nodeSelector",
        allocation_timestamp: Option<Time> = "allocationTimestamp",
    }

    /// Allocated devices and their configuration.
    DeviceAllocationResult {
        results: Option<Vec<DeviceRequestAllocationResult>> = "results",
        config: Option<Vec<DeviceConfiguration>> = "config",
    }

    /// One allocated device.
    DeviceRequestAllocationResult {
        request: String = "request",
        driver: String = "driver",
        pool: String = "pool",
        device: String = "device",
        admin_access: Option<bool> = "adminAccess",
        tolerations: Option<Vec<Toleration>> = "tolerations",
        binding_conditions: Option<Vec<String>> = "bindingConditions",
        binding_failure_conditions: Option<Vec<String>> = "bindingFailureConditions",
        share_id: Option<String> = "shareID",
        consumed_capacity: Option<BTreeMap<String, Quantity>> = "consumedCapacity",
    }

    /// What a driver reports about an allocated device.
    AllocatedDeviceStatus {
        driver: String = "driver",
        pool: String = "pool",
        device: String = "device",
        conditions: Option<Vec<Condition>> = "conditions",
    }
}
