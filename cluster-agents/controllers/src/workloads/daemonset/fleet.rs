//! The pods of a daemon set by node, and the status that counts them.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kstore_agent_machinery::objects::share::{Round, scaled};
use kstore_agent_machinery::objects::{adoption, pods};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::apps::{DaemonSet, DaemonSetSpec, DaemonSetStatus};
use kstore_kubernetes_types::core::Pod;

use super::placement::{Placement, Placements, target_node};
use crate::workloads::availability::Availability;
use crate::workloads::history::REVISION_LABEL;
use crate::workloads::{count, length};

/// The API server counts the changes of the template in this annotation; pods have the number in a label.
const GENERATION_ANNOTATION: &str = "deprecated.daemonset.template.generation";
const GENERATION_LABEL: &str = "pod-template-generation";

/// A node that is eligible or has pods of the set.
pub(super) struct Site<'a> {
    pub(super) node: &'a str,
    pub(super) placement: Placement,
    /// Bound ones first, then by age.
    pub(super) pods: Vec<&'a Pod>,
}

/// How a daemon set replaces outdated pods.
#[derive(Clone, Copy)]
pub(super) enum Strategy {
    OnDelete,
    /// Deletes the old pod first, with at most so many nodes unavailable.
    Replace(usize),
    /// Starts the new pod first, on at most so many nodes at a time.
    Surge(usize),
}

/// A daemon set with its nodes and pods.
pub(super) struct Fleet<'a> {
    pub(super) set: &'a DaemonSet,
    pub(super) spec: &'a DaemonSetSpec,
    placements: &'a Placements,
    /// Of the revision of the set's template.
    hash: &'a str,
    pub(super) sites: Vec<Site<'a>>,
    pub(super) availability: Availability,
}

impl<'a> Fleet<'a> {
    pub(super) fn new(
        world: &'a World,
        set: &'a DaemonSet,
        spec: &'a DaemonSetSpec,
        placements: &'a Placements,
        hash: &'a str,
        now: Timestamp,
    ) -> Self {
        let mut by_node: BTreeMap<&str, Vec<&Pod>> = BTreeMap::new();
        for pod in world.tables.pods.owned_by(set) {
            // A deleted pod that has ended does not hold up its successor.
            if let Some(node) =
                target_node(pod).filter(|_| !(pod.is_deleting() && pods::is_finished(pod)))
            {
                by_node.entry(node).or_default().push(pod);
            }
        }
        for pods in by_node.values_mut() {
            pods.sort_by_key(|pod| (pods::node(pod).is_none(), pods::created(*pod)));
        }
        let mut sites = Vec::new();
        for (node, &placement) in &placements.eligible {
            sites.push(Site {
                node,
                placement,
                pods: by_node.remove(node.as_str()).unwrap_or_default(),
            });
        }
        for (node, pods) in by_node {
            let placement = world
                .tables
                .nodes
                .named("", node)
                .map_or(Placement::Missing, |_| Placement::Excluded);
            sites.push(Site { node, placement, pods });
        }
        let availability = Availability { min_ready_seconds: spec.min_ready_seconds, now };
        Self { set, spec, placements, hash, sites, availability }
    }

    pub(super) fn wanted(&self) -> impl Iterator<Item = &Site<'a>> + Clone {
        self.sites.iter().filter(|site| site.placement == Placement::Wanted)
    }

    pub(super) fn strategy(&self) -> Strategy {
        if self.spec.update_strategy.type_ == "OnDelete" {
            return Strategy::OnDelete;
        }
        let limits = self.spec.update_strategy.rolling_update.clone().unwrap_or_default();
        let nodes = count(self.wanted()).max(1);
        match length(scaled(limits.max_surge.as_ref(), nodes, Round::Up)) {
            0 => Strategy::Replace(
                length(scaled(limits.max_unavailable.as_ref(), nodes, Round::Up)).max(1),
            ),
            surge => Strategy::Surge(surge),
        }
    }

    pub(super) fn is_updated(&self, pod: &Pod) -> bool {
        let generation = self.set.annotation(GENERATION_ANNOTATION);
        pod.label(REVISION_LABEL) == Some(self.hash)
            || generation.is_some() && pod.label(GENERATION_LABEL) == generation
    }

    pub(super) fn new_pod(&self, node: &str) -> Pod {
        let mut pod = adoption::pod_from_template(self.set, &self.spec.template);
        pod.spec = Some(self.placements.spec_for(node));
        let labels = pod.metadata.labels.get_or_insert_default();
        labels.insert(REVISION_LABEL.to_owned(), self.hash.to_owned());
        if let Some(generation) = self.set.annotation(GENERATION_ANNOTATION) {
            labels.insert(GENERATION_LABEL.to_owned(), generation.to_owned());
        }
        pod
    }

    /// Of several pods on a node, the oldest counts.
    pub(super) fn status(&self) -> DaemonSetStatus {
        let scheduled = self.wanted().filter_map(|site| site.pods.first());
        let unwanted = self
            .sites
            .iter()
            .filter(|site| matches!(site.placement, Placement::Closed | Placement::Excluded));
        let desired = count(self.wanted());
        let available = count(scheduled.clone().filter(|pod| self.availability.holds_for(pod)));
        DaemonSetStatus {
            observed_generation: self.set.metadata.generation.unwrap_or(0),
            desired_number_scheduled: desired,
            current_number_scheduled: count(scheduled.clone()),
            number_misscheduled: count(unwanted.filter(|site| !site.pods.is_empty())),
            number_ready: count(scheduled.clone().filter(|pod| pods::is_ready(pod))),
            updated_number_scheduled: count(scheduled.filter(|pod| self.is_updated(pod))),
            number_available: available,
            number_unavailable: desired - available,
            ..self.set.status.clone().unwrap_or_default()
        }
    }
}
