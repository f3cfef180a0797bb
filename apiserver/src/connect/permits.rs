//! Bounds the connections to kubelets and pods: all together, and those for one namespace.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::auth::User;
use crate::outbound::relay::KEPT_BACK;

const MOST: usize = 5000;

/// Well below what one kubelet serves.
const MOST_PER_NAMESPACE: usize = 250;

#[derive(Debug)]
pub(super) struct Permits {
    all: Arc<Semaphore>,
    per_namespace: usize,
    /// A namespace's semaphore lives as long as one of its permits.
    namespaces: Mutex<BTreeMap<String, Weak<Semaphore>>>,
}

/// The right to one connection.
pub(super) struct Permit {
    _of_all: OwnedSemaphorePermit,
    _of_namespace: Option<OwnedSemaphorePermit>,
}

impl Permits {
    pub(super) fn new(count: usize) -> Self {
        let count = count.clamp(2 * KEPT_BACK, MOST);
        let per_namespace = MOST_PER_NAMESPACE.min(count / 4);
        Self { all: Arc::new(Semaphore::new(count)), per_namespace, namespaces: Mutex::default() }
    }

    /// Those who run the cluster have no share to keep to, and may take the last permits.
    pub(super) fn take(&self, user: &User, namespace: &str) -> Option<Permit> {
        let of_namespace = match self.all.available_permits() {
            _ if user.runs_cluster() => None,
            ..=KEPT_BACK => return None,
            _ => Some(self.share_of(namespace).try_acquire_owned().ok()?),
        };
        Some(Permit {
            _of_all: Arc::clone(&self.all).try_acquire_owned().ok()?,
            _of_namespace: of_namespace,
        })
    }

    fn share_of(&self, namespace: &str) -> Arc<Semaphore> {
        let mut namespaces = self.namespaces.lock().unwrap_or_else(PoisonError::into_inner);
        namespaces.retain(|_, share| share.strong_count() > 0);
        namespaces.get(namespace).and_then(Weak::upgrade).unwrap_or_else(|| {
            let share = Arc::new(Semaphore::new(self.per_namespace));
            namespaces.insert(namespace.to_owned(), Arc::downgrade(&share));
            share
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_namespace_cannot_take_all_connections() {
        let (permits, user) = (Permits::new(100), User::default());
        let held: Vec<_> = std::iter::from_fn(|| permits.take(&user, "greedy")).collect();
        assert_eq!(held.len(), 25);
        assert!(permits.take(&user, "other").is_some());
        drop(held);
        assert!(permits.take(&user, "greedy").is_some());
    }
}
