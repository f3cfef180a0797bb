//! `/metrics/probes`. The counts belong to their pod and go with it.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use kstore_agent_machinery::world::kinds::Watched as _;

use super::{Kind, Outcome};
use crate::pods::Pods;

/// By container name, probe and result.
#[derive(Debug, Default)]
pub(crate) struct ProbeCounts(Mutex<BTreeMap<(String, Kind, &'static str), u64>>);

impl ProbeCounts {
    pub(super) fn count(&self, container: &str, kind: Kind, outcome: &Outcome) {
        let result = match outcome {
            Outcome::Success => "successful",
            Outcome::Failure(_) => "failed",
            Outcome::Unknown(_) => "unknown",
        };
        let mut counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *counts.entry((container.to_owned(), kind, result)).or_default() += 1;
    }
}

pub(crate) fn text(pods: &Pods) -> String {
    let mut text = "# TYPE prober_probe_total counter\n".to_owned();
    for handle in pods.all() {
        let spec = handle.spec();
        let (namespace, pod, uid) = (spec.pod.namespace(), spec.pod.name(), spec.uid());
        let counts = handle.probe_counts.0.lock().unwrap_or_else(PoisonError::into_inner);
        text.extend(counts.iter().map(|((container, kind, result), count)| {
            format!(
                "prober_probe_total{{container={container:?},namespace={namespace:?},pod={pod:?},\
                 pod_uid={uid:?},probe_type=\"{kind:?}\",result={result:?}}} {count}\n"
            )
        }));
    }
    text
}
