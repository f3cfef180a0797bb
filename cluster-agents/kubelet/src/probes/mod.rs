//! Startup, liveness and readiness probes: a task for each running container that has any.
//!
//! A kubelet that finds a container running begins with the health that was last reported for it, so its restart does not
//! take a pod out of service.

mod actions;
mod http;
pub(crate) mod metrics;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep_until};

use crate::plan::between;
use crate::spec::fields::Probe;
use crate::spec::{ContainerSpec, seconds};
use actions::Outcome;
pub(crate) use actions::Target;

/// A container that has never been ready is probed at this age, and then whenever its age has doubled.
const EARLY_READINESS: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Startup,
    Liveness,
    Readiness,
}

impl Kind {
    pub(crate) fn of(self, container: &ContainerSpec) -> Option<&Probe> {
        match self {
            Self::Startup => container.fields.startup_probe.as_deref(),
            Self::Liveness => container.fields.liveness_probe.as_deref(),
            Self::Readiness => container.fields.readiness_probe.as_deref(),
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Health {
    pub(crate) is_started: bool,
    pub(crate) is_ready: bool,
    /// The probe because of which the container has to be stopped.
    pub(crate) failed: Option<Kind>,
}

/// The probes of one container.
pub(crate) struct Prober {
    pub(crate) target: Target,
    pub(crate) started: jiff::Timestamp,
    pub(crate) health: watch::Sender<Health>,
    /// Told of each change of `health`.
    pub(crate) changed: Arc<Notify>,
}

impl Prober {
    /// Probes until nobody reads the results.
    pub(crate) async fn run(self) {
        let until_termination = |kind| {
            let this = &self;
            async move {
                tokio::select! {
                    () = this.repeat(kind) => {}
                    () = this.target.pod.until(|report| report.is_terminating) => {}
                }
            }
        };
        let probing = async {
            if !self.health.borrow().is_started {
                until_termination(Kind::Startup).await;
            }
            if self.health.borrow().is_started {
                tokio::join!(until_termination(Kind::Liveness), self.repeat(Kind::Readiness));
            }
        };
        tokio::select! {
            () = probing => {}
            () = self.health.closed() => {}
        }
    }

    fn age(&self) -> Duration {
        between(self.started, self.target.context.clock.now())
    }

    fn update(&self, change: &dyn Fn(&mut Health)) {
        let before = *self.health.borrow();
        self.health.send_modify(change);
        if before != *self.health.borrow() {
            self.changed.notify_one();
        }
    }

    /// Repeats one probe until its result is final.
    async fn repeat(&self, kind: Kind) {
        let Some(probe) = kind.of(&self.target.container) else { return };
        let period = seconds(probe.period_seconds.unwrap_or(10).max(1));
        let mut due = Instant::now() + first_at(kind, probe, period).saturating_sub(self.age());
        let mut is_early = kind == Kind::Readiness && !self.health.borrow().is_ready;
        let (mut successes, mut failures) = (0_i32, 0_i32);
        loop {
            sleep_until(due).await;
            let begun = Instant::now();
            let outcome = Box::pin(self.target.probe(probe)).await;
            self.report(kind, &outcome);
            match outcome {
                Outcome::Success => {
                    (successes, failures, is_early) = (successes.saturating_add(1), 0, false)
                }
                Outcome::Failure(_) => (successes, failures) = (0, failures.saturating_add(1)),
                Outcome::Unknown(_) => {}
            }
            let has_passed = successes >= probe.success_threshold.max(1);
            let has_failed = failures >= probe.failure_threshold.unwrap_or(3).max(1);
            match kind {
                Kind::Readiness if has_passed || has_failed => {
                    self.update(&|health| health.is_ready = has_passed)
                }
                Kind::Startup if has_passed => {
                    return self.update(&|health| health.is_started = true);
                }
                _ if has_failed => return self.update(&|health| health.failed = Some(kind)),
                _ => {}
            }
            due = begun + if is_early { self.age().clamp(EARLY_READINESS, period) } else { period };
        }
    }

    fn report(&self, kind: Kind, outcome: &Outcome) {
        let Target { context, pod, container, .. } = &self.target;
        pod.probe_counts.count(container.name(), kind, outcome);
        let message = match outcome {
            Outcome::Success => return,
            Outcome::Failure(output) => format!("{kind:?} probe failed: {output}"),
            Outcome::Unknown(error) => {
                format!("{kind:?} probe errored and resulted in unknown state: {error}")
            }
        };
        context.events(&pod.spec()).of(container.name()).warning("Unhealthy", message);
    }
}

/// The container's age at its first probe. Those that can kill it come at a whole period, as upstream's do.
fn first_at(kind: Kind, probe: &Probe, period: Duration) -> Duration {
    let delay = seconds(probe.initial_delay_seconds);
    match kind {
        Kind::Readiness => delay.max(EARLY_READINESS),
        _ => Duration::from_secs(delay.as_secs().max(1).next_multiple_of(period.as_secs())),
    }
}
