//! Deletes a job `ttlSecondsAfterFinished` after it has finished.

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Deletion, Next, Propagation};
use kstore_agent_machinery::world::kinds::{Key, Kind, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::batch::Job;

use super::{final_condition, plus_seconds};

pub(super) fn controller() -> Controller {
    Controller::new("ttl_jobs_to_delete", keys, decide).watching(&[Kind::Job])
}

fn keys(_: &World, change: &Change, out: &mut Keys) {
    out.extend(change.either().map(|job| Key::of(job.meta())));
}

fn decide(world: &World, key: &Key, now: Timestamp) -> Decision {
    let Some(job) = world.tables.jobs.find(key).filter(|job| !job.is_deleting()) else {
        return Decision::nothing();
    };
    match expiry(job) {
        None => Decision::nothing(),
        Some(expiry) if now < expiry => Decision::nothing().then(Next::at(expiry, now)),
        Some(_) => {
            let deletion = Deletion {
                // The time to live may have been extended since the cache saw the job.
                version: job.metadata.resource_version.clone(),
                propagation: Some(Propagation::Foreground),
                ..Deletion::default()
            };
            Decision::one(Action::delete_with(&**job, deletion))
        }
    }
}

fn expiry(job: &Job) -> Option<Timestamp> {
    let finished = final_condition(job)?.last_transition_time.as_ref()?;
    plus_seconds(finished.0, job.spec.ttl_seconds_after_finished?.into())
}
