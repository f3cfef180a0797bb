//! The kubelet's machine: cgroups, node status, statistics and eviction.
