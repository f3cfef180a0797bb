//! From policies to rules. What packets make of them is tested in `jepsen/nodes/network.sh`.

use std::sync::Arc;

use kstore_agent_machinery::objects::labels::Labels;
use kstore_agent_machinery::world::kinds::Key;
use serde_json::{Value, from_value, json};

use super::matching::Cluster;
use super::objects::PodInfo;
use crate::cluster::NodeInfo;
use crate::netfilter::Ruleset;

fn label(name: &str) -> Labels {
    [("name".to_owned(), name.to_owned())].into()
}

fn named(name: &str) -> Value {
    json!({"matchLabels": {"name": name}})
}

fn pod(namespace: &str, name: &str, node: &str, ip: &str) -> (Key, PodInfo) {
    let ips = Vec::from_iter(ip.parse().ok());
    (
        Key::new(namespace, name),
        PodInfo { node: node.to_owned(), labels: label(name), ips, ..PodInfo::default() },
    )
}

/// The script for the node `here` and one policy in the namespace `shop`.
fn script(pod_name: &str, type_: &str, rules: Value) -> String {
    let spec = json!({"podSelector": named(pod_name), "policyTypes": [type_], type_.to_lowercase(): rules});
    let policy = from_value(json!({"metadata": {"uid": "1"}, "spec": spec})).unwrap();
    let pods = [
        pod("shop", "database", "here", "10.0.0.1"),
        pod("shop", "starting", "here", ""),
        pod("shop", "web", "far", "10.0.1.1"),
        pod("blog", "web", "far", "10.0.1.2"),
        pod("blog", "database", "here", "10.0.0.2"),
    ];
    let mut ruleset = Ruleset::default();
    ruleset.add(super::rules::items(&Cluster {
        node: &NodeInfo { name: "here".to_owned(), ..NodeInfo::default() },
        policies: &[(Key::new("shop", "policy"), Arc::new(policy))].into(),
        namespaces: &["shop", "blog", "kube-system"]
            .map(|name| (Key::new("", name), label(name)))
            .into(),
        pods: &pods.into(),
    }));
    ruleset.change_script("t")
}

#[test]
fn a_node_without_isolated_pods_has_no_rules() {
    assert_eq!(script("web", "Ingress", json!([])), "");
}

#[test]
fn a_policy_isolates_pods_of_its_namespace_in_its_direction_only() {
    let script = script("database", "Ingress", json!([]));
    assert!(script.contains("{ 10.0.0.1 : goto ingress-pod/10.0.0.1, 10.0.0.2 : accept }"));
    assert!(!script.contains("egress"));
}

#[test]
fn a_pod_is_isolated_before_its_address_is_known() {
    assert!(script("starting", "Egress", json!([])).contains("iifname \"kstore0\" drop"));
}

#[test]
fn a_peer_is_in_the_namespace_of_the_policy_unless_it_selects_others() {
    for (peer, addresses) in [
        (json!({"podSelector": named("web")}), "10.0.1.1"),
        (json!({"namespaceSelector": named("blog")}), "10.0.0.2, 10.0.1.2"),
        (json!({"podSelector": named("web"), "namespaceSelector": {}}), "10.0.1.1, 10.0.1.2"),
    ] {
        let script = script("database", "Ingress", json!([{"from": [peer]}]));
        assert!(script.contains(&format!("peers-ip {{ {addresses} }}")), "{script}");
    }
}

#[test]
fn peers_that_match_nothing_or_cannot_be_read_allow_nothing() {
    let block = json!({"cidr": "10.0.0.0/8", "except": ["010.0.0.0/16"]});
    let rules = json!([{"from": [{"podSelector": named("nobody")}, {"ipBlock": block}, {}]}]);
    assert_eq!(script("database", "Ingress", rules), script("database", "Ingress", json!([])));
}

#[test]
fn the_dns_server_of_the_node_passes_for_a_pod_in_kube_system() {
    let allows = |namespace, port: Value| {
        let peer = json!({"namespaceSelector": named(namespace)});
        let rules = json!([{"to": [peer], "ports": [{"protocol": "UDP", "port": port}]}]);
        script("database", "Egress", rules).contains("udp dport 10053")
    };
    assert!(allows("kube-system", json!(53)) && allows("kube-system", json!("dns")));
    assert!(!allows("kube-system", json!(54)) && !allows("blog", json!(53)));
}

#[test]
fn a_rule_that_would_stall_nft_allows_nothing() {
    let block = json!({"ipBlock": {"cidr": "10.0.0.0/8", "except": ["10.1.0.0/16"]}});
    for rule in
        [json!({"from": vec![block; 2000]}), json!({"ports": vec![json!({"port": 1}); 2000]})]
    {
        assert_eq!(
            script("database", "Ingress", json!([rule])),
            script("database", "Ingress", json!([]))
        );
    }
}
