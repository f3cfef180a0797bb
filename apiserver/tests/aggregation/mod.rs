//! The aggregation layer: registration, availability, discovery and the proxy.

pub(crate) mod support;

use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use http::Method;
use kstore_apiserver::auth::front_proxy::FrontProxy;
use serde_json::{Value, json};
use tokio::io::{AsyncWriteExt as _, BufReader};
use tokio::sync::watch;
use tokio::time::{Instant, advance, pause};

use support::{API_SERVICES, Cluster, FISH, NAME, front_proxy, ok, read_head, watch_of};

async fn available() -> Cluster {
    let list = json!({"resources": [
        {"name": "cods", "namespaced": true, "kind": "Cod", "verbs": ["get"], "shortNames": ["c"]},
        {"name": "pods/load", "namespaced": true, "kind": "Load", "verbs": ["get"]},
    ]});
    let cluster = Cluster::with_backend(ok(&list.to_string())).await;
    assert_eq!(cluster.until("Passed").await, "all checks passed");
    cluster
}

#[tokio::test]
async fn a_ready_server_has_registered_its_built_in_versions() {
    let core = Cluster::new().await.json(&format!("{API_SERVICES}/v1.")).await;
    assert_eq!(
        core["spec"],
        json!({"version": "v1", "groupPriorityMinimum": 18_000, "versionPriority": 1})
    );
    assert_eq!(core["status"]["conditions"][0]["reason"], "Local");
}

#[tokio::test]
async fn the_api_service_of_a_definition_comes_is_put_right_and_goes() {
    const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    let cluster = Cluster::new().await;
    let mut events = cluster.api.watch(&watch_of(NAME)).await;
    let schema = json!({"openAPIV3Schema": {"type": "object"}});
    let spec = json!({
        "group": "fish.example.com", "scope": "Cluster", "names": {"plural": "cods", "kind": "Cod"},
        "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}],
    });
    let name = "cods.fish.example.com";
    cluster.create(DEFINITIONS, json!({"metadata": {"name": name}, "spec": spec})).await;
    assert_eq!(events.next().await["type"], "ADDED");

    cluster.patch(&format!("{API_SERVICES}/{NAME}"), json!({"spec": {"versionPriority": 7}})).await;
    for priority in [7, 100] {
        assert_eq!(events.next().await["object"]["spec"]["versionPriority"], priority);
    }

    cluster.api.ask(Method::DELETE, &format!("{DEFINITIONS}/{name}"), Value::Null).await;
    assert_eq!(events.next().await["type"], "DELETED");
}

#[tokio::test]
async fn the_condition_says_what_the_service_lacks() {
    const SERVICES: &str = "/api/v1/namespaces/default/services";
    let cluster = Cluster::new().await;
    cluster.register(443).await;
    assert_eq!(
        cluster.until("ServiceNotFound").await,
        "service/fish in \"default\" is not present"
    );
    assert_eq!(cluster.text(FISH, &[]).await, (503, "service unavailable\n".to_owned()));
    assert_eq!(cluster.discovered().await, json!({"version": "v1", "freshness": "Stale"}));

    let service = |port| json!({"metadata": {"name": "fish"}, "spec": {"ports": [{"port": port}]}});
    cluster.create(SERVICES, service(80)).await;
    cluster.until("ServicePortError").await;
    cluster.patch(&format!("{SERVICES}/fish"), service(443)).await;
    cluster.until("EndpointsNotFound").await;
    let metadata = json!({"name": "a", "labels": {"kubernetes.io/service-name": "fish"}});
    let slice = json!({"metadata": metadata, "addressType": "IPv4"});
    cluster.create("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", slice).await;
    cluster.until("MissingEndpoints").await;

    cluster
        .patch(
            &format!("{API_SERVICES}/{NAME}"),
            json!({"spec": {"service": null, "caBundle": null}}),
        )
        .await;
    cluster.until("Local").await;
    assert_eq!(cluster.text(FISH, &[]).await.0, 404);
}

#[tokio::test]
async fn a_backend_is_discovered_at_its_priority() {
    let cluster = available().await;
    let groups = &cluster.json("/apis").await["groups"];
    assert_eq!(
        [0, 1, 2].map(|at| &groups[at]["name"]),
        ["apiregistration.k8s.io", "fish.example.com", "apps"]
    );
    let version = cluster.discovered().await;
    assert_eq!(version["freshness"], "Current");
    assert_eq!(version["resources"][0]["shortNames"], json!(["c"]));
    assert_eq!(version["resources"][1]["subresources"][0]["subresource"], "load");
}

#[tokio::test]
async fn a_backend_adds_its_own_schemas_and_replaces_none() {
    let cluster = available().await;
    let index = &cluster.json("/openapi/v3").await["paths"];
    let url = index[&FISH[1..]]["serverRelativeURL"].as_str().unwrap();
    assert!(cluster.text(url, &[]).await.1.starts_with(&format!("GET /openapi/v3{FISH}?hash=1 ")));
    assert_ne!(index["api/v1"]["serverRelativeURL"], url);

    let second = cluster.json("/openapi/v2").await;
    assert!(second["paths"][format!("{FISH}/cods")].is_object());
    assert!(second["definitions"]["Cod"].is_object());
    assert!(second["paths"]["/api/v1/cods"].is_null());
    assert_eq!(second["definitions"]["io.k8s.api.core.v1.Pod"]["type"], "object");
}

#[tokio::test]
async fn unreadable_discovery_is_stale_and_harms_no_other_group() {
    let long = format!(r#"{{"resources": [{{"name": "{}"}}]}}"#, "x".repeat(5 << 20));
    let many = json!({"resources": vec![json!({"name": "a"}); 30_000]}).to_string();
    let mistyped = r#"{"resources": [{"name": "a", "verbs": [1]}]}"#;
    for list in ["", "<html>", mistyped, &"[".repeat(100_000), &long, &many] {
        let cluster = Cluster::with_backend(ok(list)).await;
        cluster.until("Passed").await;
        assert_eq!(cluster.discovered().await, json!({"version": "v1", "freshness": "Stale"}));
    }
}

#[tokio::test]
async fn a_backend_that_redirects_or_hangs_fails_the_check() {
    let cluster = Cluster::with_backend("HTTP/1.1 302 Found\r\nLocation: /\r\n\r\n".into()).await;
    assert!(cluster.until("FailedDiscoveryCheck").await.ends_with(&format!("{FISH}: 302")));
    pause();
    let cluster = Cluster::with_backend(String::new()).await;
    assert!(cluster.until("FailedDiscoveryCheck").await.ends_with("context deadline exceeded"));
}

#[tokio::test]
async fn the_backend_hears_who_asks_and_nothing_that_the_client_claims() {
    let headers = [
        ("impersonate-user", "ann"),
        ("impersonate-uid", "7"),
        ("impersonate-group", "system:masters"),
        ("impersonate-extra-example.com%2fteam", "blue"),
        ("authorization", "Bearer forged"),
        ("x-remote-user", "forged"),
        ("x-remote-group", "forged"),
        ("x-remote-extra-scope", "forged"),
        ("x-who", "forged"),
        ("x_remote_group", "forged"),
        ("x-forwarded-for", "192.0.2.9"),
        ("sec-websocket-protocol", "base64url.bearer.authorization.k8s.io.secret"),
        ("content-length", "9"),
        ("connection", "x-remote-user"),
    ];
    let (_, head) = available().await.text(&format!("{FISH}/cods?a=b;c"), &headers).await;
    let mut lines: Vec<&str> = head.trim().lines().filter(|it| !it.starts_with("host:")).collect();
    lines.sort_unstable();
    let expected = [
        "GET /apis/fish.example.com/v1/cods?a=b%3Bc HTTP/1.1",
        "x-remote-extra-example.com%2fteam: blue",
        "x-remote-group: system:authenticated",
        "x-remote-group: system:masters",
        "x-remote-uid: 7",
        "x-remote-user: ann",
    ];
    assert_eq!(lines, expected);
}

#[tokio::test]
async fn only_what_was_authorised_for_the_backend_s_group_reaches_it() {
    let cluster = available().await;
    assert_eq!(cluster.text(&format!("{FISH}/cods"), &[("impersonate-user", "ann")]).await.0, 403);
    assert_eq!(cluster.text("/apis/example.com/v1.fish/cods", &[]).await.0, 404);
    for path in [format!("/openapi/v3{FISH}/cods"), format!("{FISH}/cods/%2e%2e/sharks")] {
        assert_eq!(cluster.text(&path, &[]).await.0, 404, "{path}");
    }
}

#[tokio::test]
async fn bodies_are_streamed_and_bad_responses_are_not_passed_on() {
    let cluster = available().await;
    let echoed = cluster.api.ask(Method::POST, &format!("{FISH}/echo"), json!({"a": 1})).await;
    assert_eq!(echoed, (200, json!({"a": 1})));
    let mut events = cluster.api.watch(&format!("{FISH}/stream?watch=1")).await;
    assert_eq!(events.next().await["type"], "ADDED");
    assert_eq!(cluster.text(&format!("{FISH}/large"), &[]).await.1.len(), 20 << 20);
    for (path, code) in [("redirect", 502), ("garbage", 503), ("upgrade", 503)] {
        assert_eq!(cluster.text(&format!("{FISH}/{path}"), &[]).await.0, code, "{path}");
    }
}

#[tokio::test]
async fn a_connection_is_a_tunnel_only_once_the_backend_has_upgraded_it() {
    let (cluster, stop) = (available().await, watch::Sender::new(false));
    let upgrade = async |path: &str| {
        let mut stream = BufReader::new(cluster.connect(stop.subscribe()).await);
        let request =
            format!("GET {FISH}/{path} HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        (read_head(&mut stream).await, stream)
    };
    assert!(upgrade("cods").await.0.starts_with("HTTP/1.1 503"));
    let (head, mut stream) = upgrade("upgrade").await;
    assert!(head.starts_with("HTTP/1.1 101") && head.contains("upgrade: echo"), "{head}");
    stream.write_all(b"ping\r\n\r\n").await.unwrap();
    assert_eq!(read_head(&mut stream).await, "ping\r\n\r\n");
}

#[tokio::test]
async fn a_hanging_backend_takes_no_places_from_other_requests() {
    let (cluster, path) = (available().await, format!("{FISH}/hang"));
    let mut hanging: FuturesUnordered<_> = (0..600).map(|_| cluster.text(&path, &[])).collect();
    for _ in 0..400 {
        assert_eq!(hanging.next().await.unwrap().0, 429);
    }
    let (_, metrics) = cluster.text("/metrics", &[]).await;
    assert!(metrics.contains("\nkstore_apiserver_reads_in_flight 1\n"), "{metrics}");
    pause();
    advance(Duration::from_secs(61)).await;
    let ends: Vec<_> = hanging.collect().await;
    assert!(ends.iter().all(|(code, _)| matches!(code, 429 | 503 | 504)));
}

#[tokio::test]
async fn a_server_that_cannot_reach_the_backend_does_not_take_it_from_the_others() {
    let first = available().await;
    let without_certificate = FrontProxy { client: None, ..front_proxy("second") };
    let second = Cluster::on(first.bench.storage.clone(), without_certificate, "second").await;
    second.until("FailedDiscoveryCheck").await;
    assert_eq!(first.text(FISH, &[]).await.0, 200);

    let path = "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication";
    let data = &first.json(path).await["data"];
    assert_eq!(data["requestheader-allowed-names"], r#"["first","second"]"#);
    assert_eq!(data["requestheader-group-headers"], r#"["X-Remote-Group"]"#);
}

#[tokio::test(start_paused = true)]
async fn a_server_that_is_contradicted_insists_slowly() {
    let cluster = Cluster::new().await;
    cluster.register(443).await;
    cluster.until("ServiceNotFound").await;
    let begun = Instant::now();
    let status = json!({"status": {"conditions": [{"type": "Available", "status": "True"}]}});
    for _ in 0..3 {
        cluster.patch(&format!("{API_SERVICES}/{NAME}/status"), status.clone()).await;
        cluster.until("ServiceNotFound").await;
    }
    assert!(begun.elapsed() >= Duration::from_secs(29));
}

#[tokio::test]
async fn an_embedded_api_is_served_and_discovered_unless_an_api_service_has_its_name() {
    let cluster = available().await;
    let embed = |group: &str| {
        let list = json!({"groupVersion": format!("{group}/v1"), "resources": []});
        let handler: kstore_apiserver::Handler =
            Box::new(|_| Box::pin(async { http::Response::new("embedded".to_owned()) }));
        cluster.bench.server.embed(&list, handler)
    };
    let birds = embed("birds.example.com");
    assert_eq!(cluster.text("/apis/birds.example.com/v1/owls", &[]).await.1, "embedded");
    assert!(cluster.text("/apis", &[]).await.1.contains("birds.example.com/v1"));
    drop(birds);
    assert!(!cluster.text("/apis", &[]).await.1.contains("birds"));

    let _fish = embed("fish.example.com");
    assert_ne!(cluster.text(FISH, &[]).await.1, "embedded");
    assert_eq!(cluster.discovered().await["resources"][0]["resource"], "cods");
}
