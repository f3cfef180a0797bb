//! `KubeSchedulerConfiguration` of `kubescheduler.config.k8s.io/v1`, as it is written.

use std::collections::BTreeMap;
use std::time::Duration;

use kstore_agent_machinery::BackOff;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::extender;
use crate::profile::Framework;

/// Fields that are not about scheduling decisions. The binary reads those that it knows.
const ABOUT_THE_PROCESS: [&str; 6] = [
    "clientConnection",
    "leaderElection",
    "parallelism",
    "enableProfiling",
    "enableContentionProfiling",
    "delayCacheUntilActive",
];

/// How the scheduler is configured. The default is upstream's default profile.
#[derive(Clone, Debug, Default)]
pub struct SchedulerOptions {
    pub(crate) file: File,
}

impl SchedulerOptions {
    /// Reads a `KubeSchedulerConfiguration`, or says what is wrong with it.
    pub fn of_configuration(file: &Value) -> Result<Self, String> {
        require(
            file["apiVersion"] == "kubescheduler.config.k8s.io/v1"
                && file["kind"] == "KubeSchedulerConfiguration",
            "it is no KubeSchedulerConfiguration of kubescheduler.config.k8s.io/v1",
        )?;
        let mut fields = untyped(file);
        fields.retain(|name, _| !ABOUT_THE_PROCESS.contains(&name.as_str()));
        let file: File = parse(&without_nulls(fields.into()))?;
        let BackOff { first, most } = file.back_off();
        require(!first.is_zero(), "podInitialBackoffSeconds must be positive")?;
        require(first <= most, "podMaxBackoffSeconds must be at least podInitialBackoffSeconds")?;
        let binders = file.extenders.iter().filter(|extender| extender.binds());
        require(binders.count() <= 1, "only one extender can bind")?;
        Framework::new(&file)?;
        Ok(Self { file })
    }
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct File {
    pub(crate) percentage_of_nodes_to_score: usize,
    pod_initial_backoff_seconds: Option<u32>,
    pod_max_backoff_seconds: Option<u32>,
    pub(crate) profiles: Vec<Profile>,
    pub(crate) extenders: Vec<extender::Extender>,
}

impl File {
    pub(crate) fn back_off(&self) -> BackOff {
        BackOff {
            first: Duration::from_secs(self.pod_initial_backoff_seconds.map_or(1, u64::from)),
            most: Duration::from_secs(self.pod_max_backoff_seconds.map_or(10, u64::from)),
        }
    }
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Profile {
    pub(crate) scheduler_name: Option<String>,
    pub(crate) percentage_of_nodes_to_score: Option<usize>,
    pub(crate) plugins: BTreeMap<Point, PluginSet>,
    plugin_config: Vec<PluginConfig>,
}

impl Profile {
    /// The arguments of a plugin; always an object.
    pub(crate) fn args(&self, plugin: &str) -> Value {
        let found = self.plugin_config.iter().find(|config| config.name == plugin);
        found.map(|config| untyped(&config.args)).unwrap_or_default().into()
    }
}

/// An extension point.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Point {
    #[serde(rename = "multiPoint")]
    All,
    PreEnqueue,
    QueueSort,
    PreFilter,
    Filter,
    PostFilter,
    PreScore,
    Score,
    Reserve,
    Permit,
    PreBind,
    Bind,
    PostBind,
    PlacementGenerate,
    PlacementScore,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct PluginSet {
    pub(crate) enabled: Vec<Choice>,
    disabled: Vec<Choice>,
}

impl PluginSet {
    pub(crate) fn disables(&self, plugin: &str) -> bool {
        self.disabled.iter().any(|choice| choice.name == plugin || choice.name == "*")
    }
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Choice {
    pub(crate) name: String,
    pub(crate) weight: u32,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct PluginConfig {
    name: String,
    args: Value,
}

/// The fields of an object but `apiVersion` and `kind`.
fn untyped(object: &Value) -> Map<String, Value> {
    let mut fields = object.as_object().cloned().unwrap_or_default();
    fields.retain(|name, _| name != "apiVersion" && name != "kind");
    fields
}

/// In YAML a field without a value is null, and means its default.
fn without_nulls(value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            let given = fields.into_iter().filter(|(_, value)| !value.is_null());
            given.map(|(name, value)| (name, without_nulls(value))).collect()
        }
        Value::Array(items) => items.into_iter().map(without_nulls).collect(),
        plain => plain,
    }
}

pub(crate) fn parse<T: DeserializeOwned>(value: &Value) -> Result<T, String> {
    T::deserialize(value).map_err(|why| why.to_string())
}

pub(crate) fn require(holds: bool, otherwise: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(otherwise.to_owned()) }
}
