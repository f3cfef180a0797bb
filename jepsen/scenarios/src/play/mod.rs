//! Plays the steps of one scenario, and waits for its objects to settle.

mod builtins;
mod write;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, join};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::cluster::{Cluster, TICK, eventually};
use crate::nodes::Kubelets;
use crate::path::{name_of, plain};
use crate::recording::render::View;
use crate::recording::{Recording, Section};
use crate::script::step::{Step, Target, Wait};
use crate::{Result, Scenario};

/// After a write, the next step begins after this many times [`Pace::step`] at the latest.
const RESTLESS_STEPS: u32 = 10;

/// What is done with the states that a scenario reaches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// They become the recording.
    Record,
    /// They must equal the recording.
    Compare,
    /// The same without events, which an agent loses when it is killed.
    CompareObjects,
}

/// How long a scenario waits.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    /// For how long nothing must change after a write.
    pub step: Duration,
    /// For how long a state must last at a `show`.
    pub show: Duration,
    /// For how long the end state must last.
    pub end: Duration,
    /// How long it may take to get to a state.
    pub timeout: Duration,
}

impl Pace {
    /// For upstream's agents, some of which gather changes for a second.
    pub const PATIENT: Self = Self {
        step: Duration::from_millis(600),
        show: Duration::from_secs(2),
        end: Duration::from_secs(4),
        timeout: Duration::from_secs(60),
    };

    /// For kstore's agents.
    pub const BRISK: Self = Self {
        step: Duration::from_millis(300),
        show: Duration::from_millis(300),
        end: Duration::from_millis(1500),
        ..Self::PATIENT
    };
}

/// Disturbs the agents while a scenario writes.
pub trait Nemesis: Debug + Sync {
    /// At which of a scenario's writes it strikes, counted from 0; one may be named twice.
    fn moments(&self, writes: usize) -> Vec<usize>;

    /// Runs beside such a write, and ends when the agents work again.
    fn strike(&self) -> BoxFuture<'_, Result<()>>;
}

/// How scenarios are played.
#[derive(Clone, Copy, Debug)]
pub struct Rules<'a> {
    /// Recording or comparing.
    pub mode: Mode,
    /// How long to wait.
    pub pace: Pace,
    /// Who kills agents.
    pub nemesis: Option<&'a dyn Nemesis>,
}

/// How a scenario ended.
#[derive(Debug)]
pub enum Outcome {
    /// With the states that it reached.
    Passed(Recording),
    /// With the step that failed, or with the differences from the recording.
    Failed(String),
    /// The server lacks a resource that it requires.
    Skipped,
}

pub(crate) struct Play<'a> {
    cluster: &'a Cluster,
    scenario: &'a Scenario,
    rules: &'a Rules<'a>,
    namespace: &'a str,
    /// What the script has written, by uid.
    written: BTreeMap<String, Value>,
    /// The answers to `try` since the last `show`.
    answers: Vec<String>,
    kubelets: BTreeMap<String, Kubelets>,
    recording: Recording,
}

impl<'a> Play<'a> {
    pub(crate) fn new(
        cluster: &'a Cluster,
        scenario: &'a Scenario,
        rules: &'a Rules<'a>,
        namespace: &'a str,
    ) -> Self {
        let (written, answers, kubelets, recording) = Default::default();
        Self { cluster, scenario, rules, namespace, written, answers, kubelets, recording }
    }

    pub(crate) async fn run(mut self) -> Result<Recording> {
        let steps = &self.scenario.steps;
        let writes: Vec<_> =
            (0..steps.len()).filter(|at| !Step::is_passive(&steps[*at].text)).collect();
        let moments = self.rules.nemesis.map(|it| it.moments(writes.len())).unwrap_or_default();
        for (at, line) in steps.iter().enumerate() {
            let strikes = moments.iter().filter(|moment| writes.get(**moment) == Some(&at)).count();
            let played = self.play(&line.text, strikes).await;
            played.map_err(|why| format!("line {}: {:.100}\n{why}", line.number, line.text))?;
        }
        self.checkpoint(None, self.rules.pace.end).await?;
        Ok(self.recording)
    }

    async fn play(&mut self, text: &str, strikes: usize) -> Result<()> {
        let step = Step::parse(&self.expand(text).await?)?;
        if Step::is_passive(text) {
            return self.perform(step).await;
        }
        let agents = &self.cluster.agents;
        let _running = if let Some(nemesis) = self.rules.nemesis.filter(|_| strikes > 0) {
            let exclusive = agents.write().await;
            let kubelets = &self.cluster.kill_kubelets;
            // The kubelets are killed while the restarted agents catch up.
            let strike = || async { nemesis.strike().await.map(|()| kubelets.notify_waiters()) };
            let (performed, struck) = join(self.perform(step), strike()).await;
            performed.and(struck)?;
            for _ in 1..strikes {
                strike().await?;
            }
            exclusive.downgrade()
        } else {
            let shared = agents.read().await;
            self.perform(step).await?;
            shared
        };
        self.settle().await;
        Ok(())
    }

    async fn perform(&mut self, step: Step) -> Result<()> {
        match step {
            Step::Write(write) => self.write(&write).await?,
            Step::Wait(wait) => self.wait(&wait).await?,
            Step::Sleep(time) => sleep(time).await,
            Step::Show(shown) => self.checkpoint(Some(&shown), self.rules.pace.show).await?,
            Step::Hollow(name, settings) => {
                self.kubelets.insert(name.clone(), Kubelets::one(self.cluster, &name, &settings));
                self.cluster.await_node(&name).await?;
            }
            Step::Stop(name) => {
                self.kubelets.remove(&name).ok_or("no step has started this node")?.stop().await;
            }
        }
        Ok(())
    }

    fn changes(&self) -> u64 {
        self.cluster.observer.lock().owned(self.namespace).changes
    }

    async fn settle(&self) {
        let still = self.rules.pace.step;
        let (mut seen, mut since) = (self.changes(), Instant::now());
        let deadline = since + still * RESTLESS_STEPS;
        while since.elapsed() < still && Instant::now() < deadline {
            sleep(TICK).await;
            if self.changes() != seen {
                (seen, since) = (self.changes(), Instant::now());
            }
        }
    }

    /// The observed objects that a target means.
    fn select(&self, target: &Target) -> Vec<Arc<Value>> {
        let observed = self.cluster.observer.lock();
        let namespace = target.namespace.as_deref().unwrap_or(self.namespace);
        let all = observed.resource(&target.resource).map(|it| observed.within(&it, namespace));
        let matching = all.into_iter().flatten().filter(|object| target.matches(object));
        matching.take(target.first.unwrap_or(usize::MAX)).collect()
    }

    async fn wait(&self, wait: &Wait) -> Result<()> {
        let resource = self.cluster.resource(&wait.target.resource).await?;
        let most = wait.within.unwrap_or(self.rules.pace.timeout);
        let outcome = eventually(most, || self.check(wait)).await;
        let may_be_lost = resource.kind == "Event" && self.rules.mode == Mode::CompareObjects;
        if may_be_lost { Ok(()) } else { outcome }
    }

    fn check(&self, Wait { target, tests, count, .. }: &Wait) -> Result<()> {
        let objects = self.select(target);
        let passing = objects.iter().filter(|it| tests.iter().all(|test| test.passes(it))).count();
        if passing == count.unwrap_or(objects.len().max(target.least())) {
            return Ok(());
        }
        let describe = |object: &Arc<Value>| {
            let values = tests.iter().map(|test| test.path.find(object).map_or("-".into(), plain));
            format!("\n  {} {}", name_of(object), values.collect::<Vec<_>>().join(" "))
        };
        let found: String = objects.iter().map(describe).collect();
        Err(format!("timed out: {passing} of {} objects pass{found}", objects.len()))
    }

    /// Waits for a state that lasts for `hold` and, unless it is being recorded, equals the
    /// recording. `shown` is `None` for the end state.
    async fn checkpoint(&mut self, shown: Option<&[String]>, hold: Duration) -> Result<()> {
        let expected = self.expected()?;
        let deadline = Instant::now() + self.rules.pace.timeout;
        let (mut seen, mut state, mut since) = (self.changes(), self.state(shown), Instant::now());
        loop {
            match expected.as_ref().filter(|expected| **expected != state) {
                None if since.elapsed() >= hold => break,
                Some(expected) if Instant::now() > deadline => return Err(expected.diff(&state)),
                None if since > deadline => return Err("the state does not settle".to_owned()),
                _ => sleep(TICK * 2).await,
            }
            if self.changes() != seen {
                seen = self.changes();
                let new = self.state(shown);
                if new != state {
                    (state, since) = (new, Instant::now());
                }
            }
        }
        self.answers.clear();
        self.recording.sections.push(state);
        Ok(())
    }

    fn expected(&self) -> Result<Option<Section>> {
        if self.rules.mode == Mode::Record {
            return Ok(None);
        }
        let recording = self.scenario.recording.as_ref();
        let section = recording.and_then(|it| it.sections.get(self.recording.sections.len()));
        Ok(Some(self.compared(section.ok_or("this state has not been recorded")?.clone())))
    }

    fn state(&self, shown: Option<&[String]>) -> Section {
        let owned = self.cluster.observer.lock().owned(self.namespace).clone();
        let Self { scenario, namespace, written, answers, .. } = self;
        self.compared(View { scenario, namespace, owned: &owned, written, answers, shown }.render())
    }

    fn compared(&self, section: Section) -> Section {
        if self.rules.mode == Mode::CompareObjects {
            section.without_traces_of_kills()
        } else {
            section
        }
    }
}
