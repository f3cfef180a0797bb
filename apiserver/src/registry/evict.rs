//! Evictions: a pod is asked to leave, if the budgets for disruptions allow it.
//!
//! A budget's status says how many of its pods may go now. Whoever evicts one takes it off there first, guarded
//! by the budget's revision, so that two evictions never count on the same disruption; the disruption
//! controller counts anew when the pod has gone.

use std::sync::Arc;

use kstore_objects::object::{self, Object};
use kstore_objects::selector::labels::Selector;
use kstore_objects::status::{Resource, Status};
use kstore_planted::{Bug, is_planted};
use serde_json::{Value, json};

use super::delete::check_meant;
use super::update::Part;
use super::{ATTEMPTS, Call, DeleteOptions, DryRun, Noted, Registry, metadata};
use crate::auth::lookup::Answer;
use crate::storage::Freshness;

/// Pods that a budget's status may name as on their way out.
const DISRUPTED_MOST: usize = 2000;

/// The manager under which the server's own writes are noted.
const SERVER: &str = "kube-apiserver";

/// How a pod may leave.
enum Leave {
    /// Whatever happens to it meanwhile.
    Anyway,
    /// As long as it does not run: should that change, a budget may count it.
    BeforeItRuns,
    /// As long as it is unhealthy, for this budget counts healthy ones.
    Unhealthy(String),
}

impl Registry {
    /// Has a pod leave.
    pub(crate) async fn evict(&self, call: &Call<'_>, asked: &DeleteOptions) -> Answer<()> {
        for _ in 0..ATTEMPTS {
            let pod = self.get(call).await?;
            check_meant(call, asked, &pod)?;
            let leave = self.leave_for(call, &pod).await?;
            let mut options = asked.clone();
            if !matches!(leave, Leave::Anyway) && options.resource_version.is_none() {
                let version = object::text(&pod, &["metadata", "resourceVersion"]);
                options.resource_version = Some(version.to_owned());
            }
            let left = self.mark_and_delete(call, options).await;
            match (left, leave) {
                (Err(why), _) if why.code != 409 || asked.resource_version.is_some() => {
                    return Err(why);
                }
                (Err(_), Leave::BeforeItRuns) => {}
                (Err(_), Leave::Unhealthy(budget)) => return Err(still_processed(&budget)),
                (left, _) => return left,
            }
        }
        Err(call.modified())
    }

    /// Whether a pod may leave, and how; what a budget gave for it is taken off there.
    async fn leave_for(&self, call: &Call<'_>, pod: &Object) -> Answer<Leave> {
        match object::text(pod, &["status", "phase"]) {
            "Succeeded" | "Failed" => return Ok(Leave::Anyway),
            _ if object::is_deleting(pod) => return Ok(Leave::Anyway),
            "Pending" => return Ok(Leave::BeforeItRuns),
            _ => {}
        }
        let budgets = self.budgets_of(call.namespace, pod).await?;
        let budget = match budgets.as_slice() {
            [] => return Ok(Leave::Anyway),
            [one] => one,
            _ => return Err(Box::new(too_many_budgets())),
        };
        let name = object::name(budget);
        if !is_ready(pod) && lets_unhealthy_go(budget) {
            return Ok(Leave::Unhealthy(name.to_owned()));
        }
        self.take_disruption(call, name).await?;
        Ok(Leave::Anyway)
    }

    /// The budgets that count a pod, as of now.
    async fn budgets_of(&self, namespace: &str, pod: &Object) -> Answer<Vec<Arc<Object>>> {
        let catalogue = self.catalogue();
        let Some(kind) = catalogue.preferred("policy", "poddisruptionbudgets") else {
            return Ok(Vec::new());
        };
        let (mut budgets, _) = self.some(kind, namespace, 0, Freshness::Latest).await?;
        let labels = object::map(pod, &["metadata", "labels"]);
        budgets.retain(|budget| {
            let selector = Selector::from_object(object::at(budget, &["spec", "selector"]));
            selector.is_ok_and(|selector| selector.matches(labels))
        });
        Ok(budgets)
    }

    /// Takes one disruption off what a budget allows.
    async fn take_disruption(&self, call: &Call<'_>, budget: &str) -> Answer<()> {
        let catalogue = self.catalogue();
        let kind = catalogue.preferred("policy", "poddisruptionbudgets");
        let kind = kind.ok_or_else(|| Status::internal("there are no budgets"))?;
        let now = metadata::timestamp(self.now());
        let own = Call {
            kind,
            subresource: "status",
            name: budget,
            is_admitted: true,
            noted: Noted::Manager(SERVER),
            ..*call
        };
        let taken = self.change(&own, Part::Status, |old| {
            check_allowed(old)?;
            let mut new = old.clone();
            if is_planted(Bug::EvictionUncounted) {
                return Ok(new);
            }
            let allowed = number(old, "disruptionsAllowed") - 1;
            object::set(&mut new, &["status", "disruptionsAllowed"], allowed);
            if allowed == 0 {
                allow_no_more(&mut new, &now);
            }
            object::set(&mut new, &["status", "disruptedPods", call.name], now.clone());
            Ok(new)
        });
        taken.await.map(drop)
    }

    /// Notes in a pod why it goes, and deletes it.
    async fn mark_and_delete(&self, call: &Call<'_>, mut options: DeleteOptions) -> Answer<()> {
        if call.dry_run == DryRun::No {
            let now = metadata::timestamp(self.now());
            let own = Call { subresource: "status", noted: Noted::Nobody, ..*call };
            let marked = self.change(&own, Part::Status, |old| {
                check_meant(call, &options, old)?;
                let mut pod = old.clone();
                object::set_condition(
                    &mut pod,
                    json!({
                        "type": "DisruptionTarget", "status": "True", "lastProbeTime": null,
                        "lastTransitionTime": now, "reason": "EvictionByEvictionAPI",
                        "message": "Eviction API: evicting",
                    }),
                );
                Ok(pod)
            });
            let marked = marked.await?;
            if options.resource_version.is_some() {
                let version = object::text(&marked, &["metadata", "resourceVersion"]);
                options.resource_version = Some(version.to_owned());
            }
        }
        self.delete(call, &options).await.map(drop)
    }
}

fn number(budget: &Object, field: &str) -> i64 {
    object::number(budget, &["status", field]).unwrap_or(0)
}

fn is_ready(pod: &Object) -> bool {
    let ready = condition(pod, "Ready");
    ready.is_some_and(|ready| ready.get("status").and_then(Value::as_str) == Some("True"))
}

fn condition<'a>(object: &'a Object, name: &str) -> Option<&'a Value> {
    let conditions = object::list(object, &["status", "conditions"]);
    conditions.iter().find(|one| one.get("type").and_then(Value::as_str) == Some(name))
}

/// Whether a pod that is not ready may go without being counted.
fn lets_unhealthy_go(budget: &Object) -> bool {
    let (healthy, wanted) = (number(budget, "currentHealthy"), number(budget, "desiredHealthy"));
    object::text(budget, &["spec", "unhealthyPodEvictionPolicy"]) == "AlwaysAllow"
        || (healthy >= wanted && wanted > 0)
}

/// Whether a budget allows one more disruption.
fn check_allowed(budget: &Object) -> Answer<()> {
    let name = object::name(budget);
    let generation = object::number(budget, &["metadata", "generation"]).unwrap_or(0);
    if number(budget, "observedGeneration") < generation {
        return Err(still_processed(name));
    }
    let forbidden = |why| {
        let budgets = Resource { group: "policy", name: "poddisruptionbudget" };
        Err(Box::new(Status::forbidden(budgets, name, why)))
    };
    if number(budget, "disruptionsAllowed") < 0 {
        return forbidden("pdb disruptions allowed is negative");
    }
    let disrupted = object::map(budget, &["status", "disruptedPods"]);
    if disrupted.is_some_and(|pods| pods.len() > DISRUPTED_MOST) {
        return forbidden(
            "DisruptedPods map too big - too many evictions not confirmed by PDB controller",
        );
    }
    if number(budget, "disruptionsAllowed") == 0 {
        return Err(Box::new(violates(0).with_cause("DisruptionBudget", &why_none(budget), "")));
    }
    Ok(())
}

/// Why a budget allows no disruption.
fn why_none(budget: &Object) -> String {
    let name = object::name(budget);
    let allowed = condition(budget, "DisruptionAllowed").and_then(Value::as_object);
    let said = |field: &str| allowed.map_or("", |allowed| object::text(allowed, &[field]));
    let refused = said("status") == "False" && !said("message").is_empty();
    let (reason, message) = (said("reason"), said("message"));
    let (healthy, wanted) = (number(budget, "currentHealthy"), number(budget, "desiredHealthy"));
    if refused && reason == "SyncFailed" {
        return format!(
            "The disruption budget {name} does not allow evicting pods currently because it failed \
             sync: {message}"
        );
    }
    if healthy <= wanted {
        return format!(
            "The disruption budget {name} needs {wanted} healthy pods and has {healthy} currently"
        );
    }
    let detail = if refused { format!(" ({reason}): {message}") } else { String::new() };
    format!("The disruption budget {name} does not allow evicting pods currently{detail}")
}

/// Notes that a budget has nothing left to give.
fn allow_no_more(budget: &mut Object, now: &str) {
    let mut condition = json!({
        "type": "DisruptionAllowed", "status": "False", "lastTransitionTime": now,
        "reason": "InsufficientPods", "message": "",
    });
    let observed = number(budget, "observedGeneration");
    if observed != 0 {
        condition["observedGeneration"] = observed.into();
    }
    object::set_condition(budget, condition);
}

fn violates(retry_after: u32) -> Status {
    let text = "Cannot evict pod as it would violate the pod's disruption budget.";
    Status::too_many_requests(text, retry_after)
}

fn still_processed(budget: &str) -> Box<Status> {
    let text = format!("The disruption budget {budget} is still being processed by the server.");
    Box::new(violates(10).with_cause("DisruptionBudget", &text, ""))
}

fn too_many_budgets() -> Status {
    let text = "This pod has more than one PodDisruptionBudget, which the eviction subresource does \
                not support.";
    Status::new(500, "", text)
}
