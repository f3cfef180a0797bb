//! The objects that users create, with settings drawn by chance. All objects of an app have its name.

use serde_json::{Value, json};

use super::HIGHEST_PRIORITY;
use crate::simulation::Simulation;

fn manifest(api_version: &str, kind: &str, namespace: &str, name: &str) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"namespace": namespace, "name": name}})
}

pub(super) fn namespace(name: &str) -> Value {
    manifest("v1", "Namespace", "", name)
}

pub(super) fn priority_classes() -> [Value; 2] {
    [("medium", HIGHEST_PRIORITY / 2), ("high", HIGHEST_PRIORITY)].map(|(name, value)| {
        let mut class = manifest("scheduling.k8s.io/v1", "PriorityClass", "", name);
        class["value"] = value.into();
        class
    })
}

/// One of few images, so that some rollouts are rollbacks.
pub(super) fn image(chance: &Simulation) -> String {
    format!("app:{}", chance.between(1, 4))
}

/// An app that is about to be created.
pub(super) struct App<'a> {
    pub(super) chance: &'a Simulation,
    pub(super) namespace: &'a str,
    pub(super) name: String,
}

impl App<'_> {
    fn object(&self, api_version: &str, kind: &str, spec: Value) -> Value {
        let mut object = manifest(api_version, kind, self.namespace, &self.name);
        object["spec"] = spec;
        object
    }

    fn selector(&self) -> Value {
        json!({"matchLabels": {"app": self.name}})
    }

    fn template(&self) -> Value {
        let chance = self.chance;
        let tolerations = ["not-ready", "unreachable"].map(|taint| {
            json!({"key": format!("node.kubernetes.io/{taint}"), "operator": "Exists",
                   "effect": "NoExecute", "tolerationSeconds": 10})
        });
        let requests = json!({"cpu": chance.one_of(["250m", "500m", "1"])});
        json!({
            "metadata": {
                "labels": {"app": self.name},
                "annotations": {
                    "hollow.kstore.io/start-seconds": chance.one_of(["0", "1", "3"]),
                    "hollow.kstore.io/stop-seconds": chance.one_of(["0", "2"]),
                },
            },
            "spec": {
                "automountServiceAccountToken": false,
                "priorityClassName": chance.one_of(["", "", "medium", "high"]),
                "tolerations": tolerations,
                "containers": [{"name": "app", "image": image(chance), "resources": {"requests": requests}}],
            },
        })
    }

    pub(super) fn deployment(&self) -> Value {
        let chance = self.chance;
        let strategy = match chance.one_of([(0, 0), (0, 1), (1, 0), (1, 0), (1, 1), (2, 0)]) {
            (0, 0) => json!({"type": "Recreate"}),
            (surge, unavailable) => {
                json!({"rollingUpdate": {"maxSurge": surge, "maxUnavailable": unavailable}})
            }
        };
        let spec = json!({
            "replicas": chance.between(2, 5), "selector": self.selector(), "template": self.template(),
            "strategy": strategy, "minReadySeconds": chance.one_of([0, 0, 2]),
            "revisionHistoryLimit": chance.between(0, 2),
        });
        self.object("apps/v1", "Deployment", spec)
    }

    pub(super) fn stateful_set(&self) -> Value {
        let spec = json!({
            "replicas": self.chance.between(2, 4), "selector": self.selector(), "template": self.template(),
            "serviceName": self.name,
            "podManagementPolicy": self.chance.one_of(["OrderedReady", "OrderedReady", "Parallel"]),
        });
        self.object("apps/v1", "StatefulSet", spec)
    }

    /// Its pods request nothing, so that every node has room for one.
    pub(super) fn daemon_set(&self) -> Value {
        let mut template = self.template();
        template["spec"]["containers"][0]["resources"] = json!({});
        self.object(
            "apps/v1",
            "DaemonSet",
            json!({"selector": self.selector(), "template": template}),
        )
    }

    pub(super) fn job(&self) -> Value {
        let chance = self.chance;
        let mut template = self.template();
        template["spec"]["restartPolicy"] = "Never".into();
        let annotations = &mut template["metadata"]["annotations"];
        annotations["hollow.kstore.io/exit-code"] = if chance.one_in(6) { "1" } else { "0" }.into();
        annotations["hollow.kstore.io/run-seconds"] = chance.one_of(["1", "4"]).into();
        let spec = json!({
            "completions": chance.between(1, 5), "parallelism": chance.between(1, 3), "backoffLimit": 3,
            "completionMode": chance.one_of(["NonIndexed", "NonIndexed", "Indexed"]),
            "podReplacementPolicy": chance.one_of(["TerminatingOrFailed", "Failed"]),
            "template": template,
        });
        self.object("batch/v1", "Job", spec)
    }

    pub(super) fn service(&self) -> Value {
        self.object(
            "v1",
            "Service",
            json!({"selector": {"app": self.name}, "ports": [{"port": 80}]}),
        )
    }

    pub(super) fn budget(&self, min_available: u64) -> Value {
        let spec = json!({"selector": self.selector(), "minAvailable": min_available});
        self.object("policy/v1", "PodDisruptionBudget", spec)
    }

    /// A dependent that only the garbage collector looks after.
    pub(super) fn config_map(&self, owner: &Value) -> Value {
        let mut map = manifest("v1", "ConfigMap", self.namespace, &self.name);
        map["metadata"]["ownerReferences"] = json!([{
            "apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": self.name,
            "uid": owner["metadata"]["uid"], "blockOwnerDeletion": true,
        }]);
        map
    }
}
