//! Leader election: no lease is taken before it has expired, and nobody sends a write after theirs has.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::{Check, History, Write};
use crate::faults::Fault;

const LEASE_DURATION: Duration = Duration::from_secs(15);

#[derive(Default)]
pub(super) struct Leases {
    /// When each identity last wrote its lease.
    renewed: BTreeMap<String, Instant>,
}

impl Check for Leases {
    fn check(&mut self, write: &Write<'_>, _: &History) {
        let process = &write.origin.process;
        let (Some(lease), identity) = (process.role.lease(), &process.identity) else { return };
        let expiry = |identity: &str| self.renewed.get(identity).map(|at| *at + LEASE_DURATION);
        if write.object.name() != lease {
            // A paused process cannot know what time it is until it runs again.
            let deadline = expiry(identity).max(process.end_of(Fault::Pause));
            return write.require(
                "only leaders write",
                Some(write.origin.sent) <= deadline,
                format_args!("{identity} wrote {} without a lease", write.object),
            );
        }
        let holder = write.before.map_or("", |before| before.text("spec.holderIdentity"));
        if holder != identity {
            write.require(
                "a lease is taken only when it has expired",
                expiry(holder) <= Some(Instant::now()),
                format_args!("{identity} took it from {holder}"),
            );
        }
        self.renewed.insert(identity.clone(), Instant::now());
    }
}
