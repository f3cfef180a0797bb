//! Replica sets and replication controllers behind one interface.

use kstore_agent_machinery::world::{Table, World};
use kstore_kubernetes_types::apps::{ReplicaSet, ReplicaSetStatus};
use kstore_kubernetes_types::core::{PodTemplateSpec, ReplicationController};

use crate::workloads::ownership::Owner;

/// What the specs of both kinds have in common.
pub(in crate::workloads) struct Spec<'a> {
    pub(super) replicas: i32,
    pub(super) min_ready_seconds: i32,
    pub(super) template: &'a PodTemplateSpec,
}

/// An object that asks for a number of equal pods.
pub(in crate::workloads) trait Replicated: Owner {
    /// The name of the queue, and the source of events.
    const CONTROLLER: &'static str;
    /// Whether the status has `terminatingReplicas`.
    const COUNTS_TERMINATING: bool;

    fn table(world: &World) -> &Table<Self>;

    fn spec(&self) -> Option<Spec<'_>>;

    fn status(&self) -> Option<&ReplicaSetStatus>;

    fn with_status(&self, status: ReplicaSetStatus) -> Self;
}

macro_rules! replicated {
    ($kind:ident in $table:ident, $controller:literal, counts_terminating: $counts:literal) => {
        impl Replicated for $kind {
            const CONTROLLER: &'static str = $controller;
            const COUNTS_TERMINATING: bool = $counts;

            fn table(world: &World) -> &Table<Self> {
                &world.tables.$table
            }

            fn spec(&self) -> Option<Spec<'_>> {
                let spec = self.spec.as_ref()?;
                Some(Spec {
                    replicas: spec.replicas.unwrap_or(1),
                    min_ready_seconds: spec.min_ready_seconds.unwrap_or(0),
                    template: spec.template.as_ref()?,
                })
            }

            fn status(&self) -> Option<&ReplicaSetStatus> {
                self.status.as_ref()
            }

            fn with_status(&self, status: ReplicaSetStatus) -> Self {
                Self { status: Some(status), ..self.clone() }
            }
        }
    };
}

replicated!(ReplicaSet in replica_sets, "replicaset-controller", counts_terminating: true);
replicated!(
    ReplicationController in replication_controllers, "replication-controller", counts_terminating: false
);
