//! A node with two cores for one test. The pod that a test is about is called `p`.

use std::sync::Arc;
use std::time::Duration;

use kstore_agent_machinery::{Clock, Surroundings};
use kstore_cri::v1::{ContainerConfig, PodSandboxFilter};
use kstore_cri_double::{Double, Scratch};
use kstore_kubelet_volumes::FakeMounter;
use kstore_kubernetes_client::Client;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::api::Api;
use crate::KubeletOptions;
use crate::checkpoints::Checkpoints;
use crate::context::Context;

pub(super) struct TestNode {
    pub(super) api: Api,
    pub(super) double: Double,
    pub(super) kubelet: Option<(Arc<Context>, JoinSet<()>)>,
    checkpoints: Checkpoints,
    pub(super) dir: Scratch,
}

/// Lets virtual time pass.
pub(super) async fn pass(seconds: u64) {
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

/// A container that runs until it is stopped, with further fields.
pub(super) fn container(name: &str, mut fields: Value) -> Value {
    (fields["name"], fields["image"], fields["imagePullPolicy"]) =
        (json!(name), json!("app:1"), json!("IfNotPresent"));
    fields
}

pub(super) fn server(name: &str) -> Value {
    container(name, json!({}))
}

pub(super) fn script(name: &str, script: &str) -> Value {
    container(name, json!({"command": ["sh", "-c", script]}))
}

impl TestNode {
    pub(super) async fn new() -> Self {
        let (api, dir) = (Api::default(), Scratch::default());
        let double = Double::new("2026-01-01T00:00:00Z".parse().unwrap());
        double.add_image("app:1");
        double.add_image("app:2");
        let allocatable = json!({"cpu": "2", "memory": "1Gi", "pods": "110"});
        api.put(
            "nodes",
            json!({"metadata": {"name": "node"}, "status": {"allocatable": allocatable}}),
        );
        let checkpoints = Checkpoints::open(dir.join("checkpoints")).await.unwrap();
        let mut node = Self { api, double, kubelet: None, checkpoints, dir };
        node.restart().await;
        node
    }

    /// A node on which `p` was created three seconds ago.
    pub(super) async fn with(spec: Value) -> Self {
        let node = Self::new().await;
        node.create("p", spec);
        pass(3).await;
        node
    }

    /// Time stands still while file work is under way, so the old kubelet's has ended before the new one starts.
    pub(super) async fn restart(&mut self) {
        self.kubelet = None;
        tokio::time::sleep(Duration::from_millis(1)).await;
        let mut options = KubeletOptions {
            node_name: "node".into(),
            node_ips: vec![[192, 0, 2, 1].into()],
            root_dir: self.dir.join("kubelet"),
            pod_logs_dir: self.dir.join("logs"),
            container_logs_dir: self.dir.join("links"),
            container_log_max_size: 100,
            container_log_max_files: 3,
            pod_manifest_path: Some(self.dir.join("static.yaml")),
            resolv_conf: self.dir.join("resolv.conf"),
            cluster_dns: vec![[10, 96, 0, 10].into()],
            ..KubeletOptions::default()
        };
        options.node.cgroups_per_qos = false;
        options.node.eviction_hard.clear();
        options.node.image_gc_high_threshold = 100;
        let (double, client) = (self.double.clone(), Client::over(Arc::new(self.api.clone())));
        let surroundings =
            Surroundings { clock: Clock::new(move || double.now()), ..Surroundings::of(client) };
        let (options, mounter) = (options.prepared().unwrap(), Arc::new(FakeMounter::default()));
        let started = crate::start(
            &surroundings,
            options,
            self.double.runtime(),
            mounter,
            self.checkpoints.clone(),
        );
        self.kubelet = Some(started.await.unwrap());
    }

    pub(super) fn create(&self, name: &str, spec: Value) {
        self.api.put(
            "pods",
            json!({"metadata": {"name": name, "namespace": "default", "uid": name}, "spec": spec}),
        );
    }

    pub(super) async fn patch(&self, patch: Value) {
        self.api.patch_pod("p", &patch).unwrap();
        pass(3).await;
    }

    pub(super) fn delete(&self, name: &str, grace: i64) {
        let meta = json!({"deletionTimestamp": "2026-01-01T00:00:00Z", "deletionGracePeriodSeconds": grace});
        self.api.patch_pod(name, &json!({"metadata": meta})).unwrap();
    }

    pub(super) fn exists(&self) -> bool {
        self.api.find("pods", "p").is_some()
    }

    /// The newest status of a pod, even if it is gone.
    pub(super) fn status_of(&self, name: &str) -> Value {
        self.api.history("pods").iter().rfind(|pod| pod["metadata"]["name"] == name).unwrap()["status"].clone()
    }

    pub(super) fn status(&self) -> Value {
        self.status_of("p")
    }

    /// The status of the first container.
    pub(super) fn app(&self) -> Value {
        self.status()["containerStatuses"][0].clone()
    }

    pub(super) fn app_id(&self) -> String {
        self.app()["containerID"].as_str().unwrap().split_once("://").unwrap().1.to_owned()
    }

    pub(super) fn app_config(&self) -> ContainerConfig {
        self.double.container_config(&self.app_id())
    }

    pub(super) fn condition(&self, type_: &str) -> Value {
        let status = self.status();
        status["conditions"]
            .as_array()
            .unwrap()
            .iter()
            .find(|one| one["type"] == type_)
            .cloned()
            .unwrap_or_default()
    }

    pub(super) fn has_event(&self, message: &str) -> bool {
        self.api.history("events").iter().any(|event| event["message"] == message)
    }

    /// The subjects of one method's calls since the last look, with blanks between them.
    pub(super) fn calls(&self, method: &str) -> String {
        let calls = self.double.take_calls();
        calls
            .iter()
            .filter_map(|call| call.strip_prefix(method))
            .collect::<String>()
            .trim()
            .to_owned()
    }

    pub(super) async fn sandboxes(&self) -> Vec<String> {
        let all = self.double.runtime().list_pod_sandboxes(PodSandboxFilter::default()).await;
        all.unwrap().into_iter().map(|sandbox| sandbox.id).collect()
    }

    pub(super) fn count_files(&self, folder: &str) -> usize {
        std::fs::read_dir(self.dir.join(folder)).map_or(0, Iterator::count)
    }

    pub(super) async fn assert_nothing_is_left(&self) {
        assert!(self.sandboxes().await.is_empty());
        assert!(self.checkpoints.uids().await.is_empty());
        assert!(self.kubelet.as_ref().unwrap().0.pods.all().is_empty());
        assert_eq!(
            ["kubelet/pods", "logs", "links"].map(|folder| self.count_files(folder)),
            [0; 3]
        );
    }
}
