//! Controllers that keep pods running.

mod availability;
mod daemonset;
mod deployment;
mod hash;
mod history;
mod ownership;
mod replicaset;
mod statefulset;

use kstore_kubernetes_types::apps::ReplicaSet;
use kstore_kubernetes_types::core::ReplicationController;

use crate::catalogue::Entry;

pub(crate) const CONTROLLERS: &[Entry] = &[
    Entry::new("deployment-controller", |_| Ok(vec![deployment::controller()]))
        .alias("deployment")
        .account("deployment-controller"),
    Entry::new("replicaset-controller", |_| Ok(vec![replicaset::controller::<ReplicaSet>()]))
        .alias("replicaset")
        .account("replicaset-controller"),
    Entry::new("replicationcontroller-controller", |_| {
        Ok(vec![replicaset::controller::<ReplicationController>()])
    })
    .alias("replicationcontroller")
    .account("replication-controller"),
    Entry::new("statefulset-controller", |_| Ok(vec![statefulset::controller()]))
        .alias("statefulset")
        .account("statefulset-controller"),
    Entry::new("daemonset-controller", |_| Ok(vec![daemonset::controller()]))
        .alias("daemonset")
        .account("daemon-set-controller"),
];

/// The number of items, as statuses hold it.
fn count(items: impl Iterator) -> i32 {
    i32::try_from(items.count()).unwrap_or(i32::MAX)
}

/// A number of the API as a length; zero if it is negative.
fn length(number: i32) -> usize {
    usize::try_from(number).unwrap_or(0)
}
