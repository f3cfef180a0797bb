//! What becomes of a pod that gets no node: it is told why, may preempt others, and waits.

use std::time::Duration;

use kstore_agent_machinery::action::{Action, Decision, Next, Step};
use kstore_agent_machinery::world::kinds::Watched as _;

use super::{HELD_MOST, Scheduler, Stage, Turn};
use crate::attempt::{Nomination, Refusal};
use crate::preemption::{self, Candidate};
use crate::snapshot::PodInfo;
use crate::writes::{self, SCHEDULER_ERROR, UNSCHEDULABLE};

/// While at most so many pods are pending, an attempt delays nobody, and hints skip the back-off.
const FEW: usize = 64;

/// While more are, a pod that has preempted waits this long for its victims and for nothing else.
const VICTIMS_MOST: Duration = Duration::from_secs(10);

impl Scheduler {
    pub(super) fn refuse(&mut self, turn: &Turn<'_>, refusal: Refusal) -> Decision {
        let Refusal { message, rejectors, nomination, steps: by_plugins } = refusal;
        let node = match &nomination {
            Nomination::Clear => None,
            Nomination::Keep => self.snapshot.nomination(&turn.pod.key).map(str::to_owned),
            Nomination::Preempt(chosen) => Some(self.snapshot.node(chosen.node).name().to_owned()),
        };
        self.nominate(turn.world, &turn.pod, node.as_deref());
        // The nomination is written first: a scheduler that restarts then finishes this preemption.
        let mut steps = report(turn, UNSCHEDULABLE, &message, node.as_deref());
        steps.extend(by_plugins);
        let is_busy = self.pending.len() > FEW;
        if let Nomination::Preempt(chosen) = &nomination {
            steps.extend(self.preempt(turn, chosen));
            if is_busy {
                return Decision { steps, next: Next::After(VICTIMS_MOST) };
            }
        }
        self.waiting.hold(&turn.pod, rejectors);
        Decision { steps, next: if is_busy { Next::Parked } else { Next::After(HELD_MOST) } }
    }

    /// Ends an attempt with an error. The next one follows after the back-off.
    pub(super) fn fail(&mut self, turn: &Turn<'_>, message: &str) -> Decision {
        self.release(turn.world, &turn.pod.key);
        self.nominate(turn.world, &turn.pod, None);
        Decision { steps: report(turn, SCHEDULER_ERROR, message, None), next: Next::Failed }
    }

    /// Clears a node of the victims, and of the nominations of less important pods.
    fn preempt(&mut self, turn: &Turn<'_>, chosen: &Candidate) -> Vec<Step> {
        let node = self.snapshot.node(chosen.node).clone();
        let mut displacements = Vec::new();
        for other in node.nominated.iter().filter(|other| other.priority < turn.pod.priority) {
            self.nominate(turn.world, other, None);
            self.waiting.wake(&other.key);
            displacements.extend(writes::nomination(other, None));
        }
        let mut bound = Vec::new();
        for victim in chosen.victims.iter().filter(|victim| !victim.pod.is_deleting()) {
            match self.cancel_reservation(turn, victim, node.name()) {
                Some(event) => displacements.push(event),
                None => bound.push(&**victim),
            }
        }
        let [marks, deletions] = writes::deletions(&bound, &turn.pod, node.name(), turn.now);
        vec![Step::Each(displacements), marks, deletions]
    }

    /// A victim whose binding has not been sent is not deleted: it goes back into the queue.
    fn cancel_reservation(
        &mut self,
        turn: &Turn<'_>,
        victim: &PodInfo,
        node: &str,
    ) -> Option<Action> {
        let pending = self.pending.get_mut(&victim.key);
        let pending = pending.filter(|pending| {
            matches!(pending.stage, Stage::Reserved { .. } | Stage::Withdrawing)
        })?;
        pending.error = Some(format!("preempted by {}", preemption::NAME));
        self.release(turn.world, &victim.key);
        self.waiting.wake(&victim.key);
        let mut note = writes::preempted(victim, &turn.pod, node);
        note.message += " (in kube-scheduler memory).";
        Some(note.into())
    }
}

fn report(turn: &Turn<'_>, reason: &str, message: &str, nomination: Option<&str>) -> Vec<Step> {
    let status = writes::unscheduled(&turn.pod, reason, message, nomination, turn.now);
    let event = writes::failed_scheduling(&turn.pod, message);
    [event].into_iter().chain(status).map(Step::One).collect()
}
