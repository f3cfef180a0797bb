//! What scenarios cannot show of stateful sets: gated fields, extreme numbers, and revisions that others wrote.

use kstore_agent_testing::{Server, kubelet, template};
use serde_json::{Value, json};

use super::*;

fn with_set(spec: &Value) -> Server {
    let mut server = Server::with([json!({
        "kind": "StatefulSet", "metadata": {"name": "db"},
        "spec": {"selector": {"matchLabels": {"app": "web"}}, "template": template("x:1")},
    })]);
    server.patch("StatefulSet", "db", &json!({"spec": spec}));
    server
}

fn settle(server: &mut Server) {
    server.settle(&mut [controller(), kubelet()]);
}

/// Changes the template, and returns the pods that are deleted before any of them has ended.
fn first_deleted_by_an_update(strategy: &Value) -> Vec<String> {
    let mut server =
        with_set(&json!({"replicas": 5, "updateStrategy": {"rollingUpdate": strategy}}));
    settle(&mut server);
    server.patch("StatefulSet", "db", &json!({"spec": {"template": template("x:2")}}));
    server.settle(&mut [controller()]);
    let deleted = server.world.tables.pods.all().filter(|pod| pod.is_deleting());
    deleted.map(|pod| pod.name().to_owned()).collect()
}

#[test]
fn an_update_takes_one_pod_at_a_time_unless_max_unavailable_allows_more() {
    assert_eq!(first_deleted_by_an_update(&json!({})), ["db-4"]);
    assert_eq!(first_deleted_by_an_update(&json!({"maxUnavailable": "50%"})), ["db-3", "db-4"]);
    assert_eq!(first_deleted_by_an_update(&json!({"maxUnavailable": 3, "partition": 4})), ["db-4"]);
}

#[test]
fn an_update_without_a_partition_ends() {
    let mut server = with_set(&json!({"replicas": 3}));
    settle(&mut server);
    server.patch("StatefulSet", "db", &json!({"spec": {"template": template("x:2")}}));
    settle(&mut server);
    assert_eq!(server.find("StatefulSet", "db").unwrap()["status"]["updatedReplicas"], 3);
    assert_eq!(server.events.iter().filter(|event| event.contains("Delete")).count(), 3);
}

#[test]
fn the_largest_set_is_created_in_bursts() {
    let mut server = with_set(
        &json!({"replicas": i32::MAX, "ordinals": {"start": i32::MAX}, "podManagementPolicy": "Parallel"}),
    );
    server.round(&mut [controller()]);
    server.round(&mut [controller()]);
    assert_eq!(server.world.tables.pods.len(), 500);
}

#[test]
fn a_revision_of_an_older_release_is_recognised() {
    let mut server = with_set(&json!({}));
    let mut older = template("x:1");
    older["metadata"]["creationTimestamp"] = Value::Null;
    server.put(json!({
        "kind": "ControllerRevision", "metadata": {"name": "db-older", "labels": {"app": "web"}},
        "revision": 1, "data": {"spec": {"template": older}},
    }));
    settle(&mut server);
    assert_eq!(server.find("StatefulSet", "db").unwrap()["status"]["updateRevision"], "db-older");
}

#[test]
fn a_taken_revision_name_counts_as_a_collision() {
    let mut server = with_set(&json!({}));
    let data = history::data(&serde_json::from_value(template("x:1")).unwrap());
    let name = format!("db-{}", hash::of_revision(&data, 0));
    server.put(json!({"kind": "ControllerRevision", "metadata": {"name": name}, "data": [1]}));
    settle(&mut server);
    let status = &server.find("StatefulSet", "db").unwrap()["status"];
    assert_eq!([&status["collisionCount"], &status["readyReplicas"]], [1, 1]);
}

#[test]
fn a_replica_waits_until_the_claim_of_its_predecessor_is_collected() {
    let mut server = with_set(&json!({
        "volumeClaimTemplates": [{"metadata": {"name": "data"}}],
        "persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"},
    }));
    for replicas in [1, 0, 1] {
        server.patch("StatefulSet", "db", &json!({"spec": {"replicas": replicas}}));
        settle(&mut server);
    }
    assert!(server.find("Pod", "db-0").is_none());
    server.remove("PersistentVolumeClaim", "data-db-0");
    settle(&mut server);
    assert!(server.find("Pod", "db-0").is_some());
}

#[test]
fn an_orphaned_claim_is_not_given_back_to_its_deleted_set() {
    let mut server = with_set(&json!({
        "volumeClaimTemplates": [{"metadata": {"name": "data"}}],
        "persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete"},
    }));
    settle(&mut server);
    let mut deleted = server.find("StatefulSet", "db").unwrap();
    deleted["metadata"]["deletionTimestamp"] = json!(server.now.to_string());
    server.answers.insert("/apis/apps/v1/namespaces/default/statefulsets/db".to_owned(), deleted);
    let orphaned = json!({"metadata": {"ownerReferences": null}});
    server.patch("PersistentVolumeClaim", "data-db-0", &orphaned);
    settle(&mut server);
    assert_eq!(server.world.tables.claims.orphans("default").count(), 1);
}

#[test]
fn a_deeply_nested_template_does_not_panic() {
    let deep = r#"{"a":"#.repeat(200) + "1" + &"}".repeat(200);
    let text = format!(r#"{{"spec":{{"deep":{deep}}}}}"#);
    let template = kstore_kubernetes_types::json::parse(&text).unwrap();
    assert!(!history::data(&template).is_empty() && !hash::of_template(&template, None).is_empty());
}
