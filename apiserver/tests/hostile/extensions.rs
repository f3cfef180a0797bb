//! Good schemas, rules and answers of webhooks, each spoiled at random places.
//!
//! No case may panic, take long or take much memory, and whatever was stored can be read again.
//! `FUZZ_SEED` repeats a run, and `FUZZ_INPUTS` sets the number of cases in each test.

#![expect(clippy::print_stdout, reason = "the seed repeats a run, and the tally sums it up")]

use std::collections::BTreeMap;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::bench::{Answered, Bench};
use crate::case::MAPS;
use crate::hook::{Call, DEFINITIONS, Hook, patching};
use crate::weigh;

/// Far beyond what any case needs, even on a busy machine.
const LONGEST: Duration = Duration::from_secs(20);
const HEAVIEST: usize = 256 << 20;

fn setting(name: &str, usual: u64) -> u64 {
    std::env::var(name).map_or(usual, |text| text.parse().unwrap())
}

fn cases() -> std::ops::Range<u64> {
    0..setting("FUZZ_INPUTS", 500)
}

struct Spoiler(StdRng);

impl Spoiler {
    fn new() -> Self {
        let seed = setting("FUZZ_SEED", 1);
        println!("FUZZ_SEED={seed}");
        Self(StdRng::seed_from_u64(seed))
    }

    /// Replaces a value somewhere in a tree, mostly by one of its own type.
    fn spoil(&mut self, value: &mut Value) {
        let (pick, goes_on) = (self.0.random_range(0..usize::MAX), self.0.random_bool(0.9));
        match value {
            Value::Object(members) if goes_on && !members.is_empty() => {
                let at = pick % members.len();
                self.spoil(members.values_mut().nth(at).unwrap());
            }
            Value::Array(items) if goes_on && !items.is_empty() => {
                let at = pick % items.len();
                self.spoil(&mut items[at]);
            }
            Value::Array(items) if pick % 2 == 0 => {
                *items = items.iter().cycle().take(300).cloned().collect()
            }
            Value::String(text) if pick % 3 > 0 => *text = self.text(text),
            Value::Number(_) if goes_on => {
                *value = json!([-1, 0, 99, 204, 1000, 65_936, i64::MAX][pick % 7])
            }
            _ => *value = self.anything(value),
        }
    }

    fn text(&mut self, old: &str) -> String {
        let cut = old.floor_char_boundary(self.0.random_range(0..=old.len()));
        let odd = ["", "\0", "\r\nX: y", "/../", "(a*)*{999}", "\u{202e}", "~", "'"];
        match self.0.random_range(0..60) {
            0 => "x".repeat(self.0.random_range(1 << 20..6 << 20)),
            1..5 => format!("{}{old}{}", "(".repeat(3000), ")".repeat(3000)),
            5..10 => format!(
                "{}{old}{}",
                "[1,2,3,4,5,6,7,8].all(x, ".repeat(cut % 12),
                ")".repeat(cut % 12)
            ),
            10..15 => [old; 200].join(" && "),
            15..30 => old[..cut].to_owned(),
            _ => format!("{}{}{}", &old[..cut], odd.choose(&mut self.0).unwrap(), &old[cut..]),
        }
    }

    fn anything(&mut self, old: &Value) -> Value {
        let nested =
            |depth, wrap: fn(Value) -> Value| (0..depth).fold(old.clone(), |inner, _| wrap(inner));
        match self.0.random_range(0..40) {
            0 => vec![0; 50_000].into(),
            1..4 => nested(self.0.random_range(110..130), |inner| Value::Array(vec![inner])),
            4..7 => {
                nested(self.0.random_range(1..60), |inner| json!({"type": "array", "items": inner}))
            }
            at => json!([null, true, false, 1e308, -1, "", [], {}, [null], {"": null}])[at % 10]
                .take(),
        }
    }

    /// Answers a call with a spoiled review, a part of one, or by hanging up.
    fn answer(&mut self, call: Call, response: Value) {
        let mut review = call.review_with(response);
        match self.0.random_range(0..20) {
            0 => return,
            1 => return call.send(self.text(&review.to_string())),
            2..4 => self.spoil(&mut review),
            4..12 => self.spoil(&mut review["response"]),
            _ => {}
        }
        call.send(review.to_string());
    }
}

/// What the cases of a test have come to.
#[derive(Debug, Default)]
struct Tally {
    codes: BTreeMap<u16, usize>,
    longest: Duration,
    heaviest: usize,
}

impl Tally {
    async fn judge(&mut self, case: u64, request: impl Future<Output = Answered>) -> u16 {
        weigh::begin();
        let begun = Instant::now();
        let answered = request.await;
        self.longest = self.longest.max(begun.elapsed());
        self.heaviest = self.heaviest.max(weigh::heaviest());
        *self.codes.entry(answered.code).or_default() += 1;
        let body = answered.json();
        let is_refusal =
            body["kind"] == "Status" && !body["message"].to_string().contains("panicked");
        assert_eq!(answered.code >= 400, is_refusal, "case {case}: {:.500}", body.to_string());
        assert!(self.longest < LONGEST && self.heaviest < HEAVIEST, "case {case}: {self:?}");
        answered.code
    }

    fn finish(&self) {
        println!("{self:?}");
        assert!(self.codes.contains_key(&201) && self.codes.len() > 1, "the cases are all alike");
    }
}

#[tokio::test]
async fn fuzz_answers_of_admission_webhooks() {
    let (bench, mut hook) = (Bench::kept().await, Hook::start().await);
    let (mut spoiler, mut tally) = (Spoiler::new(), Tally::default());
    bench.register("mutating", "configmaps", &hook.client).await;
    let paths =
        ["/data", "/metadata", "/metadata/managedFields", "/metadata/namespace", "/kind", ""];
    for case in cases() {
        let name = format!("case-{case}");
        let map = json!({"metadata": {"name": name}, "data": {"a": "b"}});
        let request = hook.during(bench.send("POST", MAPS, &map), async |call| {
            let path = paths.choose(&mut spoiler.0).unwrap();
            let value = call.review["request"]["object"].pointer(path);
            let mut patch = json!([{"op": "replace", "path": path, "value": value}]);
            spoiler.spoil(if case % 2 == 0 { &mut patch[0]["value"] } else { &mut patch });
            let mut response = patching(&patch);
            response["allowed"] = (case % 5 > 0).into();
            response["warnings"] = json!(["careful"]);
            response["status"] =
                json!({"code": 403, "reason": "No", "details": {"retryAfterSeconds": 1}});
            spoiler.answer(call, response);
        });
        if tally.judge(case, request).await != 201 {
            assert_eq!(
                bench.send("GET", &format!("{MAPS}/{name}"), &map).await.code,
                404,
                "case {case}"
            );
        }
    }
    for map in bench.must("GET", MAPS, &json!({})).await["items"].as_array().unwrap() {
        assert_eq!(map["metadata"]["namespace"], "default");
    }
    tally.finish();
}

fn definition(group: &str, spec: &Value) -> Value {
    let schema = json!({"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}});
    let version =
        |name| json!({"name": name, "served": true, "storage": name == "v1", "schema": schema});
    json!({
        "metadata": {"name": format!("things.{group}")},
        "spec": {
            "group": group, "scope": "Cluster", "names": {"plural": "things", "kind": "Thing"},
            "versions": [version("v1"), version("v2")],
        },
    })
}

pub(crate) fn thing(group: &str, case: u64) -> Value {
    json!({
        "apiVersion": format!("{group}/v2"), "kind": "Thing",
        "metadata": {"name": format!("case-{case}"), "labels": {"a": "b"}},
        "spec": {"size": 2, "ports": [{"name": "web"}]},
    })
}

/// A server with things of the group `a.io`, which a webhook converts.
pub(crate) async fn with_conversion() -> (Bench, Hook) {
    let (bench, hook) = (Bench::kept().await, Hook::start().await);
    let mut things = definition("a.io", &json!({"x-kubernetes-preserve-unknown-fields": true}));
    let webhook = json!({"clientConfig": hook.client, "conversionReviewVersions": ["v1"]});
    things["spec"]["conversion"] = json!({"strategy": "Webhook", "webhook": webhook});
    bench.must("POST", DEFINITIONS, &things).await;
    bench.until("/apis/a.io/v2/things", 200).await;
    (bench, hook)
}

/// The right response to a review of one thing.
pub(crate) fn converted(call: &Call) -> Value {
    let mut objects = call.review["request"]["objects"].clone();
    objects[0]["apiVersion"] = call.review["request"]["desiredAPIVersion"].clone();
    json!({"result": {"status": "Success"}, "convertedObjects": objects})
}

#[tokio::test]
async fn fuzz_answers_of_conversion_webhooks() {
    let (bench, mut hook) = with_conversion().await;
    let (mut spoiler, mut tally) = (Spoiler::new(), Tally::default());
    for case in cases() {
        let thing = thing("a.io", case);
        let request =
            hook.during(bench.send("POST", "/apis/a.io/v2/things", &thing), async |call| {
                let mut response = converted(&call);
                if spoiler.0.random_bool(0.4) {
                    spoiler.spoil(&mut response["convertedObjects"]);
                }
                spoiler.answer(call, response);
            });
        let wanted = if tally.judge(case, request).await == 201 { 200 } else { 404 };
        let deleted =
            bench.send("DELETE", &format!("/apis/a.io/v1/things/case-{case}"), &json!({})).await;
        assert_eq!(deleted.code, wanted, "case {case}");
    }
    tally.finish();
}

fn schema_with_rules() -> Value {
    let name =
        json!({"type": "string", "maxLength": 20, "pattern": "^[a-z]+$", "format": "hostname"});
    json!({
        "type": "object",
        "properties": {
            "size": {"type": "integer", "default": 2, "multipleOf": 2, "anyOf": [{"minimum": 1}]},
            "ports": {
                "type": "array", "maxItems": 400,
                "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"],
                "items": {"type": "object", "required": ["name"], "properties": {"name": name}},
            },
        },
        "x-kubernetes-validations": [
            {"rule": "self.ports.all(p, p.name.matches('^w.*'))"},
            {"rule": "10 / self.size > 1", "messageExpression": "'too large'", "fieldPath": ".size"},
        ],
    })
}

#[tokio::test]
async fn fuzz_schemas_and_rules() {
    let bench = Bench::kept().await;
    let (mut spoiler, mut tally) = (Spoiler::new(), Tally::default());
    for case in cases() {
        let (group, mut schema) = (format!("case-{case}.io"), schema_with_rules());
        spoiler.spoil(
            &mut schema[if case % 2 == 0 { "properties" } else { "x-kubernetes-validations" }],
        );
        if tally.judge(case, bench.send("POST", DEFINITIONS, &definition(&group, &schema))).await
            != 201
        {
            continue;
        }
        let (path, mut thing) = (format!("/apis/{group}/v2/things"), thing(&group, case));
        bench.until(&path, 200).await;
        spoiler.spoil(&mut thing["spec"]);
        tally.judge(case, bench.send("POST", &path, &thing)).await;
        bench.must("GET", &path, &json!({})).await;
        bench.must("DELETE", &format!("{DEFINITIONS}/things.{group}"), &json!({})).await;
    }
    assert!(!tally.codes.contains_key(&500), "{tally:?}");
    tally.finish();
}
