//! Facts about the machine, from `/proc`, `/sys` and `/etc`. Everything here blocks.

use std::collections::BTreeMap;
use std::fs;
use std::net::{IpAddr, UdpSocket};
use std::path::Path;

use jiff::Timestamp;
use kstore_kubernetes_types::core::NodeSystemInfo;

use crate::stats::FileSystem;

/// The release whose kubelet this one stands in for.
pub(crate) const KUBELET_VERSION: &str = "v1.36.0+kstore";

/// What does not change while the kubelet runs. Sizes are bytes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Machine {
    pub cpus: u64,
    pub memory: u64,
    /// The memory in huge pages, by page size.
    pub huge_pages: BTreeMap<u64, u64>,
    /// The size of `nodefs`.
    pub storage: u64,
    pub max_pids: u64,
    pub booted: Timestamp,
    pub info: NodeSystemInfo,
}

impl Machine {
    pub(crate) fn read(root_dir: &Path) -> Result<Self, String> {
        let stat = text("/proc/stat");
        let is_cpu = |line: &&str| line.starts_with("cpu") && !line.starts_with("cpu ");
        let memory =
            field(&text("/proc/meminfo"), "MemTotal:").ok_or("cannot read /proc/meminfo")?;
        // The directory may not have been made yet.
        let nodefs = root_dir.ancestors().find_map(FileSystem::of).unwrap_or_default();
        let pid_limits = ["/proc/sys/kernel/pid_max", "/proc/sys/kernel/threads-max"];
        let booted = field(&stat, "btime").unwrap_or(0).cast_signed();
        Ok(Self {
            cpus: stat.lines().filter(is_cpu).count() as u64,
            memory: memory << 10,
            huge_pages: huge_pages(),
            storage: nodefs.capacity,
            max_pids: pid_limits.into_iter().filter_map(number).min().unwrap_or(1 << 15),
            booted: Timestamp::from_second(booted).unwrap_or_default(),
            info: system_info(),
        })
    }
}

fn system_info() -> NodeSystemInfo {
    let release = text("/etc/os-release");
    let os_image = release.lines().find_map(|line| line.strip_prefix("PRETTY_NAME="));
    let architecture = match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    };
    NodeSystemInfo {
        machine_id: text("/etc/machine-id"),
        system_uuid: text("/sys/class/dmi/id/product_uuid"),
        boot_id: text("/proc/sys/kernel/random/boot_id"),
        kernel_version: text("/proc/sys/kernel/osrelease"),
        os_image: os_image.unwrap_or("Linux").trim_matches('"').to_owned(),
        kubelet_version: KUBELET_VERSION.to_owned(),
        operating_system: "linux".to_owned(),
        architecture: architecture.to_owned(),
        ..NodeSystemInfo::default()
    }
}

fn huge_pages() -> BTreeMap<u64, u64> {
    let pools = Path::new("/sys/kernel/mm/hugepages");
    let pool = |name: String| {
        let size = name.strip_prefix("hugepages-")?.strip_suffix("kB")?.parse::<u64>().ok()? << 10;
        Some((size, size * number(pools.join(name).join("nr_hugepages"))?))
    };
    subdirectories(pools).into_iter().filter_map(pool).collect()
}

/// How many threads exist on the machine.
pub(crate) fn used_pids() -> Option<u64> {
    text("/proc/loadavg").split_once('/')?.1.split(' ').next()?.parse().ok()
}

/// The machine's name in lower case: the default name of its Node.
#[must_use]
pub fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().trim().to_lowercase()
}

/// The source address of the default route; IPv4 if there is one.
#[must_use]
pub fn default_address() -> Option<IpAddr> {
    // Connecting a UDP socket chooses a route and sends nothing. The targets are reserved for documentation.
    let source = |(any, target)| {
        let socket = UdpSocket::bind(any).ok()?;
        socket.connect(target).ok()?;
        Some(socket.local_addr().ok()?.ip())
    };
    [("0.0.0.0:0", "203.0.113.1:9"), ("[::]:0", "[2001:db8::1]:9")].into_iter().find_map(source)
}

/// The trimmed text of a file; empty if it cannot be read.
pub(crate) fn text(path: impl AsRef<Path>) -> String {
    fs::read_to_string(path.as_ref()).unwrap_or_default().trim().to_owned()
}

/// The number with which a file begins.
pub(crate) fn number(path: impl AsRef<Path>) -> Option<u64> {
    text(path).split_whitespace().next()?.parse().ok()
}

/// The number on the line that begins with the word `name`.
pub(crate) fn field(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        (words.next()? == name).then(|| words.next()?.parse().ok())?
    })
}

/// The names of the directories in a directory, without symbolic links.
pub(crate) fn subdirectories(path: &Path) -> Vec<String> {
    let entries = fs::read_dir(path).into_iter().flatten().flatten();
    let directories = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
    directories.filter_map(|entry| entry.file_name().into_string().ok()).collect()
}

/// Runs blocking work off the async threads.
pub(crate) async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let (sender, result) = tokio::sync::oneshot::channel();
    // As one type, so that tokio's task is compiled once.
    let work: Box<dyn FnOnce() + Send> = Box::new(move || drop(sender.send(work())));
    if tokio::task::spawn_blocking(work).await.is_err_and(|error| error.is_cancelled()) {
        // The process is ending.
        return std::future::pending().await;
    }
    result.await.expect("blocking work does not panic")
}
