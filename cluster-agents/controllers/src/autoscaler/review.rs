//! Turns a measurement into a number of replicas, and reports each step in conditions and events.

use std::cmp::Ordering;

use jiff::Timestamp;
use kstore_agent_machinery::action::Mood;
use kstore_agent_machinery::objects::labels;
use kstore_agent_machinery::rest::Failure;
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::autoscaling::{AutoscalerStatus, Metric, Scale};
use kstore_kubernetes_types::meta::{Condition, LabelSelector, Time};

use super::behavior::{self, History};
use super::measure::{Measurement, Reading};
use super::proposal::{Proposal, Workload};
use super::selectors::{self, Selectors};
use super::{Autoscaler, AutoscalerOptions};

const ABLE: &str = "AbleToScale";
const ACTIVE: &str = "ScalingActive";
const LIMITED: &str = "ScalingLimited";

/// A change of the replicas in the scale at `path`.
#[derive(Clone)]
pub(super) struct Rescale {
    pub(super) path: String,
    pub(super) from: i32,
    pub(super) to: i32,
    reason: String,
}

/// The status and the events of one sync.
pub(super) struct Report {
    pub(super) status: AutoscalerStatus,
    /// Type, reason and message.
    pub(super) events: Vec<(Mood, String, String)>,
    now: Timestamp,
}

impl Report {
    pub(super) fn new(status: &AutoscalerStatus, now: Timestamp) -> Self {
        Self { status: status.clone(), events: Vec::new(), now }
    }

    pub(super) fn rescaled(
        &mut self,
        Rescale { to, reason, .. }: &Rescale,
        failure: Option<Failure>,
    ) {
        let event = format!("New size: {to}; reason: {reason}");
        if let Some(Failure { message: why, .. }) = failure {
            self.warn("FailedRescale", &format!("{event}; error: {why}"));
            let message =
                format!("the HPA controller was unable to update the target scale: {why}");
            self.set(ABLE, "False", ("FailedUpdateScale", &message));
            return;
        }
        self.events.push((Mood::Normal, "SuccessfulRescale".to_owned(), event));
        let message = format!("the HPA controller was able to update the target scale to {to}");
        self.set(ABLE, "True", ("SucceededRescale", &message));
        self.status.desired_replicas = *to;
        self.status.last_scale_time = Some(Time(self.now));
    }

    fn warn(&mut self, reason: &str, message: &str) {
        self.events.push((Mood::Warning, reason.to_owned(), message.to_owned()));
    }

    /// Reports why no metric can be used, and hands the message on.
    fn deactivate(&mut self, reason: &str, message: String) -> String {
        self.warn(reason, &message);
        self.set(ACTIVE, "False", (reason, &message));
        message
    }

    fn set(&mut self, type_: &str, status: &str, (reason, message): (&str, &str)) {
        let new = Condition {
            type_: type_.to_owned(),
            status: status.to_owned(),
            last_transition_time: Some(Time(self.now)),
            reason: reason.to_owned(),
            message: message.to_owned(),
            ..Condition::default()
        };
        match self.status.conditions.iter_mut().find(|known| known.type_ == type_) {
            Some(known) if known.status == status => {
                (known.reason, known.message) = (new.reason, new.message)
            }
            Some(known) => *known = new,
            None => self.status.conditions.push(new),
        }
    }
}

pub(super) struct Review<'a> {
    pub(super) world: &'a World,
    pub(super) autoscaler: &'a Autoscaler,
    pub(super) options: &'a AutoscalerOptions,
    pub(super) selectors: &'a mut Selectors,
    pub(super) history: &'a mut History,
    pub(super) report: &'a mut Report,
}

impl Review<'_> {
    pub(super) fn decide(mut self, measurement: Result<Measurement, String>) -> Option<Rescale> {
        let Measurement { scale_path: path, scale, readings } = self.accept(measurement)?;
        let (spec, from) = (&self.autoscaler.spec, scale.spec.replicas);
        let min_replicas = spec.min_replicas.unwrap_or(1);
        let (to, reason) = if from <= 0 {
            let message = "scaling is disabled since the replica count of the target is zero";
            self.report.set(ACTIVE, "False", ("ScalingDisabled", message));
            (from, String::new())
        } else if from > spec.max_replicas {
            (spec.max_replicas, "Current number of replicas above Spec.MaxReplicas".to_owned())
        } else if from < min_replicas {
            (min_replicas, "Current number of replicas below Spec.MinReplicas".to_owned())
        } else {
            let proposal = self.recommend(&scale, readings);
            let proposal =
                proposal.inspect_err(|why| self.report.warn("FailedComputeMetricsReplicas", why));
            self.moderate(from, &proposal.ok()?)
        };
        if to == from {
            self.report.status.desired_replicas = from;
            return None;
        }
        Some(Rescale { path, from, to, reason })
    }

    /// Reports whether the scale could be read.
    fn accept(&mut self, measurement: Result<Measurement, String>) -> Option<Measurement> {
        let report = &mut *self.report;
        match &measurement {
            Ok(Measurement { scale, .. }) => {
                let message = "the HPA controller was able to get the target's current scale";
                report.set(ABLE, "True", ("SucceededGetScale", message));
                report.status.current_replicas = scale.spec.replicas;
                report.status.current_metrics.clear();
                self.history.begin(scale.spec.replicas, report.now);
            }
            Err(why) => {
                let message = format!(
                    "the HPA controller was unable to get the target's current scale: {why}"
                );
                report.set(ABLE, "False", ("FailedGetScale", &message));
                report.warn("FailedGetScale", why);
            }
        }
        measurement.ok()
    }

    fn recommend(
        &mut self,
        scale: &Scale,
        readings: Vec<Result<Reading, String>>,
    ) -> Result<Proposal, String> {
        let Self { world, autoscaler, options, .. } = *self;
        let text = &scale.status.selector;
        let selector = self.parse_selector(text)?;
        let pods: Vec<_> = world
            .pods_labelled(autoscaler.namespace(), selector.match_labels.as_ref())
            .filter(|pod| labels::select(&selector, pod.metadata.labels.as_ref()))
            .map(|pod| &**pod)
            .collect();
        self.selectors.insert(&autoscaler.key(), &selector);
        let rivals: Vec<_> =
            self.selectors.selecting(&pods).iter().map(ToString::to_string).collect();
        if rivals.len() > 1 {
            let all = rivals.join(" ");
            let message =
                format!("pods by selector {text} are controlled by multiple HPAs: [{all}]");
            return Err(self.report.deactivate("AmbiguousSelector", message));
        }
        let tolerated = behavior::tolerated(&autoscaler.spec, options.tolerance);
        self.highest_proposal(
            &Workload { scale, pods, tolerated, options, now: self.report.now },
            readings,
        )
    }

    fn parse_selector(&mut self, text: &str) -> Result<LabelSelector, String> {
        if text.is_empty() {
            let (event, message) =
                ("selector is required", "the HPA target's scale is missing a selector");
            self.report.warn("SelectorRequired", event);
            self.report.set(ACTIVE, "False", ("InvalidSelector", message));
            return Err(event.to_owned());
        }
        selectors::parse(text).map_err(|why| {
            let problem = "couldn't convert selector into a corresponding internal selector object";
            self.report.deactivate("InvalidSelector", format!("{problem}: {why}"))
        })
    }

    /// While any metric is unusable, the others can scale up but not down.
    fn highest_proposal(
        &mut self,
        workload: &Workload<'_>,
        readings: Vec<Result<Reading, String>>,
    ) -> Result<Proposal, String> {
        let (metrics, report) = (&self.autoscaler.spec.metrics, &mut *self.report);
        let (mut highest, mut unusable) = (None::<Proposal>, Vec::new());
        for (metric, reading) in metrics.iter().zip(readings) {
            match workload.propose(metric, reading) {
                Ok(new) => {
                    report.status.current_metrics.push(new.status.clone());
                    highest = highest.filter(|it| it.replicas >= new.replicas.max(1)).or(Some(new));
                }
                Err(why) => {
                    report.status.current_metrics.push(Metric::default());
                    report.warn(why.reason, &why.message);
                    unusable.push(why);
                }
            }
        }
        let current = workload.scale.spec.replicas;
        if let Some(highest) = highest.filter(|it| unusable.is_empty() || it.replicas >= current) {
            let success = "the HPA was able to successfully calculate a replica count";
            let message = format!("{success} from {}", highest.description);
            report.set(ACTIVE, "True", ("ValidMetricFound", &message));
            return Ok(highest);
        }
        let first = unusable.first().ok_or("no metrics are specified")?;
        let message = format!("the HPA was unable to compute the replica count: {}", first.message);
        report.set(ACTIVE, "False", (first.reason, &message));
        let (invalid, all, why) = (unusable.len(), metrics.len(), &first.summary);
        Err(format!("invalid metrics ({invalid} invalid out of {all}), first error is: {why}"))
    }

    /// The replicas that the autoscaler's behavior makes of a proposal, and the reason for a change.
    fn moderate(&mut self, current: i32, proposal: &Proposal) -> (i32, String) {
        let (spec, now) = (&self.autoscaler.spec, self.report.now);
        let window = self.options.downscale_stabilization;
        let (stable, why) = self.history.stabilize(spec, window, current, proposal.replicas, now);
        self.report.set(ABLE, "True", why);
        let (limited, why) = self.history.limit(spec, current, stable, now);
        self.report.set(LIMITED, if limited == stable { "False" } else { "True" }, why);
        let reason = match proposal.replicas.cmp(&current) {
            Ordering::Greater => format!("{} above target", proposal.description),
            Ordering::Less => "All metrics below target".to_owned(),
            Ordering::Equal => String::new(),
        };
        (limited, reason)
    }
}
