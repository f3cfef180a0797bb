//! cgroup v2: one tree, in which each cgroup enables controllers for its children.

use std::path::PathBuf;

use super::hierarchy::{
    CPU_PERIOD, Hierarchy, Limits, Support, create_directory, limit_or, page_size_name, write,
};
use crate::machine::{field, number, subdirectories, text};
use crate::stats::Usage;

const REQUIRED: [&str; 3] = ["cpu", "memory", "pids"];
const OPTIONAL: [&str; 2] = ["cpuset", "hugetlb"];

#[derive(Debug)]
pub(super) struct V2(pub PathBuf);

/// Maps shares (2 to 262,144) linearly to a weight (1 to 10,000), as upstream's kubelet does.
pub(super) fn cpu_weight(shares: u64) -> u64 {
    1 + shares.saturating_sub(2) * 9999 / 262_142
}

impl V2 {
    fn file(&self, cgroup: &str, name: &str) -> PathBuf {
        self.directory(cgroup).join(name)
    }

    fn has(&self, controller: &str) -> bool {
        text(self.0.join("cgroup.controllers")).split(' ').any(|name| name == controller)
    }
}

impl Hierarchy for V2 {
    fn mounts(&self) -> Vec<PathBuf> {
        vec![self.0.clone()]
    }

    fn directory(&self, cgroup: &str) -> PathBuf {
        self.0.join(cgroup)
    }

    fn support(&self) -> Support {
        // The root has no files for limits.
        let swap =
            subdirectories(&self.0).iter().any(|it| self.file(it, "memory.swap.max").exists());
        Support { is_v2: true, swap, huge_pages: self.has("hugetlb") }
    }

    fn create(&self, cgroup: &str) -> Result<(), String> {
        if let Some(controller) = REQUIRED.iter().find(|name| !self.has(name)) {
            return Err(format!("the cgroup controller {controller} is not available"));
        }
        let controllers = REQUIRED.iter().chain(OPTIONAL.iter().filter(|name| self.has(name)));
        let enable = controllers.map(|name| format!("+{name}")).collect::<Vec<_>>().join(" ");
        let mut directory = self.0.clone();
        for name in cgroup.split('/') {
            write(&directory.join("cgroup.subtree_control"), &enable)?;
            directory.push(name);
            create_directory(&directory)?;
        }
        Ok(())
    }

    fn set(&self, cgroup: &str, limits: &Limits) -> Result<(), String> {
        let file = |name: &str| self.file(cgroup, name);
        write(&file("cpu.weight"), &cpu_weight(limits.cpu_shares))?;
        if limits.cpu_quota != self.cpu_quota(cgroup) {
            let quota = limit_or(limits.cpu_quota, "max");
            write(&file("cpu.max"), &format!("{quota} {CPU_PERIOD}"))?;
        }
        write(&file("memory.max"), &limit_or(limits.memory, "max"))?;
        for (size, bytes) in limits.huge_pages.iter().filter(|_| self.has("hugetlb")) {
            write(&file(&format!("hugetlb.{}.max", page_size_name(*size))), bytes)?;
        }
        write(&file("pids.max"), &limit_or(limits.pids, "max"))
    }

    fn cpu_quota(&self, cgroup: &str) -> Option<u64> {
        number(self.file(cgroup, "cpu.max"))
    }

    fn memory_limit(&self, cgroup: &str) -> Option<u64> {
        number(self.file(cgroup, "memory.max"))
    }

    fn usage(&self, cgroup: &str) -> Option<Usage> {
        let stat = text(self.file(cgroup, "memory.stat"));
        let (anonymous, cached) = (field(&stat, "anon")?, field(&stat, "file")?);
        // The root has no `memory.current`.
        let memory = number(self.file(cgroup, "memory.current")).unwrap_or(anonymous + cached);
        Some(Usage {
            cpu_nanos: field(&text(self.file(cgroup, "cpu.stat")), "usage_usec")?
                .wrapping_mul(1000),
            memory,
            memory_limit: self.memory_limit(cgroup),
            working_set: memory.saturating_sub(field(&stat, "inactive_file")?),
            rss: anonymous,
            page_faults: field(&stat, "pgfault").unwrap_or(0),
            major_page_faults: field(&stat, "pgmajfault").unwrap_or(0),
            pids: number(self.file(cgroup, "pids.current")).unwrap_or(0),
        })
    }
}
