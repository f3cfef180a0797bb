//! The settings of all controllers, and the flags of upstream's controller manager that set them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kstore_agent_machinery::flags::{BOOL, FILE, Flag, duration, optional, parsed};
use kstore_pki::{Pair, SigningKey};

use crate::nodes::check_cloud_provider;
use crate::{AutoscalerOptions, NodeIpamOptions, NodeLifecycleOptions, Signer};

const YEAR: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// What the controllers need to be told.
#[derive(Clone, Debug)]
pub struct ControllerOptions {
    /// Which of them run: `*` for those that are on by default, `name`, `-name`, separated by commas.
    pub controllers: String,
    /// The horizontal pod autoscaler.
    pub autoscaler: AutoscalerOptions,

    // Storage.
    /// How often a pending claim repeats the event that says what it waits for.
    pub claim_binder_sync_period: Duration,
    /// Whether external provisioners are asked for volumes.
    pub enable_dynamic_provisioning: bool,
    /// Whether an unready node keeps a volume that it does not unmount.
    pub disable_force_detach_on_timeout: bool,

    // Identity.
    /// The certificates, as PEM, that are published to every namespace as those of the API server's authority.
    pub root_ca: Option<String>,
    /// Signs the tokens in secrets of service accounts.
    pub service_account_key: Option<Arc<SigningKey>>,
    /// How long a generated token secret may be unused.
    pub legacy_token_clean_up_period: Duration,
    /// The authorities that issue certificates: one for all signers under `None`, or one for each signer.
    pub signing_authorities: BTreeMap<Option<Signer>, Pair>,
    /// The longest lifetime of an issued certificate.
    pub signing_duration: Duration,

    // Nodes.
    /// How many finished pods may stay in the cluster; all of them if it is zero or less.
    pub finished_pods_most: i64,
    /// Grace periods and eviction rates.
    pub node_lifecycle: NodeLifecycleOptions,
    /// The ranges of pod addresses.
    pub node_ipam: NodeIpamOptions,

    // Network.
    /// How many pods an EndpointSlice may hold.
    pub endpoints_per_slice: usize,
    /// How many addresses of an Endpoints subset are mirrored.
    pub mirrored_per_subset: usize,
}

impl Default for ControllerOptions {
    fn default() -> Self {
        Self {
            controllers: "*".to_owned(),
            autoscaler: AutoscalerOptions::default(),
            // Storage.
            claim_binder_sync_period: Duration::from_secs(15),
            enable_dynamic_provisioning: true,
            disable_force_detach_on_timeout: false,
            // Identity.
            root_ca: None,
            service_account_key: None,
            legacy_token_clean_up_period: YEAR,
            signing_authorities: BTreeMap::new(),
            signing_duration: YEAR,
            // Nodes.
            finished_pods_most: 12_500,
            node_lifecycle: NodeLifecycleOptions::default(),
            node_ipam: NodeIpamOptions::default(),
            // Network.
            endpoints_per_slice: 100,
            mirrored_per_subset: 1000,
        }
    }
}

/// The flag for the `certificate` or the `key` of a signer's authority.
macro_rules! signing_flag {
    ($name:literal, $signer:expr, $half:ident) => {
        Flag {
            name: concat!("cluster-signing-", $name, "-file"),
            value: FILE,
            help: concat!("the ", stringify!($half), " of the authority that signs such requests"),
            set: |options, text| {
                let empty = Pair { certificate: String::new(), key: String::new() };
                parsed(&mut options.signing_authorities.entry($signer).or_insert(empty).$half, text)
            },
        }
    };
}

/// The flags that set the options.
pub const FLAGS: &[Flag<ControllerOptions>] = &[
    Flag {
        name: "controllers",
        value: "LIST",
        help: "which run: * for the usual ones, NAME, -NAME (*)",
        set: |options, text| parsed(&mut options.controllers, text),
    },
    Flag {
        name: "horizontal-pod-autoscaler-sync-period",
        value: "DURATION",
        help: "how often autoscalers read their metrics (15s)",
        set: |options, text| duration(&mut options.autoscaler.sync_period, text),
    },
    Flag {
        name: "horizontal-pod-autoscaler-downscale-stabilization",
        value: "DURATION",
        help: "how long the highest recommendation holds (5m)",
        set: |options, text| duration(&mut options.autoscaler.downscale_stabilization, text),
    },
    Flag {
        name: "horizontal-pod-autoscaler-tolerance",
        value: "FRACTION",
        help: "by how much a metric may miss its target (0.1)",
        set: |options, text| parsed(&mut options.autoscaler.tolerance, text),
    },
    Flag {
        name: "horizontal-pod-autoscaler-cpu-initialization-period",
        value: "DURATION",
        help: "how long a new pod must be ready for its CPU to count (5m)",
        set: |options, text| duration(&mut options.autoscaler.cpu_initialization_period, text),
    },
    Flag {
        name: "horizontal-pod-autoscaler-initial-readiness-delay",
        value: "DURATION",
        help: "how long changes of readiness count as part of the start (30s)",
        set: |options, text| duration(&mut options.autoscaler.initial_readiness_delay, text),
    },
    Flag {
        name: "pvclaimbinder-sync-period",
        value: "DURATION",
        help: "how often a pending claim repeats its event (15s)",
        set: |options, text| duration(&mut options.claim_binder_sync_period, text),
    },
    Flag {
        name: "enable-dynamic-provisioning",
        value: BOOL,
        help: "ask external provisioners for volumes (true)",
        set: |options, text| parsed(&mut options.enable_dynamic_provisioning, text),
    },
    Flag {
        name: "disable-force-detach-on-timeout",
        value: BOOL,
        help: "never take a mounted volume from an unready node (false)",
        set: |options, text| parsed(&mut options.disable_force_detach_on_timeout, text),
    },
    Flag {
        name: "root-ca-file",
        value: FILE,
        help: "the authority that pods are told of (the kubeconfig's)",
        set: |options, text| optional(&mut options.root_ca, text),
    },
    Flag {
        name: "service-account-private-key-file",
        value: FILE,
        help: "the key that signs the tokens in secrets",
        set: |options, text| {
            let key = SigningKey::from_pem(text).map_err(|why| why.0)?;
            options.service_account_key = Some(Arc::new(key));
            Ok(())
        },
    },
    Flag {
        name: "legacy-service-account-token-clean-up-period",
        value: "DURATION",
        help: "how long a generated token may be unused (8760h)",
        set: |options, text| duration(&mut options.legacy_token_clean_up_period, text),
    },
    Flag {
        name: "cluster-signing-duration",
        value: "DURATION",
        help: "the longest lifetime of an issued certificate (8760h)",
        set: |options, text| duration(&mut options.signing_duration, text),
    },
    signing_flag!("cert", None, certificate),
    signing_flag!("key", None, key),
    signing_flag!("kubelet-serving-cert", Some(Signer::KubeletServing), certificate),
    signing_flag!("kubelet-serving-key", Some(Signer::KubeletServing), key),
    signing_flag!("kubelet-client-cert", Some(Signer::KubeletClient), certificate),
    signing_flag!("kubelet-client-key", Some(Signer::KubeletClient), key),
    signing_flag!("kube-apiserver-client-cert", Some(Signer::ApiServerClient), certificate),
    signing_flag!("kube-apiserver-client-key", Some(Signer::ApiServerClient), key),
    signing_flag!("legacy-unknown-cert", Some(Signer::LegacyUnknown), certificate),
    signing_flag!("legacy-unknown-key", Some(Signer::LegacyUnknown), key),
    Flag {
        name: "node-monitor-period",
        value: "DURATION",
        help: "how often nodes that are not ready are checked (5s)",
        set: |options, text| duration(&mut options.node_lifecycle.monitor_period, text),
    },
    Flag {
        name: "node-monitor-grace-period",
        value: "DURATION",
        help: "how long a node may be silent (50s)",
        set: |options, text| duration(&mut options.node_lifecycle.grace_period, text),
    },
    Flag {
        name: "node-startup-grace-period",
        value: "DURATION",
        help: "the same before its first status (1m)",
        set: |options, text| duration(&mut options.node_lifecycle.startup_grace_period, text),
    },
    Flag {
        name: "node-eviction-rate",
        value: "RATE",
        help: "failed nodes evacuated per second and zone (0.1)",
        set: |options, text| parsed(&mut options.node_lifecycle.eviction_rate, text),
    },
    Flag {
        name: "secondary-node-eviction-rate",
        value: "RATE",
        help: "the same in a large unhealthy zone (0.01)",
        set: |options, text| parsed(&mut options.node_lifecycle.secondary_eviction_rate, text),
    },
    Flag {
        name: "large-cluster-size-threshold",
        value: "N",
        help: "a zone with more nodes is large (50)",
        set: |options, text| parsed(&mut options.node_lifecycle.large_cluster_size, text),
    },
    Flag {
        name: "unhealthy-zone-threshold",
        value: "SHARE",
        help: "failed nodes that make a zone unhealthy (0.55)",
        set: |options, text| parsed(&mut options.node_lifecycle.unhealthy_zone_threshold, text),
    },
    Flag {
        name: "allocate-node-cidrs",
        value: BOOL,
        help: "give each node a pod CIDR (false)",
        set: |options, text| parsed(&mut options.node_ipam.allocate, text),
    },
    Flag {
        name: "cluster-cidr",
        value: "CIDRS",
        help: "the range of pod CIDRs, or one for each IP family",
        set: |options, text| parsed(&mut options.node_ipam.cluster_cidrs, text),
    },
    Flag {
        name: "service-cluster-ip-range",
        value: "CIDRS",
        help: "the ranges of services, which no node gets",
        set: |options, text| parsed(&mut options.node_ipam.service_cidrs, text),
    },
    Flag {
        name: "node-cidr-mask-size",
        value: "N",
        help: "the prefix length of pod CIDRs in a single stack",
        set: |options, text| optional(&mut options.node_ipam.mask_size, text),
    },
    Flag {
        name: "node-cidr-mask-size-ipv4",
        value: "N",
        help: "the same for IPv4 (24)",
        set: |options, text| optional(&mut options.node_ipam.mask_size_ipv4, text),
    },
    Flag {
        name: "node-cidr-mask-size-ipv6",
        value: "N",
        help: "the same for IPv6 (64)",
        set: |options, text| optional(&mut options.node_ipam.mask_size_ipv6, text),
    },
    Flag {
        name: "max-endpoints-per-slice",
        value: "N",
        help: "pods in one EndpointSlice (100)",
        set: |options, text| parsed(&mut options.endpoints_per_slice, text),
    },
    Flag {
        name: "mirroring-max-endpoints-per-subset",
        value: "N",
        help: "mirrored addresses of an Endpoints subset (1000)",
        set: |options, text| parsed(&mut options.mirrored_per_subset, text),
    },
    Flag {
        name: "cloud-provider",
        value: "NAME",
        help: "empty or external: cloud controllers never run here",
        set: |_, text| check_cloud_provider(text),
    },
    Flag {
        name: "terminated-pod-gc-threshold",
        value: "N",
        help: "how many finished pods may stay (12500)",
        set: |options, text| parsed(&mut options.finished_pods_most, text),
    },
];
