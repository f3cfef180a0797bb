//! The scheduler as the logic of an engine: the pending pods, and the stage that each is in.
//!
//! ```text
//!     ┌─ held by plugins ◄─┐                                 ┌── InDoubt ◄─┐ outcome unknown
//!     ▼ hint               │ fits nowhere                    ▼             │
//!   Queued ────────────► attempt ──► Reserved ────────────► Sent ──────────┴──► Bound
//!     ▲                    │            │ a plugin fails     │ refused
//!     ├──── Consulting ◄───┘            │                    │
//!     └─────────────────────────────────┴────────────────────┘
//! ```
//!
//! A pod stays pending until the watch tells that it has a node or has gone.
//!
//! Invariant: from `Reserved` on, the snapshot has the pod on its node.

mod binding;
mod changes;
mod figures;
mod refusal;
mod waiting;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Next, Outcome, Step};
use kstore_agent_machinery::metrics::Metrics;
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::Key;
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Keys, Logic, Rank};

use crate::attempt::{Attempt, Verdict};
use crate::extender::{Advice, Extender, Panel};
use crate::plugin::Cycle;
use crate::profile::{Framework, Profile};
use crate::snapshot::{PodInfo, Snapshot};
use crate::writes::{self, SCHEDULER_ERROR};
use figures::Figures;
use waiting::Waiting;

/// A held pod is tried again after this time, even without a hint.
const HELD_MOST: Duration = Duration::from_secs(300);

const AT_ONCE: Next = Next::After(Duration::ZERO);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Queued,
    /// Extenders are being asked.
    Consulting,
    /// So many of the profile's `before_binding` are ready.
    Reserved {
        ready: usize,
    },
    /// A plugin's write has an unknown outcome. The reservation stays until `read_back` has been answered.
    Withdrawing,
    /// The binding is on its way. `doubt` is when an earlier one last ended with an unknown outcome.
    Sent {
        doubt: Option<Timestamp>,
    },
    InDoubt {
        since: Timestamp,
    },
    Bound,
}

struct Pending {
    pod: Arc<PodInfo>,
    profile: Arc<Profile>,
    stage: Stage,
    /// What extenders have said, for the next attempt.
    advice: Advice,
    /// A failure that has yet to be written into the pod's status.
    error: Option<String>,
    /// The `Finally` steps of a plugin's last write, which show the world what became of it.
    read_back: Vec<Step>,
}

/// What one decision is about.
struct Turn<'a> {
    world: &'a World,
    pod: Arc<PodInfo>,
    profile: Arc<Profile>,
    now: Timestamp,
}

impl Turn<'_> {
    fn cycle<'a>(&'a self, snapshot: &'a Snapshot) -> Cycle<'a> {
        Cycle { world: self.world, snapshot, pod: &self.pod, now: self.now }
    }
}

pub(crate) struct Scheduler {
    framework: Framework,
    extenders: Vec<Extender>,
    snapshot: Snapshot,
    pending: BTreeMap<Key, Pending>,
    waiting: Waiting,
    /// Where the next search for nodes begins.
    cursor: usize,
    figures: Figures,
}

impl Scheduler {
    pub(crate) fn new(framework: Framework, extenders: Vec<Extender>, metrics: &Metrics) -> Self {
        Self {
            figures: Figures::new(metrics, &framework),
            framework,
            extenders,
            snapshot: Snapshot::default(),
            pending: BTreeMap::new(),
            waiting: Waiting::default(),
            cursor: 0,
        }
    }

    /// Gives the engine the pods that have been woken.
    fn flush(&mut self, out: &mut Keys) {
        out.extend(self.waiting.take_woken());
        self.figures.unschedulable.set(self.waiting.count);
        self.figures.active.set(self.pending.len().saturating_sub(self.waiting.count));
    }

    fn set_stage(&mut self, key: &Key, stage: Stage) {
        if let Some(pending) = self.pending.get_mut(key) {
            pending.stage = stage;
        }
    }

    fn attempt(&mut self, turn: &Turn<'_>, advice: Advice) -> Decision {
        let (cycle, plugins) = (turn.cycle(&self.snapshot), &mut self.framework.plugins);
        let mut gates = turn.profile.pre_enqueue.iter().copied();
        if let Some(gate) = gates.find(|id| !plugins[*id].plugin.pre_enqueue(&cycle)) {
            self.waiting.hold(&turn.pod, [gate].into());
            return Decision::nothing().then(Next::After(HELD_MOST));
        }
        let panel = Panel::new(&self.extenders, &turn.pod);
        let verdict =
            Attempt::new(cycle, plugins, &turn.profile, panel, advice).run(&mut self.cursor);
        self.figures.count(turn.pod.scheduler_name(), &verdict);
        match verdict {
            Verdict::Node(node) => self.reserve(turn, node),
            Verdict::Unschedulable(refusal) => self.refuse(turn, refusal),
            Verdict::Error(message) => self.fail(turn, &message),
            Verdict::Consult(task) => {
                self.set_stage(&turn.pod.key, Stage::Consulting);
                Decision::one(Action::Run(task)).then(AT_ONCE)
            }
        }
    }
}

impl Logic for Scheduler {
    fn keys(&mut self, world: &World, change: &Change, out: &mut Keys) {
        self.follow(world, change);
        self.flush(out);
    }

    /// `PrioritySort`: the higher priority first, then the older pod.
    fn rank(&self, _world: &World, key: &Key) -> Rank {
        let Some(Pending { pod, .. }) = self.pending.get(key) else { return (i64::MIN, 0) };
        (-i64::from(pod.priority), pods::created(&*pod.pod).map_or(0, Timestamp::as_second))
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        let Some(pending) = self.pending.get_mut(key) else { return Decision::nothing() };
        self.waiting.let_go(key);
        let turn = Turn { world, pod: pending.pod.clone(), profile: pending.profile.clone(), now };
        if pending.stage != Stage::Withdrawing
            && let Some(error) = pending.error.take()
            && let Some(status) = writes::unscheduled(&turn.pod, SCHEDULER_ERROR, &error, None, now)
        {
            let event = writes::failed_scheduling(&turn.pod, &error);
            return Decision::all(vec![status, event]).then(AT_ONCE);
        }
        let advice = std::mem::take(&mut pending.advice);
        match pending.stage {
            Stage::Queued => self.attempt(&turn, advice),
            Stage::Reserved { ready } => self.prepare(&turn, ready),
            Stage::Withdrawing => Decision { steps: pending.read_back.clone(), next: Next::Failed },
            Stage::InDoubt { since } => self.bind(&turn, Some(since)),
            Stage::Consulting | Stage::Sent { .. } | Stage::Bound => Decision::nothing(),
        }
    }

    fn finished(&mut self, world: &World, key: &Key, outcome: Outcome, out: &mut Keys) {
        self.settle(world, key, outcome);
        self.flush(out);
    }
}
