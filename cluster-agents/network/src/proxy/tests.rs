//! From Services and slices to transactions. What packets make of them is tested in `jepsen/nodes/network.sh`.

use kstore_agent_machinery::world::kinds::{Key, Watched as _};
use kstore_kubernetes_types::core::{Service, ServicePort};
use kstore_kubernetes_types::discovery::EndpointSlice;
use serde_json::{Value, from_value, json};

use super::endpoints::Endpoints;
use super::frontends::routes;
use super::state::State;
use crate::cluster::{NodeInfo, ServiceView, node_dns};
use crate::netfilter::Family;

fn node() -> NodeInfo {
    NodeInfo {
        name: "here".to_owned(),
        internal_ips: vec!["192.0.2.1".parse().unwrap()],
        zone: Some("east".to_owned()),
        ..NodeInfo::default()
    }
}

fn service(name: &str, cluster_ip: &str, mut spec: Value) -> Service {
    spec["clusterIPs"] = json!([cluster_ip]);
    spec["ports"] = json!([{"port": 53, "protocol": "UDP"}]);
    from_value(json!({"metadata": {"namespace": "default", "name": name}, "spec": spec})).unwrap()
}

fn slice(ips: &[&str]) -> EndpointSlice {
    let endpoints: Value =
        ips.iter().map(|ip| json!({"addresses": [ip], "nodeName": "far"})).collect();
    from_value(json!({"ports": [{"port": 5353, "protocol": "UDP"}], "endpoints": endpoints}))
        .unwrap()
}

fn view<'a>(service: &'a Service, slice: &'a EndpointSlice) -> ServiceView<'a> {
    ServiceView { service, spec: service.spec.as_ref().unwrap(), slices: vec![slice] }
}

/// Sets a Service and returns the transaction.
fn set(state: &mut State, service: &Service, ips: &[&str]) -> String {
    state.set_service(&service.key(), Some(view(service, &slice(ips))), &node());
    state.rules.change_script("t")
}

fn delete(state: &mut State, name: &str) -> String {
    state.set_service(&Key::new("default", name), None, &node());
    state.rules.change_script("t")
}

/// The positions of the endpoints that are chosen under the policies `Cluster` and `Local`.
fn chosen(endpoints: &[&Value]) -> [Vec<u16>; 2] {
    let slices = endpoints.iter().zip(1..).map(|(endpoint, port)| {
        let mut slice = json!({"ports": [{"port": port}], "endpoints": [endpoint]});
        slice["endpoints"][0]["addresses"] = json!(["10.0.0.1"]);
        from_value(slice).unwrap()
    });
    let slices: Vec<EndpointSlice> = slices.collect();
    let all =
        Endpoints::choose(&Vec::from_iter(&slices), &ServicePort::default(), Family::V4, &node());
    [all.cluster, all.local].map(|list| list.iter().map(|address| address.port()).collect())
}

#[test]
fn one_changed_endpoint_is_one_element_and_no_change_is_no_transaction() {
    let (mut state, web) = (State::default(), service("web", "10.96.0.5", json!({})));
    set(&mut state, &web, &["10.0.0.1", "10.0.0.2"]);
    assert_eq!(set(&mut state, &web, &["10.0.0.2", "10.0.0.1", "10.0.0.1"]), "");
    assert_eq!(
        set(&mut state, &web, &["10.0.0.1", "10.0.0.3"]),
        "delete element t services-2-ip { 10.96.0.5 . udp . 53 . 1 }\n\
         add element t services-2-ip { 10.96.0.5 . udp . 53 . 1 : 10.0.0.3 . 5353 }\n"
    );
}

#[test]
fn a_deleted_service_leaves_no_rule_and_no_udp_flow() {
    let spec =
        json!({"sessionAffinity": "ClientIP", "externalIPs": ["203.0.113.1", "203.0.113.1"]});
    let mut state = State::default();
    set(&mut state, &service("web", "10.96.0.5", spec), &["10.0.0.1"]);
    state.unchecked_udp.clear();
    delete(&mut state, "web");
    assert_eq!(state.rules.full_script("t"), State::default().rules.full_script("t"));
    assert_eq!(
        Vec::from_iter(state.valid_udp_endpoints().values().map(|valid| valid.len())),
        [0, 0]
    );
}

#[test]
fn an_external_ip_cannot_take_over_a_cluster_ip() {
    let mut state = State::default();
    set(&mut state, &service("victim", "10.96.0.5", json!({})), &["10.0.0.1"]);
    let thief = service("thief", "10.96.0.6", json!({"externalIPs": ["10.96.0.5"]}));
    assert!(!set(&mut state, &thief, &["10.0.0.2"]).contains("10.96.0.5"));
    assert!(delete(&mut state, "victim").contains("10.96.0.5 . udp . 53 . 0 : 10.0.0.2"));
}

#[test]
fn terminating_endpoints_are_used_only_when_none_is_ready() {
    let draining = json!({"nodeName": "here", "conditions": {"ready": false, "terminating": true}});
    let starting = json!({"nodeName": "here", "conditions": {"ready": false}});
    assert_eq!(chosen(&[&draining, &starting]), [[1], [1]]);
    assert_eq!(chosen(&[&draining, &json!({"nodeName": "far"})]), [[2], [1]]);
    assert_eq!(chosen(&[&draining, &json!({"nodeName": "here"})]), [[2], [2]]);
}

#[test]
fn hints_prefer_the_node_then_the_zone_and_count_only_when_complete() {
    let hint =
        |node, zone| json!({"hints": {"forNodes": [{"name": node}], "forZones": [{"name": zone}]}});
    let (here, near, far) = (hint("here", "east"), hint("near", "east"), hint("far", "west"));
    assert_eq!(chosen(&[&far, &near, &here])[0], [3]);
    assert_eq!(chosen(&[&far, &near])[0], [2]);
    assert_eq!(chosen(&[&far])[0], [1]);
    assert_eq!(chosen(&[&here, &json!({})])[0], [1, 2]);
}

#[test]
fn only_kube_dns_leads_to_the_node() {
    let mut dns = service("kube-dns", "10.96.0.10", json!({}));
    dns.metadata.annotations = Some([(node_dns::ANNOTATION.to_owned(), "true".to_owned())].into());
    assert!(set(&mut State::default(), &dns, &[]).contains("no-endpoints"));
    dns.metadata.namespace = Some("kube-system".to_owned());
    assert!(set(&mut State::default(), &dns, &[]).contains(": 192.0.2.1 . 10053"));
}

#[test]
fn a_huge_service_gets_a_bounded_number_of_frontends() {
    let ips = Vec::from_iter((0..250).map(|host| format!("203.0.113.{host}")));
    let huge = service("huge", "10.96.0.5", json!({"externalIPs": ips}));
    assert_eq!(routes(&view(&huge, &slice(&["10.0.0.1"; 999])), &node()).len(), 200);
}
