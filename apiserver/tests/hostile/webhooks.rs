//! Webhooks that are slow, hang or never stop answering, and a cluster that changes while they think.

use std::convert::Infallible;

use axum::body::Body;
use bytes::Bytes;
use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use serde_json::{Value, json};

use crate::bench::{Answered, Bench};
use crate::case::MAPS;
use crate::extensions::{converted, thing, with_conversion};
use crate::hook::{Call, Hook, patching};
use crate::weigh;

const DEFAULT: &str = "/api/v1/namespaces/default";

fn named(name: &str) -> Value {
    json!({"metadata": {"name": name}})
}

async fn with_webhook(phase: &str, resource: &str) -> (Bench, Hook) {
    let (bench, hook) = (Bench::kept().await, Hook::start().await);
    bench.register(phase, resource, &hook.client).await;
    (bench, hook)
}

#[track_caller]
fn assert_fails(answered: &Answered, code: u16, text: &str) {
    let message = answered.json()["message"].to_string();
    assert!(answered.code == code && message.contains(text), "{} {message}", answered.code);
}

#[tokio::test]
async fn a_creation_is_admitted_once_though_its_namespace_and_quota_change() {
    let (bench, mut hook) = with_webhook("validating", "configmaps").await;
    let (quotas, hard) = (format!("{DEFAULT}/resourcequotas"), json!({"configmaps": "9"}));
    bench.must("POST", &quotas, &json!({"metadata": {"name": "q"}, "spec": {"hard": hard}})).await;
    let (mut calls, quota) = (0, format!("{quotas}/q/status"));
    hook.during(bench.must("POST", MAPS, &named("a")), async |call| {
        calls += 1;
        bench.must("PATCH", DEFAULT, &json!({"metadata": {"labels": {"a": "b"}}})).await;
        bench
            .must("PATCH", &quota, &json!({"status": {"hard": hard, "used": {"configmaps": "3"}}}))
            .await;
        call.allow();
    })
    .await;
    assert_eq!(calls, 1);
    assert_eq!(bench.must("GET", &quota, &json!({})).await["status"]["used"]["configmaps"], "4");
}

#[tokio::test]
async fn nothing_is_created_in_a_namespace_that_ends_while_a_webhook_thinks() {
    let (bench, mut hook) = with_webhook("mutating", "configmaps").await;
    bench.must("POST", "/api/v1/namespaces", &named("short")).await;
    let answered = hook
        .during(
            bench.send("POST", "/api/v1/namespaces/short/configmaps", &named("a")),
            async |call| {
                bench.must("DELETE", "/api/v1/namespaces/short", &json!({})).await;
                call.allow();
            },
        )
        .await;
    assert_fails(&answered, 403, "because it is being terminated");
}

#[tokio::test]
async fn a_large_write_that_waits_for_a_webhook_holds_up_no_other() {
    let (bench, mut hook) = with_webhook("mutating", "configmaps").await;
    let large = json!({"metadata": {"name": "a"}, "data": {"k": "AAAA".repeat(50_000)}});
    hook.during(bench.must("POST", MAPS, &large), async |call| {
        bench.must("POST", &format!("{DEFAULT}/secrets"), &large).await;
        call.allow();
    })
    .await;
}

#[tokio::test]
async fn a_webhook_that_denies_everything_can_be_removed() {
    let (bench, mut hook) = (Bench::kept().await, Hook::start().await);
    let path = bench.register("validating", "*/*", &hook.client).await;
    let script = async {
        assert_fails(&bench.send("POST", MAPS, &named("a")).await, 400, "denied the request");
        bench.must("DELETE", &path, &json!({})).await;
        bench.must("POST", MAPS, &named("a")).await;
    };
    hook.during(script, async |call| call.respond(json!({}))).await;
}

#[tokio::test]
async fn a_service_is_called_by_its_name_and_a_bundle_may_hold_the_servers_own_certificate() {
    let (bench, mut hook) = (Bench::kept().await, Hook::start().await);
    for (phase, name, code) in [("mutating", "hook", 201), ("validating", "other", 500)] {
        let spec = json!({"type": "ExternalName", "externalName": "127.0.0.1"});
        bench
            .must(
                "POST",
                &format!("{DEFAULT}/services"),
                &json!({"metadata": {"name": name}, "spec": spec}),
            )
            .await;
        let service = json!({"namespace": "default", "name": name, "port": hook.port});
        bench
            .register(
                phase,
                "configmaps",
                &json!({"service": service, "caBundle": hook.certificate}),
            )
            .await;
        let answered =
            hook.during(bench.send("POST", MAPS, &named(name)), async |call| call.allow()).await;
        assert_eq!(answered.code, code, "{}", answered.json());
    }
}

#[tokio::test]
async fn the_certificate_of_another_authority_is_refused() {
    let (bench, mut hook) = (Bench::kept().await, Hook::start().await);
    hook.client["caBundle"] = Hook::start().await.client["caBundle"].take();
    bench.register("validating", "configmaps", &hook.client).await;
    assert_fails(&bench.send("POST", MAPS, &named("a")).await, 500, "signed by unknown authority");
}

#[tokio::test]
async fn an_answer_that_stops_halfway_is_given_up_in_time() {
    let (bench, mut hook) = with_webhook("validating", "configmaps").await;
    let answered = hook
        .during(bench.send("POST", MAPS, &named("a")), async |call| {
            call.send(Body::from_stream(
                stream::iter([Ok::<_, Infallible>("{")]).chain(stream::pending()),
            ));
            tokio::time::pause();
        })
        .await;
    assert_fails(&answered, 500, "context deadline exceeded");
}

#[tokio::test]
async fn an_answer_without_end_takes_bounded_memory() {
    let (bench, mut hook) = with_webhook("validating", "configmaps").await;
    let endless =
        || Body::from_stream(stream::repeat(Ok::<_, Infallible>(Bytes::from(vec![b' '; 1 << 16]))));
    weigh::begin();
    let answered =
        hook.during(bench.send("POST", MAPS, &named("a")), async |call| call.send(endless())).await;
    assert_fails(&answered, 500, "the response is longer than");
    assert!(weigh::heaviest() < 32 << 20, "{} bytes", weigh::heaviest());
}

#[tokio::test]
async fn a_patch_cannot_grow_an_object_beyond_a_request() {
    let (bench, mut hook) = with_webhook("mutating", "configmaps").await;
    let patch = patching(&json!([
        {"op": "add", "path": "/data", "value": {"a": "x".repeat(2 << 20)}},
        {"op": "copy", "from": "/data/a", "path": "/data/b"},
    ]));
    let answered = hook
        .during(bench.send("POST", MAPS, &named("a")), async |call| call.respond(patch.clone()))
        .await;
    assert_fails(&answered, 413, "too large");
}

#[tokio::test]
async fn a_patch_that_loses_many_races_behind_a_webhook_is_not_told_of_a_conflict() {
    let (bench, mut hook) = with_webhook("validating", "configmaps").await;
    let path = format!("{MAPS}/a");
    let patches: Vec<Value> = (0..20).map(|key| json!({"data": {key.to_string(): ""}})).collect();
    hook.during(bench.must("POST", MAPS, &named("a")), async |call| call.allow()).await;
    // All that are left are answered together, so one wins each round.
    let (mut left, mut waiting) = (patches.len(), Vec::new());
    hook.during(
        join_all(patches.iter().map(|patch| bench.must("PATCH", &path, patch))),
        async |call| {
            waiting.push(call);
            if waiting.len() == left {
                waiting.drain(..).for_each(Call::allow);
                left -= 1;
            }
        },
    )
    .await;
}

#[tokio::test]
async fn a_finalizer_can_be_removed_when_the_conversion_webhook_is_gone() {
    let (bench, mut hook) = with_conversion().await;
    let mut held = thing("a.io", 0);
    held["metadata"]["finalizers"] = json!(["a.io/hold"]);
    hook.during(bench.must("POST", "/apis/a.io/v2/things", &held), async |call| {
        let response = converted(&call);
        call.respond(response);
    })
    .await;
    drop(hook);
    let path = "/apis/a.io/v1/things/case-0";
    bench.must("DELETE", path, &json!({})).await;
    bench.must("PATCH", path, &json!({"metadata": {"finalizers": null}})).await;
    assert_eq!(bench.send("GET", path, &json!({})).await.code, 404);
}

#[tokio::test]
async fn a_client_cannot_make_a_mutator_believe_that_its_object_is_being_deleted() {
    let (bench, mut hook) = with_webhook("mutating", "configmaps").await;
    let forged = json!({"metadata": {"name": "a", "deletionTimestamp": "2030-01-01T00:00:00Z"}});
    for (method, path) in [("POST", MAPS.to_owned()), ("PUT", format!("{MAPS}/a"))] {
        hook.during(bench.send(method, &path, &forged), async |call| {
            assert!(call.review["request"]["object"]["metadata"]["deletionTimestamp"].is_null());
            call.allow();
        })
        .await;
    }
}
