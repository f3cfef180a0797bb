//! The pod selectors of all autoscalers' targets, to find autoscalers that compete for the same pods.

use std::collections::{BTreeMap, BTreeSet};

use kstore_agent_machinery::objects::labels;
use kstore_agent_machinery::world::kinds::{Key, Watched};
use kstore_kubernetes_types::core::Pod;
use kstore_kubernetes_types::meta::{LabelSelector, LabelSelectorRequirement};
use kstore_objects::selector::labels::{Operator, Requirement, Selector};

/// A namespace, and one label that a selector requires, if there is any.
type Anchor = (String, Option<(String, String)>);

#[derive(Default)]
pub(super) struct Selectors {
    anchors: BTreeMap<Key, Anchor>,
    by_anchor: BTreeMap<Anchor, BTreeMap<Key, LabelSelector>>,
}

impl Selectors {
    pub(super) fn insert(&mut self, autoscaler: &Key, selector: &LabelSelector) {
        self.remove(autoscaler);
        let label = selector.match_labels.clone().and_then(|mut labels| labels.pop_first());
        let anchor = (autoscaler.namespace.clone(), label);
        self.anchors.insert(autoscaler.clone(), anchor.clone());
        self.by_anchor.entry(anchor).or_default().insert(autoscaler.clone(), selector.clone());
    }

    pub(super) fn remove(&mut self, autoscaler: &Key) {
        let Some(anchor) = self.anchors.remove(autoscaler) else { return };
        let mut others = self.by_anchor.remove(&anchor).unwrap_or_default();
        others.remove(autoscaler);
        if !others.is_empty() {
            self.by_anchor.insert(anchor, others);
        }
    }

    /// The autoscalers that select any of these pods.
    pub(super) fn selecting(&self, pods: &[&Pod]) -> BTreeSet<&Key> {
        let mut found = BTreeSet::new();
        for pod in pods {
            let own = pod.metadata.labels.as_ref();
            for label in own.cloned().into_iter().flatten().map(Some).chain([None]) {
                let candidates = self.by_anchor.get(&(pod.namespace().to_owned(), label));
                let selecting =
                    candidates.into_iter().flatten().filter(|(_, it)| labels::select(it, own));
                found.extend(selecting.map(|(autoscaler, _)| autoscaler));
            }
        }
        found
    }
}

/// Reads the selector of a scale, such as `app=web,tier in (a,b)`.
pub(super) fn parse(text: &str) -> Result<LabelSelector, String> {
    let mut selector = LabelSelector::default();
    for Requirement { key, operator, values } in Selector::parse(text)?.requirements() {
        let operator = match operator {
            Operator::Equals | Operator::DoubleEquals | Operator::In => "In",
            Operator::NotEquals | Operator::NotIn => "NotIn",
            Operator::Exists => "Exists",
            Operator::DoesNotExist => "DoesNotExist",
            Operator::GreaterThan => "Gt",
            Operator::LessThan => "Lt",
        };
        if let ("In", [value]) = (operator, values.as_slice()) {
            // Redundant, but indexes go by these.
            selector.match_labels.get_or_insert_default().insert(key.clone(), value.clone());
        }
        selector.match_expressions.get_or_insert_default().push(LabelSelectorRequirement {
            key: key.clone(),
            operator: operator.to_owned(),
            values: Some(values.clone()),
            ..LabelSelectorRequirement::default()
        });
    }
    Ok(selector)
}
