//! How a namespace goes.

use kstore_agent_testing::{Server, flatten, seconds};
use serde_json::json;

use super::*;

fn going() -> Server {
    Server::with([json!({
        "apiVersion": "v1", "kind": "Namespace",
        "metadata": {"name": "a", "deletionTimestamp": kstore_agent_testing::begin().to_string()},
        "spec": {"finalizers": ["kubernetes", "mine"]}, "status": {"phase": "Terminating"},
    })])
}

/// The decision after the namespace was emptied, when tests begin, but for `remains`.
fn decision(server: &Server, remains: &Remains) -> Decision {
    let remains = [("a".to_owned(), (remains.clone(), kstore_agent_testing::begin()))].into();
    Namespaces { remains }.decide(&server.world, &Key::new("", "a"), server.now)
}

#[test]
fn an_empty_namespace_loses_our_finalizer_and_keeps_others() {
    let (mut server, remains) = (going(), Remains::default());
    let first = Namespaces::default().decide(&server.world, &Key::new("", "a"), server.now);
    assert!(matches!(flatten(first.steps)[..], [Action::Run(_)]));
    server.perform(decision(&server, &remains).steps);
    let actions = flatten(decision(&server, &remains).steps);
    let [Action::Replace { part: Part::Finalize, body, .. }] = actions.as_slice() else {
        panic!("{actions:?}")
    };
    assert_eq!(body["spec"]["finalizers"], json!(["mine"]));
}

#[test]
fn what_remains_is_told_and_tried_again_later() {
    let mut server = going();
    let remains = Remains {
        objects: [("pods.".to_owned(), 1), ("configmaps.".to_owned(), 2)].into_iter().collect(),
        finalizers: [("a.b/c".to_owned(), 2)].into_iter().collect(),
        ..Remains::default()
    };
    server.put(json!({"apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": "p", "namespace": "a"}, "spec": {"containers": []}}));
    for action in flatten(decision(&server, &remains).steps) {
        server.act(action);
    }
    let status = server.find("Namespace", "a").unwrap()["status"].clone();
    let messages: Vec<&str> = status["conditions"].as_array().unwrap()[3..]
        .iter()
        .map(|condition| condition["message"].as_str().unwrap())
        .collect();
    assert_eq!(
        messages,
        [
            "Some resources are remaining: configmaps. has 2 resource instances, pods. has 1 \
             resource instances",
            "Some content in the namespace has finalizers remaining: a.b/c in 2 resource instances",
        ]
    );
    assert!(
        matches!(decision(&server, &remains), Decision { next: Next::After(_), steps } if steps.is_empty())
    );
    server.now = server.now.saturating_add(seconds(5)).unwrap();
    assert!(matches!(flatten(decision(&server, &remains).steps)[..], [Action::Run(_)]));
}

#[test]
fn the_last_pod_that_goes_ends_the_wait() {
    let mut server = going();
    let remains = Remains { awaits_pods: true, ..Remains::default() };
    server.perform(decision(&server, &remains).steps);
    server.advance(1);
    assert!(matches!(flatten(decision(&server, &remains).steps)[..], [Action::Run(_)]));
}

#[test]
fn a_namespace_that_stays_is_left_alone() {
    let server = Server::with([json!({
        "apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"},
        "spec": {"finalizers": ["kubernetes"]},
    })]);
    assert_eq!(decision(&server, &Remains::default()), Decision::nothing());
}
