//! Logs, exec and proxy paths, with a kubelet that answers with the head of the request that it got.

use axum::body::Body;
use http::Request;
use kstore_apiserver::http::answer;
use serde_json::json;
use tokio::io::{AsyncWriteExt as _, BufReader};
use tokio::sync::watch;

use crate::aggregation::support::{Cluster, backend, read_head};

const DEFAULT: &str = "/api/v1/namespaces/default";
const POD: &str = "/api/v1/namespaces/default/pods/p";

async fn with_pod() -> Cluster {
    let cluster = Cluster::new().await;
    let status = json!({
        "addresses": [{"type": "Hostname", "address": "n"}, {"type": "InternalIP", "address": "127.0.0.1"}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": backend(String::new()).await}},
    });
    cluster.create("/api/v1/nodes", json!({"metadata": {"name": "n"}, "status": status})).await;
    cluster
        .create(&format!("{DEFAULT}/serviceaccounts"), json!({"metadata": {"name": "default"}}))
        .await;
    let containers = ["main", "redirect", "plain"].map(|name| json!({"name": name, "image": "i"}));
    let pod =
        json!({"metadata": {"name": "p"}, "spec": {"nodeName": "n", "containers": containers}});
    cluster.create(&format!("{DEFAULT}/pods"), pod).await;
    cluster
}

async fn refusal(cluster: &Cluster, path: &str) -> String {
    cluster.json(&format!("{POD}/{path}")).await["message"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn a_log_is_asked_of_the_kubelet_with_checked_options() {
    let cluster = with_pod().await;
    let (_, head) =
        cluster.text(&format!("{POD}/log?container=main&follow=1&tailLines=2&x=y"), &[]).await;
    assert!(
        head.starts_with("GET /containerLogs/default/p/main?follow=true&tailLines=2 "),
        "{head}"
    );
    for (query, wanted) in [
        ("", "choose one of: [main redirect plain]"),
        ("container=../../pods", "is not valid for pod p"),
        ("limitBytes=0", "must be greater than 0"),
        ("container=redirect", "redirects forbidden"),
    ] {
        assert!(refusal(&cluster, &format!("log?{query}")).await.ends_with(wanted), "{query}");
    }
}

#[tokio::test]
async fn exec_is_a_tunnel_without_credentials_once_the_kubelet_has_upgraded() {
    let (cluster, stop) = (with_pod().await, watch::Sender::new(false));
    let exec = async |container: &str| {
        let mut stream = BufReader::new(cluster.connect(stop.subscribe()).await);
        let request = format!(
            "POST {POD}/exec?container={container}&command=a+b&stdout=true HTTP/1.1\r\n\
             Connection: Upgrade\r\nUpgrade: echo\r\nAuthorization: Bearer secret\r\n\r\n"
        );
        stream.write_all(request.as_bytes()).await.unwrap();
        (read_head(&mut stream).await, stream)
    };
    assert!(exec("plain").await.0.starts_with("HTTP/1.1 500"));
    let (head, mut stream) = exec("main").await;
    assert!(head.starts_with("HTTP/1.1 101"), "{head}");
    let seen = read_head(&mut stream).await;
    assert!(seen.starts_with("POST /exec/default/p/main?command=a%20b&output=1 "), "{seen}");
    assert!(!seen.contains("secret"));
}

#[tokio::test]
async fn whoever_may_only_get_cannot_exec() {
    let cluster = with_pod().await;
    let (rbac, metadata) = ("/apis/rbac.authorization.k8s.io/v1", json!({"name": "get"}));
    let rules = json!([{"apiGroups": [""], "resources": ["*"], "verbs": ["get"]}]);
    cluster
        .create(&format!("{rbac}/clusterroles"), json!({"metadata": metadata, "rules": rules}))
        .await;
    let binding = json!({
        "metadata": metadata, "roleRef": {"kind": "ClusterRole", "name": "get"},
        "subjects": [{"kind": "User", "name": "system:anonymous"}],
    });
    cluster.create(&format!("{rbac}/clusterrolebindings"), binding).await;
    let get = async |part: &str| {
        let request = Request::get(format!("{POD}/{part}")).body(Body::empty()).unwrap();
        answer(&cluster.bench.server, None, request).await.status()
    };
    while get("status").await == 403 {
        tokio::task::yield_now().await;
    }
    for part in ["exec", "attach", "portforward"] {
        assert_eq!(get(part).await, 403);
    }
}

#[tokio::test(start_paused = true)]
async fn admission_sees_the_options_of_a_connection() {
    let cluster = with_pod().await;
    let rule = json!({"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CONNECT"], "resources": ["pods/*"]});
    let told = "object.kind + ' ' + (has(object.path) ? object.path : object.command[0])";
    let validation = json!({"expression": "false", "messageExpression": told});
    for (resource, spec) in [
        (
            "policies",
            json!({"matchConstraints": {"resourceRules": [rule]}, "validations": [validation]}),
        ),
        ("policybindings", json!({"policyName": "no", "validationActions": ["Deny"]})),
    ] {
        let path = format!("/apis/admissionregistration.k8s.io/v1/validatingadmission{resource}");
        cluster.create(&path, json!({"metadata": {"name": "no"}, "spec": spec})).await;
    }
    assert!(refusal(&cluster, "exec?command=sh").await.ends_with("PodExecOptions sh"));
    assert!(refusal(&cluster, "proxy/a/%2e%2e/b/").await.ends_with("PodProxyOptions /b/"));
}

#[tokio::test]
async fn a_proxy_does_not_lead_to_the_servers_own_machine() {
    let cluster = with_pod().await;
    assert_eq!(cluster.json("/api/v1/nodes/n/proxy/pods").await["message"], "address not allowed");
    cluster.patch(&format!("{POD}/status"), json!({"status": {"podIP": "127.0.0.1"}})).await;
    assert_eq!(refusal(&cluster, "proxy/").await, "address not allowed");
    cluster.patch(&format!("{POD}/status"), json!({"status": {"podIP": "192.0.2.9"}})).await;
    assert_eq!(cluster.text(&format!("{POD}/proxy"), &[]).await.0, 301);
}

#[tokio::test]
async fn a_hollow_node_says_that_nothing_runs() {
    let cluster = with_pod().await;
    cluster
        .patch("/api/v1/nodes/n", json!({"metadata": {"labels": {"kstore.io/hollow": "true"}}}))
        .await;
    assert!(refusal(&cluster, "exec?container=main").await.starts_with("node n is hollow"));
}
