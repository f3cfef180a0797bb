//! The lives of hollow nodes and their pods.

use kstore_agent_machinery::Controller;
use kstore_agent_testing::{Server, target};
use serde_json::{Value, json};

use super::*;

struct Cluster {
    server: Server,
    node: Vec<Controller>,
}

impl Cluster {
    fn new() -> Self {
        let node = agent(vec![HollowOptions {
            cpus: 4,
            completes_jobs: true,
            ..HollowOptions::named("n")
        }])
        .controllers;
        Self { server: Server::new(), node }
    }

    /// Creates a pod of 2 CPUs with annotations, which are named without their prefix.
    fn create(&mut self, name: &str, policy: &str, annotations: &[(&str, &str)]) -> Value {
        let annotations: BTreeMap<_, _> = annotations
            .iter()
            .map(|(key, value)| (format!("hollow.kstore.io/{key}"), value))
            .collect();
        self.server.put(json!({
            "kind": "Pod", "metadata": {"name": name, "annotations": annotations},
            "spec": {"nodeName": "n", "restartPolicy": policy, "initContainers": [{"name": "i", "image": "i"}],
                     "containers": [{"name": "c", "image": "x:1", "resources": {"requests": {"cpu": "2"}}}]},
        }));
        self.status_after(0, name)
    }

    fn status_after(&mut self, seconds: i64, pod: &str) -> Value {
        self.server.advance(seconds);
        self.server.settle(&mut self.node);
        self.server.find("Pod", pod).unwrap_or_default()["status"].clone()
    }

    fn fail(&mut self, how: Option<&str>) {
        self.server.patch(
            "Node",
            "n",
            &json!({"metadata": {"annotations": {"hollow.kstore.io/fail": how}}}),
        );
    }
}

#[test]
fn a_pod_runs_with_the_lowest_free_address() {
    let mut cluster = Cluster::new();
    let status = cluster.create("a", "Always", &[]);
    assert_eq!(status["phase"], "Running");
    assert_eq!(status["containerStatuses"][0]["ready"], true);
    assert_eq!(status["initContainerStatuses"][0]["state"]["terminated"]["reason"], "Completed");
    assert_eq!(cluster.create("b", "Always", &[])["podIP"], "10.244.0.2");
    cluster.server.remove("Pod", "a");
    assert_eq!(cluster.create("c", "Always", &[])["podIP"], "10.244.0.1");
}

#[test]
fn a_pod_starts_and_ends_when_its_annotations_say_so() {
    for (code, policy, end) in [
        ("0", "Never", "Succeeded"),
        ("3", "Never", "Failed"),
        ("0", "OnFailure", "Succeeded"),
        ("3", "OnFailure", "Running"),
        ("0", "Always", "Running"),
    ] {
        let mut cluster = Cluster::new();
        let says = [("exit-code", code), ("start-seconds", "2"), ("run-seconds", "5")];
        assert_eq!(cluster.create("p", policy, &says)["phase"], "Pending");
        assert_eq!(cluster.status_after(2, "p")["phase"], "Running");
        assert_eq!(cluster.status_after(5, "p")["phase"], end, "{code} {policy}");
    }
}

#[test]
fn a_crashing_container_is_restarted_after_longer_and_longer_waits() {
    let mut cluster = Cluster::new();
    cluster.create("p", "Always", &[("exit-code", "1")]);
    for (seconds, restarts) in [(9, 1), (1, 2), (19, 2), (1, 3)] {
        let container = &cluster.status_after(seconds, "p")["containerStatuses"][0];
        assert_eq!(container["restartCount"], restarts);
        assert_eq!(container["state"]["waiting"]["reason"], "CrashLoopBackOff");
    }
}

#[test]
fn a_pod_that_does_not_fit_fails() {
    let mut cluster = Cluster::new();
    let [_, second, third] = ["a", "b", "c"].map(|name| cluster.create(name, "Always", &[]));
    assert_eq!(second["phase"], "Running");
    assert_eq!(third["reason"], "OutOfcpu");
    assert_eq!(
        third["message"],
        "Pod was rejected: Node didn't have enough resource: cpu, requested: 2000, used: 4000, \
         capacity: 4000"
    );
}

#[test]
fn a_deleted_pod_goes_at_once_or_fails_if_a_finalizer_keeps_it() {
    let mut cluster = Cluster::new();
    for (name, finalizers, phase) in
        [("a", json!([]), json!(null)), ("b", json!(["x/y"]), json!("Failed"))]
    {
        cluster.create(name, "Always", &[]);
        cluster.server.patch("Pod", name, &json!({"metadata": {"finalizers": finalizers}}));
        cluster.server.delete(&target("Pod", name), None, None);
        assert_eq!(cluster.status_after(0, name)["phase"], phase);
    }
}

#[test]
fn another_image_starts_the_container_again() {
    let mut cluster = Cluster::new();
    cluster.create("p", "Always", &[]);
    cluster.server.patch(
        "Pod",
        "p",
        &json!({"spec": {"containers": [{"name": "c", "image": "x:2"}]}}),
    );
    let status = &cluster.status_after(0, "p")["containerStatuses"][0];
    assert_eq!((&status["image"], &status["restartCount"]), (&json!("x:2"), &json!(1)));
}

#[test]
fn a_node_renews_its_lease_and_starts_pods_unless_it_is_silent() {
    let mut cluster = Cluster::new();
    let renews_within = |cluster: &mut Cluster, seconds| {
        let before = cluster.server.find("Lease", "kube-node-lease/n");
        cluster.status_after(seconds, "p");
        cluster.server.find("Lease", "kube-node-lease/n") != before
    };
    assert_eq!([0, 4, 6].map(|seconds| renews_within(&mut cluster, seconds)), [true, false, true]);
    cluster.fail(Some("silent"));
    assert!(!renews_within(&mut cluster, 60));
    assert!(cluster.create("p", "Always", &[]).is_null());
    cluster.fail(None);
    assert_eq!(cluster.status_after(0, "p")["phase"], "Running");
}

#[test]
fn a_pod_keeps_its_address_when_its_node_restarts_with_another_network() {
    let mut cluster = Cluster::new();
    cluster.create("p", "Always", &[]);
    let pod_network = ([10, 9, 0, 0].into(), 16);
    cluster.node =
        agent(vec![HollowOptions { pod_network, ..HollowOptions::named("n") }]).controllers;
    cluster.server.patch("Pod", "p", &json!({"metadata": {"labels": {"seen": "again"}}}));
    assert_eq!(cluster.status_after(0, "p")["podIP"], "10.244.0.1");
}

#[test]
fn a_job_does_not_run_for_ever() {
    let mut cluster = Cluster::new();
    cluster.create("p", "OnFailure", &[]);
    assert_eq!(cluster.status_after(5, "p")["phase"], "Running");
    let job = json!({"kind": "Job", "name": "j", "uid": "j", "controller": true});
    cluster.server.patch("Pod", "p", &json!({"metadata": {"ownerReferences": [job]}}));
    assert_eq!(cluster.status_after(0, "p")["phase"], "Succeeded");
}
