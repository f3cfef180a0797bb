//! One controller inside the engine: its queue, its writer and its metrics.

use std::time::Duration;

use jiff::Timestamp;
use kstore_planted::{Bug, is_planted};
use tokio::time::Instant;
use tracing::{debug, warn};

use super::queue::Queue;
use super::writer::Writer;
use crate::action::{Decision, Next};
use crate::metrics::{Histogram, Metrics, Number};
use crate::rest::{Failure, FailureKind};
use crate::world::World;
use crate::world::kinds::Key;
use crate::{Controller, Keys};

pub(super) struct Line {
    pub(super) controller: Controller,
    pub(super) writer: Writer,
    queue: Queue,
    /// Keys that have been popped and not finished.
    busy: usize,
    adds: Number,
    retries: Number,
    depth: Number,
    queued: Histogram,
    worked: Histogram,
    decided: Option<Histogram>,
}

impl Line {
    pub(super) fn new(controller: Controller, writer: Writer, metrics: &Metrics) -> Self {
        let labels = &[("name", controller.name.trim_end_matches("-controller"))];
        Self {
            queue: Queue::new(controller.back_off),
            busy: 0,
            adds: metrics.number("workqueue_adds_total", labels),
            retries: metrics.number("workqueue_retries_total", labels),
            depth: metrics.number("workqueue_depth", labels),
            queued: metrics.histogram("workqueue_queue_duration_seconds", labels),
            worked: metrics.histogram("workqueue_work_duration_seconds", labels),
            decided: controller.timed_as.map(|name| metrics.histogram(name, &[])),
            controller,
            writer,
        }
    }

    pub(super) fn enqueue(&mut self, world: &World, keys: Keys, now: Duration) {
        for key in keys {
            let rank = self.controller.logic.rank(world, &key);
            self.queue.add(key, rank, now);
            self.adds.increment();
        }
    }

    /// When `pop` has a key to give, unless something happens before.
    pub(super) fn next_due(&self) -> Option<Duration> {
        self.queue.next_due().filter(|_| self.busy < self.controller.writers)
    }

    pub(super) fn pop(&mut self, now: Duration) -> Option<Key> {
        self.depth.set(self.queue.depth());
        self.next_due()?;
        let key = self.queue.pop(now)?;
        self.queued.observe(now.saturating_sub(self.queue.due_since(&key)));
        self.busy += 1;
        Some(key)
    }

    pub(super) fn decide(
        &mut self,
        world: &World,
        key: &Key,
        time: Timestamp,
        now: Duration,
    ) -> Decision {
        let begun = Instant::now();
        let decision = self.controller.logic.decide(world, key, time);
        let took = begun.elapsed();
        self.queue.pace.decided(key, took, now);
        if !decision.steps.is_empty() {
            self.queue.pace.writes(key, now);
            self.decided.iter().for_each(|decided| decided.observe(took));
        }
        decision
    }

    /// Logs a failure, and says what becomes of its key.
    pub(super) fn after_failure(&self, key: &Key, failure: &Failure) -> Next {
        let (controller, error) = (self.controller.name, &failure.message);
        match failure.kind {
            FailureKind::NamespaceTerminating => return Next::Idle,
            _ if is_planted(Bug::NeverRetried) => return Next::Idle,
            FailureKind::Other => warn!(controller, %key, error, "will try again"),
            _ => debug!(controller, %key, error, "will try again"),
        }
        self.retries.increment();
        Next::Failed
    }

    pub(super) fn finish(&mut self, key: &Key, next: Next, begun: Duration, now: Duration) {
        self.busy -= 1;
        let took = now.saturating_sub(begun);
        self.worked.observe(took);
        self.queue.finish(key, next, now);
    }
}
