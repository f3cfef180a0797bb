//! Questions about nodes: their conditions, their taints, and whether a pod selects them.

use kstore_kubernetes_types::core::{
    Node, NodeCondition, NodeSelector, NodeSelectorTerm, PodSpec, Taint, Toleration,
};

use super::labels;
use super::quantity::{self, Amounts};

/// The condition of a type.
pub fn condition<'a>(node: &'a Node, name: &str) -> Option<&'a NodeCondition> {
    node.status.as_ref()?.conditions.as_ref()?.iter().find(|condition| condition.type_ == name)
}

/// The taints of a node.
pub fn taints(node: &Node) -> &[Taint] {
    node.spec.as_ref().and_then(|spec| spec.taints.as_deref()).unwrap_or_default()
}

/// Whether one of the tolerations covers a taint.
pub fn is_tolerated(taint: &Taint, tolerations: &[Toleration]) -> bool {
    tolerations.iter().any(|toleration| tolerates(toleration, taint))
}

/// Whether a toleration covers a taint.
pub fn tolerates(toleration: &Toleration, taint: &Taint) -> bool {
    let effect = toleration.effect.as_deref().unwrap_or_default();
    let key = toleration.key.as_deref().unwrap_or_default();
    if !effect.is_empty() && effect != taint.effect || !key.is_empty() && key != taint.key {
        return false;
    }
    match toleration.operator.as_deref().unwrap_or("Equal") {
        "Exists" => true,
        "" | "Equal" => {
            toleration.value.as_deref().unwrap_or_default()
                == taint.value.as_deref().unwrap_or_default()
        }
        _ => false,
    }
}

/// Whether a node meets a pod's node selector and its required node affinity.
pub fn is_selected(spec: &PodSpec, node: &Node) -> bool {
    let labels = node.metadata.labels.as_ref();
    let affinity = spec.affinity.as_ref().and_then(|affinity| affinity.node_affinity.as_ref());
    let required =
        affinity.and_then(|own| own.required_during_scheduling_ignored_during_execution.as_ref());
    spec.node_selector.as_ref().is_none_or(|wanted| labels::include(labels, wanted))
        && required.is_none_or(|selector| meets_selector(selector, node))
}

/// Whether a node meets one of the terms.
pub fn meets_selector(selector: &NodeSelector, node: &Node) -> bool {
    selector.node_selector_terms.iter().any(|term| meets_term(term, node))
}

/// A term without any requirement takes no node.
pub fn meets_term(term: &NodeSelectorTerm, node: &Node) -> bool {
    let expressions = term.match_expressions.as_deref().unwrap_or_default();
    let fields = term.match_fields.as_deref().unwrap_or_default();
    if expressions.is_empty() && fields.is_empty() {
        return false;
    }
    let labels = node.metadata.labels.as_ref();
    let by_labels = expressions.iter().all(|wanted| {
        let value = labels.and_then(|labels| labels.get(&wanted.key));
        labels::meets(&wanted.operator, value, wanted.values.as_deref().unwrap_or_default())
    });
    let by_fields = fields.iter().all(|wanted| {
        wanted.key == "metadata.name"
            && labels::meets(
                &wanted.operator,
                node.metadata.name.as_ref(),
                wanted.values.as_deref().unwrap_or_default(),
            )
    });
    by_labels && by_fields
}

/// What a node can give to pods.
pub fn allocatable(node: &Node) -> Amounts {
    let status = node.status.as_ref();
    quantity::amounts(status.and_then(|status| status.allocatable.as_ref()))
}
