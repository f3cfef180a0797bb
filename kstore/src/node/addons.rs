//! The objects that a cluster with real nodes begins with.

use futures_util::future::BoxFuture;
use kstore_agent_machinery::rest::{self, FailureKind};
use kstore_kubernetes_client::Client;
use serde_json::{Value, json};

const RBAC: &str = "rbac.authorization.k8s.io";

/// Lets proxy, pod network and DNS watch what they need under their node's identity.
const ROLE: &str = "kstore:node-network";

pub(super) const DNS_SERVICE: &str = "/api/v1/namespaces/kube-system/services/kube-dns";

/// Creates those that are missing; what an operator has changed stays.
pub(crate) fn install(
    admin: Client,
    service_range: &str,
) -> BoxFuture<'static, Result<(), String>> {
    let objects = objects(service_range);
    Box::pin(async move {
        for (collection, object) in objects? {
            let created = create_if_missing(&admin, collection, &object).await;
            created.map_err(|error| format!("create an object in {collection}: {error}"))?;
        }
        Ok(())
    })
}

fn objects(service_range: &str) -> Result<Vec<(&'static str, Value)>, String> {
    let first_range = service_range.split(',').next().and_then(|range| range.parse().ok());
    let dns = first_range.and_then(kstore_dns::cluster_ip);
    let dns = dns.ok_or_else(|| format!("{service_range} has no address for DNS"))?;
    let role = json!({"metadata": {"name": ROLE}, "rules": kstore_network::rbac_rules()});
    let binding = json!({
        "metadata": {"name": ROLE},
        "roleRef": {"apiGroup": RBAC, "kind": "ClusterRole", "name": ROLE},
        "subjects": [{"apiGroup": RBAC, "kind": "Group", "name": "system:nodes"}],
    });
    let mut objects = vec![
        ("/apis/rbac.authorization.k8s.io/v1/clusterroles", role),
        ("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", binding),
        ("/api/v1/namespaces/kube-system/services", kstore_dns::service(dns)),
    ];
    objects.extend(kstore_kubelet_volumes::default_storage());
    Ok(objects)
}

/// Looks first, since creating a service again fails for its address, not for its name.
async fn create_if_missing(admin: &Client, collection: &str, object: &Value) -> Result<(), String> {
    let name = object["metadata"]["name"].as_str().unwrap_or_default();
    if find(admin, &format!("{collection}/{name}")).await?.is_some() {
        return Ok(());
    }
    match rest::exchange(admin, "POST", collection, object).await {
        Err(failure) if failure.kind != FailureKind::AlreadyExists => Err(failure.message),
        _ => Ok(()),
    }
}

/// Reads an object that may not exist.
pub(crate) async fn find(client: &Client, path: &str) -> Result<Option<Value>, String> {
    match rest::exchange(client, "GET", path, &Value::Null).await {
        Ok(object) => Ok(Some(object)),
        Err(failure) if failure.kind == FailureKind::NotFound => Ok(None),
        Err(failure) => Err(failure.message),
    }
}
