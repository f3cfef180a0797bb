//! Services, and the older of the two ways to say where they answer.

use std::collections::BTreeMap;

use super::ObjectReference;
use crate::meta::IntOrString;
use crate::record::{object, record};

object! {
    /// One address for the pods that it selects.
    Service in "" "v1", "services" {
        spec: Option<ServiceSpec> = "spec",
        status: Option<ServiceStatus> = "status",
    }

    /// All endpoints of a service in one object.
    Endpoints in "" "v1", "endpoints" {
        subsets: Option<Vec<EndpointSubset>> = "subsets",
    }
}

record! {
    /// What a service is to be.
    ServiceSpec {
        ports: Option<Vec<ServicePort>> = "ports",
        selector: Option<BTreeMap<String, String>> = "selector",
        cluster_ip: Option<String> = "clusterIP",
        cluster_ips: Option<Vec<String>> = "clusterIPs",
        type_: Option<String> = "type",
        publish_not_ready_addresses: Option<bool> = "publishNotReadyAddresses",
        ip_families: Option<Vec<String>> = "ipFamilies",
        load_balancer_ip: Option<String> = "loadBalancerIP",
        load_balancer_class: Option<String> = "loadBalancerClass",
        traffic_distribution: Option<String> = "trafficDistribution",
        external_name: Option<String> = "externalName",
        external_ips: Option<Vec<String>> = "externalIPs",
        load_balancer_source_ranges: Option<Vec<String>> = "loadBalancerSourceRanges",
        external_traffic_policy: Option<String> = "externalTrafficPolicy",
        internal_traffic_policy: Option<String> = "internalTrafficPolicy",
        health_check_node_port: Option<i32> = "healthCheckNodePort",
        session_affinity: Option<String> = "sessionAffinity",
        session_affinity_config: Option<SessionAffinityConfig> = "sessionAffinityConfig",
    }

    /// The settings of session affinity.
    SessionAffinityConfig {
        client_ip: Option<ClientIPConfig> = "clientIP",
    }

    /// How long an idle client keeps its endpoint.
    ClientIPConfig {
        timeout_seconds: Option<i32> = "timeoutSeconds",
    }

    /// The observed state of a service.
    ServiceStatus {
        load_balancer: Option<LoadBalancerStatus> = "loadBalancer",
    }

    /// The addresses of a service's load balancer.
    LoadBalancerStatus {
        ingress: Option<Vec<LoadBalancerIngress>> = "ingress",
    }

    /// One address of a load balancer.
    LoadBalancerIngress {
        ip: Option<String> = "ip",
        hostname: Option<String> = "hostname",
        ip_mode: Option<String> = "ipMode",
    }

    /// A port of a service, and the one of its pods that it leads to.
    ServicePort {
        name: Option<String> = "name",
        protocol: Option<String> = "protocol",
        app_protocol: Option<String> = "appProtocol",
        port: i32 = "port",
        target_port: Option<IntOrString> = "targetPort",
        node_port: Option<i32> = "nodePort",
    }

    /// Addresses that have the same ports.
    EndpointSubset {
        addresses: Option<Vec<EndpointAddress>> = "addresses",
        not_ready_addresses: Option<Vec<EndpointAddress>> = "notReadyAddresses",
        ports: Option<Vec<EndpointPort>> = "ports",
    }

    /// The address of one pod.
    EndpointAddress {
        ip: String = "ip",
        hostname: Option<String> = "hostname",
        node_name: Option<String> = "nodeName",
        target_ref: Option<ObjectReference> = "targetRef",
    }

    /// A port on which all addresses of a subset answer.
    EndpointPort {
        name: Option<String> = "name",
        port: i32 = "port",
        protocol: Option<String> = "protocol",
        app_protocol: Option<String> = "appProtocol",
    }
}
