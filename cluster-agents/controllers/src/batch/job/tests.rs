//! What scenarios cannot show: long back-offs, failing writes, lagging caches and extreme numbers.

use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::rest::Failure;
use kstore_agent_testing::{Server, template};
use serde_json::{Value, json};

use super::*;

struct Cluster {
    server: Server,
    controllers: Vec<Controller>,
}

impl Cluster {
    fn with_job(mut spec: Value) -> Self {
        spec["selector"] = json!({"matchLabels": {"app": "web"}});
        spec["template"] = template("x:1");
        let job = json!({"kind": "Job", "metadata": {"name": "work"}, "spec": spec});
        let mut cluster = Self { server: Server::with([job]), controllers: controllers() };
        cluster.wait(0);
        cluster
    }

    fn wait(&mut self, seconds: i64) {
        self.server.advance(seconds);
        self.server.settle(&mut self.controllers);
    }

    fn restart(&mut self) {
        self.controllers = controllers();
        self.server.patch("Job", "work", &json!({}));
        self.wait(0);
    }

    fn active(&self) -> Vec<String> {
        let active = self.server.world.tables.pods.all().filter(|pod| pods::is_active(pod));
        active.map(|pod| pod.name().to_owned()).collect()
    }

    fn end_pods(&mut self, phase: &str) {
        for name in self.active() {
            self.server.patch("Pod", &name, &json!({"status": {"phase": phase}}));
        }
        self.wait(0);
    }

    fn fail_and_expect_retry_after(&mut self, seconds: i64) {
        self.end_pods("Failed");
        self.wait(seconds - 1);
        assert_eq!(self.active().len(), 0, "before {seconds} s");
        self.wait(1);
        assert_eq!(self.active().len(), 1, "after {seconds} s");
    }

    fn status(&self) -> Value {
        self.server.find("Job", "work").unwrap()["status"].take()
    }
}

#[test]
fn the_back_off_doubles_up_to_ten_minutes_and_a_success_resets_it() {
    let mut cluster = Cluster::with_job(json!({"completions": 2}));
    for seconds in [10, 20, 40, 80, 160, 320, 600, 600] {
        cluster.fail_and_expect_retry_after(seconds);
    }
    cluster.end_pods("Succeeded");
    cluster.fail_and_expect_retry_after(10);
    assert_eq!(cluster.status()["failed"], 9);
}

#[test]
fn the_failures_of_an_index_survive_restarts() {
    let spec = json!({"completionMode": "Indexed", "completions": 1, "backoffLimitPerIndex": 2});
    let mut cluster = Cluster::with_job(spec);
    for seconds in [10, 20] {
        cluster.fail_and_expect_retry_after(seconds);
        cluster.restart();
    }
    cluster.end_pods("Failed");
    assert_eq!(cluster.status()["failedIndexes"], "0");
}

#[test]
fn a_restart_before_the_finalizer_is_removed_counts_the_pod_once() {
    let mut cluster = Cluster::with_job(json!({"completions": 2}));
    cluster.server.refuse =
        |it| matches!(it, Action::Patch { .. }).then(|| Failure::other("killed"));
    cluster.server.patch("Pod", &cluster.active()[0], &json!({"status": {"phase": "Succeeded"}}));
    cluster.server.round(&mut cluster.controllers);
    assert_eq!(cluster.status()["succeeded"], 0);
    cluster.server.refuse = |_| None;
    cluster.restart();
    assert_eq!(cluster.status()["succeeded"], 1);
    assert_eq!(cluster.active().len(), 1);
}

#[test]
fn a_stale_finalizer_in_the_cache_does_not_count_a_pod_again() {
    let mut cluster = Cluster::with_job(json!({"completions": 3}));
    let first = cluster.active().remove(0);
    cluster.end_pods("Succeeded");
    cluster.server.patch("Pod", &first, &json!({"metadata": {"finalizers": [FINALIZER]}}));
    cluster.wait(0);
    assert_eq!(cluster.status()["succeeded"], 1);
}

#[test]
fn a_creation_with_unknown_outcome_is_repeated_only_if_it_did_not_happen() {
    let mut cluster = Cluster::with_job(json!({"completions": 2}));
    let mut unseen = cluster.server.find("Pod", &cluster.active()[0]).unwrap();
    unseen["metadata"]["uid"] = json!("unseen");
    cluster.server.answers.insert(Pod::resource().path("default"), json!({"items": [unseen]}));
    cluster.server.refuse =
        |it| matches!(it, Action::Create { .. }).then(|| Failure::other("timeout"));
    cluster.server.patch("Job", "work", &json!({"spec": {"parallelism": 2}}));
    cluster.server.round(&mut cluster.controllers);
    cluster.server.refuse = |_| None;
    cluster.server.advance(1);
    cluster.server.round(&mut cluster.controllers);
    assert_eq!(cluster.active().len(), 1);
    cluster.server.answers.clear();
    cluster.wait(1);
    assert_eq!(cluster.active().len(), 2);
}

#[test]
fn more_pods_than_one_decision_takes_are_all_counted() {
    let mut cluster = Cluster::with_job(json!({"completions": 520, "parallelism": 520}));
    cluster.end_pods("Succeeded");
    assert_eq!(cluster.status()["succeeded"], 520);
    assert_eq!(cluster.server.events.last().unwrap(), "Completed: Job completed");
}

#[test]
fn the_largest_numbers_do_not_overflow() {
    let mut cluster = Cluster::with_job(json!({
        "completionMode": "Indexed", "completions": i32::MAX, "activeDeadlineSeconds": i64::MAX,
    }));
    cluster.server.patch("Job", "work", &json!({"status": {"failed": i32::MAX}}));
    cluster.fail_and_expect_retry_after(10);
}
