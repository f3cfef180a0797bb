//! Eviction signals, their thresholds, and the node conditions that they cause.

use std::str::FromStr;

use kstore_agent_machinery::objects::quantity;

use crate::resources::pod::{MEMORY, STORAGE, units};
use crate::stats::NodeStats;

const MILLION: u64 = 1_000_000;

/// Something of which the node can run short, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Signal {
    /// The memory of the machine or of `kubepods`, whichever has less left.
    Memory,
    /// Space on the kubelet's file system.
    NodeFs,
    /// Inodes on it.
    NodeFsInodes,
    /// Space on the runtime's file system.
    ImageFs,
    /// Inodes on it.
    ImageFsInodes,
    /// Process ids.
    Pids,
}

/// A condition of the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pressure {
    Memory,
    Disk,
    Pid,
}

impl Pressure {
    pub(crate) fn condition(self) -> &'static str {
        match self {
            Self::Memory => "MemoryPressure",
            Self::Disk => "DiskPressure",
            Self::Pid => "PIDPressure",
        }
    }
}

impl Signal {
    const ALL: [Self; 6] = [
        Self::Memory,
        Self::NodeFs,
        Self::NodeFsInodes,
        Self::ImageFs,
        Self::ImageFsInodes,
        Self::Pids,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Memory => "memory.available",
            Self::NodeFs => "nodefs.available",
            Self::NodeFsInodes => "nodefs.inodesFree",
            Self::ImageFs => "imagefs.available",
            Self::ImageFsInodes => "imagefs.inodesFree",
            Self::Pids => "pid.available",
        }
    }

    pub(super) fn resource(self) -> &'static str {
        match self {
            Self::Memory => MEMORY,
            Self::NodeFs | Self::ImageFs => STORAGE,
            Self::NodeFsInodes | Self::ImageFsInodes => "inodes",
            Self::Pids => "pids",
        }
    }

    pub(super) fn pressure(self) -> Pressure {
        match self {
            Self::Memory => Pressure::Memory,
            Self::Pids => Pressure::Pid,
            _ => Pressure::Disk,
        }
    }

    pub(super) fn is_on_imagefs(self) -> bool {
        matches!(self, Self::ImageFs | Self::ImageFsInodes)
    }

    /// What is available, and the capacity. `None` if that is unknown, as for the inodes of btrfs.
    pub(super) fn observe(self, node: &NodeStats) -> Option<(u64, u64)> {
        let disk = if self.is_on_imagefs() { node.imagefs } else { node.nodefs };
        let left = |capacity: u64, used| (capacity.saturating_sub(used), capacity);
        let observed = match self {
            Self::Memory => {
                let usages = [node.machine, node.all_pods].into_iter().flatten().map(|it| it.usage);
                usages.filter_map(|usage| Some(left(usage.memory_limit?, usage.working_set))).min()
            }
            Self::NodeFs | Self::ImageFs => disk.map(|disk| (disk.available, disk.capacity)),
            Self::NodeFsInodes | Self::ImageFsInodes => disk.map(|it| (it.inodes_free, it.inodes)),
            Self::Pids => node.used_pids.map(|used| left(node.max_pids, used)),
        };
        observed.filter(|(_, capacity)| *capacity > 0)
    }
}

impl FromStr for Signal {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|signal| signal.name() == name);
        found.ok_or_else(|| format!("unsupported eviction signal {name}"))
    }
}

/// How much of a resource has to stay free.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Threshold {
    /// Bytes, inodes or process ids.
    Absolute(u64),
    /// Millionths of the capacity.
    Relative(u64),
}

impl Threshold {
    pub(crate) const fn percent(percent: u64) -> Self {
        Self::Relative(percent * (MILLION / 100))
    }

    pub(crate) fn of(self, capacity: u64) -> u64 {
        match self {
            Self::Absolute(amount) => amount,
            Self::Relative(share) => {
                let amount = u128::from(capacity) * u128::from(share) / u128::from(MILLION);
                amount.try_into().unwrap_or(capacity)
            }
        }
    }
}

impl FromStr for Threshold {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let thousandths = |text| quantity::parse(text).filter(|amount| *amount >= 0);
        let threshold = match text.strip_suffix('%') {
            Some(percent) => {
                let share = thousandths(percent).and_then(|it| u64::try_from(it * 10).ok());
                share.filter(|share| *share <= MILLION).map(Self::Relative)
            }
            None => thousandths(text).map(|amount| Self::Absolute(units(MEMORY, amount))),
        };
        threshold.ok_or_else(|| format!("{text:?} is neither a quantity nor a percentage"))
    }
}
