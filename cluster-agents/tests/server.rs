//! The loop against a server that is a function: what is asked, and what becomes of the answers.

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt, stream};
use http::Request;
use kstore_cluster_agents::{
    Agents, ControllerOptions, SchedulerOptions, Surroundings, run, with_service_accounts,
};
use kstore_kubernetes_client::{Actor, Answer, Body, Client, Error, Transport};
use serde_json::{Value, json};
use tokio::sync::Notify;

/// Answers one request: method, path with query, body.
type Handler = dyn Fn(&str, &str, &Value) -> (u16, Value) + Send + Sync;

/// Everything that was asked, as `GET /api/v1/pods?...`, and a bell for whoever waits for more.
#[derive(Clone, Default)]
struct Log {
    asked: Arc<Mutex<Vec<String>>>,
    bell: Arc<Notify>,
}

impl Log {
    fn count(&self, what: &str) -> usize {
        let asked = self.asked.lock().expect("nobody panics with the log in hand");
        asked.iter().filter(|line| line.starts_with(what)).count()
    }

    async fn wait_for(self, what: &'static str, count: usize) {
        loop {
            let rung = self.bell.notified();
            if self.count(what) >= count {
                return;
            }
            rung.await;
        }
    }
}

/// A server that is a function.
struct Server {
    log: Log,
    handler: Arc<Handler>,
}

impl Transport for Server {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
        let (method, path) = (request.method().to_string(), request.uri().to_string());
        let body = serde_json::from_slice(request.body()).unwrap_or(Value::Null);
        let (code, answer) = (self.handler)(&method, &path, &body);
        let mut asked = self.log.asked.lock().expect("nobody panics with the log in hand");
        asked.push(format!("{method} {path}"));
        drop(asked);
        self.log.bell.notify_waiters();
        let body = body_of(&path, &answer);
        async move { Ok(Answer { code, body }) }.boxed()
    }
}

/// A client whose server is `handler`. Watches to which it answers null tell nothing for ever.
fn client(log: &Log, handler: Arc<Handler>) -> Client {
    Client::over(Arc::new(Server { log: log.clone(), handler }))
}

fn body_of(path: &str, answer: &Value) -> Body {
    if path.contains("watch=true") {
        let events = answer.as_array().cloned().unwrap_or_default();
        let lines = events.into_iter().map(|event| Ok(Bytes::from(format!("{event}\n"))));
        stream::iter(lines).chain(stream::pending()).boxed()
    } else {
        stream::iter([Ok(Bytes::from(answer.to_string()))]).boxed()
    }
}

fn list(kind: &str, items: &[Value]) -> (u16, Value) {
    (
        200,
        json!({"kind": format!("{kind}List"), "apiVersion": "v1",
                 "metadata": {"resourceVersion": "10"}, "items": items}),
    )
}

fn failure(code: u16, reason: &str) -> (u16, Value) {
    (
        code,
        json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code,
                  "reason": reason, "message": reason}),
    )
}

fn pod() -> Value {
    json!({"metadata": {"name": "p", "namespace": "default", "uid": "u", "resourceVersion": "5"},
           "spec": {"containers": [{"name": "c", "image": "x"}]}, "status": {"phase": "Pending"}})
}

fn node() -> Value {
    json!({"metadata": {"name": "n", "uid": "un", "resourceVersion": "6"},
           "status": {"allocatable": {"cpu": "4", "memory": "4Gi", "pods": "10"}}})
}

fn scheduler() -> Agents {
    Agents { scheduler: Some(SchedulerOptions::default()), ..Agents::default() }
}

const BINDING: &str = "POST /api/v1/namespaces/default/pods/p/binding";

#[tokio::test]
async fn a_binding_that_fails_is_tried_again_and_then_told() {
    let log = Log::default();
    let seen = log.clone();
    let handler = move |method: &str, path: &str, _: &Value| match (method, path) {
        _ if path.contains("watch=true") => (200, Value::Null),
        ("GET", path) if path.starts_with("/api/v1/pods") => list("Pod", &[pod()]),
        ("GET", path) if path.starts_with("/api/v1/nodes") => list("Node", &[node()]),
        ("POST", path) if path.ends_with("/binding") => match seen.count(BINDING) {
            0 => failure(500, "InternalError"),
            _ => (201, json!({"kind": "Status", "status": "Success"})),
        },
        _ => (201, json!({})),
    };
    let until = log.clone().wait_for("POST /api/v1/namespaces/default/events", 1);
    let ended = run(Surroundings::of(client(&log, Arc::new(handler))), scheduler(), until).await;
    assert!(ended.is_ok());
    assert_eq!(log.count(BINDING), 2);
}

#[tokio::test]
async fn a_watch_that_has_expired_makes_a_new_list() {
    let log = Log::default();
    let seen = log.clone();
    let handler = move |_: &str, path: &str, _: &Value| {
        let expired = json!([{"type": "ERROR", "object": {"kind": "Status", "apiVersion": "v1",
            "status": "Failure", "code": 410, "reason": "Expired", "message": "too old"}}]);
        match path {
            path if path.contains("watch=true") && path.contains("/pods") => {
                let first = seen.count("GET /api/v1/pods") < 2;
                (200, if first { expired } else { Value::Null })
            }
            path if path.contains("watch=true") => (200, Value::Null),
            path if path.starts_with("/api/v1/pods") => list("Pod", &[]),
            _ => list("Node", &[node()]),
        }
    };
    let until = log.clone().wait_for("GET /api/v1/pods", 4);
    let ended = run(Surroundings::of(client(&log, Arc::new(handler))), scheduler(), until).await;
    assert!(ended.is_ok());
    assert_eq!(log.count("GET /api/v1/pods?limit"), 2, "{:?}", log.asked.lock());
}

#[tokio::test]
async fn a_watch_that_ends_with_an_error_does_not_repeat_its_events() {
    let log = Log::default();
    let handler = |_: &str, path: &str, _: &Value| match path.starts_with("/api/v1/nodes?watch") {
        true => {
            let node = json!({"metadata": {"name": "n", "uid": "un", "resourceVersion": "11"}});
            (
                200,
                json!([{"type": "ADDED", "object": node}, {"type": "ERROR", "object": failure(503, "Down").1}]),
            )
        }
        false => list("Any", &[]),
    };
    let until = log.clone().wait_for("GET /api/v1/nodes?watch", 2);
    run(Surroundings::of(client(&log, Arc::new(handler))), scheduler(), until).await.unwrap();
    assert!(log.asked.lock().unwrap().iter().any(|line| line.ends_with("resourceVersion=11")));
}

#[tokio::test]
async fn kinds_that_are_not_served_hold_nobody_up() {
    let log = Log::default();
    let handler = |method: &str, path: &str, _: &Value| match (method, path) {
        ("GET", path) if path.contains("watch=true") => (200, Value::Null),
        ("GET", path) if path.starts_with("/api/v1/namespaces?") => {
            let meta = json!({"name": "a", "uid": "ua", "resourceVersion": "4"});
            list("Namespace", &[json!({"metadata": meta, "status": {"phase": "Active"}})])
        }
        ("GET", _) => failure(404, "NotFound"),
        _ => (201, json!({})),
    };
    let until = log.clone().wait_for("POST /api/v1/namespaces/a/serviceaccounts", 1);
    let options = ControllerOptions::default();
    let client = client(&log, Arc::new(handler));
    let ended = run(
        Surroundings::of(client),
        Agents { controllers: Some(options), ..Agents::default() },
        until,
    )
    .await;
    assert!(ended.is_ok());
}

#[tokio::test]
async fn a_controller_writes_as_its_service_account_which_is_made_if_it_is_missing() {
    const ACCOUNTS: &str = "POST /api/v1/namespaces/kube-system/serviceaccounts";
    let (own, anonymous) = (Log::default(), Log::default());
    let seen = own.clone();
    let handler = Arc::new(move |_: &str, _: &str, _: &Value| match seen.count(ACCOUNTS) {
        0 => failure(404, "NotFound"),
        _ => (201, json!({"status": {"token": "t"}})),
    });
    let client = with_service_accounts(client(&own, handler.clone()), client(&anonymous, handler));
    let client = client.acting_as(Actor { program: "test", account: Some("job-controller") });
    for _ in 0..2 {
        client.text(Request::post("/write").body(Vec::new()).unwrap()).await.unwrap();
    }
    assert_eq!(own.count(ACCOUNTS), 3, "a token in vain, the account, one token for both writes");
    assert_eq!((own.count("POST /write"), anonymous.count("POST /write")), (0, 2));
}
