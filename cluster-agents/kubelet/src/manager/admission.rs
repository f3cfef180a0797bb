//! Whether a new pod may run on this node. The scheduler may have had an older picture, or may have been bypassed.

use std::sync::Arc;
use std::time::Duration;

use kstore_agent_machinery::objects::quantity::{self, Amounts, Milli};
use kstore_agent_machinery::objects::{nodes, pods};
use kstore_agent_machinery::rest;
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubelet_node::{is_critical, qos_class};
use kstore_kubernetes_types::core::{Node, Pod, PodCondition};

use super::sysctls;
use crate::checkpoints::Verdict;
use crate::context::Context;
use crate::spec::Spec;

/// How long a fresh Node is waited for before a pod is rejected by the cached one.
const SECOND_LOOK_MOST: Duration = Duration::from_secs(2);

pub(super) enum Decision {
    Admit,
    /// For the Node, or for other pods to end.
    Wait,
    Reject(Box<Verdict>),
}

pub(super) async fn decide(context: &Context, spec: &Spec) -> Decision {
    if let Some(verdict) = unsupported(context, spec) {
        return Decision::Reject(verdict.into());
    }
    let known = context.node.node().borrow().clone();
    let mut node = match known {
        _ if spec.is_static() && has_predecessor(context, spec) => return Decision::Wait,
        Some(node) => node,
        None if spec.is_static() => Arc::new(context.node.initial_node()),
        None => return Decision::Wait,
    };
    if misfit(spec, &node, &context.pods.active()).is_none() {
        return Decision::Admit;
    }
    let path = Node::resource().path_of(&node.key());
    if let Ok(Ok(fresh)) =
        tokio::time::timeout(SECOND_LOOK_MOST, rest::get(&context.client, &path)).await
    {
        node = Arc::new(fresh);
    }
    let others = context.pods.active();
    let Some(verdict) = misfit(spec, &node, &others) else { return Decision::Admit };
    let Some(victims) = victims(spec, &node, others) else {
        return Decision::Reject(verdict.into());
    };
    victims.iter().for_each(|victim| preempt(context, victim));
    Decision::Wait
}

/// Two versions of a static pod never run at once.
fn has_predecessor(context: &Context, spec: &Spec) -> bool {
    let is_running = |other: &Arc<crate::pods::PodHandle>| !other.report.borrow().is_terminal();
    context
        .pods
        .all()
        .into_iter()
        .filter(is_running)
        .any(|other| other.spec().pod.key() == spec.pod.key())
}

/// What a pod asks for that this node cannot or may not give.
fn unsupported(context: &Context, spec: &Spec) -> Option<Verdict> {
    let features = context.node.runtime_status().features.unwrap_or_default();
    let mut profiles = spec.containers.iter().filter_map(|one| spec.app_armor_profile(one));
    let (reason, message) = if let Err(message) = context.node.admit(&spec.pod) {
        return Some(Verdict::new("Evicted", message));
    } else if let Err(message) = sysctls::allowed(spec, &context.options.allowed_unsafe_sysctls) {
        return Some(Verdict::new("SysctlForbidden", message));
    } else if spec.pod.label("kubernetes.io/os").is_some_and(|os| os != "linux") {
        (
            "PodOSSelectorNodeLabelDoesNotMatch",
            "Failed to admit pod as the `kubernetes.io/os` label doesn't match node label",
        )
    } else if spec.fields.os.as_ref().is_some_and(|os| os.name != "linux") {
        ("PodOSNotSupported", "Failed to admit pod as the OS field doesn't match node OS")
    } else if spec.fields.security_context.supplemental_groups_policy == "Strict"
        && !features.supplemental_groups_policy
    {
        (
            "SupplementalGroupsPolicyNotSupported",
            "SupplementalGroupsPolicy=Strict is not supported in this node",
        )
    } else if !context.machine.has_app_armor
        && profiles.any(|profile| profile.type_ != "Unconfined")
    {
        ("AppArmor", "Cannot enforce AppArmor: AppArmor is not enabled on the host")
    } else if spec.base().resource_claims.as_ref().is_some_and(|claims| !claims.is_empty()) {
        ("PodFeatureUnsupported", "This kubelet cannot prepare resource claims")
    } else {
        return None;
    };
    Some(Verdict::new(reason, message))
}

/// Why a pod does not fit beside others.
fn misfit(spec: &Spec, node: &Node, others: &[Arc<Pod>]) -> Option<Verdict> {
    if let Some(shortage) = shortage(&spec.pod, &nodes::allocatable(node), others) {
        return Some(Verdict::new(&format!("OutOf{}", shortage.resource), shortage.to_string()));
    }
    let mut taken: Vec<_> = others.iter().flat_map(|other| pods::host_ports(other)).collect();
    taken.sort();
    let tolerations = spec.base().tolerations.as_deref().unwrap_or_default();
    let mut evicting = nodes::taints(node).iter().filter(|taint| taint.effect == "NoExecute");
    let (predicate, description) = if !nodes::is_selected(spec.base(), node) {
        ("NodeAffinity", "node(s) didn't match Pod's node affinity/selector")
    } else if pods::host_ports(&spec.pod).iter().any(|port| port.clashes(&taken)) {
        ("NodePorts", "node(s) didn't have free ports for the requested pod ports")
    } else if !spec.is_static() && evicting.any(|taint| !nodes::is_tolerated(taint, tolerations)) {
        ("TaintToleration", "node(s) had taints that the pod didn't tolerate")
    } else {
        return None;
    };
    Some(Verdict::new(predicate, format!("Predicate {predicate} failed: {description}")))
}

/// A resource of which there is too little; in millicores, or whole units.
pub(super) struct Shortage {
    pub(super) resource: String,
    pub(super) requested: Milli,
    used: Milli,
    pub(super) capacity: Milli,
}

impl std::fmt::Display for Shortage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { resource, requested, used, capacity } = self;
        write!(
            f,
            "Node didn't have enough resource: {resource}, requested: {requested}, used: {used}, capacity: {capacity}"
        )
    }
}

fn demands(pod: &Pod) -> Amounts {
    let mut demands = pods::requests(pod);
    demands.retain(|_, amount| *amount > 0);
    demands.insert("pods".to_owned(), 1000);
    demands
}

pub(super) fn shortage(pod: &Pod, allocatable: &Amounts, others: &[Arc<Pod>]) -> Option<Shortage> {
    let mut used = Amounts::new();
    for other in others.iter().filter(|other| other.uid() != pod.uid()) {
        quantity::add(&mut used, &demands(other));
    }
    demands(pod).into_iter().find_map(|(resource, requested)| {
        // An extended resource that the node does not know is managed elsewhere.
        let capacity =
            allocatable.get(&resource).copied().or((!resource.contains('/')).then_some(0))?;
        let used = used.get(&resource).copied().unwrap_or(0);
        let unit = if resource == "cpu" { 1 } else { 1000 };
        (requested + used > capacity).then(|| Shortage {
            resource,
            requested: requested / unit,
            used: used / unit,
            capacity: capacity / unit,
        })
    })
}

/// The pods that have to go so that a critical pod fits: those of the lowest QoS class, and of these the largest.
fn victims(spec: &Spec, node: &Node, mut others: Vec<Arc<Pod>>) -> Option<Vec<Arc<Pod>>> {
    if !is_critical(&spec.pod) {
        return None;
    }
    let mut victims = Vec::new();
    while let Some(shortage) = shortage(&spec.pod, &nodes::allocatable(node), &others) {
        let candidates = others.iter().enumerate().filter(|(_, other)| !is_critical(other));
        let ranked = candidates.filter_map(|(index, other)| {
            // The names of the classes sort from the lowest to the highest.
            Some((qos_class(other).as_str(), -demands(other).get(&shortage.resource)?, index))
        });
        let (.., index) = ranked.min()?;
        victims.push(others.remove(index));
    }
    misfit(spec, node, &others).is_none().then_some(victims)
}

fn preempt(context: &Context, victim: &Pod) {
    let handle = context.pods.find(victim.uid());
    let Some(handle) = handle.filter(|handle| handle.assignment.borrow().eviction.is_none()) else {
        return;
    };
    let verdict = Verdict::new("Preempting", "Preempted in order to admit critical pod");
    context.events(&handle.spec()).warning(&verdict.reason, &verdict.message);
    let condition = PodCondition {
        type_: "DisruptionTarget".to_owned(),
        status: "True".to_owned(),
        reason: Some("TerminationByKubelet".to_owned()),
        message: Some("Pod was preempted by Kubelet to accommodate a critical pod.".to_owned()),
        ..PodCondition::default()
    };
    handle.evict(Verdict { condition: Some(condition), ..verdict });
}
