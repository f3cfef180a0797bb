//! The Container Runtime Interface (CRI), version 1: its messages and a client.
//!
//! ```text
//!   Runtime ──► grpc::Connection ──► a unix socket ──► containerd, CRI-O
//!                                └─► the double of `kstore-cri-double`, in tests
//! ```
//!
//! Invariant: field numbers and types are upstream's. The contract suite in `double/` tests this crate, against the
//! double and against real runtimes.
//!
//! Deliberately missing: Windows, deprecated and alpha fields, and the methods that the kubelet does not call.

mod client;
pub mod grpc;

use jiff::Timestamp;

pub use client::Runtime;
pub use grpc::Error;
pub use tonic::Code;

/// The messages of the package `runtime.v1`.
#[allow(missing_docs, unused_qualifications, clippy::all, clippy::nursery, reason = "generated")]
pub mod v1 {
    include!(concat!(env!("OUT_DIR"), "/runtime.v1.rs"));

    /// Keeps credentials out of logs.
    impl std::fmt::Debug for AuthConfig {
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.debug_struct("AuthConfig").field("username", &self.username).finish_non_exhaustive()
        }
    }
}

/// The labels by which kubelets and tools find the pod of a sandbox or a container.
pub mod labels {
    use std::collections::BTreeMap;

    /// The pod's name.
    pub const POD_NAME: &str = "io.kubernetes.pod.name";
    /// The pod's namespace.
    pub const POD_NAMESPACE: &str = "io.kubernetes.pod.namespace";
    /// The pod's UID.
    pub const POD_UID: &str = "io.kubernetes.pod.uid";
    /// The container's name in the pod's spec.
    pub const CONTAINER_NAME: &str = "io.kubernetes.container.name";

    /// Selects the sandboxes or containers of one pod.
    #[must_use]
    pub fn of_pod(uid: &str) -> BTreeMap<String, String> {
        [(POD_UID.to_owned(), uid.to_owned())].into()
    }
}

/// The annotations of a container, from which a kubelet can report and stop it when the pod's spec is gone.
pub mod annotations {
    /// A hash of the fields whose change restarts the container.
    pub const CONTAINER_HASH: &str = "io.kubernetes.container.hash";
    /// How many containers of this name came before it.
    pub const RESTART_COUNT: &str = "io.kubernetes.container.restartCount";
    /// Its `terminationMessagePath`.
    pub const TERMINATION_MESSAGE_PATH: &str = "io.kubernetes.container.terminationMessagePath";
    /// Its `terminationMessagePolicy`.
    pub const TERMINATION_MESSAGE_POLICY: &str = "io.kubernetes.container.terminationMessagePolicy";
    /// Its `lifecycle.preStop`, as JSON.
    pub const PRE_STOP_HANDLER: &str = "io.kubernetes.container.preStopHandler";
    /// Its `ports`, as JSON.
    pub const PORTS: &str = "io.kubernetes.container.ports";
    /// The pod's `deletionGracePeriodSeconds`.
    pub const DELETION_GRACE_PERIOD: &str = "io.kubernetes.pod.deletionGracePeriod";
    /// The pod's `terminationGracePeriodSeconds`.
    pub const TERMINATION_GRACE_PERIOD: &str = "io.kubernetes.pod.terminationGracePeriod";
}

/// Reads a time of a message; `None` for what has not happened.
#[must_use]
pub fn timestamp(nanos: i64) -> Option<Timestamp> {
    Timestamp::from_nanosecond(nanos.into()).ok().filter(|_| nanos > 0)
}
