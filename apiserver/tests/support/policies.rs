//! Admission policies answer as upstream's do: the cases of `data/policies.yaml`, compared with the answers that
//! were recorded in `data/policies.jsonl`.
//!
//! To record them again, start a fresh upstream control plane with its controller manager, and `kubectl proxy`:
//! `RECORD_FROM=127.0.0.1:8001 cargo test -p kstore-apiserver --test rest policies`.

use std::io::{Read as _, Write as _};
use std::time::Duration;

use axum::body::{Body, to_bytes};
use kstore_objects::patch::merge_patch;
use kstore_objects::schema::yaml;
use serde_json::{Value, json};

use super::{Bench, Request, answer};

const DATA: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/policies");
const GROUP: &str = "/apis/admissionregistration.k8s.io/v1";

enum Server {
    Own(Bench),
    /// The address of a proxy to upstream.
    Upstream(String),
}

struct Reply {
    body: Value,
    warnings: Vec<String>,
}

impl Reply {
    fn new(body: &[u8], warnings: Vec<String>) -> Self {
        // The 404 for a path that is not served yet is plain text.
        let body = serde_json::from_slice(body).unwrap_or_else(|_| json!({"status": "Failure"}));
        Self { body, warnings }
    }

    fn failure(&self) -> Option<Value> {
        let body = &self.body;
        let causes = body["details"]["causes"].as_array().map_or(0, Vec::len);
        (body["status"] == "Failure")
            .then(|| json!([body["code"], body["reason"], body["message"], causes]))
    }
}

impl Server {
    /// Sends a request, as the administrator unless `user` is a name.
    async fn send(&self, user: &Value, method: &str, path: &str, body: &Value) -> Reply {
        let media = if method == "PATCH" { "merge-patch+json" } else { "json" };
        let mut request = Request::builder()
            .method(method)
            .uri(path)
            .header("content-type", format!("application/{media}"));
        if let Some(user) = user.as_str() {
            request = request.header("impersonate-user", user);
        }
        let request =
            request.body(if body.is_null() { String::new() } else { body.to_string() }).unwrap();
        let bench = match self {
            Self::Own(bench) => bench,
            Self::Upstream(address) => return send_over_tcp(address, &request),
        };
        let response = answer(&bench.server, Some(&bench.admin), request.map(Body::from)).await;
        let warnings = response.headers().get_all("warning").iter();
        let warnings = warnings.map(|text| text.to_str().unwrap().to_owned()).collect();
        let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
        Reply::new(&body, warnings)
    }
}

fn send_over_tcp(address: &str, request: &Request<String>) -> Reply {
    let mut stream = std::net::TcpStream::connect(address).unwrap();
    write!(stream, "{} {} HTTP/1.0\r\nhost: localhost\r\n", request.method(), request.uri())
        .unwrap();
    for (name, value) in request.headers() {
        write!(stream, "{name}: {}\r\n", value.to_str().unwrap()).unwrap();
    }
    write!(stream, "content-length: {}\r\n\r\n{}", request.body().len(), request.body()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    let warnings = head.lines().filter_map(|line| line.strip_prefix("Warning: "));
    Reply::new(body.as_bytes(), warnings.map(str::to_owned).collect())
}

/// Asks until there is an answer.
async fn eventually(what: &str, ask: impl AsyncFn() -> Option<Value>) -> Value {
    let asking = async {
        loop {
            if let Some(found) = ask().await {
                return found;
            }
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(120), asking).await.expect(what)
}

fn patched(mut base: Value, patch: &Value) -> Value {
    merge_patch(base.as_object_mut().unwrap(), patch.as_object().cloned().unwrap_or_default());
    base
}

/// A policy, its binding and a request. All three have the case's name, by which the policy matches.
struct Case<'a> {
    server: &'a Server,
    name: &'a str,
    given: &'a Value,
    target: &'a Value,
}

impl Case<'_> {
    fn collection(&self) -> &str {
        self.target["path"].as_str().unwrap()
    }

    fn object(&self) -> Value {
        patched(self.target["object"].clone(), &json!({"metadata": {"name": self.name}}))
    }

    /// Creates what the request needs. The answer is the first refusal.
    async fn install(&self) -> Option<Value> {
        let Self { server, name, given, target } = self;
        if given["method"].is_string() {
            let stored = server.send(&Value::Null, "POST", self.collection(), &self.object()).await;
            assert_eq!(stored.failure(), None);
        }
        let rule = json!({"operations": ["*"], "resourceNames": [name]});
        let rule = patched(patched(rule, &target["rule"]), &given["rule"]);
        let mut policy = json!({"matchConstraints": {"resourceRules": [rule]}});
        let mut binding = json!({"policyName": name});
        let mut mutations = Vec::new();
        for (key, patch_type, field) in [
            ("apply", "ApplyConfiguration", "applyConfiguration"),
            ("patch", "JSONPatch", "jsonPatch"),
        ] {
            mutations.extend(
                given
                    .get(key)
                    .map(|text| json!({"patchType": patch_type, field: {"expression": text}})),
            );
        }
        let sort = if mutations.is_empty() {
            let checks = given["check"].as_array().into_iter().flatten();
            policy["validations"] = checks.map(|text| json!({"expression": text})).collect();
            binding["validationActions"] = json!(["Deny"]);
            "validating"
        } else {
            policy["mutations"] = mutations.into();
            policy["reinvocationPolicy"] = "Never".into();
            "mutating"
        };
        for (resource, spec, key) in
            [("policies", policy, "policy"), ("policybindings", binding, "binding")]
        {
            let path = format!("{GROUP}/{sort}admission{resource}");
            let object = json!({"metadata": {"name": name}, "spec": patched(spec, &given[key])});
            let author = &given[format!("{key}By")];
            if let Some(refusal) = server.send(author, "POST", &path, &object).await.failure() {
                return Some(refusal);
            }
        }
        None
    }

    async fn outcome(&self) -> Value {
        let Self { server, name, given, .. } = self;
        if given["show"] == "typeChecking" {
            let path = format!("{GROUP}/validatingadmissionpolicies/{name}");
            return eventually(name, async || {
                let policy = server.send(&Value::Null, "GET", &path, &Value::Null).await.body;
                policy["status"].get("typeChecking").map(|_| policy["status"].clone())
            })
            .await;
        }
        let (collection, part) = (self.collection(), given["subresource"].as_str().unwrap_or(""));
        let (method, path, body) = match given["method"].as_str() {
            Some(method) => (method, format!("{collection}/{name}{part}"), given["body"].clone()),
            None => ("POST", collection.to_owned(), self.object()),
        };
        let reply = server.send(&given["user"], method, &format!("{path}?dryRun=All"), &body).await;
        let shown =
            given["show"].as_str().map_or(json!("admitted"), |at| json!(reply.body.pointer(at)));
        let outcome = reply.failure().unwrap_or(shown);
        if reply.warnings.is_empty() { outcome } else { json!([outcome, reply.warnings]) }
    }
}

/// A `[name, outcome]` for each case.
async fn outcomes(server: &Server, script: &Value) -> Vec<Value> {
    for step in script["setup"].as_array().unwrap() {
        let path = step["path"].as_str().unwrap();
        eventually(path, async || {
            let reply = server.send(&Value::Null, "POST", path, &step["object"]).await;
            reply.failure().is_none().then_some(reply.body)
        })
        .await;
    }
    let cases = |list: &str| {
        script[list].as_object().unwrap().iter().map(|(name, given)| {
            let target = &script["targets"][given["target"].as_str().unwrap_or("deployment")];
            Case { server, name, given, target }
        })
    };
    let mut refusals = Vec::new();
    for case in cases("cases") {
        refusals.push(case.install().await);
    }
    for marker in cases("markers") {
        assert_eq!(marker.install().await, None);
        let is_active = |outcome: &Value| outcome.to_string().contains("no such key: active");
        eventually(marker.name, async || Some(marker.outcome().await).filter(is_active)).await;
    }
    let mut outcomes = Vec::new();
    for (case, refusal) in cases("cases").zip(refusals) {
        outcomes.push(match refusal {
            Some(refusal) => json!([case.name, refusal]),
            None => json!([case.name, case.outcome().await]),
        });
    }
    outcomes
}

#[tokio::test]
async fn policies_answer_as_upstream_does() {
    let script = std::fs::read_to_string(format!("{DATA}.yaml")).unwrap();
    let (script, _) = yaml::parse(script.as_bytes()).unwrap();
    if let Ok(address) = std::env::var("RECORD_FROM") {
        let recorded = outcomes(&Server::Upstream(address), &script).await;
        let lines: Vec<String> = recorded.iter().map(|outcome| format!("{outcome}\n")).collect();
        #[expect(clippy::disallowed_methods, reason = "a test records its data")]
        std::fs::write(format!("{DATA}.jsonl"), lines.concat()).unwrap();
    }
    let recorded = std::fs::read_to_string(format!("{DATA}.jsonl")).unwrap();
    let found = outcomes(&Server::Own(Bench::new().await), &script).await;
    assert_eq!(found.len(), recorded.lines().count());
    let differences: Vec<String> = (recorded.lines().zip(found))
        .filter(|(wanted, found)| serde_json::from_str::<Value>(wanted).unwrap() != *found)
        .map(|(wanted, found)| format!("upstream {wanted}\nhere     {found}"))
        .collect();
    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
}
