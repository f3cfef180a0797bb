//! Controllers that delete what has lost its owner or its namespace.

pub(crate) mod garbage;
pub(crate) mod namespace;

use crate::catalogue::Entry;

pub(crate) const CONTROLLERS: &[Entry] = &[
    Entry::new("garbage-collector-controller", |_| Ok(vec![garbage::controller()]))
        .alias("garbagecollector")
        .account("generic-garbage-collector"),
    Entry::new("namespace-controller", |_| Ok(vec![namespace::controller()]))
        .alias("namespace")
        .account("namespace-controller"),
];
