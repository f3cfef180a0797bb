//! The roles and bindings that let machines join, under kubeadm's names.

use serde_json::{Value, json};

const VERSION: &str = "rbac.authorization.k8s.io/v1";

pub(super) const ADMINS: &str = "kubeadm:cluster-admins";
pub(super) const BOOTSTRAPPERS: &str = "system:bootstrappers:kubeadm:default-node-token";
pub(super) const NODES: &str = "system:nodes";
const ANONYMOUS: &str = "system:anonymous";

/// Bindings of built-in cluster roles: name, role and group.
const BINDINGS: [[&str; 3]; 4] = [
    [ADMINS, "cluster-admin", ADMINS],
    ["kubeadm:kubelet-bootstrap", "system:node-bootstrapper", BOOTSTRAPPERS],
    [
        "kubeadm:node-autoapprove-bootstrap",
        "system:certificates.k8s.io:certificatesigningrequests:nodeclient",
        BOOTSTRAPPERS,
    ],
    [
        "kubeadm:node-autoapprove-certificate-rotation",
        "system:certificates.k8s.io:certificatesigningrequests:selfnodeclient",
        NODES,
    ],
];

pub(super) fn objects() -> Vec<Value> {
    let get = |resource: &str, names: &[&str]| json!({"apiGroups": [""], "resources": [resource], "resourceNames": names, "verbs": ["get"]});
    let map = |name| get("configmaps", &[name]);
    let machines = [BOOTSTRAPPERS, NODES];
    let grants = [
        grant("", "kubeadm:get-nodes", &get("nodes", &[]), &[BOOTSTRAPPERS]),
        grant(
            "kube-public",
            "kubeadm:bootstrap-signer-clusterinfo",
            &map("cluster-info"),
            &[ANONYMOUS],
        ),
        grant("kube-system", "kubeadm:nodes-kubeadm-config", &map("kubeadm-config"), &machines),
        grant("kube-system", "kubeadm:kubelet-config", &map("kubelet-config"), &machines),
        grant(
            "kube-system",
            "kubeadm:kubeadm-certs",
            &get("secrets", &["kubeadm-certs"]),
            &[BOOTSTRAPPERS],
        ),
    ];
    let bindings = BINDINGS.map(|[name, role, group]| binding("", name, role, &[group]));
    grants.into_iter().flatten().chain(bindings).collect()
}

/// A hollow node watches its lease, which the node authorizer does not allow.
pub(super) fn for_hollow_nodes() -> [Value; 2] {
    let leases = json!({"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["list", "watch"]});
    grant("", "kstore:watch-leases", &leases, &[NODES])
}

/// A role with one rule, and its binding. Without a namespace they are cluster-wide.
fn grant(namespace: &str, name: &str, rule: &Value, subjects: &[&str]) -> [Value; 2] {
    let role = json!({
        "apiVersion": VERSION, "kind": role_kind(namespace),
        "metadata": {"namespace": namespace, "name": name},
        "rules": [rule],
    });
    [role, binding(namespace, name, name, subjects)]
}

fn binding(namespace: &str, name: &str, role: &str, subjects: &[&str]) -> Value {
    let subject = |name: &&str| {
        let kind = if *name == ANONYMOUS { "User" } else { "Group" };
        json!({"kind": kind, "name": name})
    };
    let kind = role_kind(namespace);
    json!({
        "apiVersion": VERSION, "kind": format!("{kind}Binding"),
        "metadata": {"namespace": namespace, "name": name},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": kind, "name": role},
        "subjects": subjects.iter().map(subject).collect::<Vec<_>>(),
    })
}

fn role_kind(namespace: &str) -> &'static str {
    if namespace.is_empty() { "ClusterRole" } else { "Role" }
}
