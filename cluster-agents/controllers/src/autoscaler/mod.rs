//! The horizontal pod autoscaler: sets the replicas of a workload by metrics, once in each sync period.
//!
//! ```text
//!   Waiting ──► read the scale and the metrics ──► Measured ──► update the scale, if needed ──► Decided ──► status
//! ```
//!
//! `measure` reads. Each metric then makes a `proposal` (`per_pod` for those that every pod has), `behavior` stabilizes and
//! limits the highest, and `review` puts it all into conditions and events.

mod behavior;
mod measure;
mod per_pod;
mod proposal;
mod review;
mod selectors;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, ERROR, Next, Note, Outcome, Step, Task};
use kstore_agent_machinery::objects::lookup::PODS_BY_LABEL;
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::rest::FailureKind;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::autoscaling::HorizontalPodAutoscaler as Autoscaler;

use crate::catalogue::Entry;
use behavior::History;
use measure::Measurement;
use review::{Report, Rescale, Review};
use selectors::Selectors;

const NAME: &str = "horizontal-pod-autoscaler";

pub(crate) const CONTROLLERS: &[Entry] =
    &[Entry::new("horizontal-pod-autoscaler-controller", |options| {
        Ok(vec![controller(options.autoscaler)?])
    })
    .alias("horizontalpodautoscaling")
    .account(NAME)];

/// The settings of the horizontal pod autoscaler.
#[derive(Clone, Copy, Debug)]
pub struct AutoscalerOptions {
    /// How often each autoscaler reads its metrics.
    pub sync_period: Duration,
    /// For how long the highest recommendation holds, unless an autoscaler says otherwise.
    pub downscale_stabilization: Duration,
    /// By what fraction a metric may miss its target, unless an autoscaler says otherwise.
    pub tolerance: f64,
    /// For so long after its start, only the CPU that a pod has used while it was ready counts.
    pub cpu_initialization_period: Duration,
    /// A pod that became unready within this time of its start has never been ready.
    pub initial_readiness_delay: Duration,
}

impl Default for AutoscalerOptions {
    fn default() -> Self {
        Self {
            sync_period: Duration::from_secs(15),
            downscale_stabilization: Duration::from_secs(300),
            tolerance: 0.1,
            cpu_initialization_period: Duration::from_secs(300),
            initial_readiness_delay: Duration::from_secs(30),
        }
    }
}

fn controller(options: AutoscalerOptions) -> Result<Controller, String> {
    if options.sync_period.is_zero() {
        return Err("the sync period must be longer than zero".to_owned());
    }
    let logic = Autoscalers { options, states: BTreeMap::new(), selectors: Selectors::default() };
    let controller = Controller::with_state("horizontalpodautoscaler", logic);
    Ok(controller.watching(&[Kind::HorizontalPodAutoscaler]).indexing(&PODS_BY_LABEL))
}

struct Autoscalers {
    options: AutoscalerOptions,
    states: BTreeMap<Key, State>,
    selectors: Selectors,
}

#[derive(Default)]
struct State {
    stage: Stage,
    last_sync: Option<Timestamp>,
    history: History,
}

#[derive(Default)]
enum Stage {
    #[default]
    Waiting,
    /// With the version of the autoscaler whose metrics are being read.
    Measuring(Arc<Autoscaler>),
    Measured(Arc<Autoscaler>, Result<Measurement, String>),
    Scaling(Report, Rescale),
    Decided(Report),
}

impl Logic for Autoscalers {
    fn keys(&mut self, _: &World, change: &Change, out: &mut Keys) {
        let Some(Object::HorizontalPodAutoscaler(autoscaler)) = change.either() else { return };
        let key = autoscaler.key();
        if matches!(change, Change::Object { new: None, .. }) {
            self.states.remove(&key);
            self.selectors.remove(&key);
        }
        out.insert(key);
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        let Some(autoscaler) = world.tables.autoscalers.find(key) else {
            return Decision::nothing();
        };
        let Self { options, states, selectors } = self;
        let state = states.entry(key.clone()).or_default();
        let report = match std::mem::take(&mut state.stage) {
            Stage::Measured(measured, measurement) if measured.spec == autoscaler.spec => {
                let mut report = Report::new(&autoscaler.status, now);
                let history = &mut state.history;
                let review =
                    Review { world, autoscaler, options, selectors, history, report: &mut report };
                if let Some(rescale) = review.decide(measurement) {
                    let task = Task::new("rescale", rescale.clone(), measure::update_scale);
                    state.stage = Stage::Scaling(report, rescale);
                    return Decision::one(Action::Run(task));
                }
                report
            }
            Stage::Decided(report) => report,
            _ => return state.measure_when_due(autoscaler, options.sync_period, now),
        };
        publish(autoscaler, report).then(Next::After(options.sync_period))
    }

    fn finished(&mut self, _: &World, key: &Key, mut outcome: Outcome, out: &mut Keys) {
        let Some(state) = self.states.get_mut(key) else { return };
        state.stage = match std::mem::take(&mut state.stage) {
            Stage::Measuring(autoscaler) => {
                outcome.take().map_or(Stage::Waiting, |found| Stage::Measured(autoscaler, found))
            }
            Stage::Scaling(mut report, rescale) => {
                if outcome.failure.is_none() {
                    state.history.record_change(rescale.to - rescale.from, outcome.now);
                }
                report.rescaled(&rescale, outcome.failure);
                Stage::Decided(report)
            }
            _ => return,
        };
        out.insert(key.clone());
    }
}

impl State {
    /// A new autoscaler waits for one period, since its workload is usually just as new.
    fn measure_when_due(
        &mut self,
        autoscaler: &Arc<Autoscaler>,
        period: Duration,
        now: Timestamp,
    ) -> Decision {
        let last = self.last_sync.or(pods::created(&**autoscaler)).unwrap_or(now).min(now);
        self.last_sync = Some(last);
        if now < plus(last, period) {
            return Decision::nothing().then(Next::at(plus(last, period), now));
        }
        (self.stage, self.last_sync) = (Stage::Measuring(Arc::clone(autoscaler)), Some(now));
        let task = Task::new("measure", Arc::clone(autoscaler), |client, autoscaler| async move {
            Ok(measure::measure(&client, &autoscaler).await)
        });
        Decision::one(Action::Run(task))
    }
}

fn publish(autoscaler: &Autoscaler, Report { status, events, .. }: Report) -> Decision {
    let events = events.into_iter().map(|(mood, reason, message)| {
        Step::One(Note { mood, ..Note::normal(autoscaler, NAME, &reason, message) }.into())
    });
    let update = (status != autoscaler.status).then(|| {
        Action::replace_status(&Autoscaler { status, ..autoscaler.clone() })
            .ignoring(FailureKind::NotFound)
            .on_failure(Note::warning(autoscaler, NAME, "FailedUpdateStatus", ERROR))
    });
    Decision { steps: events.chain(update.map(Step::One)).collect(), next: Next::Idle }
}

fn plus(time: Timestamp, duration: Duration) -> Timestamp {
    time.checked_add(duration).unwrap_or(Timestamp::MAX)
}

/// Drops the fraction of a number of replicas.
#[expect(clippy::cast_possible_truncation, reason = "the cast saturates, as it should")]
fn replicas(number: f64) -> i32 {
    (number as i32).max(0)
}
