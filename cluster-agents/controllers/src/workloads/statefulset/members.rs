//! The pods of a stateful set by ordinal: their identities, their revisions, and the status that counts them.

use std::collections::BTreeMap;
use std::ops::Range;

use jiff::Timestamp;
use kstore_agent_machinery::objects::{adoption, pods};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::apps::{
    ControllerRevision, StatefulSet, StatefulSetSpec, StatefulSetStatus,
};
use kstore_kubernetes_types::core::Pod;
use kstore_planted::{Bug, is_planted};

use crate::workloads::availability::Availability;
use crate::workloads::count;
use crate::workloads::history::{self, REVISION_LABEL};
use crate::workloads::ownership::Owner;

pub(super) const POD_NAME_LABEL: &str = "statefulset.kubernetes.io/pod-name";
const POD_INDEX_LABEL: &str = "apps.kubernetes.io/pod-index";

/// Wide enough for the first ordinal plus the number of replicas.
pub(super) type Ordinal = i64;

/// `db-2` is `db` and 2; `db-02` has no ordinal.
pub(super) fn split_name(name: &str) -> Option<(&str, Ordinal)> {
    let (prefix, digits) = name.rsplit_once('-')?;
    let is_canonical = digits == "0" || !digits.starts_with('0');
    Some((prefix, digits.parse().ok().filter(|_| is_canonical)?))
}

/// The ordinal of a pod whose name and labels make it a member of the set.
pub(super) fn ordinal_in(set: &StatefulSet, pod: &Pod) -> Option<Ordinal> {
    let (prefix, ordinal) = split_name(pod.name())?;
    (prefix == set.name() && set.selects(&pod.metadata)).then_some(ordinal)
}

/// A stateful set with its pods.
pub(super) struct Members<'a> {
    pub(super) world: &'a World,
    pub(super) set: &'a StatefulSet,
    pub(super) spec: &'a StatefulSetSpec,
    /// The ordinals of the replicas. Pods with other ordinals are *condemned*.
    pub(super) ordinals: Range<Ordinal>,
    pub(super) pods: BTreeMap<Ordinal, &'a Pod>,
    pub(super) availability: Availability,
    /// The revision of the last rollout that was completed.
    current: Option<&'a ControllerRevision>,
    /// The name of the revision of the set's template.
    pub(super) update_revision: &'a str,
}

impl<'a> Members<'a> {
    pub(super) fn new(
        world: &'a World,
        set: &'a StatefulSet,
        spec: &'a StatefulSetSpec,
        current: Option<&'a ControllerRevision>,
        update_revision: &'a str,
        now: Timestamp,
    ) -> Self {
        let start = spec.ordinals.as_ref().map_or(0, |ordinals| Ordinal::from(ordinals.start));
        let ordinals = start..start + Ordinal::from(spec.replicas.unwrap_or(1));
        let own = world.tables.pods.owned_by(set);
        let pods = own.filter_map(|pod| Some((ordinal_in(set, pod)?, &**pod))).collect();
        let availability = Availability { min_ready_seconds: spec.min_ready_seconds, now };
        Self { world, set, spec, ordinals, pods, availability, current, update_revision }
    }

    pub(super) fn current_revision(&self) -> &'a str {
        self.current.map_or(self.update_revision, Watched::name)
    }

    pub(super) fn is_ordered(&self) -> bool {
        self.spec.pod_management_policy != "Parallel" && !is_planted(Bug::OrdinalsUnordered)
    }

    pub(super) fn is_rolling(&self) -> bool {
        self.spec.update_strategy.type_ != "OnDelete"
    }

    pub(super) fn is_healthy(&self, pod: &Pod) -> bool {
        is_running_and_ready(pod) && self.availability.holds_for(pod) && !pod.is_deleting()
    }

    pub(super) fn pod_name(&self, ordinal: Ordinal) -> String {
        format!("{}-{ordinal}", self.set.name())
    }

    /// Whether a new pod with this ordinal is one that the rollout has not reached.
    fn keeps_current_revision(&self, ordinal: Ordinal) -> bool {
        let kept = match (&self.spec.update_strategy.rolling_update, &self.set.status) {
            (Some(rolling), _) => rolling.partition,
            (None, Some(status)) if self.is_rolling() => status.current_replicas,
            (None, _) => 0,
        };
        ordinal < self.ordinals.start + Ordinal::from(kept)
    }

    /// How many of `most` writes fit into one decision, whichever revision new pods are made from.
    pub(super) fn writes_at_once(&self, most: usize) -> usize {
        let most = adoption::copies_at_once(self.spec, most);
        self.current.map_or(most, |current| adoption::copies_at_once(current, most))
    }

    pub(super) fn new_pod(&self, ordinal: Ordinal) -> Pod {
        let kept = self
            .current
            .filter(|_| self.keeps_current_revision(ordinal))
            .and_then(history::template_of);
        let (template, revision) = match &kept {
            Some(template) => (template, self.current_revision()),
            None => (&self.spec.template, self.update_revision),
        };
        let mut pod = adoption::pod_from_template(self.set, template);
        pod.metadata.name = Some(self.pod_name(ordinal));
        let labels = pod.metadata.labels.get_or_insert_default();
        labels.insert(REVISION_LABEL.to_owned(), revision.to_owned());
        let spec = pod.spec.get_or_insert_default();
        spec.hostname = Some(self.pod_name(ordinal));
        spec.subdomain = Some(self.spec.service_name.clone());
        self.with_identity(pod, ordinal)
    }

    /// The pod with the labels and the volumes of an ordinal.
    pub(super) fn with_identity(&self, mut pod: Pod, ordinal: Ordinal) -> Pod {
        let labels = pod.metadata.labels.get_or_insert_default();
        labels.insert(POD_NAME_LABEL.to_owned(), self.pod_name(ordinal));
        labels.insert(POD_INDEX_LABEL.to_owned(), ordinal.to_string());
        let claims = self.claims(ordinal);
        if !claims.are_mounted_by(&pod) {
            claims.mount(&mut pod);
        }
        pod
    }

    /// The status once the `outdated` pods have been deleted for their update.
    pub(super) fn status(&self, outdated: &[Ordinal]) -> StatefulSetStatus {
        let of_revision = |name: &str| {
            count(self.pods.iter().filter(|(ordinal, pod)| {
                pod.label(REVISION_LABEL) == Some(name)
                    && !pod.is_deleting()
                    && !outdated.contains(ordinal)
            }))
        };
        let ready = self.pods.values().filter(|pod| is_running_and_ready(pod));
        let (replicas, ready_replicas) = (count(self.pods.keys()), count(ready.clone()));
        let updated_replicas = of_revision(self.update_revision);
        let is_complete = self.is_rolling()
            && [replicas, ready_replicas, updated_replicas] == [self.spec.replicas.unwrap_or(1); 3];
        let current = if is_complete { self.update_revision } else { self.current_revision() };
        let before = self.set.status.clone().unwrap_or_default();
        StatefulSetStatus {
            observed_generation: self.set.metadata.generation.unwrap_or(0),
            replicas,
            ready_replicas,
            available_replicas: count(ready.filter(|pod| self.availability.holds_for(pod))),
            current_replicas: of_revision(current),
            updated_replicas,
            current_revision: current.to_owned(),
            update_revision: self.update_revision.to_owned(),
            collision_count: before.collision_count.or(Some(0)),
            rest: before.rest,
        }
    }
}

fn is_running_and_ready(pod: &Pod) -> bool {
    pods::phase(pod) == "Running" && pods::is_ready(pod)
}
