//! What the runtime is given.

use serde_json::json;

use super::support::{TestNode, container, pass, server};

#[tokio::test(start_paused = true)]
async fn variables_come_from_services_config_maps_and_each_other() {
    let node = TestNode::new().await;
    let meta = json!({"name": "my-db", "namespace": "default"});
    let service = json!({"clusterIP": "fd00::5", "ports": [{"port": 5432}]});
    node.api.put("services", json!({"metadata": meta, "spec": service}));
    let fields = json!({
        "envFrom": [{"prefix": "DB_", "configMapRef": {"name": "my-db"}}],
        "env": [{"name": "URL", "value": "$(DB_USER) $(MY_DB_PORT) $(UNKNOWN) $$(DB_USER)"}],
    });
    node.create("p", json!({"containers": [container("app", fields)]}));
    pass(3).await;
    assert_eq!(node.app()["state"]["waiting"]["message"], "configmap \"my-db\" not found");
    node.api.put("configmaps", json!({"metadata": meta, "data": {"USER": "me"}}));
    pass(12).await;
    assert_eq!(
        node.app_config().envs.pop().unwrap().value,
        b"me tcp://[fd00::5]:5432 $(UNKNOWN) $(DB_USER)"
    );
}

#[tokio::test(start_paused = true)]
async fn variables_that_double_each_other_are_refused() {
    let env = vec![json!({"name": "A", "value": "$(A)$(A)"}); 64];
    let node = TestNode::with(json!({"containers": [container("app", json!({"env": env}))]})).await;
    assert_eq!(node.app()["state"]["waiting"]["reason"], "CreateContainerConfigError");
}

#[tokio::test(start_paused = true)]
async fn protections_that_cannot_be_given_keep_a_pod_from_starting() {
    let containers = [server("app")];
    let node = TestNode::with(
        json!({"securityContext": {"runAsNonRoot": true}, "containers": containers}),
    )
    .await;
    node.create("q", json!({"hostUsers": false, "containers": containers}));
    pass(3).await;
    assert_eq!(node.app()["state"]["waiting"]["reason"], "CreateContainerConfigError");
    assert_eq!(node.calls("CreateContainer"), "");
}

#[tokio::test(start_paused = true)]
async fn the_resolver_merges_cluster_node_and_pod() {
    let node = TestNode::new().await;
    std::fs::write(node.dir.join("resolv.conf"), "nameserver 192.0.2.53\nsearch lan.\n").unwrap();
    let own = json!({"searches": ["lan", "own"], "options": [{"name": "ndots", "value": "2"}]});
    node.create("p", json!({"subdomain": "s", "dnsConfig": own, "containers": [server("app")]}));
    pass(3).await;
    let dns = node.double.sandbox_config(&node.sandboxes().await[0]).dns_config.unwrap();
    assert_eq!(dns.servers, ["10.96.0.10"]);
    assert_eq!(dns.searches[1..], ["svc.cluster.local", "cluster.local", "lan", "own"]);
    assert_eq!(dns.options, ["ndots:2"]);
    let hosts = std::fs::read_to_string(node.dir.join("kubelet/pods/p/etc-hosts")).unwrap();
    assert!(hosts.ends_with("\tp.s.default.svc.cluster.local\tp\n"), "{hosts}");
}

#[test]
fn the_hash_of_a_container_is_upstreams() {
    let pod =
        json!({"spec": {"containers": [{"name": "test_container", "image": "foo/image:v1"}]}});
    let spec = crate::spec::Spec::parse(serde_json::from_value(pod).unwrap()).unwrap();
    assert_eq!(spec.containers[0].hash, "8e45cbd0");
}

#[test]
fn no_two_flags_have_the_same_name() {
    let names: std::collections::BTreeSet<_> = crate::FLAGS.iter().map(|flag| flag.name).collect();
    assert_eq!(names.len(), crate::FLAGS.len());
}
