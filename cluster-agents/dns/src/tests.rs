//! Queries and responses as bytes, without sockets. Forwarding is tested in `jepsen/nodes/network.sh`.

use futures_util::FutureExt as _;
use hickory_proto::op::{Message, MessageType, OpCode, Query, ResponseCode};
use hickory_proto::rr::Name;
use hickory_server::net::xfer::Protocol;
use kstore_agent_machinery::world::kinds::Key;
use kstore_kubernetes_types::core::Service;
use kstore_network::cluster::ServiceView;
use serde_json::{Value, from_value, json};

use crate::resolver::Resolver;
use crate::service::ServiceNames;
use crate::zone::Zone;

fn set(resolver: &Resolver, name: &str, spec: Value, endpoints: Value) {
    let slice =
        from_value(json!({"ports": [{"name": "sql", "port": 5432}], "endpoints": endpoints}))
            .unwrap();
    let view = ServiceView {
        service: &Service::default(),
        spec: &from_value(spec).unwrap(),
        slices: vec![&slice],
    };
    resolver.zone().set_service(&Key::new("shop", name), ServiceNames::of(&view));
}

/// A resolver of the zone `test`, without other name servers.
fn resolver() -> Resolver {
    let resolver = Resolver::new(Zone::new("test").unwrap());
    let ports = json!([{"name": "http", "port": 80}]);
    let web = json!({"clusterIPs": ["10.96.0.5", "fd00::5"], "ports": ports});
    set(&resolver, "web", web, json!([{"addresses": ["10.0.0.9"]}]));
    let unready = json!({"addresses": ["10.0.0.3"], "conditions": {"ready": false}});
    let first = json!({"addresses": ["10.0.0.1"], "hostname": "db-0"});
    set(&resolver, "db", json!({}), json!([first, {"addresses": ["10.0.0.2"]}, unready]));
    set(&resolver, "down", json!({}), json!([unready]));
    for (name, target) in
        [("in", "web.shop.svc.test"), ("out", "example.com."), ("loop", "loop.shop.svc.test")]
    {
        set(&resolver, name, json!({"type": "ExternalName", "externalName": target}), json!([]));
    }
    resolver
}

fn query(question: &str) -> Vec<u8> {
    let (type_, name) = question.split_once(' ').unwrap();
    let query = Query::query(Name::from_ascii(name).unwrap(), type_.parse().unwrap());
    Message::new(0, MessageType::Query, OpCode::Query).add_query(query).to_vec().unwrap()
}

fn respond(resolver: &Resolver, bytes: Vec<u8>, protocol: Protocol) -> Option<Vec<u8>> {
    resolver.respond(bytes, ([10, 0, 0, 7], 1234).into(), protocol).now_or_never().unwrap()
}

fn ask(resolver: &Resolver, question: &str, protocol: Protocol) -> Message {
    Message::from_vec(&respond(resolver, query(question), protocol).unwrap()).unwrap()
}

fn short(resolver: &Resolver, question: &str) -> String {
    let response = ask(resolver, question, Protocol::Udp);
    match response.metadata.response_code {
        ResponseCode::NoError => {
            Vec::from_iter(response.answers.iter().map(|record| record.data.to_string())).join(", ")
        }
        code => format!("{code:?}"),
    }
}

#[test]
fn every_name_of_the_schema_is_answered() {
    let resolver = resolver();
    for (question, answer) in [
        ("TXT dns-version.test", "1.1.0"),
        ("A wEb.ShoP.svC.tEst", "10.96.0.5"),
        ("AAAA web.shop.svc.test", "fd00::5"),
        ("SRV _http._tcp.web.shop.svc.test", "0 100 80 web.shop.svc.test."),
        ("PTR 5.0.96.10.in-addr.arpa", "web.shop.svc.test."),
        ("A 10-0-0-9.web.shop.svc.test", "10.0.0.9"),
        ("A db.shop.svc.test", "10.0.0.1, 10.0.0.2"),
        ("A db-0.db.shop.svc.test", "10.0.0.1"),
        (
            "SRV _sql._tcp.db.shop.svc.test",
            "0 50 5432 10-0-0-2.db.shop.svc.test., 0 50 5432 db-0.db.shop.svc.test.",
        ),
        ("PTR 1.0.0.10.in-addr.arpa", "db-0.db.shop.svc.test."),
        ("A 1-2-3-4.shop.pod.test", "1.2.3.4"),
        ("AAAA fd00--1.shop.pod.test", "fd00::1"),
        ("CNAME in.shop.svc.test", "web.shop.svc.test."),
        ("A in.shop.svc.test", "web.shop.svc.test., 10.96.0.5"),
        ("A out.shop.svc.test", "example.com."),
        ("A loop.shop.svc.test", "ServFail"),
        ("AXFR test", "Refused"),
    ] {
        assert_eq!(short(&resolver, question), answer, "{question}");
    }
}

#[test]
fn only_names_that_do_not_exist_are_nxdomain() {
    let resolver = resolver();
    for name in ["db.shop.svc", "_tcp.web.shop.svc", "shop.svc", "svc"] {
        assert_eq!(short(&resolver, &format!("AAAA {name}.test")), "", "{name}");
    }
    for name in
        ["down.shop.svc", "_http._udp.web.shop.svc", "x.out.shop.svc", "sho.svc", "*.shop.svc", "x"]
    {
        assert_eq!(short(&resolver, &format!("A {name}.test")), "NXDomain", "{name}");
    }
}

#[test]
fn a_deleted_service_takes_its_reverse_names_along() {
    let resolver = resolver();
    resolver.zone().set_service(&Key::new("shop", "web"), None);
    assert_eq!(short(&resolver, "PTR 5.0.96.10.in-addr.arpa"), "ServFail", "it is forwarded");
}

#[test]
fn a_long_answer_is_truncated_by_udp_and_whole_by_tcp() {
    let resolver = resolver();
    let endpoints = (0..200).map(|host| json!({"addresses": [format!("10.0.1.{host}")]}));
    set(&resolver, "many", json!({}), endpoints.collect());
    assert!(ask(&resolver, "A many.shop.svc.test", Protocol::Udp).metadata.truncation);
    assert_eq!(ask(&resolver, "A many.shop.svc.test", Protocol::Tcp).answers.len(), 200);
}

#[test]
fn kube_dns_has_the_tenth_address_if_there_is_one() {
    assert_eq!(crate::cluster_ip("10.96.0.0/12".parse().unwrap()), Some([10, 96, 0, 10].into()));
    assert_eq!(crate::cluster_ip("10.96.0.0/29".parse().unwrap()), None);
}

#[test]
fn fuzz_queries() {
    let resolver = resolver();
    let corpus = [
        "A in.shop.svc.test",
        "SRV _sql._tcp.db.shop.svc.test",
        "PTR 5.0.96.10.in-addr.arpa",
        "PTR 5.0.d.f.ip6.arpa",
    ];
    kstore_testkit::fuzz::fuzz("dns queries", 5000, &corpus.map(query), |bytes| {
        respond(&resolver, bytes.to_vec(), Protocol::Udp);
    });
}
