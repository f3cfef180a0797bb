//! Which containers have to stop, why, and with how much time.

use std::sync::Arc;
use std::time::Duration;

use super::{Goal, Situation};
use crate::runtime::{Instance, State};
use crate::spec::{ContainerSpec, Role, seconds};

#[derive(Clone, Debug)]
pub(crate) struct Stop {
    pub(crate) instance: Arc<Instance>,
    /// The text of the event `Killing`.
    pub(crate) message: String,
    pub(crate) grace: Duration,
    /// Ids of containers that have to exit before this one gets its signal.
    pub(crate) after: Vec<String>,
    /// The container starts again whatever its exit code is.
    pub(crate) restarts: bool,
}

impl Stop {
    pub(crate) fn new(instance: &Arc<Instance>, grace: Duration) -> Self {
        let message = format!("Stopping container {}", instance.name);
        Self { instance: Arc::clone(instance), message, grace, after: Vec::new(), restarts: false }
    }
}

/// Everything stops; sidecars last, in reverse order.
pub(super) fn for_termination(situation: &Situation) -> Vec<Stop> {
    let (spec, observed) = (&situation.spec, &situation.observed);
    let imposed = situation.checkpoint.verdict.as_ref().and_then(|verdict| verdict.grace_seconds);
    // A pod that is gone from the API while it runs was deleted by force.
    let imposed =
        if situation.goal == Goal::Purge && !spec.is_static() { Some(0) } else { imposed };
    let grace = spec.grace_period().min(imposed.map_or(Duration::MAX, seconds));
    let stops = observed.all().filter(|instance| instance.is_alive()).map(|instance| {
        let mut stop = Stop::new(instance, grace.max(Duration::from_secs(1)));
        let mut from_here = spec.containers.iter().skip_while(|one| one.name() != instance.name);
        if from_here.next().is_some_and(|own| own.role == Role::Sidecar) {
            let later = from_here.filter(|container| container.role != Role::Ephemeral);
            let running = later.filter_map(|container| observed.running(container.name()));
            stop.after = running.map(|run| run.id.clone()).collect();
        }
        stop
    });
    stops.collect()
}

pub(super) fn while_running(situation: &Situation, round: u32) -> Vec<Stop> {
    let alive = situation.observed.all().filter(|instance| instance.is_alive());
    let stops = alive.filter_map(|instance| {
        let stop = Stop::new(instance, situation.spec.grace_period());
        let is_latest = situation.observed.latest(&instance.name)?.id == instance.id;
        match situation.spec.container(&instance.name).filter(|_| is_latest) {
            Some(container) => if_needed(situation, container, round, stop),
            None => Some(stop),
        }
    });
    stops.collect()
}

fn if_needed(
    situation: &Situation,
    container: &ContainerSpec,
    round: u32,
    stop: Stop,
) -> Option<Stop> {
    let (instance, name) = (&stop.instance, container.name());
    let may_restart = situation.spec.restart_policy(container) != "Never";
    let is_in_sandbox = situation.sandbox().is_some_and(|one| one.id == instance.sandbox_id);
    if !is_in_sandbox || instance.state == State::Unknown {
        return Some(Stop { restarts: may_restart, ..stop });
    }
    if container.role == Role::Ephemeral {
        return None;
    }
    if instance.round < round {
        return Some(Stop { grace: Duration::ZERO, ..stop });
    }
    if situation.outdated_size(container).is_some_and(|size| container.resize_needs_restart(size)) {
        let message = format!("Container {name} resize requires restart");
        return Some(Stop { message, restarts: true, ..stop });
    }
    let (cause, restarts, grace) =
        if instance.hash != container.hash && container.role != Role::Init {
            ("definition changed".to_owned(), true, stop.grace)
        } else if let Some(kind) = situation.health_of(instance).failed {
            let own_grace = kind.of(container)?.termination_grace_period_seconds;
            let cause = format!("failed {kind:?} probe").to_lowercase();
            (cause, may_restart, own_grace.map_or(stop.grace, seconds))
        } else {
            // An earlier kubelet may have begun to stop it.
            return situation.checkpoint.restarting.contains(&instance.id).then_some(stop);
        };
    let message = match container.role {
        Role::Sidecar => format!("Init container {name} {cause}"),
        _ if restarts => format!("Container {name} {cause}, will be restarted"),
        _ => format!("Container {name} {cause}"),
    };
    Some(Stop { message, grace, restarts, ..stop })
}
