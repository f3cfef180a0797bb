//! The recent past, which an agent may still take for the present.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::Write;
use crate::network::Origin;
use crate::objects::{Object, count};
use crate::process::Role;

/// How far a cache may lag: two of the longest faults in a row, and the back-off after them.
pub(super) const LAG: Duration = Duration::from_secs(60);

/// A write of the last [`LAG`].
struct PastWrite {
    committed: Instant,
    origin: Arc<Origin>,
    was_deposed: bool,
    uid: String,
    owner: Option<String>,
}

impl PastWrite {
    fn is_blind(&self) -> bool {
        self.origin.process.role == Role::Controllers
            && (self.was_deposed || self.origin.has_failed())
    }
}

/// A pod that stopped being ready in the last [`LAG`].
pub(super) struct Loss {
    committed: Instant,
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) app: String,
    pub(super) is_eviction: bool,
}

#[derive(Default)]
pub(crate) struct History {
    writes: VecDeque<PastWrite>,
    losses: VecDeque<Loss>,
    /// `spec.replicas` by uid and generation.
    replicas: BTreeMap<String, BTreeMap<i64, i64>>,
}

impl History {
    pub(super) fn record(&mut self, write: &Write<'_>) {
        let (object, committed) = (write.object, Instant::now());
        while self.writes.pop_front_if(|past| past.committed.elapsed() > LAG).is_some() {}
        while self.losses.pop_front_if(|past| past.committed.elapsed() > LAG).is_some() {}
        self.writes.push_back(PastWrite {
            committed,
            origin: Arc::clone(write.origin),
            was_deposed: write.is_by_deposed_leader(),
            uid: object.uid().to_owned(),
            owner: object.owner().map(str::to_owned),
        });
        if object.kind() == "Pod" && write.ends(Object::is_ready) {
            self.losses.push_back(Loss {
                committed,
                namespace: object.namespace().to_owned(),
                name: object.name().to_owned(),
                app: object.app().to_owned(),
                is_eviction: write.is_eviction(),
            });
        }
        if let Some(replicas) = object.at("spec.replicas").as_i64() {
            let generations = self.replicas.entry(object.uid().to_owned()).or_default();
            generations.insert(object.number("metadata.generation"), replicas);
        }
    }

    pub(super) fn was_written_by_deposed(&self, object: &Object, role: Role) -> bool {
        let mut deposed = self.writes.iter().filter(|past| past.was_deposed);
        deposed.any(|past| past.origin.process.role == role && past.uid == object.uid())
    }

    /// Whether a blind write of a controller went to an object.
    pub(super) fn was_written_blindly(&self, object: &Object) -> bool {
        self.writes.iter().any(|past| past.is_blind() && past.uid == object.uid())
    }

    /// How many blind writes of controllers went to what an object owns.
    pub(super) fn blind_writes_below(&self, owner: &Object) -> i64 {
        let blind = self.writes.iter().filter(|past| past.is_blind());
        count(blind.filter(|past| past.owner.as_deref() == Some(owner.uid())))
    }

    /// The losses among the pods of a pod's app.
    pub(super) fn losses_beside(&self, pod: &Object) -> impl Iterator<Item = &Loss> {
        self.losses.iter().filter(|loss| loss.app == pod.app() && loss.namespace == pod.namespace())
    }

    /// The most replicas that a controller may believe to be wanted: it has seen the generation in the status.
    pub(super) fn most_replicas(&self, object: &Object) -> i64 {
        let observed = object.number("status.observedGeneration");
        let since =
            self.replicas.get(object.uid()).into_iter().flat_map(|all| all.range(observed..));
        since.map(|(_, replicas)| *replicas).fold(object.replicas(), i64::max)
    }
}
