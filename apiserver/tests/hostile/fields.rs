//! Every field of every kind, with values of every type that does not belong there, created and applied.
//!
//! The fields are those of the table of types; lists and maps are entered with one item. The object
//! around is nothing but the way to the field, so that what is wrong can only be the field: a text
//! in a number is 400, no value makes a panic, and a 500 only
//! where upstream gives one.

use http::Method;
use kstore_kinds::{Catalogue, Kind, Verb};
use kstore_objects::schema::{self, Form, Shape, TypeId};
use serde_json::{Value, json};

use super::case::{Case, JSON};

/// How many steps are gone into a kind: a pod's containers' probes' handlers' ports are eight deep.
const DEEPEST: usize = 8;

/// The same of kinds that have a pod, a volume or a claim again somewhere inside.
const AGAIN: [(&str, usize); 12] = [
    ("cronjobs", 4),
    ("daemonsets", 4),
    ("deployments", 4),
    ("horizontalpodautoscalers", 6),
    ("jobs", 4),
    ("persistentvolumeclaims", 6),
    ("podtemplates", 3),
    ("replicasets", 4),
    ("replicationcontrollers", 4),
    ("resourceclaimtemplates", 4),
    ("statefulsets", 4),
    ("volumeattachments", 5),
];

/// Kinds of which each field is applied, too.
const APPLIED: [&str; 3] = ["services", "ingresses", "networkpolicies"];

/// A step on the way to a field.
#[derive(Debug, Clone)]
enum Step {
    Member(&'static str),
    Item,
    Key,
}

pub(crate) fn cases() -> Vec<Case> {
    let mut cases = Vec::new();
    for kind in Catalogue::built_in().iter().filter(|kind| kind.verbs.contains(&Verb::Create)) {
        let id = schema::types().kind(&kind.group, &kind.version, &kind.kind).unwrap();
        let base = if kind.group.is_empty() { "/api" } else { "/apis" };
        let place = if kind.is_namespaced() { "/namespaces/default" } else { "" };
        let target = format!("{base}/{}{place}/{}", kind.api_version(), kind.resource);
        let again = AGAIN.iter().find(|(resource, _)| *resource == kind.resource);
        let deepest = again.map_or(DEEPEST, |(_, deepest)| *deepest);
        let mut walk = Walk { cases: Vec::new(), way: Vec::new(), kind, target, deepest };
        walk.message(id);
        cases.extend(walk.cases);
    }
    cases
}

struct Walk<'a> {
    cases: Vec<Case>,
    way: Vec<Step>,
    kind: &'a Kind,
    target: String,
    deepest: usize,
}

impl Walk<'_> {
    fn message(&mut self, id: TypeId) {
        if self.way.len() >= self.deepest {
            return;
        }
        for member in &schema::types().get(id).members {
            self.way.push(Step::Member(member.name));
            self.value(&schema::types().field(member).shape);
            self.way.pop();
        }
    }

    fn value(&mut self, shape: &Shape) {
        for (wrong, value) in wrong_values(&shape.form) {
            self.add(wrong, value, "400 BadRequest");
        }
        for (odd, value) in odd_values(&shape.form) {
            // What the type can hold is for the checks of the kind to judge.
            self.add(odd, value, "400 or 403 or 404 or 422 or 201");
        }
        match &shape.form {
            Form::Message(id) => self.message(*id),
            Form::List(item) | Form::WrappedList(item) => {
                self.way.push(Step::Item);
                self.value(item);
                self.way.pop();
            }
            Form::Map(item) => {
                self.way.push(Step::Key);
                self.value(item);
                self.way.pop();
            }
            _ => {}
        }
    }

    fn add(&mut self, what: &str, value: Value, expected: &str) {
        let mut way = String::new();
        let mut object = value;
        for step in self.way.iter().rev() {
            object = match step {
                Step::Member(name) => {
                    way.insert_str(0, &format!(".{name}"));
                    json!({*name: object})
                }
                Step::Item => {
                    way.insert_str(0, "[0]");
                    json!([object])
                }
                Step::Key => {
                    way.insert_str(0, "[k]");
                    json!({"k": object})
                }
            };
        }
        let Self { kind, target, .. } = self;
        let name = format!("{} {}{way}: {what}", kind.api_version(), kind.kind);
        let mut case = Case::new(&name, Method::POST, &format!("{target}?dryRun=All"), expected);
        if kind.kind == "Binding" {
            // What upstream says of a binding to nothing is a 500.
            case.expected.push("500".to_owned());
        }
        self.cases.push(case.sends(JSON, object.to_string()));
        let is_name = |field: &str| way == field;
        if APPLIED.contains(&&*kind.resource) && !is_name(".kind") && !is_name(".apiVersion") {
            object["kind"] = kind.kind.to_string().into();
            object["apiVersion"] = kind.api_version().into();
            let target = format!("{target}/applied?dryRun=All&fieldManager=somebody");
            // What does not fit the schema is a 500 on upstream.
            let expected = "400 or 403 or 404 or 409 or 422 or 500 or 200 or 201";
            let case = Case::new(&format!("{name}, applied"), Method::PATCH, &target, expected);
            self.cases.push(case.sends("application/apply-patch+yaml", object.to_string()));
        }
    }
}

/// A value of each of JSON's types.
fn all_values() -> Vec<(&'static str, Value)> {
    vec![
        ("a number", json!(7)),
        ("a text", json!("text")),
        ("a list", json!([])),
        ("an object", json!({})),
        ("a truth", json!(true)),
    ]
}

/// What does not belong into a field of a form.
fn wrong_values(form: &Form) -> Vec<(&'static str, Value)> {
    let fitting: &[&str] = match form {
        Form::Bool => &["a truth"],
        Form::Int32 | Form::Int64 | Form::Double => &["a number"],
        Form::Text | Form::Duration => &["a text"],
        // A list of bytes is bytes for Go; a text that is no base64 is wrong in its own way.
        Form::Bytes => &["a text", "a list"],
        Form::Message(_) | Form::Map(_) => &["an object"],
        Form::List(_) | Form::WrappedList(_) => &["a list"],
        Form::Quantity | Form::IntOrString => &["a number", "a text"],
        Form::Time | Form::MicroTime => &[],
        // Upstream takes anything here, or looks at it later.
        _ => &["a number", "a text", "a list", "an object", "a truth"],
    };
    all_values().into_iter().filter(|(name, _)| !fitting.contains(name)).collect()
}

/// What belongs there by its type, and is strange.
fn odd_values(form: &Form) -> Vec<(&'static str, Value)> {
    let mut odd = vec![("null", Value::Null)];
    match form {
        Form::Int32 => odd.extend([
            ("beyond 32 bits", json!(2_147_483_648_i64)),
            ("the least", json!(i32::MIN)),
            ("the most", json!(i32::MAX)),
            ("a fraction", json!(1.5)),
        ]),
        Form::Int64 => odd.extend([
            ("the least", json!(i64::MIN)),
            ("the most", json!(i64::MAX)),
            ("beyond 64 bits", json!(1e30)),
        ]),
        Form::Text => odd.extend([
            ("nothing", json!("")),
            ("a NUL", json!("\0")),
            ("a text of 2,000 letters", json!("x".repeat(2_000))),
            ("signs", json!("../..//%2e\u{202e}\u{feff}😀")),
        ]),
        Form::Bytes => {
            odd.extend([
                ("no base64", json!("*")),
                ("cut base64", json!("YQ")),
                ("numbers", json!([1])),
            ]);
        }
        Form::Quantity => odd.extend([
            ("nothing", json!("")),
            ("a huge exponent", json!("1e1000000000")),
            ("a tiny exponent", json!("1e-1000000000")),
            ("many digits", json!("9".repeat(10_000))),
            ("many decimals", json!(format!("0.{}", "9".repeat(10_000)))),
            ("a sign alone", json!("-")),
            ("a suffix alone", json!("Ki")),
            ("two suffixes", json!("1KiKi")),
            ("below nothing", json!("-9223372036854775809E")),
            ("a fraction", json!(0.000_000_000_1)),
        ]),
        Form::Time | Form::MicroTime => odd.extend([
            ("nothing", json!("")),
            ("no time", json!("yesterday")),
            ("month 13", json!("2026-13-01T00:00:00Z")),
            ("the 30th of February", json!("2026-02-30T00:00:00Z")),
            ("year 0", json!("0000-01-01T00:00:00Z")),
            ("year 10000", json!("10000-01-01T00:00:00Z")),
            ("a huge zone", json!("2026-01-01T00:00:00+99:99")),
            ("a long fraction", json!(format!("2026-01-01T00:00:00.{}Z", "1".repeat(10_000)))),
        ]),
        Form::Duration => odd.extend([
            ("nothing", json!("")),
            ("too long", json!("999999999999h")),
            ("no unit", json!("1")),
            ("many parts", json!("1h".repeat(1_000))),
        ]),
        Form::IntOrString => odd.extend([
            ("beyond 32 bits", json!(i64::MAX)),
            ("below nothing", json!(-1)),
            ("percents", json!("99999999999999999999%")),
            ("a fraction", json!(1.5)),
        ]),
        Form::List(_) | Form::WrappedList(_) => {
            odd.extend([("a list of null", json!([null])), ("an empty list", json!([]))])
        }
        Form::Map(_) => odd.extend([
            ("an empty key", json!({"": null})),
            ("a key of signs", json!({"../\0": null})),
        ]),
        _ => {}
    }
    odd
}
