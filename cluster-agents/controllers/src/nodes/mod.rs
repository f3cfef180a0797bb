//! Controllers of nodes, and of the pods that nodes leave behind.

pub(crate) mod node_lifecycle;
pub(crate) mod pod_garbage;

use crate::catalogue::Entry;

pub(crate) const CONTROLLERS: &[Entry] = &[
    Entry::new("node-lifecycle-controller", |_| Ok(vec![node_lifecycle::controller()]))
        .alias("nodelifecycle")
        .account("node-controller"),
    Entry::new("taint-eviction-controller", |_| Ok(vec![node_lifecycle::taint_eviction()]))
        .account("node-controller"),
    Entry::new("pod-garbage-collector-controller", |options| {
        Ok(vec![pod_garbage::controller(options.finished_pods_most)])
    })
    .alias("podgc")
    .account("pod-garbage-collector"),
];
