//! The kubelet's options, and their flags under upstream's names.

use std::fmt::Display;
use std::net::IpAddr;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::LazyLock;
use std::time::Duration;
use std::{fs, io};

use kstore_agent_machinery::flags::{BOOL, Flag, duration, optional, parsed};
use kstore_agent_machinery::objects::quantity;
use kstore_kubelet_node::NodeOptions;
use kstore_kubelet_server::ServerOptions;
use serde_json::{Value, json};

/// Pulls at a time unless they are serialized; others wait.
const PARALLEL_PULLS: usize = 8;

/// How a kubelet is set up.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "the help of each field's flag describes it")]
pub struct KubeletOptions {
    pub node_name: String,
    pub node_ips: Vec<IpAddr>,
    pub root_dir: PathBuf,
    pub pod_logs_dir: PathBuf,
    pub container_logs_dir: PathBuf,
    pub container_log_max_size: u64,
    pub container_log_max_files: usize,
    pub container_runtime_endpoint: String,
    pub runtime_request_timeout: Duration,
    pub pod_manifest_path: Option<PathBuf>,
    pub file_check_frequency: Duration,
    pub cluster_dns: Vec<IpAddr>,
    pub cluster_domain: String,
    pub resolv_conf: PathBuf,
    pub allowed_unsafe_sysctls: Vec<String>,
    pub seccomp_default: bool,
    pub serialize_image_pulls: bool,
    /// Its name, addresses, folders and port are taken from the other fields.
    pub node: NodeOptions,
    pub server: ServerOptions,
}

impl Default for KubeletOptions {
    fn default() -> Self {
        Self {
            node_name: kstore_kubelet_node::host_name(),
            node_ips: Vec::new(),
            root_dir: "/var/lib/kubelet".into(),
            pod_logs_dir: "/var/log/pods".into(),
            container_logs_dir: "/var/log/containers".into(),
            container_log_max_size: 10 << 20,
            container_log_max_files: 5,
            container_runtime_endpoint: "unix:///run/containerd/containerd.sock".to_owned(),
            runtime_request_timeout: Duration::from_secs(120),
            pod_manifest_path: None,
            file_check_frequency: Duration::from_secs(2),
            cluster_dns: Vec::new(),
            cluster_domain: "cluster.local".to_owned(),
            resolv_conf: "/etc/resolv.conf".into(),
            allowed_unsafe_sysctls: Vec::new(),
            seccomp_default: false,
            serialize_image_pulls: true,
            node: NodeOptions::default(),
            server: ServerOptions::default(),
        }
    }
}

impl KubeletOptions {
    /// Creates the folders, makes their paths absolute for the runtime, and completes `node`. Blocking.
    pub(crate) fn prepared(mut self) -> io::Result<Self> {
        for folder in [&mut self.root_dir, &mut self.pod_logs_dir, &mut self.container_logs_dir] {
            let created = fs::create_dir_all(&*folder).and_then(|()| folder.canonicalize());
            *folder = created.map_err(|error| {
                io::Error::other(format!("create {}: {error}", folder.display()))
            })?;
        }
        self.node_name = self.node_name.trim().to_lowercase();
        self.node = NodeOptions {
            name: self.node_name.clone(),
            node_ips: self.node_ips.clone(),
            root_dir: self.root_dir.clone(),
            pod_logs_dir: self.pod_logs_dir.clone(),
            port: self.server.port,
            ..self.node
        };
        Ok(self)
    }

    pub(crate) fn pod_dir(&self, uid: &str) -> PathBuf {
        self.root_dir.join("pods").join(uid)
    }

    pub(crate) fn termination_file(&self, uid: &str, container: &str, attempt: u32) -> PathBuf {
        self.pod_dir(uid).join(format!("containers/{container}/{attempt}"))
    }

    pub(crate) fn parallel_pulls(&self) -> usize {
        if self.serialize_image_pulls { 1 } else { PARALLEL_PULLS }
    }

    /// For `/configz`: the fields of a `KubeletConfiguration`.
    pub(crate) fn configuration(&self) -> Value {
        json!({
            "address": self.server.address,
            "port": self.server.port,
            "staticPodPath": self.pod_manifest_path.as_ref().map(|path| path.to_string_lossy()),
            "podLogsDir": self.pod_logs_dir.to_string_lossy(),
            "clusterDomain": self.cluster_domain,
            "clusterDNS": self.cluster_dns,
            "resolvConf": self.resolv_conf.to_string_lossy(),
            "cgroupRoot": self.node.cgroup_root,
            "cgroupsPerQOS": self.node.cgroups_per_qos,
            "maxPods": self.node.max_pods,
            "serializeImagePulls": self.serialize_image_pulls,
            "containerLogMaxSize": quantity::print("storage", i128::from(self.container_log_max_size) * 1000),
            "containerLogMaxFiles": self.container_log_max_files,
            "allowedUnsafeSysctls": self.allowed_unsafe_sysctls,
            "seccompDefault": self.seccomp_default,
            "containerRuntimeEndpoint": self.container_runtime_endpoint,
        })
    }
}

impl AsMut<NodeOptions> for KubeletOptions {
    fn as_mut(&mut self) -> &mut NodeOptions {
        &mut self.node
    }
}

impl AsMut<ServerOptions> for KubeletOptions {
    fn as_mut(&mut self) -> &mut ServerOptions {
        &mut self.server
    }
}

/// All flags of the kubelet.
pub static FLAGS: LazyLock<Vec<Flag<KubeletOptions>>> = LazyLock::new(|| {
    OWN_FLAGS
        .into_iter()
        .chain(kstore_kubelet_node::flags())
        .chain(kstore_kubelet_server::flags())
        .collect()
});

const OWN_FLAGS: [Flag<KubeletOptions>; 17] = [
    Flag {
        name: "hostname-override",
        value: "NAME",
        help: "the node's name (the host name)",
        set: |options, text| parsed(&mut options.node_name, text),
    },
    Flag {
        name: "node-ip",
        value: "IPS",
        help: "the node's addresses, one of each family (that of the default route)",
        set: |options, text| list(&mut options.node_ips, text),
    },
    Flag {
        name: "root-dir",
        value: "DIR",
        help: "where volumes and checkpoints are kept (/var/lib/kubelet)",
        set: |options, text| parsed(&mut options.root_dir, text),
    },
    Flag {
        name: "pod-logs-dir",
        value: "DIR",
        help: "where containers log (/var/log/pods)",
        set: |options, text| parsed(&mut options.pod_logs_dir, text),
    },
    Flag {
        name: "container-logs-dir",
        value: "DIR",
        help: "where links to their logs are kept (/var/log/containers)",
        set: |options, text| parsed(&mut options.container_logs_dir, text),
    },
    Flag {
        name: "container-log-max-size",
        value: "BYTES",
        help: "the size at which a log is rotated (10Mi)",
        set: |options, text| bytes(&mut options.container_log_max_size, text),
    },
    Flag {
        name: "container-log-max-files",
        value: "N",
        help: "log files kept of a container (5)",
        set: |options, text| parsed(&mut options.container_log_max_files, text),
    },
    Flag {
        name: "container-runtime-endpoint",
        value: "URL",
        help: "the CRI socket (unix:///run/containerd/containerd.sock)",
        set: |options, text| parsed(&mut options.container_runtime_endpoint, text),
    },
    Flag {
        name: "runtime-request-timeout",
        value: "DURATION",
        help: "how long a call to the runtime may take (2m)",
        set: |options, text| duration(&mut options.runtime_request_timeout, text),
    },
    Flag {
        name: "pod-manifest-path",
        value: "PATH",
        help: "a folder or file of static pods (none)",
        set: |options, text| optional(&mut options.pod_manifest_path, text),
    },
    Flag {
        name: "file-check-frequency",
        value: "DURATION",
        help: "how often static pods are read (2s)",
        set: |options, text| duration(&mut options.file_check_frequency, text),
    },
    Flag {
        name: "cluster-dns",
        value: "IPS",
        help: "the DNS servers of pods (the node's)",
        set: |options, text| list(&mut options.cluster_dns, text),
    },
    Flag {
        name: "cluster-domain",
        value: "DOMAIN",
        help: "the cluster's DNS domain (cluster.local)",
        set: |options, text| parsed(&mut options.cluster_domain, text),
    },
    Flag {
        name: "resolv-conf",
        value: "PATH",
        help: "the node's resolver configuration (/etc/resolv.conf)",
        set: |options, text| parsed(&mut options.resolv_conf, text),
    },
    Flag {
        name: "allowed-unsafe-sysctls",
        value: "PATTERNS",
        help: "further sysctls that pods may set (none)",
        set: |options, text| list(&mut options.allowed_unsafe_sysctls, text),
    },
    Flag {
        name: "seccomp-default",
        value: BOOL,
        help: "give containers the runtime's seccomp profile by default (false)",
        set: |options, text| parsed(&mut options.seccomp_default, text),
    },
    Flag {
        name: "serialize-image-pulls",
        value: BOOL,
        help: "pull one image at a time (true)",
        set: |options, text| parsed(&mut options.serialize_image_pulls, text),
    },
];

fn list<T: FromStr<Err: Display>>(option: &mut Vec<T>, text: &str) -> Result<(), String> {
    let items = text.split_terminator(',').map(|item| item.trim().parse());
    *option = items.collect::<Result<_, T::Err>>().map_err(|why| why.to_string())?;
    Ok(())
}

fn bytes(option: &mut u64, text: &str) -> Result<(), String> {
    let count = quantity::parse(text).and_then(|milli| u64::try_from(milli / 1000).ok());
    *option = count.filter(|count| *count > 0).ok_or("must be a positive quantity")?;
    Ok(())
}
