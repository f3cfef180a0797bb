//! Controllers that keep pods running.

pub(crate) mod deployment;
pub(crate) mod replicaset;

use crate::catalogue::Entry;

pub(crate) const CONTROLLERS: &[Entry] = &[
    Entry::new("deployment-controller", |_| Ok(vec![deployment::controller()]))
        .alias("deployment")
        .account("deployment-controller"),
    Entry::new("replicaset-controller", |_| Ok(vec![replicaset::controller()]))
        .alias("replicaset")
        .account("replicaset-controller"),
];
