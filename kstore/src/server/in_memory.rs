//! `--in-memory`: the same member, with its log and its store on a disk in memory.
//!
//! Certificates and kubeconfigs are still files in the data directory, because other programs read them.
//!
//! Invariant: such a member is the only one of its cluster. Raft is safe only if members remember their votes and logs.

use std::io::ErrorKind;
use std::sync::Arc;

use kstore_host::memory::MemoryDisk;
use kstore_host::os::OsDisk;
use kstore_host::{DirectoryLock, Disk as _};
use kstore_raft::{ClusterState, HostParts, StartOptions};

use super::config::Config;

/// Where a member keeps its log and its store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Medium {
    Disk,
    Memory,
}

/// The size of each cache of what the disk holds: here a cache is only a second copy.
const CACHE_BYTES: usize = 1 << 20;

/// Turns a configuration into that of a member in memory, unless it names other members.
pub(super) fn configure(config: &mut Config) -> Result<(), String> {
    if config.cluster.len() > 1 || config.cluster_state == ClusterState::Existing {
        return Err("--in-memory is for a cluster of one member: it cannot join others".to_owned());
    }
    config.medium = Medium::Memory;
    config.listen_peer.clear();
    config.settings.is_in_memory = true;
    Ok(())
}

/// Refuses a data directory whose data would be hidden, and locks it if kubeconfigs will be written there.
pub(super) fn claim_directory(config: &Config) -> Result<Option<Box<dyn DirectoryLock>>, String> {
    let dir = &config.data_dir;
    let failed = |error: std::io::Error| match error.kind() {
        ErrorKind::WouldBlock => format!("{} is in use by another process", dir.display()),
        _ => format!("open {}: {error}", dir.display()),
    };
    let entries = match OsDisk.read_dir(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        entries => entries.map_err(failed)?,
    };
    // A log, etcd's data, or a store, which is all that a restored snapshot has.
    let is_data = |name: &str| name == "wal" || name == "member" || name.starts_with("store-");
    if entries.iter().any(|entry| is_data(&entry.name)) {
        let dir = dir.display();
        return Err(format!(
            "{dir} holds data that --in-memory would hide: name another --data-dir"
        ));
    }
    if config.api.is_none() {
        return Ok(None);
    }
    OsDisk.create_dir(dir).and_then(|()| OsDisk.lock(dir)).map(Some).map_err(failed)
}

/// Puts the member on a disk in memory, with small caches and a short log, which nobody will replay or follow.
pub(super) fn mount(options: &mut StartOptions, host: &mut HostParts) {
    host.disk = Arc::new(MemoryDisk::default());
    options.reserve = 0;
    options.kept_entries = 0;
    options.wal.segment_bytes = options.wal.segment_bytes_first;
    options.wal.tail_bytes = CACHE_BYTES as u64;
    options.store.checkpoint_log_bytes = 4 * options.wal.segment_bytes;
    options.store.recent_bytes = CACHE_BYTES;
    options.store.record_cache_bytes = CACHE_BYTES;
}
