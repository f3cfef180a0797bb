//! The cgroups of pods. The runtime makes those of containers below them.
//!
//! ```text
//!   <cgroup root>/kubepods                    what is not reserved for the system
//!                 ├── pod<uid>                a Guaranteed pod
//!                 ├── burstable/pod<uid>      the class has the CPU shares that its pods request
//!                 └── besteffort/pod<uid>     the class has the fewest CPU shares
//! ```

mod hierarchy;
mod systemd;
mod v1;
mod v2;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use kstore_cri::v1::CgroupDriver;
use rustix::process::Pid;

pub(crate) use hierarchy::{CPU_PERIOD, Limits, Support, page_size_name};
use hierarchy::{Hierarchy, descendants, kill_and_remove, processes};

use crate::QosClass;
use crate::machine::{blocking, subdirectories};

pub(crate) const MOUNT: &str = "/sys/fs/cgroup";

const CLASSES: [QosClass; 3] = [QosClass::Guaranteed, QosClass::Burstable, QosClass::BestEffort];

/// The cgroups of one node. Methods that look at them block.
#[derive(Clone, Debug)]
pub(crate) struct Cgroups {
    pub hierarchy: Arc<dyn Hierarchy>,
    root: String,
    driver: CgroupDriver,
}

impl Cgroups {
    pub(crate) fn new(mount: &Path, root: &str, driver: CgroupDriver) -> Result<Self, String> {
        if root.split('/').any(|name| name == "..") {
            return Err(format!("the cgroup root {root:?} must not contain \"..\""));
        }
        Ok(Self { hierarchy: hierarchy::detect(mount).into(), root: root.to_owned(), driver })
    }

    fn path(&self, below_root: &[&str]) -> String {
        let names = self.root.split('/').chain(below_root.iter().copied());
        let names: Vec<&str> = names.filter(|name| !name.is_empty()).collect();
        match self.driver {
            CgroupDriver::Cgroupfs => names.join("/"),
            CgroupDriver::Systemd => systemd::path(&names),
        }
    }

    pub(crate) fn of_all_pods(&self) -> String {
        self.path(&["kubepods"])
    }

    pub(crate) fn of_class(&self, class: QosClass) -> String {
        self.path(&["kubepods", class_name(class)])
    }

    pub(crate) fn of_pod(&self, class: QosClass, uid: &str) -> String {
        // A static pod chooses its own UID.
        let uid = uid.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
        self.path(&["kubepods", class_name(class), &format!("pod{uid}")])
    }

    /// The cgroup that a pod has, in any class and for any controller.
    pub(crate) fn find_pod(&self, uid: &str) -> Option<String> {
        let mounts = self.hierarchy.mounts();
        let mut candidates = CLASSES.into_iter().map(|class| self.of_pod(class, uid));
        candidates.find(|cgroup| mounts.iter().any(|mount| mount.join(cgroup).exists()))
    }

    /// The UIDs of the pods that have a cgroup.
    pub(crate) fn pods(&self) -> BTreeSet<String> {
        let mounts = self.hierarchy.mounts().into_iter();
        let classes =
            mounts.flat_map(|mount| CLASSES.map(|class| mount.join(self.of_class(class))));
        let names = classes.flat_map(|class| subdirectories(&class));
        let names = names.map(|name| systemd::last_name(&name).unwrap_or(name));
        names.filter_map(|name| Some(name.strip_prefix("pod")?.to_owned())).collect()
    }

    /// Creates a cgroup if need be, and sets its limits.
    pub(crate) fn apply(&self, cgroup: &str, limits: &Limits) -> Result<(), String> {
        let mut limits = limits.clone();
        if self.driver == CgroupDriver::Systemd {
            limits = systemd::rounded(&limits);
            systemd::apply(cgroup, &limits, self.hierarchy.support())?;
        }
        self.hierarchy.create(cgroup)?;
        self.hierarchy.set(cgroup, &limits)
    }

    /// As [`Self::apply`], but lowers no limit while there are containers: theirs have to be lowered first.
    pub(crate) fn make_room(&self, cgroup: &str, mut limits: Limits) -> Result<(), String> {
        if !subdirectories(&self.hierarchy.directory(cgroup)).is_empty() {
            let wider = |one: Option<u64>, other: Option<u64>| Some(one?.max(other?));
            limits.cpu_quota = wider(limits.cpu_quota, self.hierarchy.cpu_quota(cgroup));
            limits.memory = wider(limits.memory, self.hierarchy.memory_limit(cgroup));
        }
        self.apply(cgroup, &limits)
    }

    /// Any process in a cgroup or below it.
    pub(crate) fn any_process(&self, cgroup: &str) -> Option<Pid> {
        descendants(self.hierarchy.directory(cgroup)).iter().find_map(|it| processes(it).pop())
    }

    /// Kills what is left in a cgroup, and removes it.
    pub(crate) fn remove(&self, cgroup: &str) -> Result<(), String> {
        let mut directories: Vec<_> =
            self.hierarchy.mounts().iter().map(|mount| mount.join(cgroup)).collect();
        directories.retain(|directory| directory.exists());
        if self.driver == CgroupDriver::Systemd && !directories.is_empty() {
            systemd::remove(cgroup)?;
        }
        directories.into_iter().try_for_each(kill_and_remove)
    }
}

fn class_name(class: QosClass) -> &'static str {
    match class {
        QosClass::Guaranteed => "",
        QosClass::Burstable => "burstable",
        QosClass::BestEffort => "besteffort",
    }
}

/// Tries blocking work for a few seconds: the kernel lets go of killed processes and removed cgroups with a delay.
pub(crate) async fn with_retries(
    work: impl FnOnce() -> Result<(), String> + Clone + Send + 'static,
) -> Result<(), String> {
    for pause in [10, 50, 250, 1000, 2000] {
        if blocking(work.clone()).await.is_ok() {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(pause)).await;
    }
    blocking(work).await
}

/// Kills all pods below a cgroup root and removes their cgroups, and the root itself if that leaves it empty.
pub async fn remove_cgroups(cgroup_root: &str) -> Result<(), String> {
    let root = cgroup_root.to_owned();
    with_retries(move || {
        for driver in [CgroupDriver::Cgroupfs, CgroupDriver::Systemd] {
            let cgroups = Cgroups::new(Path::new(MOUNT), &root, driver)?;
            cgroups.remove(&cgroups.of_all_pods())?;
            let root = cgroups.path(&[]);
            for mount in cgroups.hierarchy.mounts().iter().filter(|_| !root.is_empty()) {
                // The kernel refuses if others use it.
                std::fs::remove_dir(mount.join(&root)).ok();
            }
        }
        Ok(())
    })
    .await
}
