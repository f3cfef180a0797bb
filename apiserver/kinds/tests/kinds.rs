//! Every kind against what kube-apiserver 1.36.3 answered: defaults, complaints, cells.
//!
//! `tests/cases/*.jsonl` has one case a line: what was asked of it (without admission plugins), and
//! its answer. A case is run through the functions of the kind's row in the registry's order.
//!
//! ```text
//!   create   default ─► prepare_create ─► meta, validate, validate_create
//!   update   default ─► prepare_update ─► meta, validate, validate_update
//!   status   default ─► all but the status as before ─► prepare_status_update ─► …status_update
//!   parts    default ─► prepare_part ─► meta, validate_part
//!   table    cells
//!   warn     default ─► prepare_create ─► warnings
//! ```

#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::sync::Arc;

use kstore_kinds::{Catalogue, Choice, Kind, Verb, meta};
use kstore_objects::field::{FieldError, FieldErrors};
use kstore_objects::object::{self, Object};
use kstore_objects::raw::sketch;
use kstore_objects::schema::{decode, types};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

/// What the store and its allocators fill in, not the kinds.
const ALLOCATED: &[&str] = &["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"];

/// The uid of every object: jobs know their pods by theirs.
const UID: &str = "00000000-0000-4000-8000-000000000001";

/// Whether complaints stand in upstream's order. Where it compares with the old object before it looks
/// at the new one, they do not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Order {
    Same,
    Any,
}

/// Every version of every resource.
fn catalogue() -> Arc<Catalogue> {
    Catalogue::serving(&Choice::read(&["api/all=true".to_owned()]).unwrap())
}

fn kind_at(group: &str, version: &str, resource: &str) -> Arc<Kind> {
    Arc::clone(catalogue().resource(group, version, resource).unwrap())
}

fn run(cases: &str) {
    run_in(Order::Same, cases);
}

fn run_in(order: Order, cases: &str) {
    let mut wrong = Vec::new();
    for line in cases.lines() {
        let case: Value = serde_json::from_str(line).unwrap();
        let name = case["case"].as_str().unwrap();
        let (mut expected, mut got) = answers(&case);
        for answer in [&mut expected, &mut got] {
            if let Some(causes) = answer.get_mut("causes").and_then(Value::as_array_mut)
                && order == Order::Any
            {
                causes.sort_by_key(Value::to_string);
            }
        }
        if expected != got {
            wrong.push(format!("{name}\n  expected {expected}\n  got      {got}"));
        }
    }
    assert!(wrong.is_empty(), "{} cases:\n{}", wrong.len(), wrong.join("\n"));
}

fn answers(case: &Value) -> (Value, Value) {
    let mut parts = case["resource"].as_str().unwrap().split('/');
    let mut part = || parts.next().unwrap();
    let kind = kind_at(part(), part(), part());
    let object = case["object"].as_object().unwrap().clone();
    let mut expected = case["answer"].clone();
    if case["do"] == "table" {
        return table(&kind, case, &object);
    }
    let old = case.get("old").map_or_else(Object::new, |old| old.as_object().unwrap().clone());
    let mut got = match case["do"].as_str().unwrap() {
        "create" => create(&kind, object),
        "update" => update(&kind, object, &old),
        "status" => status(&kind, object, &old),
        "warn" => return (expected, warn(&kind, object)),
        part => change_part(&kind, part, object, &old),
    };
    if let Some(counted) = case.get("counted") {
        let new = case["object"].as_object().unwrap().clone();
        assert_eq!(*counted, counts(&kind, new, &old), "{}", case["case"]);
    }
    for answer in [&mut expected, &mut got] {
        if let Some(causes) = answer.get_mut("causes").and_then(Value::as_array_mut) {
            // Upstream finds some mistakes twice on an update; people see them once.
            let mut seen = Vec::new();
            causes.retain(|cause| {
                !seen.contains(cause) && {
                    seen.push(cause.clone());
                    true
                }
            });
        }
        if kind.resource == "services" {
            without_allocated(answer, case);
        }
        prune(answer);
        without_transitions(answer);
    }
    (expected, got)
}

fn create(kind: &Kind, mut new: Object) -> Value {
    kind.default(&mut new);
    object::set(&mut new, &["metadata", "uid"], UID);
    kind.prepare_create(&mut new);
    let who = json!({"username": "somebody", "uid": "1", "groups": ["people"]});
    kind.note_requester(&mut new, who.as_object().unwrap().clone());
    let mut errors = FieldErrors::default();
    meta::validate(&new, kind, &mut errors);
    kind.validate(&new, &mut errors);
    kind.validate_create(&new, &mut errors);
    answer(kind, new, &errors)
}

fn update(kind: &Kind, mut new: Object, old: &Object) -> Value {
    let old = &with_uid(old);
    kind.default(&mut new);
    object::set(&mut new, &["metadata", "uid"], UID);
    object::set(&mut new, &["metadata", "resourceVersion"], "1");
    kind.prepare_update(&mut new, old);
    let mut errors = FieldErrors::default();
    meta::validate_update(&new, old, kind, &mut errors);
    kind.validate(&new, &mut errors);
    kind.validate_update(&new, old, &mut errors);
    answer(kind, new, &errors)
}

fn with_uid(object: &Object) -> Object {
    let mut object = object.clone();
    object::set(&mut object, &["metadata", "uid"], UID);
    object
}

fn status(kind: &Kind, asked: Object, old: &Object) -> Value {
    let old = &with_uid(old);
    let mut new = asked;
    kind.default(&mut new);
    let kept = old.iter().filter(|(field, _)| !matches!(field.as_str(), "status" | "metadata"));
    for (field, value) in kept {
        new.insert(field.clone(), value.clone());
    }
    object::set(&mut new, &["metadata", "uid"], UID);
    object::set(&mut new, &["metadata", "resourceVersion"], "1");
    kind.prepare_status_update(&mut new, old);
    let mut errors = FieldErrors::default();
    meta::validate_update(&new, old, kind, &mut errors);
    kind.validate_status_update(&new, old, &mut errors);
    answer(kind, new, &errors)
}

fn change_part(kind: &Kind, part: &str, mut new: Object, old: &Object) -> Value {
    kind.default(&mut new);
    object::set(&mut new, &["metadata", "resourceVersion"], "1");
    kind.prepare_part(part, &mut new, old);
    let mut errors = FieldErrors::default();
    meta::validate_update(&new, old, kind, &mut errors);
    kind.validate_part(part, &new, old, &mut errors);
    answer(kind, new, &errors)
}

fn warn(kind: &Kind, mut object: Object) -> Value {
    kind.default(&mut object);
    kind.prepare_create(&mut object);
    let deprecation = Some(kind.deprecation.to_string()).filter(|text| !text.is_empty());
    deprecation.into_iter().chain(kind.warnings(&object, None)).collect()
}

/// Whether an update is one more generation.
fn counts(kind: &Kind, mut new: Object, old: &Object) -> bool {
    kind.default(&mut new);
    kind.prepare_update(&mut new, old);
    object::number(&new, &["metadata", "generation"]).is_some()
        || kind.has_generation && kind.counts_change(&new, old)
}

fn answer(kind: &Kind, mut new: Object, errors: &FieldErrors) -> Value {
    if errors.is_empty() {
        // The members that the type always has, and none that say nothing.
        let of = types().kind(&kind.group, &kind.version, &kind.kind).unwrap();
        let _ = decode::check(of, &mut new);
        object::remove(&mut new, &["metadata", "resourceVersion"]);
        object::remove(&mut new, &["metadata", "generation"]);
        object::remove(&mut new, &["metadata", "uid"]);
        return json!({ "object": new });
    }
    let cause =
        |error: &FieldError| json!([error.path.to_string(), error.fault.reason(), error.body()]);
    json!({ "causes": errors.0.iter().map(cause).collect::<Vec<_>>() })
}

fn table(kind: &Kind, case: &Value, object: &Object) -> (Value, Value) {
    let columns: Vec<Value> = kind
        .columns
        .iter()
        .map(|column| {
            let cell = column.cell.name();
            json!([column.name, cell, column.format, column.priority])
        })
        .collect();
    let mut got = kind.cells(object, case["now"].as_i64().unwrap());
    let mut expected = case["answer"]["cells"].as_array().unwrap().clone();
    for (index, column) in kind.columns.iter().enumerate() {
        if column.name == "Age" {
            got[index] = "some".into();
            expected[index] = "some".into();
        }
    }
    let conditions = match kind.row_conditions(object) {
        none if none.is_empty() => Value::Null,
        some => some.into(),
    };
    (
        json!([case["answer"]["columns"], expected, case["answer"]["conditions"]]),
        json!([columns, got, conditions]),
    )
}

/// Nobody but the registry knows the time.
fn without_transitions(answer: &mut Value) {
    if let Some(status) = answer.pointer_mut("/object/status").and_then(Value::as_object_mut) {
        status.remove("lastPhaseTransitionTime");
    }
    let conditions = answer.pointer_mut("/object/status/conditions").and_then(Value::as_array_mut);
    for condition in conditions.into_iter().flatten().filter_map(Value::as_object_mut) {
        condition.remove("lastTransitionTime");
    }
}

fn without_allocated(answer: &mut Value, case: &Value) {
    let asked = &case["object"]["spec"];
    let Some(spec) = answer.pointer_mut("/object/spec").and_then(Value::as_object_mut) else {
        return;
    };
    spec.retain(|field, _| !ALLOCATED.contains(&field.as_str()) || asked.get(field).is_some());
    spec.remove("healthCheckNodePort");
    if let Some(Value::Array(ports)) = spec.get_mut("ports") {
        for port in ports.iter_mut().filter_map(Value::as_object_mut) {
            port.remove("nodePort");
        }
    }
}

/// Members that are `null` or empty lists, which the codec leaves out or writes by its own table.
fn prune(value: &mut Value) {
    match value {
        Value::Object(members) => {
            members.values_mut().for_each(prune);
            members.retain(|_, member| !member.is_null() && member != &json!([]));
        }
        Value::Array(items) => items.iter_mut().for_each(prune),
        _ => {}
    }
}

#[test]
fn pods_say_without_saying_what_upstream_fills_in() {
    run(include_str!("cases/pod-defaults.jsonl"));
}

#[test]
fn mistakes_in_pods_are_found_in_upstreams_words() {
    run(include_str!("cases/pod-mistakes.jsonl"));
}

#[test]
fn pods_change_as_far_as_upstream_lets_them() {
    run(include_str!("cases/pod-updates.jsonl"));
    run(include_str!("cases/pod-differences.jsonl"));
}

#[test]
fn deployments_and_their_like_answer_as_upstream() {
    run(include_str!("cases/workloads.jsonl"));
}

#[test]
fn services_answer_as_upstream() {
    run(include_str!("cases/services.jsonl"));
}

#[test]
fn namespaces_nodes_and_configuration_answer_as_upstream() {
    run(include_str!("cases/core.jsonl"));
}

#[test]
fn events_leases_and_endpoints_answer_as_upstream() {
    run(include_str!("cases/events-and-endpoints.jsonl"));
}

#[test]
fn roles_priorities_and_quotas_answer_as_upstream() {
    run(include_str!("cases/policies.jsonl"));
}

#[test]
fn requests_for_certificates() {
    run(include_str!("cases/certificates.jsonl"));
}

#[test]
fn volumes_and_claims_answer_as_upstream() {
    run(include_str!("cases/volumes.jsonl"));
}

#[test]
fn classes_and_drivers_of_storage_answer_as_upstream() {
    run(include_str!("cases/storage.jsonl"));
}

#[test]
fn webhooks_and_policies_answer_as_upstream() {
    run(include_str!("cases/admission.jsonl"));
}

#[test]
fn devices_and_their_claims_answer_as_upstream() {
    run(include_str!("cases/devices.jsonl"));
}

#[test]
fn beta_versions_with_fields_of_their_own_answer_as_upstream() {
    run_in(Order::Any, include_str!("cases/betas.jsonl"));
}

#[test]
fn definitions_of_custom_resources_answer_as_upstream() {
    run_in(Order::Any, include_str!("cases/definitions.jsonl"));
}

#[test]
fn parts_of_pods_change_as_far_as_upstream_lets_them() {
    run(include_str!("cases/pod-parts.jsonl"));
}

#[test]
fn daemon_sets_and_stateful_sets_answer_as_upstream() {
    run_in(Order::Any, include_str!("cases/sets.jsonl"));
}

#[test]
fn jobs_answer_as_upstream() {
    run_in(Order::Any, include_str!("cases/jobs.jsonl"));
}

#[test]
fn ingresses_and_policies_of_networks_answer_as_upstream() {
    run_in(Order::Any, include_str!("cases/network.jsonl"));
}

#[test]
fn autoscalers_of_both_versions_answer_as_upstream() {
    run_in(Order::Any, include_str!("cases/autoscaling.jsonl"));
}

#[test]
fn schemas_and_levels_of_requests_answer_as_upstream() {
    run_in(Order::Any, include_str!("cases/flow-control.jsonl"));
}

#[test]
fn api_services_answer_as_upstream() {
    run(include_str!("cases/api-services.jsonl"));
}

#[test]
fn runtime_classes_answer_as_upstream() {
    run_in(Order::Any, include_str!("cases/runtime-classes.jsonl"));
}

/// `CASES` names a file of cases that are too many for the repository.
#[test]
fn more_cases_answer_as_upstream() {
    if let Ok(path) = std::env::var("CASES") {
        run_in(Order::Any, &std::fs::read_to_string(path).unwrap());
    }
}

#[test]
fn tables_have_upstreams_columns_and_cells() {
    run(include_str!("cases/tables.jsonl"));
}

const ALL: &[&str] = &[
    include_str!("cases/pod-defaults.jsonl"),
    include_str!("cases/pod-mistakes.jsonl"),
    include_str!("cases/pod-updates.jsonl"),
    include_str!("cases/pod-differences.jsonl"),
    include_str!("cases/workloads.jsonl"),
    include_str!("cases/services.jsonl"),
    include_str!("cases/core.jsonl"),
    include_str!("cases/events-and-endpoints.jsonl"),
    include_str!("cases/policies.jsonl"),
    include_str!("cases/tables.jsonl"),
    include_str!("cases/volumes.jsonl"),
    include_str!("cases/storage.jsonl"),
    include_str!("cases/admission.jsonl"),
    include_str!("cases/devices.jsonl"),
    include_str!("cases/betas.jsonl"),
    include_str!("cases/pod-parts.jsonl"),
    include_str!("cases/sets.jsonl"),
    include_str!("cases/jobs.jsonl"),
    include_str!("cases/network.jsonl"),
    include_str!("cases/runtime-classes.jsonl"),
    include_str!("cases/api-services.jsonl"),
    include_str!("cases/autoscaling.jsonl"),
    include_str!("cases/flow-control.jsonl"),
];

/// Every recorded object with its kind.
fn objects() -> impl Iterator<Item = (Arc<Kind>, Object)> {
    ALL.iter().flat_map(|cases| cases.lines()).map(|line| {
        let case: Value = serde_json::from_str(line).unwrap();
        let mut parts = case["resource"].as_str().unwrap().split('/');
        let mut part = || parts.next().unwrap();
        let kind = kind_at(part(), part(), part());
        (kind, case["object"].as_object().unwrap().clone())
    })
}

#[test]
fn filling_in_twice_is_filling_in_once() {
    for (kind, mut once) in objects() {
        kind.default(&mut once);
        let mut twice = once.clone();
        kind.default(&mut twice);
        assert_eq!(once, twice, "{}", kind.resource);
    }
}

#[test]
fn what_is_stored_reads_as_what_was_written() {
    for (kind, mut object) in objects() {
        kind.default(&mut object);
        let mut read = kind.as_stored(&object).into_owned();
        kind.from_stored(&mut read);
        assert_eq!(object, read, "{}", kind.resource);
    }
}

/// Puts values of other types into random places of a tree.
fn spoil(value: &mut Value, rng: &mut StdRng) {
    const OTHERS: usize = 8;
    if rng.random_range(0..12) == 0 {
        *value = match rng.random_range(0..OTHERS) {
            0 => Value::Null,
            1 => json!(""),
            2 => json!("é%"),
            3 => json!(i64::MIN),
            4 => json!(u64::MAX),
            5 => json!([[], {}, null]),
            6 => json!({"": {}}),
            _ => json!(1.5),
        };
    }
    match value {
        Value::Object(members) => members.values_mut().for_each(|member| spoil(member, rng)),
        Value::Array(items) => items.iter_mut().for_each(|item| spoil(item, rng)),
        _ => {}
    }
}

#[test]
fn no_object_is_so_wrong_that_a_kind_panics() {
    let seed = std::env::var("SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(7);
    println!("SEED={seed}");
    let mut rng = StdRng::seed_from_u64(seed);
    for round in 0..5 {
        for (kind, object) in objects() {
            let mut spoilt = Value::Object(object.clone());
            spoil(&mut spoilt, &mut rng);
            let Value::Object(spoilt) = spoilt else { continue };
            let _ = kind.cells(&spoilt, round);
            let _ = kind.row_conditions(&spoilt);
            for field in &kind.selectable {
                let _ = kind.selected(&spoilt, field);
            }
            let _ = kind.warnings(&spoilt, Some(&object));
            let _ = kind.warnings(&object, Some(&spoilt));
            let _ = kind.warnings(&spoilt, None);
            drop((kind.cells(&spoilt, round), kind.row_conditions(&spoilt)));
            for field in &kind.selectable {
                drop(kind.selected(&spoilt, field));
            }
            drop((kind.warnings(&spoilt, Some(&object)), kind.warnings(&object, Some(&spoilt))));
            drop(kind.warnings(&spoilt, None));
            create(&kind, spoilt.clone());
            update(&kind, spoilt.clone(), &object);
            update(&kind, object.clone(), &spoilt);
            status(&kind, spoilt.clone(), &object);
            status(&kind, object, &spoilt);
        }
    }
}

/// Resources of upstream's groups that are served without a row, or not at all.
const ELSEWHERE: &[&str] = &["bindings"];

#[test]
fn field_selectors_see_what_upstream_lets_them_see() {
    let pod = json!({
        "spec": {"nodeName": "n", "hostNetwork": true, "restartPolicy": "Never"},
        "status": {"phase": "Running", "podIPs": [{"ip": "1.2.3.4"}, {"ip": "fd00::1"}]},
    });
    let event = json!({
        "involvedObject": {"kind": "Pod", "name": "p"},
        "reportingComponent": "kubelet",
        "type": "Normal",
    });
    let new_event = json!({"regarding": {"kind": "Pod"}, "reportingController": "kubelet"});
    let service = json!({"spec": {"type": "NodePort", "clusterIP": "10.96.0.9"}});
    for (resource, object, field, value) in [
        ("/pods", &pod, "spec.nodeName", "n"),
        ("/pods", &pod, "spec.host", "n"),
        ("/pods", &pod, "spec.hostNetwork", "true"),
        ("/pods", &pod, "spec.serviceAccountName", ""),
        ("/pods", &pod, "status.phase", "Running"),
        ("/pods", &pod, "status.podIP", "1.2.3.4"),
        ("/pods", &pod, "status.podIPs", ""),
        ("/events", &event, "involvedObject.kind", "Pod"),
        ("/events", &event, "source", "kubelet"),
        ("/events", &event, "type", "Normal"),
        ("events.k8s.io/events", &new_event, "regarding.kind", "Pod"),
        ("events.k8s.io/events", &new_event, "reportingController", "kubelet"),
        ("/services", &service, "spec.type", "NodePort"),
        ("/services", &service, "spec.clusterIP", "10.96.0.9"),
        ("/nodes", &service, "spec.unschedulable", "false"),
        ("resource.k8s.io/resourceslices", &pod, "spec.nodeName", "n"),
        ("resource.k8s.io/resourceslices", &pod, "spec.driver", ""),
        ("apps/replicasets", &service, "status.replicas", "0"),
        ("/replicationcontrollers", &service, "status.replicas", "0"),
        ("batch/jobs", &service, "status.successful", "0"),
    ] {
        let (group, resource) = resource.split_once('/').unwrap();
        let kind = kind_at(group, "v1", resource);
        assert!(kind.selectable.iter().any(|known| known == field), "{field}");
        assert_eq!(kind.selected(object.as_object().unwrap(), field), value, "{field}");
    }
}

/// Lists read only the members that a row names: it must name all that its functions look at.
#[test]
fn selectors_and_cells_find_in_a_sketch_what_they_find_in_the_object() {
    for (kind, mut object) in objects() {
        kind.default(&mut object);
        let text = Value::Object(object.clone()).to_string();
        let place = format!("{}: {text}", kind.resource);
        let found = sketch(text.as_bytes(), &kind.selected_from).unwrap();
        for field in &kind.selectable {
            assert_eq!(
                kind.selected(&found, field),
                kind.selected(&object, field),
                "{field} of {place}"
            );
        }
        if let Some(wanted) = kind.cells_from() {
            let found = sketch(text.as_bytes(), &wanted).unwrap();
            assert_eq!(kind.cells(&found, 0), kind.cells(&object, 0), "{place}");
            assert_eq!(kind.row_conditions(&found), kind.row_conditions(&object), "{place}");
        }
    }
}

#[test]
fn objects_that_old_servers_stored_are_of_the_version_that_is_asked_for() {
    let read = |group: &str, version: &str, resource: &str, stored: Value| {
        let mut object = stored.as_object().unwrap().clone();
        kind_at(group, version, resource).from_stored(&mut object);
        Value::Object(object)
    };
    let old = json!({
        "kind": "HorizontalPodAutoscaler", "apiVersion": "autoscaling/v1",
        "spec": {"maxReplicas": 3, "targetCPUUtilizationPercentage": 70},
    });
    let new = read("autoscaling", "v2", "horizontalpodautoscalers", old.clone());
    assert_eq!(new["apiVersion"], "autoscaling/v2");
    assert_eq!(new["spec"]["metrics"][0]["resource"]["target"]["averageUtilization"], 70);
    let same = read("autoscaling", "v1", "horizontalpodautoscalers", old.clone());
    assert_eq!(same["spec"]["targetCPUUtilizationPercentage"], 70);
    let budget = json!({"kind": "PodDisruptionBudget", "apiVersion": "policy/v1beta1", "spec": {}});
    assert_eq!(read("policy", "v1", "poddisruptionbudgets", budget)["apiVersion"], "policy/v1");
}

#[test]
fn what_is_probably_not_meant_is_warned_of() {
    for line in include_str!("cases/warnings.jsonl").lines() {
        let case: Value = serde_json::from_str(line).unwrap();
        let mut parts = case["resource"].as_str().unwrap().split('/');
        let mut part = || parts.next().unwrap();
        let kind = kind_at(part(), part(), part());
        let object = case["object"].as_object().unwrap().clone();
        assert_eq!(case["answer"], warn(&kind, object), "{}", case["case"]);
    }
}

#[test]
fn a_stored_expression_that_does_not_compile_may_stay_but_not_be_written() {
    let kind = kind_at("admissionregistration.k8s.io", "v1", "validatingadmissionpolicies");
    let policy = |text: &str| {
        json!({"spec": {"validations": [{"expression": text}]}}).as_object().unwrap().clone()
    };
    let mut errors = FieldErrors::default();
    kind.validate_update(&policy("future()"), &policy("future()"), &mut errors);
    assert!(errors.0.is_empty());
    kind.validate_update(&policy("future()"), &policy("true"), &mut errors);
    assert!(errors.joined().contains("compilation failed"));
}

#[test]
fn times_begin_now_where_the_rules_left_them_open() {
    let slices = kind_at("resource.k8s.io", "v1", "resourceslices");
    let mut slice = json!({"spec": {"devices": [
        {"name": "a", "taints": [{"key": "b"}, {"key": "c", "timeAdded": "then"}]}, {"name": "d"},
    ]}});
    let slice = slice.as_object_mut().unwrap();
    slices.default(slice);
    slices.note_time(slice, "now");
    let taints = &slice["spec"]["devices"][0]["taints"];
    assert_eq!((&taints[0]["timeAdded"], &taints[1]["timeAdded"]), (&json!("now"), &json!("then")));
    let volumes = kind_at("", "v1", "persistentvolumes");
    let mut volume = Object::new();
    volumes.prepare_create(&mut volume);
    volumes.note_time(&mut volume, "now");
    let old = volume.clone();
    object::set(&mut volume, &["status", "phase"], "Available");
    volumes.prepare_status_update(&mut volume, &old);
    volumes.note_time(&mut volume, "later");
    assert_eq!(object::text(&old, &["status", "lastPhaseTransitionTime"]), "now");
    assert_eq!(object::text(&volume, &["status", "lastPhaseTransitionTime"]), "later");
}

#[test]
fn rows_say_what_upstreams_discovery_says() {
    for line in include_str!("cases/discovery.jsonl").lines() {
        let said: Value = serde_json::from_str(line).unwrap();
        let text = |field: &str| said[field].as_str().unwrap_or_default();
        let (resource, part) = text("name").split_once('/').unwrap_or((text("name"), ""));
        if ELSEWHERE.contains(&resource) {
            continue;
        }
        let (group, version) = text("in").split_once('/').unwrap_or((text("in"), "v1"));
        let kind = kind_at(group, version, resource);
        let verbs =
            |verbs: &[Verb]| -> Vec<&str> { verbs.iter().map(|verb| verb.name()).collect() };
        if part.is_empty() {
            let row = json!({
                "in": text("in"),
                "name": kind.resource,
                "singularName": kind.singular,
                "namespaced": kind.is_namespaced(),
                "kind": kind.kind,
                "verbs": verbs(kind.verbs),
            });
            for field in ["in", "name", "singularName", "namespaced", "kind", "verbs"] {
                assert_eq!(said[field], row[field], "{line}");
            }
            let listed = |field: &str| said.get(field).cloned().unwrap_or_else(|| json!([]));
            assert_eq!(listed("shortNames"), json!(kind.short_names), "{line}");
            assert_eq!(listed("categories"), json!(kind.categories), "{line}");
        } else {
            let row = kind.subresource(part).unwrap_or_else(|| panic!("{line}"));
            let of = kind.kinded_part(row);
            assert_eq!(said["kind"], of.kind, "{line}");
            assert_eq!(said["verbs"], json!(verbs(row.verbs)), "{line}");
            let own = if text("group").is_empty() { group } else { text("group") };
            assert_eq!(own, if of.group.is_empty() { text("group") } else { of.group }, "{line}");
        }
    }
}
