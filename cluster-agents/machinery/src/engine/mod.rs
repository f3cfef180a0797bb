//! The one loop behind every agent: watch, queue, decide, write.
//!
//! ```text
//!   informers ──Delta──► World ──Change──► keys ──► Queue (one per controller)
//!                          ▲                          │ pop
//!                          │ lessons                  ▼
//!                        writer ◄──── steps ──── decide(&World, key, now)
//! ```
//!
//! The loop owns the world, so no decision ever sees half of a change, and there is no lock. It
//! never waits for the server: writes are tasks, one at a time for a key, and what the server
//! answers flows back into the world before the key is looked at again.
//!
//! Invariant: a key of a controller is decided about by one decision at a time, writes included.
//! Invariant: a decision is made only after every kind has been listed once.

mod correlator;
mod line;
mod pace;
mod queue;
pub(crate) mod recorder;
mod writer;

use std::collections::BTreeSet;
use std::time::Duration;

use kstore_kubernetes_client::Actor;
use tokio::sync::mpsc::Receiver;
use tokio::task::{JoinError, JoinSet};
use tokio::time::{Instant, sleep_until};

use crate::action::{Next, Outcome};
use crate::world::kinds::{Key, Kind};
use crate::world::{Change, Delta, World};
use crate::{Agent, Clock, Keys, Surroundings};
use line::Line;
use recorder::Recorder;
use writer::{Lesson, Report, Writer};

/// Deltas that are taken in before decisions are made, so that one decision covers many changes.
const DELTAS_AT_ONCE: usize = 1024;

/// Decisions of one controller in a row; then the others have their turn.
const DECISIONS_AT_ONCE: usize = 64;

/// The steps of a decision have ended.
struct Finished {
    line: usize,
    key: Key,
    next: Next,
    begun: Duration,
    report: Report,
}

pub(crate) struct Engine {
    clock: Clock,
    world: World,
    kinds: BTreeSet<Kind>,
    lines: Vec<Line>,
    writes: JoinSet<Finished>,
    /// Queues count time from here.
    origin: Instant,
}

impl Engine {
    pub(crate) fn new(surroundings: &Surroundings, recorder: Recorder, agent: Agent) -> Self {
        let kinds = agent.kinds();
        let mut world = if agent.needs_graph() { World::with_graph() } else { World::default() };
        let mut lines = Vec::new();
        for controller in agent.controllers {
            controller.indexes.iter().for_each(|index| world.declare(*index));
            let actor = Actor { program: agent.program, account: controller.account };
            let writer =
                Writer { client: surroundings.client.acting_as(actor), recorder: recorder.clone() };
            lines.push(Line::new(controller, writer, &surroundings.metrics));
        }
        let clock = surroundings.clock.clone();
        Self { clock, world, kinds, lines, writes: JoinSet::new(), origin: Instant::now() }
    }

    /// Runs until the informers are gone.
    pub(crate) async fn run(mut self, mut deltas: Receiver<Delta>) {
        while !self.kinds.is_subset(&self.world.synced) {
            let Some(delta) = deltas.recv().await else { return };
            self.apply(delta);
        }
        self.start();
        loop {
            self.decide();
            tokio::task::yield_now().await;
            let due = self.lines.iter().filter_map(Line::next_due).min();
            if due.is_none_or(|due| due > self.origin.elapsed()) {
                tokio::select! {
                    biased;
                    Some(done) = self.writes.join_next() => self.settle(done),
                    delta = deltas.recv() => match delta {
                        Some(delta) => self.apply(delta),
                        None => return,
                    },
                    () = sleep_until(self.origin + due.unwrap_or_default()), if due.is_some() => {}
                }
            }
            while let Some(done) = self.writes.try_join_next() {
                self.settle(done);
            }
            for delta in std::iter::from_fn(|| deltas.try_recv().ok()).take(DELTAS_AT_ONCE) {
                self.apply(delta);
            }
        }
    }

    fn start(&mut self) {
        for line in &mut self.lines {
            let mut keys = Keys::new();
            line.controller.logic.started(&self.world, self.clock.now(), &mut keys);
            line.enqueue(&self.world, keys, self.origin.elapsed());
        }
    }

    fn apply(&mut self, delta: Delta) {
        let changes = self.world.apply(delta);
        self.announce(&changes);
    }

    fn announce(&mut self, changes: &[Change]) {
        let now = self.origin.elapsed();
        for line in &mut self.lines {
            let mut keys = Keys::new();
            for change in changes {
                line.controller.observe(&self.world, change, &mut keys);
            }
            line.enqueue(&self.world, keys, now);
        }
    }

    fn decide(&mut self) {
        let begun = self.origin.elapsed();
        for (number, line) in self.lines.iter_mut().enumerate() {
            for _ in 0..DECISIONS_AT_ONCE {
                let Some(key) = line.pop(begun) else { break };
                let decision = line.decide(&self.world, &key, self.clock.now(), begun);
                if decision.steps.is_empty() {
                    line.finish(&key, decision.next, begun, self.origin.elapsed());
                    self.world.note_failure(line.controller.name, &key, None);
                    continue;
                }
                let writer = line.writer.clone();
                self.writes.spawn(async move {
                    let report = writer.perform(decision.steps).await;
                    Finished { line: number, key, next: decision.next, begun, report }
                });
            }
        }
    }

    fn settle(&mut self, done: Result<Finished, JoinError>) {
        let Finished { line, key, next, begun, report } =
            match done.map_err(JoinError::try_into_panic) {
                Ok(done) => done,
                Err(Ok(panic)) => std::panic::resume_unwind(panic),
                // The runtime is shutting down.
                Err(Err(_)) => return,
            };
        let outcome = self.learn(report);
        let (line, now) = (&mut self.lines[line], self.origin.elapsed());
        let next =
            outcome.failure.as_ref().map_or(next, |failure| line.after_failure(&key, failure));
        let retried = outcome.failure.clone().filter(|_| next == Next::Failed);
        self.world.note_failure(line.controller.name, &key, retried);
        let mut keys = Keys::new();
        line.controller.logic.finished(&self.world, &key, outcome, &mut keys);
        line.enqueue(&self.world, keys, now);
        line.finish(&key, next, begun, now);
    }

    /// Puts what the server answered into the world.
    fn learn(&mut self, report: Report) -> Outcome {
        let mut replies = Vec::new();
        for lesson in report.lessons {
            match lesson {
                // Without a watch of its kind the object would never leave the world again.
                Lesson::Object(object) if !self.kinds.contains(&object.kind()) => {}
                Lesson::Object(object) => self.apply(Delta::Answered(object)),
                Lesson::Deleted(target, uid) => self.apply(Delta::AnsweredGone {
                    resource: target.resource,
                    key: target.key,
                    uid,
                }),
                Lesson::Reply(reply) => replies.push(reply),
                Lesson::Nothing => {}
            }
        }
        Outcome { failure: report.failure, replies, now: self.clock.now() }
    }
}
