//! Proposals from metrics that each pod has.
//!
//! The measured pods give the direction. The others are then assumed to speak against it: idle if it is up, fully loaded if
//! it is down. The workload is scaled only as far as holds even so.

use std::collections::BTreeMap;

use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::autoscaling::MetricValue;
use kstore_kubernetes_types::core::{Container, Pod};
use kstore_objects::schema::quantity::Format;

use super::measure::PodValue;
use super::proposal::{NO_PODS, Source, Workload, milli, quantity};
use super::{plus, replicas};

type Values = BTreeMap<String, PodValue>;

/// Sums over a group of pods; amounts are in thousandths.
#[derive(Clone, Copy, Default)]
struct Sum {
    pods: i128,
    usage: i128,
    requests: i128,
}

impl Sum {
    fn and(self, other: Self) -> Self {
        Self {
            pods: self.pods + other.pods,
            usage: self.usage + other.usage,
            requests: self.requests + other.requests,
        }
    }

    fn average(self) -> i64 {
        i64::try_from(self.usage / self.pods.max(1)).unwrap_or(i64::MAX)
    }

    fn utilization(self) -> i32 {
        i32::try_from(self.usage.saturating_mul(100) / self.requests.max(1)).unwrap_or(i32::MAX)
    }
}

#[derive(Default)]
struct Groups {
    measured: Sum,
    /// Pods that are still starting.
    unready: Sum,
    /// Running pods without a value.
    missing: Sum,
}

pub(super) fn by_utilization(
    workload: &Workload<'_>,
    source: Source<'_>,
    values: &Values,
    percent: i32,
) -> Result<(i32, MetricValue), String> {
    let groups = Groups::of(workload, source, values, |pod| request(pod, source))?;
    if groups.measured.requests == 0 {
        return Err("no metrics returned matched known pods".to_owned());
    }
    let full_load = groups.missing.requests * i128::from(percent.max(100)) / 100;
    let ratio = |sum: Sum| f64::from(sum.utilization()) / f64::from(percent);
    let average_utilization = Some(groups.measured.utilization());
    Ok((
        groups.propose(workload, full_load, ratio),
        MetricValue { average_utilization, ..groups.current(source) },
    ))
}

pub(super) fn by_average(
    workload: &Workload<'_>,
    source: Source<'_>,
    values: &Values,
    target: i64,
) -> Result<(i32, MetricValue), String> {
    let groups = Groups::of(workload, source, values, |_| Ok(0))?;
    let full_load = groups.missing.pods * i128::from(target);
    let ratio = |sum: Sum| sum.average() as f64 / target as f64;
    Ok((groups.propose(workload, full_load, ratio), groups.current(source)))
}

impl Groups {
    fn of(
        workload: &Workload<'_>,
        source: Source<'_>,
        values: &Values,
        request: impl Fn(&Pod) -> Result<i64, String>,
    ) -> Result<Self, String> {
        if workload.pods.is_empty() {
            return Err(NO_PODS.to_owned());
        }
        let is_cpu = matches!(source, Source::Resource { name: "cpu", .. });
        let mut groups = Self::default();
        for pod in &workload.pods {
            let (group, usage) = match values.get(pod.name()) {
                _ if pod.is_deleting() || pods::phase(pod) == "Failed" => continue,
                _ if pods::phase(pod) == "Pending" => (&mut groups.unready, 0),
                None => (&mut groups.missing, 0),
                Some(cpu) if is_cpu && is_warming_up(workload, pod, cpu) => {
                    (&mut groups.unready, 0)
                }
                Some(known) => (&mut groups.measured, known.value),
            };
            *group =
                group.and(Sum { pods: 1, usage: usage.into(), requests: request(pod)?.into() });
        }
        if groups.measured.pods == 0 {
            return Err(
                "did not receive metrics for targeted pods (pods might be unready)".to_owned()
            );
        }
        Ok(groups)
    }

    /// `full_load` is the usage of all missing pods together, if they are fully loaded.
    fn propose(&self, workload: &Workload<'_>, full_load: i128, ratio: impl Fn(Sum) -> f64) -> i32 {
        let current = workload.scale.spec.replicas;
        let measured = ratio(self.measured);
        let assumed = if measured > 1.0 {
            self.missing.and(self.unready)
        } else {
            Sum { usage: full_load, ..self.missing }
        };
        let all = self.measured.and(assumed);
        let cautious = ratio(all);
        let proposed = replicas((cautious * all.pods as f64).ceil());
        if workload.tolerated.contains(&cautious) || (measured > 1.0) != (cautious > 1.0) {
            current
        } else if assumed.pods == 0 {
            proposed
        } else if cautious > 1.0 {
            proposed.max(current)
        } else {
            proposed.min(current)
        }
    }

    fn current(&self, source: Source<'_>) -> MetricValue {
        let format = match source {
            Source::Resource { name: "memory", .. } => Format::BinarySi,
            _ => Format::DecimalSi,
        };
        let average_value = Some(quantity(self.measured.average(), format));
        MetricValue { average_value, ..MetricValue::default() }
    }
}

/// Whether a pod's CPU usage may be that of its start, and not of its load.
fn is_warming_up(workload: &Workload<'_>, pod: &Pod, cpu: &PodValue) -> bool {
    let start = pod.status.as_ref().and_then(|status| status.start_time.as_ref());
    let (Some(start), Some(ready)) = (start, pods::condition(pod, "Ready")) else { return true };
    let changed = ready.last_transition_time.clone().unwrap_or_default().0;
    if workload.now < plus(start.0, workload.options.cpu_initialization_period) {
        ready.status == "False" || cpu.since < changed
    } else {
        ready.status == "False" && changed < plus(start.0, workload.options.initial_readiness_delay)
    }
}

/// What a pod, or the container that the source names, requests of the resource.
fn request(pod: &Pod, source: Source<'_>) -> Result<i64, String> {
    let (Source::Resource { name: resource, container }, Some(spec)) = (source, &pod.spec) else {
        return Ok(0);
    };
    let name = pod.name();
    let of_container = |it: &Container| {
        let request = it.resources.as_ref().and_then(|all| all.requests.as_ref()?.get(resource));
        let missing =
            || format!("missing request for {resource} in container {} of Pod {name}", it.name);
        request.map(milli).ok_or_else(missing)
    };
    let sidecars = spec.init_containers.iter().flatten().filter(|it| pods::is_sidecar(it));
    let mut containers = spec.containers.iter().chain(sidecars);
    if let Some(wanted) = container {
        let found = containers.find(|it| it.name == wanted);
        of_container(found.ok_or_else(|| format!("container {wanted} not found in Pod {name}"))?)
    } else if spec.resources.as_ref().is_some_and(|whole| whole.requests.is_some()) {
        let request =
            pods::requests(pod).get(resource).map(|it| i64::try_from(*it).unwrap_or(i64::MAX));
        request.ok_or_else(|| format!("missing pod-level request for {resource} in Pod {name}"))
    } else {
        containers.try_fold(0, |sum, it| Ok(of_container(it)?.saturating_add(sum)))
    }
}
