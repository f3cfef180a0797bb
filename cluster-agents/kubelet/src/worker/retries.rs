//! Steps that have failed: why, and when they are tried again.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use tracing::warn;

use crate::plan::Step;
use crate::spec::Spec;

const PAUSE_FIRST: Duration = Duration::from_millis(250);
const PAUSE_MOST: Duration = Duration::from_secs(10);

/// Volumes have a back-off of their own, and are only asked how far they are.
const VOLUMES_PAUSE_MOST: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct StepError {
    /// The reason of a waiting container.
    pub(super) reason: &'static str,
    pub(super) message: String,
    /// Set by whoever has a back-off of their own.
    pub(super) retry_after: Option<Duration>,
}

impl StepError {
    pub(super) fn new(reason: &'static str, message: String) -> Self {
        Self { reason, message, retry_after: None }
    }

    pub(super) fn retry_soon(message: String) -> Self {
        Self { retry_after: Some(Duration::from_secs(1)), ..message.into() }
    }
}

impl From<String> for StepError {
    fn from(message: String) -> Self {
        Self::new("Error", message)
    }
}

/// Steps with the same subject share their pause.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subject {
    Volumes,
    Sandbox,
    Container(String),
    Resize,
    /// The end of a sandbox or container with this id.
    Removal(String),
    CleanUp,
}

impl Subject {
    fn of(step: &Step) -> Self {
        match step {
            Step::Prepare => Self::Volumes,
            Step::RunSandbox { .. } => Self::Sandbox,
            Step::Start(start) => Self::Container(start.container.name().to_owned()),
            Step::Resize(_) => Self::Resize,
            Step::StopSandbox(id) | Step::RemoveSandbox(id) => Self::Removal(id.clone()),
            Step::RemoveContainer(instance) => Self::Removal(instance.id.clone()),
            Step::Release | Step::Purge => Self::CleanUp,
        }
    }
}

struct Retry {
    error: Option<StepError>,
    pause: Duration,
    due: Instant,
}

#[derive(Default)]
pub(super) struct Retries(BTreeMap<Subject, Retry>);

impl Retries {
    pub(super) fn note(&mut self, spec: &Spec, step: &Step, result: Result<(), StepError>) {
        let subject = Subject::of(step);
        let before = self.0.remove(&subject);
        let error = result.err();
        // Sandboxes and containers pause after a success, too: they may be gone again at once.
        if error.is_none() && !matches!(subject, Subject::Sandbox | Subject::Container(_)) {
            return;
        }
        let failed_before = before.filter(|retry| retry.error.is_some() && error.is_some());
        if let (None, Some(error)) = (&failed_before, &error) {
            warn!(pod = %spec, ?subject, error = error.message, "a step has failed");
        }
        let most = if subject == Subject::Volumes { VOLUMES_PAUSE_MOST } else { PAUSE_MOST };
        let pause = failed_before.map_or(PAUSE_FIRST, |retry| (retry.pause * 2).min(most));
        let due =
            Instant::now() + error.as_ref().and_then(|error| error.retry_after).unwrap_or(pause);
        self.0.insert(subject, Retry { error, pause, due });
    }

    pub(super) fn wait(&self, step: &Step) -> Duration {
        self.0.get(&Subject::of(step)).map_or(Duration::ZERO, |retry| retry.due - Instant::now())
    }

    pub(super) fn error(&self, subject: &Subject) -> Option<&StepError> {
        self.0.get(subject)?.error.as_ref()
    }

    /// The pod has changed, so everything is worth another try.
    pub(super) fn hurry(&mut self) {
        self.0.values_mut().for_each(|retry| retry.due = Instant::now());
    }
}
