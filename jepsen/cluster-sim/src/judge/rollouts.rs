//! Rolling updates: a Deployment stays within `maxSurge` and `maxUnavailable`.

use std::collections::BTreeSet;

use super::{Check, History, Write};
use crate::objects::{Object, count};

#[derive(Default)]
pub(super) struct Rollouts {
    /// The uids of Deployments that were complete, and have since neither been scaled nor lost a pod to anything
    /// but a rollout. Only of these can a controller promise availability.
    intact: BTreeSet<String>,
}

impl Check for Rollouts {
    fn check(&mut self, write: &Write<'_>, history: &History) {
        let deployment = write.objects.root_of(write.object);
        if deployment.text("spec.strategy.type") != "RollingUpdate" {
            return;
        }
        let growth = write.object.replicas() - write.before.map_or(0, Object::replicas);
        let kind = write.object.kind();
        let loses_pod = kind == "Pod" && write.ends(Object::is_ready);
        let is_disturbed = match kind {
            "Deployment" => growth != 0 || deployment.is_deleting(),
            "ReplicaSet" => write.deletes() && write.object.replicas() > 0,
            _ => loses_pod && !write.is_by_account("replicaset-controller"),
        };
        if is_disturbed {
            self.intact.remove(deployment.uid());
        } else if kind == "Deployment" && is_complete(write, deployment) {
            self.intact.insert(deployment.uid().to_owned());
        } else if kind == "ReplicaSet" && growth > 0 {
            check_surge(write, deployment, history);
        } else if loses_pod && self.intact.contains(deployment.uid()) {
            check_available(write, deployment, history);
        }
    }
}

fn is_complete(write: &Write<'_>, deployment: &Object) -> bool {
    let counts = ["status.replicas", "status.updatedReplicas", "status.availableReplicas"];
    deployment.at("status.observedGeneration") == deployment.at("metadata.generation")
        && counts.iter().all(|path| deployment.number(path) == deployment.replicas())
        && ready_pods(write, deployment) == deployment.replicas()
}

fn ready_pods(write: &Write<'_>, deployment: &Object) -> i64 {
    count(write.objects.pods_of(deployment).into_iter().filter(|pod| pod.is_ready()))
}

fn check_surge(write: &Write<'_>, deployment: &Object, history: &History) {
    let sets = write.objects.owned_by(deployment, "ReplicaSet");
    let total: i64 = sets.iter().map(|set| set.replicas()).sum();
    let most = history.most_replicas(deployment)
        + deployment.number("spec.strategy.rollingUpdate.maxSurge");
    let blind = sets.iter().filter(|set| history.was_written_blindly(set));
    write.limit(
        "a rollout keeps to maxSurge",
        total - most,
        blind.map(|set| set.replicas()).sum(),
        format_args!("the ReplicaSets of {deployment} have {total} replicas, not {most}"),
    );
}

fn check_available(write: &Write<'_>, deployment: &Object, history: &History) {
    let ready = ready_pods(write, deployment);
    let least =
        deployment.replicas() - deployment.number("spec.strategy.rollingUpdate.maxUnavailable");
    let owners = write.objects.owned_by(deployment, "ReplicaSet").into_iter().chain([deployment]);
    write.limit(
        "a rollout keeps to maxUnavailable",
        least - ready,
        owners.map(|owner| history.blind_writes_below(owner)).sum(),
        format_args!("{deployment} has {ready} ready pods, not {least}"),
    );
}
