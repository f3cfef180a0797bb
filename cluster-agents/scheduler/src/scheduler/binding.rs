//! The binding cycle: from the choice of a node until the server has the pod there.
//!
//! Invariant: a binding that may have happened keeps its room, and is repeated for the same node.

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::action::{Action, Decision, Next, Outcome, Step};
use kstore_agent_machinery::rest::{Failure, FailureKind};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::{Key, Watched as _};
use kstore_planted::{Bug, is_planted};

use super::{AT_ONCE, Scheduler, Stage, Turn};
use crate::config::Point;
use crate::extender::Panel;
use crate::plugin::Readiness;
use crate::snapshot::NodeId;
use crate::writes;

/// After this time no server works on a request any more.
const REQUEST_MOST: SignedDuration = SignedDuration::from_mins(2);

const NODE_GONE: &str = "the chosen node has been deleted";

fn plugin_error(point: Point, plugin: &str, why: &str) -> String {
    format!("running {point:?} plugin {plugin:?}: {why}")
}

impl Scheduler {
    /// Assumes that the pod is on a node, and goes on as far as it can.
    pub(super) fn reserve(&mut self, turn: &Turn<'_>, node: NodeId) -> Decision {
        let (cycle, node) = (turn.cycle(&self.snapshot), self.snapshot.node(node));
        let reserved = turn.profile.reserve.iter().try_for_each(|&id| {
            let one = &mut self.framework.plugins[id];
            let outcome = one.plugin.reserve(&cycle, node);
            outcome.map_err(|why| plugin_error(Point::Reserve, one.row.name, &why))
        });
        let node = node.name().to_owned();
        if self.snapshot.nomination(&turn.pod.key) == Some(&node) {
            // No room becomes free, so nobody is told.
            self.snapshot.nominate(&turn.pod, None);
        } else {
            self.nominate(turn.world, &turn.pod, None);
        }
        self.place(turn.world, &turn.pod, &node);
        match reserved {
            Ok(()) => self.prepare(turn, 0),
            Err(why) => self.fail(turn, &why),
        }
    }

    /// Runs `permit` and `pre_bind`, from the first plugin that was not ready.
    pub(super) fn prepare(&mut self, turn: &Turn<'_>, first: usize) -> Decision {
        let Some(node) = self.snapshot.host(&turn.pod.key) else {
            return self.fail(turn, NODE_GONE);
        };
        let cycle = turn.cycle(&self.snapshot);
        for (ready, &(point, id)) in turn.profile.before_binding.iter().enumerate().skip(first) {
            let one = &mut self.framework.plugins[id];
            let readiness = match point {
                Point::Permit => one.plugin.permit(&cycle, node),
                _ => one.plugin.pre_bind(&cycle, node),
            };
            let (steps, next) = match readiness {
                Readiness::Ready => continue,
                Readiness::Write(steps) => (steps, AT_ONCE),
                Readiness::Wait(most) => (Vec::new(), Next::After(most)),
                Readiness::Failed(why) => {
                    let message = plugin_error(point, one.row.name, &why);
                    return self.fail(turn, &message);
                }
            };
            // It tells autoscalers, and the scheduler after a restart, where the pod is going.
            let nomination = writes::nomination(&turn.pod, Some(node.name())).map(Step::One);
            self.waiting.hold(&turn.pod, [id].into());
            if let Some(pending) = self.pending.get_mut(&turn.pod.key) {
                let read_back = steps.iter().filter(|step| matches!(step, Step::Finally(_)));
                pending.read_back = read_back.cloned().collect();
                pending.stage = Stage::Reserved { ready };
            }
            return Decision { steps: nomination.into_iter().chain(steps).collect(), next };
        }
        self.bind(turn, None)
    }

    pub(super) fn bind(&mut self, turn: &Turn<'_>, doubt: Option<Timestamp>) -> Decision {
        let pod = &turn.pod;
        let Some(node) = self.snapshot.host(&pod.key) else { return self.fail(turn, NODE_GONE) };
        let (node, uid) = (node.name().to_owned(), pod.pod.uid().to_owned());
        let event = writes::scheduled(pod, &node);
        let binding = match Panel::new(&self.extenders, pod).binding(pod, &node) {
            Some(task) => Action::Run(task),
            None => Action::Bind { pod: pod.key.clone(), uid, node },
        };
        if is_planted(Bug::AssumedUncounted) {
            self.snapshot.remove_pod(&pod.key);
        }
        self.set_stage(&pod.key, Stage::Sent { doubt });
        Decision::one(binding.on_success(event))
    }

    /// The steps of a decision have ended.
    pub(super) fn settle(&mut self, world: &World, key: &Key, mut outcome: Outcome) {
        let Some(pending) = self.pending.get_mut(key) else { return };
        match (pending.stage, outcome.failure.take()) {
            (Stage::Consulting, failure) => {
                pending.stage = Stage::Queued;
                pending.advice = outcome.take().unwrap_or_default();
                pending.error = failure.map(|failure| failure.message);
            }
            (Stage::Reserved { ready }, Some(failure)) => {
                let (point, id) = pending.profile.before_binding[ready];
                let error =
                    plugin_error(point, self.framework.plugins[id].row.name, &failure.message);
                pending.error = (failure.kind != FailureKind::Conflict).then_some(error);
                if failure.is_ambiguous() && !pending.read_back.is_empty() {
                    pending.stage = Stage::Withdrawing;
                } else {
                    self.release(world, key);
                }
            }
            (Stage::Withdrawing, None | Some(Failure { kind: FailureKind::NotFound, .. })) => {
                self.release(world, key)
            }
            (Stage::Sent { .. }, None) => pending.stage = Stage::Bound,
            (Stage::Sent { doubt }, Some(failure)) => {
                let doubt = remaining_doubt(doubt, &failure, outcome.now);
                pending.error = Some(match Panel::new(&self.extenders, &pending.pod).binder() {
                    Some(_) => failure.message,
                    None => plugin_error(Point::Bind, "DefaultBinder", &failure.message),
                });
                match doubt {
                    Some(since) => pending.stage = Stage::InDoubt { since },
                    None => self.release(world, key),
                }
            }
            _ => {}
        }
    }
}

/// Since when it is open whether a pod is bound, now that a binding has failed. A conflict may mean
/// that an earlier one has succeeded, and a refusal says nothing of one that is still on its way.
fn remaining_doubt(
    earlier: Option<Timestamp>,
    failure: &Failure,
    now: Timestamp,
) -> Option<Timestamp> {
    if failure.is_ambiguous() || failure.kind == FailureKind::Conflict {
        return Some(now);
    }
    earlier.filter(|earlier| now.duration_since(*earlier) < REQUEST_MOST)
}
