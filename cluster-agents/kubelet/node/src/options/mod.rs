//! The options of a node, with upstream's defaults.

mod flags;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use kstore_agent_machinery::objects::quantity::Amounts;
use kstore_cri::v1::CgroupDriver;
use kstore_kubernetes_types::core::Taint;

pub use flags::flags;

use crate::{Signal, Threshold};

const DEFAULT_EVICTION_HARD: [(Signal, Threshold); 5] = [
    (Signal::Memory, Threshold::Absolute(100 << 20)),
    (Signal::NodeFs, Threshold::percent(10)),
    (Signal::NodeFsInodes, Threshold::percent(5)),
    (Signal::ImageFs, Threshold::percent(15)),
    (Signal::ImageFsInodes, Threshold::percent(5)),
];

const DECLARED_FEATURES: [&str; 4] = [
    "ExtendWebSocketsToKubelet",
    "InPlacePodLevelResourcesVerticalScaling",
    "InPlacePodVerticalScalingInitContainers",
    "RestartAllContainersOnContainerExits",
];

/// What a node is called, has and keeps free. [`flags`] explains the fields that are named after a flag.
#[derive(Clone, Debug)]
pub struct NodeOptions {
    /// The name of the Node.
    pub name: String,
    /// Its addresses; if empty, that of the default route.
    pub node_ips: Vec<IpAddr>,
    /// The kubelet's directory. Its file system is `nodefs`.
    pub root_dir: PathBuf,
    /// Where the logs of containers are.
    pub pod_logs_dir: PathBuf,
    /// The port of the kubelet's server.
    pub port: u16,
    /// The Node's `declaredFeatures`, sorted.
    pub declared_features: Vec<String>,
    /// `--register-node`
    pub register_node: bool,
    /// `--node-labels`
    pub labels: BTreeMap<String, String>,
    /// `--register-with-taints`
    pub taints: Vec<Taint>,
    /// `--provider-id`
    pub provider_id: Option<String>,
    /// `--cloud-provider`
    pub external_cloud: bool,
    /// `--node-status-report-frequency`
    pub status_report_frequency: Duration,
    /// `--max-pods`
    pub max_pods: u32,
    /// `--pod-max-pids`
    pub pod_max_pids: i64,
    /// `--kube-reserved`
    pub kube_reserved: Amounts,
    /// `--system-reserved`
    pub system_reserved: Amounts,
    /// `--cgroup-root`
    pub cgroup_root: String,
    /// `--cgroup-driver`
    pub cgroup_driver: CgroupDriver,
    /// `--cgroups-per-qos`
    pub cgroups_per_qos: bool,
    /// `--cpu-cfs-quota`
    pub cpu_cfs_quota: bool,
    /// `--eviction-hard`
    pub eviction_hard: BTreeMap<Signal, Threshold>,
    /// `--eviction-soft`
    pub eviction_soft: BTreeMap<Signal, Threshold>,
    /// `--eviction-soft-grace-period`
    pub eviction_soft_grace_period: BTreeMap<Signal, Duration>,
    /// `--eviction-max-pod-grace-period`
    pub eviction_max_pod_grace_period: u32,
    /// `--eviction-minimum-reclaim`
    pub eviction_minimum_reclaim: BTreeMap<Signal, Threshold>,
    /// `--eviction-pressure-transition-period`
    pub eviction_pressure_transition_period: Duration,
    /// `--image-gc-high-threshold`
    pub image_gc_high_threshold: u8,
    /// `--image-gc-low-threshold`
    pub image_gc_low_threshold: u8,
    /// `--minimum-image-ttl-duration`
    pub minimum_image_ttl: Duration,
    /// `--pod-infra-container-image`
    pub sandbox_image: Option<String>,
}

impl Default for NodeOptions {
    fn default() -> Self {
        Self {
            name: String::new(),
            node_ips: Vec::new(),
            root_dir: "/var/lib/kubelet".into(),
            pod_logs_dir: "/var/log/pods".into(),
            port: 10250,
            declared_features: DECLARED_FEATURES.map(str::to_owned).into(),
            register_node: true,
            labels: BTreeMap::new(),
            taints: Vec::new(),
            provider_id: None,
            external_cloud: false,
            status_report_frequency: Duration::from_secs(300),
            max_pods: 110,
            pod_max_pids: -1,
            kube_reserved: Amounts::new(),
            system_reserved: Amounts::new(),
            cgroup_root: "/".to_owned(),
            cgroup_driver: CgroupDriver::Cgroupfs,
            cgroups_per_qos: true,
            cpu_cfs_quota: true,
            eviction_hard: DEFAULT_EVICTION_HARD.into(),
            eviction_soft: BTreeMap::new(),
            eviction_soft_grace_period: BTreeMap::new(),
            eviction_max_pod_grace_period: 0,
            eviction_minimum_reclaim: BTreeMap::new(),
            eviction_pressure_transition_period: Duration::from_secs(300),
            image_gc_high_threshold: 85,
            image_gc_low_threshold: 80,
            minimum_image_ttl: Duration::from_secs(120),
            sandbox_image: None,
        }
    }
}

impl AsMut<Self> for NodeOptions {
    fn as_mut(&mut self) -> &mut Self {
        self
    }
}

impl NodeOptions {
    /// Checks what no single flag can.
    pub(crate) fn validate(&self) -> Result<(), String> {
        let (low, high) = (self.image_gc_low_threshold, self.image_gc_high_threshold);
        if low >= high || high > 100 {
            return Err(format!("the image GC thresholds must be 0 <= {low} < {high} <= 100"));
        }
        if self.pod_max_pids > 0 && !self.cgroups_per_qos {
            return Err("--pod-max-pids needs --cgroups-per-qos".to_owned());
        }
        let lacks_grace = |signal: &&Signal| !self.eviction_soft_grace_period.contains_key(signal);
        match self.eviction_soft.keys().find(lacks_grace) {
            Some(signal) => {
                Err(format!("the soft threshold {} has no grace period", signal.name()))
            }
            None => Ok(()),
        }
    }
}
