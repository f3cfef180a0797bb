//! Kubeconfigs that hold no key: the one in `cluster-info`, and the kubelet's.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kstore_kubernetes_client::{Config, Credentials};
use serde_json::json;

/// A server and its authority, without credentials.
pub(super) fn anonymous(server: &str, authority: &str) -> Config {
    Config {
        server: server.to_owned(),
        authorities: Some(authority.to_owned()),
        server_name: None,
        trust_anyone: false,
        identity: None,
        credentials: Credentials::Nothing,
    }
}

pub(super) fn without_user(cluster: &Config) -> String {
    with_cluster("", cluster)
}

/// The user's certificate and key lie together in a file, where they are rotated.
pub(super) fn with_identity_file(cluster: &Config, file: &Path) -> String {
    let (cluster, file) = (with_cluster("default-cluster", cluster), json!(file.to_string_lossy()));
    format!(
        "{cluster}\
users:
- name: default-auth
  user:
    client-certificate: {file}
    client-key: {file}
contexts:
- name: default-context
  context:
    cluster: default-cluster
    user: default-auth
current-context: default-context
"
    )
}

fn with_cluster(name: &str, cluster: &Config) -> String {
    let fields = [
        (
            "certificate-authority-data",
            cluster.authorities.as_ref().map(|pem| STANDARD.encode(pem)),
        ),
        ("insecure-skip-tls-verify", cluster.trust_anyone.then(|| "true".to_owned())),
        ("server", Some(cluster.server.clone())),
        ("tls-server-name", cluster.server_name.clone()),
    ];
    let fields: String = fields
        .into_iter()
        .filter_map(|(key, value)| Some(format!("    {key}: {}\n", value?)))
        .collect();
    format!("apiVersion: v1\nkind: Config\nclusters:\n- name: \"{name}\"\n  cluster:\n{fields}")
}
