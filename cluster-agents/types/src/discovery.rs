//! Group `discovery.k8s.io`: where the pods of a service answer.

use crate::core::ObjectReference;
use crate::record::{object, record};

object! {
    /// Some of the endpoints of a service.
    EndpointSlice in "discovery.k8s.io" "v1", "endpointslices" {
        address_type: String = "addressType",
        endpoints: Option<Vec<Endpoint>> = "endpoints",
        ports: Option<Vec<EndpointPort>> = "ports",
    }
}

record! {
    /// One pod behind a service.
    Endpoint {
        addresses: Vec<String> = "addresses",
        conditions: Option<EndpointConditions> = "conditions",
        hostname: Option<String> = "hostname",
        target_ref: Option<ObjectReference> = "targetRef",
        node_name: Option<String> = "nodeName",
        zone: Option<String> = "zone",
        hints: Option<EndpointHints> = "hints",
    }

    /// The zones and nodes whose traffic an endpoint should receive.
    EndpointHints {
        for_zones: Option<Vec<HintTarget>> = "forZones",
        for_nodes: Option<Vec<HintTarget>> = "forNodes",
    }

    /// A zone or a node in a hint.
    HintTarget {
        name: String = "name",
    }

    /// Whether an endpoint is to be used.
    EndpointConditions {
        ready: Option<bool> = "ready",
        serving: Option<bool> = "serving",
        terminating: Option<bool> = "terminating",
    }

    /// A port on which all endpoints of a slice answer.
    EndpointPort {
        name: Option<String> = "name",
        protocol: Option<String> = "protocol",
        port: Option<i32> = "port",
        app_protocol: Option<String> = "appProtocol",
    }
}
