//! The crate as the kubelet uses it: real files in a temporary directory, a fake mounter, and tokio's paused time.

mod csi;
mod hostile;
mod persistent;
mod projection;
mod support;
