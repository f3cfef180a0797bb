//! The number of replicas that one metric asks for.

use std::ops::RangeInclusive;

use jiff::Timestamp;
use kstore_agent_machinery::objects::pods;
use kstore_kubernetes_types::autoscaling::{
    CrossVersionObjectReference, Metric, MetricIdentifier, MetricSource, MetricValue, Scale,
};
use kstore_kubernetes_types::core::Pod;
use kstore_kubernetes_types::meta::Quantity;
use kstore_objects::schema::quantity::{Format, Quantity as Amount};

use super::measure::Reading;
use super::{AutoscalerOptions, per_pod, replicas};

pub(super) const NO_PODS: &str = "no pods returned by selector while calculating replica count";

/// Where the values of a metric come from.
#[derive(Clone, Copy)]
pub(super) enum Source<'a> {
    Resource { name: &'a str, container: Option<&'a str> },
    Pods(&'a MetricIdentifier),
    Object(&'a MetricIdentifier, &'a CrossVersionObjectReference),
    External(&'a MetricIdentifier),
    Unknown(&'a str),
}

impl<'a> Source<'a> {
    pub(super) fn of(metric: &'a Metric) -> Self {
        let known = fields(metric).and_then(|it| match metric.type_.as_str() {
            "Resource" | "ContainerResource" => {
                Some(Self::Resource { name: it.name.as_ref()?, container: it.container.as_deref() })
            }
            "Pods" => it.metric.as_ref().map(Self::Pods),
            "Object" => Some(Self::Object(it.metric.as_ref()?, it.described_object.as_ref()?)),
            "External" => it.metric.as_ref().map(Self::External),
            _ => None,
        });
        known.unwrap_or(Self::Unknown(&metric.type_))
    }

    /// What conditions and events call the metric.
    fn describe(self, target: Target) -> String {
        match (self, target) {
            (Self::Resource { name, container }, Target::Utilization(_)) => {
                let scope = if container.is_some() { " container" } else { "" };
                format!("{name}{scope} resource utilization (percentage of request)")
            }
            (Self::Resource { name, .. }, _) => format!("{name} resource"),
            (Self::Pods(metric), _) => format!("pods metric {}", metric.name),
            (Self::Object(metric, object), Target::Value(_)) => {
                format!("{} metric {}", object.kind, metric.name)
            }
            (Self::Object(metric, _) | Self::External(metric), _) => {
                format!("external metric {}({})", metric.name, go_selector(metric))
            }
            (Self::Unknown(type_), _) => type_.to_owned(),
        }
    }

    fn explain(self, target: Option<Target>, why: String) -> Unusable {
        let failed = |what: &str, why: &str| format!("failed to get {what}: {why}");
        let message = match (self, target) {
            (Self::Resource { name, .. }, Some(Target::Utilization(_))) => {
                failed(&format!("{name} utilization"), &why)
            }
            (Self::Resource { name, .. }, Some(_)) => failed(&format!("{name} usage"), &why),
            _ => why,
        };
        let cause = match (self, target) {
            (Self::Object(it, _), Some(Target::Average(_))) => {
                failed(&format!("{} object metric", it.name), &message)
            }
            (Self::External(it), Some(Target::Average(_))) => {
                failed(&format!("{} external metric", it.name), &message)
            }
            (Self::External(it), Some(_)) => {
                failed(&format!("external metric {}", it.name), &message)
            }
            _ => message.clone(),
        };
        let (reason, metric) = match self {
            Self::Resource { name, container: None } => {
                ("FailedGetResourceMetric", format!("{name} resource"))
            }
            Self::Resource { container: Some(name), .. } => {
                ("FailedGetContainerResourceMetric", format!("{name} container"))
            }
            Self::Pods(_) => ("FailedGetPodsMetric", "pods".to_owned()),
            Self::Object(..) => ("FailedGetObjectMetric", "object".to_owned()),
            Self::External(it) => ("FailedGetExternalMetric", format!("{} external", it.name)),
            Self::Unknown(type_) => ("InvalidMetricSourceType", type_.to_owned()),
        };
        Unusable { reason, message, summary: failed(&format!("{metric} metric value"), &cause) }
    }
}

/// The one source of a metric that is set.
fn fields(metric: &Metric) -> Option<&MetricSource> {
    let Metric { object, pods, resource, container_resource, external, .. } = metric;
    [object, pods, resource, container_resource, external].into_iter().flatten().next()
}

/// A metric of the spec as it stands in the status.
fn with_current(mut metric: Metric, current: MetricValue) -> Metric {
    let Metric { object, pods, resource, container_resource, external, .. } = &mut metric;
    if let Some(source) =
        [object, pods, resource, container_resource, external].into_iter().flatten().next()
    {
        (source.target, source.current) = (None, Some(current));
    }
    metric
}

/// What a metric is to be; values are in thousandths.
#[derive(Clone, Copy)]
enum Target {
    /// Percent of the pods' requests.
    Utilization(i32),
    Average(i64),
    Value(i64),
}

impl Target {
    fn of(metric: &Metric) -> Option<Self> {
        let target = fields(metric)?.target.as_ref()?;
        let average = target.average_value.as_ref().map(milli).map(Self::Average);
        let value = target.value.as_ref().map(milli).map(Self::Value);
        match Source::of(metric) {
            Source::Resource { .. } => {
                average.or(target.average_utilization.map(Self::Utilization))
            }
            Source::Object(..) if target.type_.as_deref() == Some("Value") => value,
            Source::External(_) => average.or(value),
            _ => average,
        }
    }
}

pub(super) struct Proposal {
    pub(super) replicas: i32,
    pub(super) description: String,
    pub(super) status: Metric,
}

/// Why a metric proposes nothing.
pub(super) struct Unusable {
    pub(super) reason: &'static str,
    pub(super) message: String,
    /// The message with the name of the metric.
    pub(super) summary: String,
}

/// The target of an autoscaler as it is now.
pub(super) struct Workload<'a> {
    pub(super) scale: &'a Scale,
    pub(super) pods: Vec<&'a Pod>,
    /// Ratios of a metric to its target that change nothing.
    pub(super) tolerated: RangeInclusive<f64>,
    pub(super) options: &'a AutoscalerOptions,
    pub(super) now: Timestamp,
}

impl Workload<'_> {
    pub(super) fn propose(
        &self,
        metric: &Metric,
        reading: Result<Reading, String>,
    ) -> Result<Proposal, Unusable> {
        let (source, target) = (Source::of(metric), Target::of(metric));
        let untargeted = || {
            let why = "neither a value target nor an average value target was set";
            format!("invalid {} metric source: {why}", metric.type_.to_lowercase())
        };
        let proposal = reading.and_then(|reading| {
            let target = target.ok_or_else(untargeted)?;
            let (replicas, current) = match (reading, target) {
                (Reading::PerPod(values), Target::Utilization(percent)) => {
                    per_pod::by_utilization(self, source, &values, percent)?
                }
                (Reading::PerPod(values), Target::Average(average)) => {
                    per_pod::by_average(self, source, &values, average)?
                }
                (Reading::Total(total), Target::Value(value)) => self.by_total(total, value)?,
                (Reading::Total(total), Target::Average(share)) => self.by_share(total, share),
                _ => return Err(untargeted()),
            };
            let status = with_current(metric.clone(), current);
            Ok(Proposal { replicas, description: source.describe(target), status })
        });
        proposal.map_err(|why| source.explain(target, why))
    }

    /// Scales the ready pods by the ratio of a value to its target.
    fn by_total(&self, total: i64, target: i64) -> Result<(i32, MetricValue), String> {
        let current = MetricValue {
            value: Some(quantity(total, Format::DecimalSi)),
            ..MetricValue::default()
        };
        let ratio = total as f64 / target as f64;
        if self.tolerated.contains(&ratio) {
            return Ok((self.scale.spec.replicas, current));
        }
        if self.pods.is_empty() {
            return Err(format!("unable to calculate ready pods: {NO_PODS}"));
        }
        let ready =
            self.pods.iter().filter(|pod| pods::phase(pod) == "Running" && pods::is_ready(pod));
        Ok((replicas((ratio * ready.count() as f64).ceil()), current))
    }

    /// Asks for one replica for each `share` of a value.
    fn by_share(&self, total: i64, share: i64) -> (i32, MetricValue) {
        let present = self.scale.status.replicas;
        let ratio = total as f64 / (share as f64 * f64::from(present));
        let needed = replicas((total as f64 / share as f64).ceil());
        let divisor = i64::from(present.max(1));
        let average = total / divisor + i64::from(total % divisor > 0);
        let average_value = Some(quantity(average, Format::DecimalSi));
        let proposed = if self.tolerated.contains(&ratio) { present } else { needed };
        (proposed, MetricValue { average_value, ..MetricValue::default() })
    }
}

pub(super) fn milli(quantity: &Quantity) -> i64 {
    Amount::parse(&quantity.0).map_or(0, |amount| amount.milli_value())
}

pub(super) fn quantity(milli: i64, format: Format) -> Quantity {
    Quantity(Amount::milli(milli, format).to_string())
}

/// The selector of a metric as Go prints it in upstream's messages.
pub(super) fn go_selector(metric: &MetricIdentifier) -> String {
    let Some(selector) = &metric.selector else { return "nil".to_owned() };
    let labels =
        selector.match_labels.iter().flatten().map(|(key, value)| format!("{key}: {value},"));
    let expressions = selector.match_expressions.iter().flatten().map(|it| {
        let (key, operator) = (&it.key, &it.operator);
        let values = it.values.as_deref().unwrap_or_default().join(" ");
        format!("LabelSelectorRequirement{{Key:{key},Operator:{operator},Values:[{values}],}},")
    });
    let (labels, expressions): (String, String) = (labels.collect(), expressions.collect());
    format!(
        "&LabelSelector{{MatchLabels:map[string]string{{{labels}}},\
         MatchExpressions:[]LabelSelectorRequirement{{{expressions}}},}}"
    )
}
