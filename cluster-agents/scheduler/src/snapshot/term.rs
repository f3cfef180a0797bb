//! The terms of a pod's affinity and anti-affinity to other pods.

use kstore_agent_machinery::objects::labels;
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::{Pod, PodAffinityTerm};
use kstore_kubernetes_types::json;

use super::PodInfo;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    RequiredAffinity,
    RequiredAntiAffinity,
    /// With its weight, which is negative for anti-affinity.
    Preferred(i64),
}

#[derive(Clone, Debug)]
pub(crate) struct Term {
    pub(crate) role: Role,
    /// As it was written, but with the pod's own namespace where that is implied.
    pub(crate) spec: PodAffinityTerm,
    /// Equal for equal terms.
    pub(super) group: String,
}

impl Term {
    fn new(role: Role, written: &PodAffinityTerm, pod: &Pod) -> Self {
        let mut spec = written.clone();
        if spec.namespace_selector.is_none() && spec.namespaces.as_ref().is_none_or(Vec::is_empty) {
            spec.namespaces = Some(vec![pod.namespace().to_owned()]);
        }
        Self { role, group: format!("{role:?}{}", json::text(&spec)), spec }
    }

    pub(crate) fn matches(&self, world: &World, pod: &PodInfo) -> bool {
        let selector = self.spec.label_selector.as_ref();
        selector.is_some_and(|selector| labels::select(selector, pod.labels()))
            && self.covers(world, pod.namespace())
    }

    fn covers(&self, world: &World, namespace: &str) -> bool {
        self.spec.namespaces.iter().flatten().any(|name| name == namespace)
            || self.spec.namespace_selector.as_ref().is_some_and(|selector| {
                let known = world.tables.namespaces.named("", namespace);
                labels::select(selector, known.and_then(|known| known.metadata.labels.as_ref()))
            })
    }
}

pub(super) fn terms(pod: &Pod) -> Vec<Term> {
    let mut terms = Vec::new();
    let Some(affinity) = pod.spec.as_ref().and_then(|spec| spec.affinity.as_ref()) else {
        return terms;
    };
    for (rules, required, sign) in [
        (&affinity.pod_affinity, Role::RequiredAffinity, 1),
        (&affinity.pod_anti_affinity, Role::RequiredAntiAffinity, -1),
    ] {
        let Some(rules) = rules else { continue };
        for term in rules.required_during_scheduling_ignored_during_execution.iter().flatten() {
            terms.push(Term::new(required, term, pod));
        }
        for term in rules.preferred_during_scheduling_ignored_during_execution.iter().flatten() {
            let role = Role::Preferred(sign * i64::from(term.weight));
            terms.push(Term::new(role, &term.pod_affinity_term, pod));
        }
    }
    terms
}
