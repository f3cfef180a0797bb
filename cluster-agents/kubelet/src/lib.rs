//! The kubelet: runs the pods of one node on a container runtime.
