//! What scenarios cannot show: many endpoints, two IP families, restarts, and how few writes a change takes.

use std::ops::Range;

use kstore_agent_machinery::action;
use kstore_agent_testing::{Server, node};
use serde_json::{Value, json};

use super::*;

fn cluster() -> Server {
    let service = json!({"kind": "Service", "metadata": {"name": "web"},
        "spec": {"clusterIP": "10.96.0.9", "selector": {"app": "web"}, "ports": [{"port": 80}]}});
    Server::with([service, node("n", "4")])
}

fn add_pods(server: &mut Server, numbers: Range<u32>, ready: &str) {
    for number in numbers {
        let ips = [format!("10.1.{}.{}", number / 256, number % 256), format!("fd00::1:{number}")];
        server.put(json!({
            "kind": "Pod", "metadata": {"name": format!("p{number}"), "labels": {"app": "web"}},
            "spec": {"nodeName": "n"},
            "status": {"podIPs": ips.map(|ip| json!({"ip": ip})),
                       "conditions": [{"type": "Ready", "status": ready}]},
        }));
    }
}

fn all_slices(server: &Server) -> Vec<Value> {
    server.world.tables.endpoint_slices.all().map(|slice| action::value(&**slice)).collect()
}

fn length(list: &Value) -> usize {
    list.as_array().map_or(0, Vec::len)
}

fn sizes(server: &Server) -> Vec<usize> {
    let mut sizes =
        Vec::from_iter(all_slices(server).iter().map(|slice| length(&slice["endpoints"])));
    sizes.sort_unstable();
    sizes
}

#[test]
fn new_endpoints_are_packed_for_few_writes_rather_than_full_slices() {
    let mut server = cluster();
    let controllers = &mut [endpointslice::controller(10)];
    for (added, writes, expected) in [
        (0..0, 1, &[0][..]),
        (0..15, 2, &[5, 10]),
        (15..22, 1, &[5, 7, 10]),
        (22..24, 1, &[5, 9, 10]),
    ] {
        add_pods(&mut server, added, "True");
        assert_eq!(server.round(controllers), writes);
        assert_eq!(sizes(&server), expected);
    }
    server.remove("Pod", "p0");
    add_pods(&mut server, 24..25, "True");
    assert_eq!(server.round(controllers), 1, "the new pod takes the place of the old one");
}

#[test]
fn a_slice_that_was_created_twice_is_deleted() {
    for count in [0, 3] {
        let mut server = cluster();
        let controllers = &mut [endpointslice::controller(10)];
        add_pods(&mut server, 0..count, "True");
        server.settle(controllers);
        let mut twin = all_slices(&server).remove(0);
        twin["metadata"]["name"] = json!("twin");
        twin["metadata"]["uid"] = json!("twin");
        server.put(twin);
        server.settle(controllers);
        assert_eq!(sizes(&server), [count as usize]);
    }
}

#[test]
fn each_family_has_slices_and_endpoints_have_the_primary_one() {
    let mut server = cluster();
    let controllers = &mut [endpointslice::controller(10), endpoints::controller()];
    add_pods(&mut server, 1..2, "True");
    for (families, expected) in [
        (json!(["IPv6", "IPv4"]), json!(["10.1.0.1", "fd00::1:1"])),
        (json!(["IPv6"]), json!(["fd00::1:1"])),
    ] {
        server.patch("Service", "web", &json!({"spec": {"ipFamilies": families}}));
        server.settle(controllers);
        let first = |mut slice: Value| slice["endpoints"][0]["addresses"][0].take();
        assert_eq!(Value::from_iter(all_slices(&server).into_iter().map(first)), expected);
        assert_eq!(
            server.find("Endpoints", "web").unwrap()["subsets"][0]["addresses"][0]["ip"],
            "fd00::1:1"
        );
    }
}

#[test]
fn endpoints_over_capacity_lose_addresses_that_are_not_ready() {
    let mut server = cluster();
    add_pods(&mut server, 0..20, "False");
    add_pods(&mut server, 20..1010, "True");
    server.settle(&mut [endpoints::controller()]);
    let endpoints = server.find("Endpoints", "web").unwrap();
    let subset = &endpoints["subsets"][0];
    assert_eq!([&subset["addresses"], &subset["notReadyAddresses"]].map(length), [990, 10]);
    assert_eq!(
        endpoints["metadata"]["annotations"]["endpoints.kubernetes.io/over-capacity"],
        "truncated"
    );
}

#[test]
fn endpoints_without_a_service_are_deleted_at_the_start_only() {
    let mut server = Server::new();
    let controllers = &mut [endpoints::controller()];
    for remaining in [0, 1] {
        server.put(json!({"kind": "Endpoints", "metadata": {"name": "manual"}}));
        server.settle(controllers);
        assert_eq!(server.world.tables.endpoints.len(), remaining);
    }
}

#[test]
fn mirroring_keeps_ready_addresses_when_a_subset_is_too_large() {
    let mut server = cluster();
    server.patch("Service", "web", &json!({"spec": {"selector": null}}));
    server.put(json!({"kind": "Endpoints", "metadata": {"name": "web"}, "subsets": [
        {"addresses": [{"ip": "10.0.0.2"}], "notReadyAddresses": [{"ip": "10.0.0.1"}]}]}));
    server.settle(&mut [mirroring::controller(1)]);
    assert_eq!(
        all_slices(&server)[0]["endpoints"],
        json!([{"addresses": ["10.0.0.2"], "conditions": {"ready": true}}])
    );
    assert!(server.events[0].starts_with("TooManyAddressesToMirror: A max of 1 addresses"));
}

#[test]
fn a_pod_that_reports_only_its_primary_ip_is_an_endpoint() {
    let mut server = cluster();
    add_pods(&mut server, 0..1, "True");
    server.patch("Pod", "p0", &json!({"status": {"podIPs": null, "podIP": "10.1.0.1"}}));
    server.settle(&mut [endpointslice::controller(10)]);
    assert_eq!(sizes(&server), [1]);
}

#[test]
fn endpoints_are_not_deleted_because_the_cache_lacks_their_service() {
    let mut server = Server::with([json!({"kind": "Endpoints", "metadata": {"name": "manual"}})]);
    let service = json!({"metadata": {"name": "manual"}});
    server.answers.insert("/api/v1/namespaces/default/services/manual".into(), service);
    server.settle(&mut [endpoints::controller()]);
    assert!(server.find("Endpoints", "manual").is_some());
}

#[test]
fn many_subsets_are_not_mirrored_in_memory_all_at_once() {
    let mut server = cluster();
    let controllers = &mut [mirroring::controller(10)];
    server.patch("Service", "web", &json!({"spec": {"selector": null}}));
    let subset =
        |at| json!({"addresses": [{"ip": format!("10.0.0.{at}")}], "ports": [{"port": at}]});
    let subsets = Value::from_iter((1..=250).map(subset));
    server.put(json!({"kind": "Endpoints", "metadata": {"name": "web"}, "subsets": subsets}));
    assert_eq!(server.round(controllers), slices::WRITES_MOST);
    server.settle(controllers);
    assert_eq!(sizes(&server), [1; 250]);
}
