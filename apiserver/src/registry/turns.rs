//! Writes that charge the same quotas, one after the other.
//!
//! A quota's use is written together with the object that uses it, guarded by the quota's revision. Of
//! many such writes at once one would succeed and the others would try again; with turns each finds the
//! quota as it left the one before. Other servers do not know of these turns: the guards are for them.

use tokio::sync::{Mutex, MutexGuard};

use crate::throttle::{BUCKETS, bucket};

/// The turns of all namespaces.
#[derive(Debug)]
pub(crate) struct Turns([Mutex<()>; BUCKETS]);

impl Default for Turns {
    fn default() -> Self {
        Self(std::array::from_fn(|_| Mutex::default()))
    }
}

impl Turns {
    /// The next turn of a namespace; it lasts until it is dropped.
    pub(super) async fn take(&self, namespace: &str) -> MutexGuard<'_, ()> {
        self.0[bucket(namespace)].lock().await
    }
}
