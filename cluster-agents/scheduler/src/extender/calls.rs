//! The requests and answers of `k8s.io/kube-scheduler/extender/v1`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kstore_agent_machinery::action::{Part, Target, value};
use kstore_agent_machinery::rest::{self, Failure};
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::core::{Node, Pod};
use serde_json::{Value, json};

use super::{Extender, NodeAdvice, Victims};
use crate::rejection::{Code, Rejection};

/// Extenders score from 0 to 10, plugins from 0 to 100.
const SCALE: i32 = 10;

fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Go reads the names of fields in any case, and extenders rely on it.
fn field<'a>(object: &'a Value, name: &str) -> &'a Value {
    let found = entries(object).find(|(key, _)| key.eq_ignore_ascii_case(name));
    found.map_or(&Value::Null, |(_, value)| value)
}

impl Extender {
    /// `None` if it lacks the verb, or has failed and is ignorable.
    async fn call(
        &self,
        verb: &str,
        args: impl FnOnce() -> Value,
    ) -> Result<Option<Value>, Failure> {
        if verb.is_empty() {
            return Ok(None);
        }
        match self.post(verb, args()).await {
            Err(_) if self.settings.ignorable => Ok(None),
            answer => answer.map(Some),
        }
    }

    async fn post(&self, verb: &str, args: Value) -> Result<Value, Failure> {
        let (prefix, path) = (self.settings.url_prefix.trim_end_matches('/'), format!("/{verb}"));
        let exchange = rest::exchange(&self.client, "POST", &path, &args);
        let answer = tokio::time::timeout(self.timeout, exchange).await;
        let answer =
            answer.unwrap_or_else(|late| Err(Failure::other(late))).map_err(|failure| {
                let why = failure.code.map_or(failure.message, |code| format!("code {code}"));
                let message = format!("failed {verb} with extender at URL {prefix}{path}, {why}");
                Failure { code: failure.code, ..Failure::other(message) }
            })?;
        match field(&answer, "Error").as_str() {
            None | Some("") => Ok(answer),
            Some(refusal) => Err(Failure { code: Some(400), ..Failure::other(refusal) }),
        }
    }

    fn node_args(&self, pod: &Pod, nodes: &[Arc<Node>]) -> Value {
        if self.settings.node_cache_capable {
            let names: Value = nodes.iter().map(|node| node.name()).collect();
            return json!({"Pod": value(pod), "Nodes": null, "NodeNames": names});
        }
        let items: Value = nodes.iter().map(|node| value(&**node)).collect();
        json!({"Pod": value(pod), "Nodes": {"metadata": {}, "items": items}, "NodeNames": null})
    }

    fn victim_args(
        &self,
        pod: &Pod,
        proposal: &BTreeMap<String, Victims>,
        known: &BTreeMap<String, Arc<Pod>>,
    ) -> Value {
        let is_brief = self.settings.node_cache_capable;
        let describe =
            |pod: &Arc<Pod>| if is_brief { json!({"UID": pod.uid()}) } else { value(&**pod) };
        let nodes = proposal.iter().map(|(node, Victims { uids, violations })| {
            let pods: Value = uids.iter().filter_map(|uid| known.get(uid)).map(describe).collect();
            (node, json!({"Pods": pods, "NumPDBViolations": violations}))
        });
        let name = if is_brief { "NodeNameToMetaVictims" } else { "NodeNameToVictims" };
        json!({"Pod": value(pod), name: nodes.collect::<Value>()})
    }
}

/// Each extender filters what the one before has left; then each scores the rest.
pub(super) async fn judge_nodes(
    all: &[Extender],
    pod: &Pod,
    mut nodes: Vec<Arc<Node>>,
) -> Result<NodeAdvice, Failure> {
    let mut advice = NodeAdvice::default();
    for one in all {
        if !nodes.is_empty()
            && let Some(answer) =
                one.call(&one.settings.filter_verb, || one.node_args(pod, &nodes)).await?
        {
            advice.filter(&answer, &mut nodes);
        }
    }
    advice.scores = nodes.iter().map(|node| (node.name().to_owned(), 0)).collect();
    for one in all {
        // A pod is placed even if an extender fails to score.
        if nodes.len() > 1
            && let Ok(Some(answer)) =
                one.call(&one.settings.prioritize_verb, || one.node_args(pod, &nodes)).await
        {
            advice.add_scores(&answer, one.settings.weight.saturating_mul(SCALE));
        }
    }
    Ok(advice)
}

impl NodeAdvice {
    fn filter(&mut self, answer: &Value, nodes: &mut Vec<Arc<Node>>) {
        let whole = items(field(field(answer, "Nodes"), "items"));
        let names =
            whole.map(|node| &node["metadata"]["name"]).chain(items(field(answer, "NodeNames")));
        let accepted: BTreeSet<&str> = names.filter_map(Value::as_str).collect();
        nodes.retain(|node| accepted.contains(node.name()));
        for (name, code) in [
            ("FailedNodes", Code::Unschedulable),
            ("FailedAndUnresolvableNodes", Code::Unresolvable),
        ] {
            for (node, why) in entries(field(answer, name)) {
                let reasons = why.as_str().unwrap_or_default().to_owned().into();
                self.rejections.insert(node.clone(), Rejection { code, reasons });
            }
        }
    }

    fn add_scores(&mut self, answer: &Value, weight: i32) {
        for entry in items(answer) {
            let sum = field(entry, "Host").as_str().and_then(|node| self.scores.get_mut(node));
            let score = field(entry, "Score").as_i64().and_then(|score| i32::try_from(score).ok());
            if let Some((sum, score)) = sum.zip(score) {
                *sum = sum.saturating_add(score.saturating_mul(weight));
            }
        }
    }
}

/// Each extender amends the proposal of the one before. `known` has the nodes' pods by uid.
pub(super) async fn judge_victims(
    all: &[Extender],
    pod: &Pod,
    mut proposal: BTreeMap<String, Victims>,
    known: &BTreeMap<String, Arc<Pod>>,
) -> Result<BTreeMap<String, Victims>, Failure> {
    for one in all {
        let args = || one.victim_args(pod, &proposal, known);
        if !proposal.is_empty()
            && let Some(answer) = one.call(&one.settings.preempt_verb, args).await?
        {
            let nodes = entries(field(&answer, "NodeNameToMetaVictims"));
            proposal = nodes.map(|(node, answer)| (node.clone(), victims(answer))).collect();
        }
    }
    Ok(proposal)
}

fn victims(answer: &Value) -> Victims {
    let uids = items(field(answer, "Pods")).filter_map(|pod| field(pod, "UID").as_str());
    let violations = field(answer, "NumPDBViolations").as_u64().unwrap_or(0);
    Victims { uids: uids.map(str::to_owned).collect(), violations }
}

/// If an ignorable extender fails, the pod is bound at the API server as usual.
pub(super) async fn bind(
    extender: &Extender,
    server: &Client,
    pod: &Pod,
    node: &str,
) -> Result<(), Failure> {
    let (name, namespace, uid) = (pod.name(), pod.namespace(), pod.uid());
    let args = || json!({"PodName": name, "PodNamespace": namespace, "PodUID": uid, "Node": node});
    if extender.call(&extender.settings.bind_verb, args).await?.is_some() {
        return Ok(());
    }
    let binding = json!({
        "apiVersion": "v1", "kind": "Binding",
        "metadata": {"name": name, "uid": uid}, "target": {"kind": "Node", "name": node},
    });
    let path = Target::of(pod).path(Part::Whole) + "/binding";
    rest::exchange(server, "POST", &path, &binding).await.map(drop)
}
