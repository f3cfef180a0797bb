//! Volumes whose files come from the API.

use std::fs::{self, read_link, read_to_string};
use std::os::unix::fs::{MetadataExt as _, symlink};

use serde_json::json;

use super::support::{Machine, pass_seconds, path_of, pod};
use crate::disk::names_in;

#[tokio::test(start_paused = true)]
async fn files_follow_an_optional_config_map_at_once() {
    let machine = Machine::new();
    let volumes = machine.start();
    let source = json!({"configMap": {"name": "c", "optional": true, "defaultMode": 0o400}});
    let path = path_of(&volumes, &pod("p", source)).await;

    machine.api.apply("configmaps/c", json!({"data": {"a": "1"}, "binaryData": {"b": "/w=="}}));
    pass_seconds(0).await;
    assert_eq!(read_to_string(path.join("a")).unwrap(), "1");
    assert_eq!(fs::read(path.join("b")).unwrap(), [255]);
    assert_eq!(path.join("a").metadata().unwrap().mode() & 0o777, 0o400);

    machine.api.delete("configmaps/c");
    pass_seconds(0).await;
    assert_eq!(names_in(&path).len(), 2, "only ..data and one version are left");
}

#[tokio::test(start_paused = true)]
async fn a_pod_waits_for_its_secret_and_keeps_it_when_it_is_deleted() {
    let machine = Machine::new();
    let volumes = machine.start();
    let pod =
        pod("p", json!({"secret": {"secretName": "s", "items": [{"key": "a", "path": "x/y"}]}}));
    let error = volumes.set_up(&pod).await.unwrap_err();
    assert_eq!(error, r#"MountVolume.SetUp failed for volume "v" : secret "s" not found"#);

    machine.api.apply("secrets/s", json!({"data": {"a": "MQ=="}}));
    pass_seconds(0).await;
    machine.api.delete("secrets/s");
    pass_seconds(0).await;
    assert_eq!(read_to_string(path_of(&volumes, &pod).await.join("x/y")).unwrap(), "1");
}

#[tokio::test(start_paused = true)]
async fn pods_share_a_watch_and_leave_nothing_behind() {
    let machine = Machine::new();
    let volumes = machine.start();
    machine.api.apply("secrets/s", json!({}));
    for uid in ["p", "q"] {
        volumes.set_up(&pod(uid, json!({"secret": {"secretName": "s"}}))).await.unwrap();
    }
    assert_eq!((machine.api.open_watches(), machine.mounter.mount_points().len()), (1, 2));

    for uid in volumes.pods_on_disk().await {
        volumes.remove_pod_dir(&uid).await.unwrap();
    }
    pass_seconds(0).await;
    assert_eq!((machine.api.open_watches(), machine.mounter.mount_points().len()), (0, 0));
    assert!(volumes.pods_on_disk().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_token_is_renewed_after_four_fifths_of_its_life() {
    let machine = Machine::new();
    let volumes = machine.start();
    let token = json!({"serviceAccountToken": {"path": "t", "expirationSeconds": 1000}});
    let path = path_of(&volumes, &pod("p", json!({"projected": {"sources": [token]}}))).await;
    pass_seconds(799).await;
    assert_eq!(read_to_string(path.join("t")).unwrap(), "token 0");
    pass_seconds(2).await;
    assert_eq!(read_to_string(path.join("t")).unwrap(), "token 1");
}

#[tokio::test(start_paused = true)]
async fn the_downward_api_shows_new_labels_and_the_limits_of_the_node() {
    let machine = Machine::new();
    let volumes = machine.start();
    volumes.set_allocatable([("cpu".to_owned(), 1500)].into());
    let items = json!([
        {"path": "labels", "fieldRef": {"fieldPath": "metadata.labels"}},
        {"path": "cpu", "resourceFieldRef": {"containerName": "main", "resource": "limits.cpu"}},
    ]);
    let mut pod = pod("p", json!({"downwardAPI": {"items": items}}));
    let path = path_of(&volumes, &pod).await;
    assert_eq!(read_to_string(path.join("cpu")).unwrap(), "2");

    pod.metadata.labels = Some([("b".into(), "2".into()), ("a".into(), "1".into())].into());
    volumes.set_up(&pod).await.unwrap();
    pass_seconds(0).await;
    assert_eq!(read_to_string(path.join("labels")).unwrap(), "a=\"1\"\nb=\"2\"");
}

#[tokio::test(start_paused = true)]
async fn a_restart_keeps_good_files_and_mends_what_a_crash_has_left() {
    let machine = Machine::new();
    machine.api.apply("configmaps/c", json!({"data": {"a": "1"}}));
    let pod = pod("p", json!({"configMap": {"name": "c"}}));
    let path = path_of(&machine.start(), &pod).await;
    pass_seconds(0).await;
    let version = read_link(path.join("..data")).unwrap();
    fs::create_dir(path.join("..unfinished")).unwrap();
    symlink("..unfinished", path.join("..data_tmp")).unwrap();

    machine.start().set_up(&pod).await.unwrap();
    assert_eq!((read_link(path.join("..data")).unwrap(), names_in(&path).len()), (version, 3));

    pass_seconds(0).await;
    fs::write(path.join("a"), "").unwrap();
    machine.start().set_up(&pod).await.unwrap();
    pass_seconds(0).await;
    assert_eq!(read_to_string(path.join("a")).unwrap(), "1");
}
