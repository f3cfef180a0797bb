//! What the `podFailurePolicy` of a job makes of a failed pod.

use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::batch::{Job, OnExitCodes, OnPodCondition};
use kstore_kubernetes_types::core::Pod;

/// The action of the first matching rule.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Consequence {
    Count,
    Ignore,
    FailIndex,
    FailJob { message: String },
}

impl Consequence {
    pub(super) fn of(job: &Job, pod: &Pod) -> Self {
        let rules = job.spec.pod_failure_policy.iter().flat_map(|policy| &policy.rules);
        let found = rules.enumerate().find_map(|(at, rule)| {
            let cause = match &rule.on_exit_codes {
                Some(codes) => matching_exit_code(pod, codes)?,
                None => matching_condition(pod, rule.on_pod_conditions.as_ref()?)?,
            };
            match rule.action.as_str() {
                "Count" => Some(Self::Count),
                "Ignore" => Some(Self::Ignore),
                "FailIndex" => Some(Self::FailIndex),
                "FailJob" => {
                    let message = format!("{cause} matching FailJob rule at index {at}");
                    Some(Self::FailJob { message })
                }
                _ => None,
            }
        });
        found.unwrap_or(Self::Count)
    }
}

fn matching_exit_code(pod: &Pod, codes: &OnExitCodes) -> Option<String> {
    let status = pod.status.as_ref()?;
    let containers = status.container_statuses.iter().chain(&status.init_container_statuses);
    containers.flatten().find_map(|container| {
        let name = &container.name;
        let code = container.state.as_ref()?.terminated.as_ref()?.exit_code;
        let matches = code != 0
            && codes.container_name.as_ref().is_none_or(|wanted| wanted == name)
            && codes.operator == if codes.values.contains(&code) { "In" } else { "NotIn" };
        matches
            .then(|| format!("Container {name} for pod {} failed with exit code {code}", pod.key()))
    })
}

fn matching_condition(pod: &Pod, patterns: &[OnPodCondition]) -> Option<String> {
    let condition = pod.status.as_ref()?.conditions.iter().flatten().find(|condition| {
        patterns.iter().any(|it| it.type_ == condition.type_ && it.status == condition.status)
    })?;
    Some(format!("Pod {} has condition {}", pod.key(), condition.type_))
}
