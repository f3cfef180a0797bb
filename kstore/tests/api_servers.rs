//! Several API servers on one store, and the flags of upstream's.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod support;

use std::os::unix::fs::symlink;
use std::process::Command;

use http::Request;
use kstore_host::Clock as _;
use kstore_host::os::OsClock;
use kstore_pki::Authority;
use support::api::{Process, alone, client, member, ready, words};
use support::{KSTORE, Scratch, errors, free_address};

#[tokio::test]
async fn a_kubeconfig_of_one_server_is_good_at_all_on_its_store() {
    let scratch = Scratch::new("servers-share");
    let store = free_address();
    let member = member(&scratch.path("data"), &store, &["--secure-port=0"]);
    let first = ready(&scratch.0.join("data/admin.kubeconfig")).await;
    let server = alone(&scratch.path("api"), &format!("http://{store}"));
    let second = ready(&scratch.0.join("api/admin.kubeconfig")).await;
    for (mut config, other) in [(first.clone(), &second), (second.clone(), &first)] {
        config.server.clone_from(&other.server);
        let list = Request::get("/api/v1/namespaces").body(Vec::new()).unwrap();
        let text = client(&config).text(list).await.unwrap();
        assert!(text.contains("kube-system"), "{text}");
    }
    server.stop();
    member.stop();
}

#[tokio::test]
async fn keys_of_another_cluster_are_refused_and_not_overwritten() {
    let scratch = Scratch::new("servers-other-keys");
    let (store, other) = (free_address(), free_address());
    let first = member(&scratch.path("data"), &store, &["--secure-port=0"]);
    ready(&scratch.0.join("data/admin.kubeconfig")).await;
    let second = member(&scratch.path("other"), &other, &["--secure-port=0"]);
    ready(&scratch.0.join("other/admin.kubeconfig")).await;
    let flags = ["apiserver", "--secure-port=0", "--data-dir", &scratch.path("data")];
    let asked = Command::new(KSTORE).args(flags).args(["--etcd-servers", &other]).output().unwrap();
    let why = errors(&asked);
    assert!(why.contains("ca.crt is another authority than the cluster's"), "{why}");
    first.stop();
    second.stop();
}

#[tokio::test]
async fn under_upstreams_name_it_takes_upstreams_flags() {
    let scratch = Scratch::new("servers-kube-apiserver");
    let program = scratch.path("kube-apiserver");
    symlink(KSTORE, &program).unwrap();
    let store = free_address();
    let member = member(&scratch.path("data"), &store, &[]);
    let kubeconfig = scratch.path("admin.kubeconfig");
    let (servers, keys) = (format!("http://{store}"), scratch.path("keys"));
    let flags = [
        "--etcd-servers",
        &servers,
        "--cert-dir",
        &keys,
        "--kubeconfig",
        &kubeconfig,
        "--bind-address=127.0.0.1",
        "--secure-port=0",
        "--authorization-mode=Node,RBAC",
        "--allow-privileged=true",
        "--profiling",
        "--max-requests-inflight",
        "400",
        "-v",
        "2",
    ];
    let server = Process::start(&program, &words(&flags));
    ready(kubeconfig.as_ref()).await;
    server.stop();
    let harmful = ["--etcd-servers", &servers, "--encryption-provider-config=x"];
    let why = errors(&Command::new(&program).args(harmful).output().unwrap());
    assert!(why.contains("passing it over would do harm"), "{why}");
    member.stop();
}

#[tokio::test]
async fn a_store_without_a_front_proxy_authority_gets_one_that_all_servers_share() {
    let scratch = Scratch::new("servers-front-proxy");
    let store = free_address();
    let member = member(&scratch.path("data"), &store, &[]);
    let published = async |name: &str| {
        let server = alone(&scratch.path(name), &format!("http://{store}"));
        let config = ready(&scratch.0.join(name).join("admin.kubeconfig")).await;
        let path = "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication";
        let text = client(&config).text(Request::get(path).body(Vec::new()).unwrap()).await;
        server.stop();
        text.unwrap().matches("BEGIN CERTIFICATE").count()
    };
    assert_eq!(published("first").await, 2);
    let delete = ["del", "--endpoints", &store, "--prefix", "/kstore/pki/front-proxy"];
    assert!(Command::new(KSTORE).args(delete).output().unwrap().status.success());
    assert_eq!(published("second").await, 3);
    assert_eq!(published("third").await, 3);
    member.stop();
}

#[tokio::test]
#[expect(clippy::disallowed_methods, reason = "the test plays the operator, who writes files")]
async fn only_an_allowed_front_proxy_speaks_for_users_and_it_is_no_user_itself() {
    let scratch = Scratch::new("servers-request-headers");
    let store = free_address();
    let member = member(&scratch.path("data"), &store, &[]);
    let now = OsClock::start().wall().as_secs().try_into().unwrap();
    let proxies = Authority::create_named("proxies", now).unwrap();
    std::fs::write(scratch.path("proxies.crt"), &proxies.pair().certificate).unwrap();
    let flags = [
        "apiserver",
        "--secure-port=0",
        &format!("--etcd-servers=http://{store}"),
        &format!("--data-dir={}", scratch.path("api")),
        &format!("--requestheader-client-ca-file={}", scratch.path("proxies.crt")),
        "--requestheader-allowed-names=gate,kubernetes-admin",
        "--requestheader-username-headers=X-Who",
    ];
    let server = Process::start(KSTORE, &words(&flags));
    let mut config = ready(&scratch.0.join("api/admin.kubeconfig")).await;
    let list = |who| Request::get("/api/v1/nodes").header("x-who", who).body(Vec::new()).unwrap();
    client(&config).text(list("ann")).await.expect("a user's header means nothing");
    let nobody = "system:anonymous";
    for (proxy, named, user) in
        [("gate", "ann", "ann"), ("gate", "", nobody), ("other", "ann", nobody)]
    {
        let pair = proxies.client(proxy, &["system:masters"], now).unwrap();
        config.identity = Some((pair.certificate, pair.key));
        let why = client(&config).text(list(named)).await.unwrap_err().to_string();
        assert!(why.contains(&format!("User {user:?} cannot list")), "{why}");
    }
    server.stop();
    member.stop();
}
