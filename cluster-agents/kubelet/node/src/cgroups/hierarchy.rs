//! What cgroup v1 and v2 have in common. A cgroup is named by its path below the mount point. Everything here blocks.

use std::collections::BTreeMap;
use std::fmt::{Debug, Display};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use rustix::process::{Pid, Signal, getpid, kill_process};

use super::v1::V1;
use super::v2::V2;
use crate::machine::{subdirectories, text};
use crate::stats::Usage;

/// The period of CPU quotas, in microseconds.
pub(crate) const CPU_PERIOD: u64 = 100_000;

/// What a cgroup may use, in the units of v1. `None` is no limit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Limits {
    pub cpu_shares: u64,
    pub cpu_quota: Option<u64>,
    pub memory: Option<u64>,
    pub pids: Option<u64>,
    /// Bytes by page size.
    pub huge_pages: BTreeMap<u64, u64>,
}

/// What the kernel offers, as far as the settings of containers depend on it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Support {
    pub is_v2: bool,
    pub swap: bool,
    pub huge_pages: bool,
}

/// One version of the cgroup file system.
pub(crate) trait Hierarchy: Send + Sync + Debug {
    /// Every mount point below which a runtime may have made cgroups.
    fn mounts(&self) -> Vec<PathBuf>;

    /// The directory of a cgroup's memory controller.
    fn directory(&self, cgroup: &str) -> PathBuf;

    fn support(&self) -> Support;

    /// Creates a cgroup with its ancestors, unless it exists.
    fn create(&self, cgroup: &str) -> Result<(), String>;

    fn set(&self, cgroup: &str, limits: &Limits) -> Result<(), String>;

    fn cpu_quota(&self, cgroup: &str) -> Option<u64>;

    fn memory_limit(&self, cgroup: &str) -> Option<u64>;

    /// What a cgroup and its descendants use; the empty name is the whole machine.
    fn usage(&self, cgroup: &str) -> Option<Usage>;
}

/// The hierarchy that is mounted at `mount`. A hybrid one has its controllers in v1.
pub(crate) fn detect(mount: &Path) -> Box<dyn Hierarchy> {
    if mount.join("cgroup.controllers").exists() {
        Box::new(V2(mount.to_owned()))
    } else {
        Box::new(V1(mount.to_owned()))
    }
}

/// A page size as the hugetlb controller spells it: `2MB`.
pub(crate) fn page_size_name(bytes: u64) -> String {
    match bytes.trailing_zeros() {
        30.. => format!("{}GB", bytes >> 30),
        20.. => format!("{}MB", bytes >> 20),
        _ => format!("{}KB", bytes >> 10),
    }
}

pub(super) fn limit_or(limit: Option<u64>, unlimited: &str) -> String {
    limit.map_or_else(|| unlimited.to_owned(), |limit| limit.to_string())
}

pub(super) fn write(file: &Path, value: &dyn Display) -> Result<(), String> {
    fs::write(file, value.to_string())
        .map_err(|error| format!("write {value} to {}: {error}", file.display()))
}

pub(super) fn create_directory(path: &Path) -> Result<(), String> {
    fs::create_dir_all(path).map_err(|error| format!("create {}: {error}", path.display()))
}

/// A directory and all below it, parents first.
pub(super) fn descendants(top: PathBuf) -> Vec<PathBuf> {
    let (mut found, mut waiting) = (Vec::new(), vec![top]);
    while let Some(directory) = waiting.pop() {
        waiting.extend(subdirectories(&directory).iter().map(|name| directory.join(name)));
        found.push(directory);
    }
    found
}

/// The processes that are directly in a cgroup, and visible in this PID namespace.
pub(super) fn processes(directory: &Path) -> Vec<Pid> {
    let listed = text(directory.join("cgroup.procs"));
    listed.lines().filter_map(|line| Pid::from_raw(line.parse().ok()?)).collect()
}

/// Kills the processes in a cgroup and below it, and removes it. Fails until they have all exited.
pub(super) fn kill_and_remove(directory: PathBuf) -> Result<(), String> {
    let directories = descendants(directory);
    for pid in directories.iter().flat_map(|it| processes(it)).filter(|pid| *pid != getpid()) {
        // It may have exited meanwhile. If it survives, the removal fails.
        kill_process(pid, Signal::KILL).ok();
    }
    directories.iter().rev().try_for_each(|directory| match fs::remove_dir(directory) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(format!("remove {}: {error}", directory.display()))
        }
        _ => Ok(()),
    })
}
