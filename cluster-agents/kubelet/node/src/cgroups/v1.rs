//! cgroup v1: a tree for each controller, mounted or linked under the controller's name.

use std::path::PathBuf;

use super::hierarchy::{
    CPU_PERIOD, Hierarchy, Limits, Support, create_directory, limit_or, page_size_name, write,
};
use crate::machine::{field, number, subdirectories, text};
use crate::stats::Usage;

/// The kernel shows the absence of a memory limit as a number near 2^63.
const UNLIMITED: u64 = 1 << 62;

#[derive(Debug)]
pub(super) struct V1(pub PathBuf);

impl V1 {
    /// A control file; its name begins with that of its controller.
    fn file(&self, cgroup: &str, name: &str) -> PathBuf {
        self.0.join(name.split('.').next().unwrap_or(name)).join(cgroup).join(name)
    }

    fn has(&self, controller: &str) -> bool {
        self.0.join(controller).join("cgroup.procs").exists()
    }
}

impl Hierarchy for V1 {
    fn mounts(&self) -> Vec<PathBuf> {
        subdirectories(&self.0).iter().map(|name| self.0.join(name)).collect()
    }

    fn directory(&self, cgroup: &str) -> PathBuf {
        self.0.join("memory").join(cgroup)
    }

    fn support(&self) -> Support {
        let swap = self.file("", "memory.memsw.limit_in_bytes").exists();
        Support { is_v2: false, swap, huge_pages: self.has("hugetlb") }
    }

    /// The runtime creates the cgroup in the trees of the other controllers.
    fn create(&self, cgroup: &str) -> Result<(), String> {
        for controller in ["cpu", "cpuacct", "memory", "pids", "hugetlb"] {
            if self.has(controller) {
                create_directory(&self.0.join(controller).join(cgroup))?;
            } else if controller != "hugetlb" {
                return Err(format!("the cgroup controller {controller} is not mounted"));
            }
        }
        Ok(())
    }

    fn set(&self, cgroup: &str, limits: &Limits) -> Result<(), String> {
        let file = |name: &str| self.file(cgroup, name);
        write(&file("cpu.shares"), &limits.cpu_shares)?;
        if limits.cpu_quota != self.cpu_quota(cgroup) {
            write(&file("cpu.cfs_period_us"), &CPU_PERIOD)?;
            write(&file("cpu.cfs_quota_us"), &limit_or(limits.cpu_quota, "-1"))?;
        }
        write(&file("memory.limit_in_bytes"), &limit_or(limits.memory, "-1"))?;
        for (size, bytes) in limits.huge_pages.iter().filter(|_| self.has("hugetlb")) {
            write(&file(&format!("hugetlb.{}.limit_in_bytes", page_size_name(*size))), bytes)?;
        }
        write(&file("pids.max"), &limit_or(limits.pids, "max"))
    }

    fn cpu_quota(&self, cgroup: &str) -> Option<u64> {
        number(self.file(cgroup, "cpu.cfs_quota_us"))
    }

    fn memory_limit(&self, cgroup: &str) -> Option<u64> {
        number(self.file(cgroup, "memory.limit_in_bytes")).filter(|limit| *limit < UNLIMITED)
    }

    fn usage(&self, cgroup: &str) -> Option<Usage> {
        let memory = number(self.file(cgroup, "memory.usage_in_bytes"))?;
        let stat = text(self.file(cgroup, "memory.stat"));
        Some(Usage {
            cpu_nanos: number(self.file(cgroup, "cpuacct.usage"))?,
            memory,
            memory_limit: self.memory_limit(cgroup),
            working_set: memory.saturating_sub(field(&stat, "total_inactive_file")?),
            rss: field(&stat, "total_rss")?,
            page_faults: field(&stat, "total_pgfault").unwrap_or(0),
            major_page_faults: field(&stat, "total_pgmajfault").unwrap_or(0),
            pids: number(self.file(cgroup, "pids.current")).unwrap_or(0),
        })
    }
}
