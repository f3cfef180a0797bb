//! Gives each pod with a user namespace a range of the host's user and group ids.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use kstore_cri::v1::IdMapping;

const IDS_PER_POD: u32 = 1 << 16;

/// Pod uids by the first id of their range. The first range is the host's own.
#[derive(Debug, Default)]
pub(crate) struct HostIds(Mutex<BTreeMap<u32, String>>);

impl HostIds {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<u32, String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes a range that a sandbox has already.
    pub(crate) fn restore(&self, uid: &str, first: u32) {
        self.lock().insert(first, uid.to_owned());
    }

    pub(crate) fn allocate(&self, uid: &str) -> Option<u32> {
        let mut taken = self.lock();
        let own = taken.iter().find(|(_, owner)| *owner == uid).map(|(first, _)| *first);
        let mut all = (1..u32::MAX / IDS_PER_POD).map(|range| range * IDS_PER_POD);
        let first = own.or_else(|| all.find(|first| !taken.contains_key(first)))?;
        taken.insert(first, uid.to_owned());
        Some(first)
    }

    pub(crate) fn release(&self, uid: &str) {
        self.lock().retain(|_, owner| owner != uid);
    }
}

pub(super) fn mappings(first: Option<u32>) -> Vec<IdMapping> {
    Vec::from_iter(first.map(|host_id| IdMapping { host_id, container_id: 0, length: IDS_PER_POD }))
}
