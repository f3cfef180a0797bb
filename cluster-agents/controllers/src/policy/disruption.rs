//! Counts how many pods of each disruption budget may be evicted now.
//!
//! The server takes each eviction off the budget's status and notes the pod there. Such a pod counts as gone,
//! although it may still run; if it is not being deleted after two minutes, it counts again.

mod scale;
pub(crate) mod stale;

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::action::{Action, Decision, Next, Outcome, Task};
use kstore_agent_machinery::objects::lookup::{PODS_BY_LABEL, selector_entries};
use kstore_agent_machinery::objects::share::{Round, scaled};
use kstore_agent_machinery::objects::{labels, pods};
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::core::Pod;
use kstore_kubernetes_types::meta::{IntOrString, LabelSelector, ObjectMeta, Time};
use kstore_kubernetes_types::policy::{
    PodDisruptionBudget as Budget, PodDisruptionBudgetStatus as Status,
};
use kstore_planted::{Bug, is_planted};

use crate::conditions;
use scale::{Fetched, Unknown};

const SOURCE: &str = "controllermanager";

/// How long a pod that was evicted may take until it is being deleted.
const DELETION_LIMIT: SignedDuration = SignedDuration::from_mins(2);

/// How often scales are read again that no watch tells of.
const REFETCH: SignedDuration = SignedDuration::from_secs(30);

static BY_SELECTOR: Index<Budget> = Index {
    name: "budgets by selector",
    kind: Kind::PodDisruptionBudget,
    entries: |budget| {
        selector_entries(
            budget.namespace(),
            selector(budget).and_then(|it| it.match_labels.as_ref()),
        )
    },
};

pub(crate) fn controller() -> Controller {
    Controller::with_state("disruption-controller", Budgets::default())
        .watching(&[
            Kind::Deployment,
            Kind::ReplicaSet,
            Kind::StatefulSet,
            Kind::ReplicationController,
        ])
        .indexing(&BY_SELECTOR)
        .indexing(&PODS_BY_LABEL)
}

#[derive(Default)]
struct Budgets {
    /// Scales that were just read, for the next decision about their budget.
    fetched: BTreeMap<Key, Fetched>,
}

impl Logic for Budgets {
    fn keys(&mut self, world: &World, change: &Change, out: &mut Keys) {
        for side in change.sides() {
            match side {
                Object::PodDisruptionBudget(budget) => out.extend([budget.key()]),
                Object::Pod(pod) => out.extend(selecting(world, &pod.metadata)),
                _ => {}
            }
        }
        if let Some(pod) = rescaled(change) {
            out.extend(selecting(world, &pod));
        }
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        let fetched = self.fetched.remove(key).unwrap_or_default();
        let Some(budget) = world.tables.disruption_budgets.find(key) else {
            return Decision::nothing();
        };
        let census = Census::of(world, budget, now);
        let expected = if needs_scale(budget) {
            scale::total(world, &census.pods, &fetched)
        } else {
            Ok(number(census.pods.len()))
        };
        let (status, mut actions) = match expected {
            Ok(expected) => (census.status(expected), census.events()),
            Err(Unknown::Failed(why)) => census.failure(&why),
            Err(Unknown::Unfetched(owners)) => {
                let input = (key.namespace.clone(), owners);
                return Decision::one(Action::Run(Task::new("read scales", input, scale::fetch)));
            }
        };
        let deadlines = status.disrupted_pods.iter().flatten().map(|(_, since)| deadline(since));
        let again =
            deadlines.filter(|it| *it > now).chain((!fetched.is_empty()).then(|| now + REFETCH));
        let next = again.min().map_or(Next::Idle, |time| Next::at(time, now));
        if budget.status.as_ref() == Some(&status) {
            return Decision::nothing().then(next);
        }
        actions
            .push(Action::replace_status(&Budget { status: Some(status), ..(**budget).clone() }));
        Decision::all(actions).then(next)
    }

    fn finished(&mut self, _: &World, key: &Key, mut outcome: Outcome, out: &mut Keys) {
        if let Some(fetched) = outcome.take() {
            self.fetched.insert(key.clone(), fetched);
            out.insert(key.clone());
        }
    }
}

fn selector(budget: &Budget) -> Option<&LabelSelector> {
    budget.spec.as_ref()?.selector.as_ref()
}

fn selects(budget: &Budget, pod: &ObjectMeta) -> bool {
    selector(budget).is_some_and(|selector| labels::select(selector, pod.labels.as_ref()))
}

fn selecting<'a>(world: &'a World, pod: &'a ObjectMeta) -> impl Iterator<Item = Key> {
    world.may_select(&BY_SELECTOR, pod).filter(|it| selects(it, pod)).map(|budget| budget.key())
}

/// The metadata of the pods of a workload whose replicas have changed.
fn rescaled(change: &Change) -> Option<ObjectMeta> {
    let Change::Object { old, new: Some(new) } = change else { return None };
    let (replicas, template) = scale::of_workload(new)?;
    if old.as_ref().and_then(scale::of_workload).is_some_and(|(before, _)| before == replicas) {
        return None;
    }
    Some(ObjectMeta { namespace: new.meta().namespace.clone(), ..template?.metadata.clone()? })
}

/// Whether the budget is relative to what the pods' controllers want.
fn needs_scale(budget: &Budget) -> bool {
    budget.spec.as_ref().is_some_and(|spec| {
        spec.max_unavailable.is_some() || matches!(spec.min_available, Some(IntOrString::String(_)))
    })
}

fn deadline(evicted: &Time) -> Timestamp {
    evicted.0.checked_add(DELETION_LIMIT).unwrap_or(evicted.0)
}

fn number(count: usize) -> i32 {
    i32::try_from(count).unwrap_or(i32::MAX)
}

/// A budget with its pods.
struct Census<'a> {
    budget: &'a Budget,
    before: Status,
    pods: Vec<&'a Pod>,
    now: Timestamp,
}

impl<'a> Census<'a> {
    fn of(world: &'a World, budget: &'a Budget, now: Timestamp) -> Self {
        let labels = selector(budget).and_then(|selector| selector.match_labels.as_ref());
        let pods = world.pods_labelled(budget.namespace(), labels).map(|pod| &**pod);
        let pods = pods.filter(|pod| selects(budget, &pod.metadata)).collect();
        Self { budget, before: budget.status.clone().unwrap_or_default(), pods, now }
    }

    fn staying(&self) -> impl Iterator<Item = &'a Pod> {
        self.pods.iter().copied().filter(|pod| !pod.is_deleting())
    }

    /// The pods that were evicted and are not being deleted yet.
    fn evicted(&self) -> impl Iterator<Item = (&'a Pod, &Time)> {
        self.staying()
            .filter_map(|pod| Some((pod, self.before.disrupted_pods.as_ref()?.get(pod.name())?)))
    }

    fn status(&self, expected: i32) -> Status {
        let limits = self.budget.spec.as_ref().map(|it| (&it.max_unavailable, &it.min_available));
        let share = |share| scaled(Some(share), expected, Round::Up);
        let (expected, desired) = match limits {
            Some((Some(most), _)) => (expected, expected.saturating_sub(share(most)).max(0)),
            Some((_, Some(least))) => (expected, share(least)),
            _ => (0, 0),
        };
        let disrupted = self.evicted().filter(|(_, since)| deadline(since) > self.now);
        let disrupted = disrupted.filter(|_| !is_planted(Bug::DisruptedForgotten));
        let disrupted: BTreeMap<_, _> =
            disrupted.map(|(pod, since)| (pod.name().to_owned(), since.clone())).collect();
        let is_healthy = |pod: &&Pod| pods::is_ready(pod) && !disrupted.contains_key(pod.name());
        let healthy = number(self.staying().filter(is_healthy).count());
        // Without pods nothing is allowed, so that the first ones are safe until they are counted.
        let allowed = if expected > 0 { healthy.saturating_sub(desired).max(0) } else { 0 };
        let status = Status {
            observed_generation: self.budget.metadata.generation,
            disrupted_pods: Some(disrupted).filter(|pods| !pods.is_empty()),
            disruptions_allowed: allowed,
            current_healthy: healthy,
            desired_healthy: desired,
            expected_pods: expected,
            ..self.before.clone()
        };
        self.explained(status, if allowed > 0 { "SufficientPods" } else { "InsufficientPods" }, "")
    }

    /// If it is not known how many pods must stay, none may go.
    fn failure(&self, why: &str) -> (Status, Vec<Action>) {
        let message = format!("Failed to calculate the number of expected pods: {why}");
        let event =
            Action::warning(self.budget, SOURCE, "CalculateExpectedPodCountFailed", message);
        let status = Status { disruptions_allowed: 0, ..self.before.clone() };
        (self.explained(status, "SyncFailed", why), vec![event])
    }

    fn explained(&self, mut status: Status, reason: &str, message: &str) -> Status {
        let value = if status.disruptions_allowed > 0 { "True" } else { "False" };
        let mut condition = conditions::new("DisruptionAllowed", value, reason, message, self.now);
        condition.observed_generation = status.observed_generation;
        conditions::set(status.conditions.get_or_insert_default(), condition);
        status
    }

    fn events(&self) -> Vec<Action> {
        let (budget, mut events) = (self.budget, Vec::new());
        if self.pods.is_empty() {
            events.push(Action::event(budget, SOURCE, "NoPods", "No matching pods found"));
        }
        if needs_scale(budget) && self.pods.iter().any(|pod| pod.controller().is_none()) {
            let message = selector(budget).map(unmanaged_message).unwrap_or_default();
            events.push(Action::warning(budget, SOURCE, "UnmanagedPods", message));
        }
        for (pod, _) in self.evicted().filter(|(_, since)| deadline(since) <= self.now) {
            // Upstream names the namespace twice.
            let name = [budget.namespace(); 2].join("/");
            let message = format!("Pod was expected by PDB {name} to be deleted but it wasn't");
            events.push(Action::warning(pod, SOURCE, "NotDeleted", message));
        }
        events
    }
}

/// The selector is printed as Go prints it.
fn unmanaged_message(selector: &LabelSelector) -> String {
    let mut text = "&LabelSelector{MatchLabels:map[string]string{".to_owned();
    text.extend(
        selector.match_labels.iter().flatten().map(|(key, value)| format!("{key}: {value},")),
    );
    text += "},MatchExpressions:[]LabelSelectorRequirement{";
    for term in selector.match_expressions.iter().flatten() {
        let (key, operator) = (&term.key, &term.operator);
        let values = term.values.as_deref().unwrap_or_default().join(" ");
        text += &format!(
            "LabelSelectorRequirement{{Key:{key},Operator:{operator},Values:[{values}],}},"
        );
    }
    format!(
        "Pods selected by this PodDisruptionBudget (selector: {text}}},}}) were found to be \
         unmanaged. As a result, the status of the PDB cannot be calculated correctly, which may \
         result in undefined behavior. To account for these pods please set \
         \".spec.minAvailable\" field of the PDB to an integer value."
    )
}

#[cfg(test)]
mod tests;
