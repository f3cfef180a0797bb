//! The pods that a daemon set creates and deletes next.

use std::time::Duration;

use kstore_agent_machinery::action::{Action, Step};
use kstore_agent_machinery::objects::{adoption, pods};
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::core::Pod;

use super::NAME;
use super::back_off::FailedPods;
use super::fleet::{Fleet, Site, Strategy};
use super::placement::Placement;

/// Pods that are created, and deleted, by one decision; more are left to the next one.
const BURST: usize = 250;

pub(super) struct Plan<'a> {
    fleet: &'a Fleet<'a>,
    strategy: Strategy,
    events: Vec<Action>,
    create_on: Vec<&'a str>,
    delete: Vec<&'a Pod>,
    /// How long until the next failed pod may be replaced.
    pub(super) back_off: Option<Duration>,
}

impl<'a> Plan<'a> {
    pub(super) fn of(fleet: &'a Fleet<'a>, failed_pods: &mut FailedPods) -> Self {
        let mut plan = Self {
            fleet,
            strategy: fleet.strategy(),
            events: Vec::new(),
            create_on: Vec::new(),
            delete: Vec::new(),
            back_off: None,
        };
        for site in &fleet.sites {
            match site.placement {
                Placement::Wanted | Placement::Closed => {
                    plan.delete_finished(site, failed_pods);
                    plan.keep_one(site);
                }
                Placement::Excluded => plan.delete.extend(remaining(site)),
                // Bound pods are left to the pod garbage collector.
                Placement::Missing => {
                    plan.delete.extend(remaining(site).filter(|pod| pods::node(pod).is_none()))
                }
            }
        }
        if plan.create_on.is_empty() && plan.delete.is_empty() {
            match plan.strategy {
                Strategy::OnDelete => {}
                Strategy::Replace(most) => plan.replace(most),
                Strategy::Surge(most) => plan.surge(most),
            }
        }
        plan
    }

    /// Deletions come first, because a quota that refuses new pods must not keep the old ones.
    pub(super) fn steps(self) -> Vec<Step> {
        let (fleet, set) = (self.fleet, self.fleet.set);
        let mut steps: Vec<Step> = self.events.into_iter().map(Step::One).collect();
        if !self.delete.is_empty() {
            let doomed = self.delete.iter().take(BURST);
            steps
                .push(Step::Each(doomed.map(|pod| adoption::delete_pod(set, NAME, pod)).collect()));
        }
        if !self.create_on.is_empty() {
            let copies = adoption::copies_at_once(&fleet.spec.template, BURST);
            let new = self.create_on.iter().take(copies).map(|node| fleet.new_pod(node));
            steps.push(Step::Batch(new.map(|pod| adoption::create_pod(set, NAME, &pod)).collect()));
        }
        steps
    }

    fn delete_finished(&mut self, site: &Site<'a>, failed_pods: &mut FailedPods) {
        let (set, room) = (self.fleet.set, BURST.saturating_sub(self.delete.len()));
        for pod in remaining(site).filter(|pod| pods::is_finished(pod)).take(room) {
            let subject = format!("daemon pod {} on node {}", pod.key(), site.node);
            if pods::phase(pod) == "Succeeded" {
                let message = format!("Found succeeded {subject}, will try to delete it");
                self.events.push(Action::event(set, NAME, "SucceededDaemonPod", message));
            } else if let Err(wait) =
                failed_pods.try_replace(site.node, self.fleet.availability.now)
            {
                self.back_off = Some(self.back_off.map_or(wait, |other| other.min(wait)));
                continue;
            } else {
                let message = format!("Found failed {subject}, will try to kill it");
                self.events.push(Action::warning(set, NAME, "FailedDaemonPod", message));
            }
            self.delete.push(pod);
        }
    }

    /// Leaves one pod on a node; with surge, also an outdated one that is ready until the new one is available.
    fn keep_one(&mut self, site: &Site<'a>) {
        let active = remaining(site).filter(|pod| !pods::is_finished(pod));
        let is_vacant = if let Strategy::Surge(_) = self.strategy {
            let (new, old): (Vec<_>, Vec<_>) = active.partition(|pod| self.fleet.is_updated(pod));
            let is_relieved = new
                .first()
                .zip(old.first())
                .is_some_and(|(new, old)| self.is_available(new) || !pods::is_ready(old));
            self.delete.extend(new.iter().skip(1));
            self.delete.extend(old.iter().skip(if is_relieved { 0 } else { 1 }));
            remaining(site).next().is_none()
        } else {
            self.delete.extend(active.skip(1));
            site.pods.is_empty()
        };
        if is_vacant && site.placement == Placement::Wanted {
            self.create_on.push(site.node);
        }
    }

    /// Deletes all outdated pods that are unavailable, and available ones until `most` nodes are unavailable.
    fn replace(&mut self, most: usize) {
        let (mut unavailable, mut candidates) = (0, Vec::new());
        let counted =
            |site: &&Site<'_>| site.placement == Placement::Wanted || !site.pods.is_empty();
        for site in self.fleet.sites.iter().filter(counted) {
            let pod = only_pod(site);
            let outdated = pod.filter(|pod| !self.fleet.is_updated(pod));
            if pod.is_some_and(|pod| self.is_available(pod)) {
                candidates.extend(outdated);
            } else {
                unavailable += 1;
                self.delete.extend(outdated);
            }
        }
        self.delete.extend(candidates.into_iter().take(most.saturating_sub(unavailable)));
    }

    /// Starts a new pod beside all outdated ones that are unavailable, and beside available ones until `most` nodes
    /// have two. A closed node gets no new pod: its old one goes when the set is fully available without it.
    fn surge(&mut self, most: usize) {
        let fleet = self.fleet;
        let (mut candidates, mut on_closed_nodes) = (Vec::new(), Vec::new());
        for site in &fleet.sites {
            let Some(pod) = only_pod(site).filter(|pod| !fleet.is_updated(pod)) else { continue };
            match (site.placement, self.is_available(pod)) {
                (Placement::Wanted, true) => candidates.push(site.node),
                (Placement::Wanted, false) => self.create_on.push(site.node),
                (_, true) => on_closed_nodes.push(pod),
                (_, false) => self.delete.push(pod),
            }
        }
        let surging = fleet.sites.iter().filter(|site| remaining(site).count() > 1).count();
        self.create_on.extend(candidates.into_iter().take(most.saturating_sub(surging)));
        let available =
            fleet.sites.iter().filter(|site| remaining(site).any(|pod| self.is_available(pod)));
        let spare = available.count().saturating_sub(fleet.wanted().count());
        self.delete.extend(on_closed_nodes.into_iter().take(spare));
    }

    fn is_available(&self, pod: &Pod) -> bool {
        self.fleet.availability.holds_for(pod)
    }
}

/// The pods of a node that are not being deleted.
fn remaining<'a>(site: &Site<'a>) -> impl Iterator<Item = &'a Pod> {
    site.pods.iter().copied().filter(|pod| !pod.is_deleting())
}

fn only_pod<'a>(site: &Site<'a>) -> Option<&'a Pod> {
    let mut pods = remaining(site);
    pods.next().filter(|_| pods.next().is_none())
}
