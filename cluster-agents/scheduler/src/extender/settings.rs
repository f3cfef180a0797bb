//! An entry of `extenders` in the configuration, and the client that it describes.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use kstore_agent_machinery::flags;
use kstore_kubernetes_client::{Client, Config};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::config::require;
use crate::snapshot::PodInfo;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);

/// An empty verb is not called.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Settings {
    pub(super) url_prefix: String,
    pub(super) filter_verb: String,
    pub(super) prioritize_verb: String,
    pub(super) preempt_verb: String,
    pub(super) bind_verb: String,
    pub(super) weight: i32,
    pub(super) node_cache_capable: bool,
    pub(super) ignorable: bool,
    #[serde(rename = "enableHTTPS")]
    enable_https: bool,
    tls_config: Value,
    http_timeout: Option<String>,
    managed_resources: Vec<Managed>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Managed {
    name: String,
    ignored_by_scheduler: bool,
}

#[derive(Clone, Deserialize)]
#[serde(try_from = "Settings")]
pub(crate) struct Extender {
    pub(super) settings: Arc<Settings>,
    pub(super) timeout: Duration,
    pub(crate) client: Client,
}

/// Its settings may hold a key, which is not for logs.
impl std::fmt::Debug for Extender {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Extender").field(&self.settings.url_prefix).finish()
    }
}

impl TryFrom<Settings> for Extender {
    type Error = String;

    fn try_from(settings: Settings) -> Result<Self, String> {
        let is_weighted = settings.prioritize_verb.is_empty() || settings.weight > 0;
        require(is_weighted, "an extender that prioritizes needs a positive weight")?;
        let mut timeout = Duration::ZERO;
        flags::duration(&mut timeout, settings.http_timeout.as_deref().unwrap_or("0s"))?;
        Ok(Self {
            timeout: if timeout.is_zero() { DEFAULT_TIMEOUT } else { timeout },
            client: Client::new(&Config::of_kubeconfig(&kubeconfig(&settings), Path::new(""))?)?,
            settings: Arc::new(settings),
        })
    }
}

/// `tlsConfig` says what a kubeconfig says, under other names. As upstream, `enableHTTPS` without
/// an authority trusts any server.
fn kubeconfig(settings: &Settings) -> Value {
    let given = |name: &str| settings.tls_config[name].as_str().filter(|text| !text.is_empty());
    let is_insecure = settings.tls_config["insecure"] == true
        || settings.url_prefix.starts_with("http:")
        || settings.enable_https && given("caFile").or(given("caData")).is_none();
    json!({
        "current-context": "it",
        "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
        "clusters": [{"name": "it", "cluster": {
            "server": settings.url_prefix, "tls-server-name": given("serverName"),
            "certificate-authority": given("caFile"), "certificate-authority-data": given("caData"),
            "insecure-skip-tls-verify": is_insecure,
        }}],
        "users": [{"name": "it", "user": {
            "client-certificate": given("certFile"), "client-certificate-data": given("certData"),
            "client-key": given("keyFile"), "client-key-data": given("keyData"),
        }}],
    })
}

impl Extender {
    pub(crate) fn binds(&self) -> bool {
        !self.settings.bind_verb.is_empty()
    }

    /// The resources that `NodeResourcesFit` is to leave to it.
    pub(crate) fn ignored_resources(&self) -> impl Iterator<Item = &String> {
        let managed = self.settings.managed_resources.iter();
        managed.filter(|one| one.ignored_by_scheduler).map(|one| &one.name)
    }

    pub(super) fn is_interested(&self, pod: &PodInfo) -> bool {
        let managed = &self.settings.managed_resources;
        let resources = pod.containers().flat_map(|container| &container.resources);
        let mut lists = resources.flat_map(|both| both.requests.iter().chain(&both.limits));
        managed.is_empty()
            || lists.any(|list| managed.iter().any(|one| list.contains_key(&one.name)))
    }
}
