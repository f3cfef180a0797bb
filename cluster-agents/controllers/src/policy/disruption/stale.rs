//! Takes back what was said of a pod that was to be evicted and stayed.
//!
//! The server says in a pod's status that it is about to be disrupted, and deletes it then. If that fails, the
//! pod would say so for ever.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::Controller;
use kstore_agent_machinery::action::{Action, Decision, Next, Part};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_kubernetes_types::core::{Pod, PodCondition};
use serde_json::json;

/// How long a pod may say that it is about to be disrupted.
const LIMIT: SignedDuration = SignedDuration::from_mins(2);

const MARK: &str = "DisruptionTarget";

pub(crate) fn controller() -> Controller {
    Controller::new("stale-pod-disruption", keys, decide).watching(&[Kind::Pod])
}

fn keys(_: &World, change: &Change, out: &mut BTreeSet<Key>) {
    if let Change::Object { new: Some(Object::Pod(pod)), .. } = change
        && mark(pod).is_some()
    {
        out.insert(pod.key());
    }
}

/// The condition of a pod that stays although it says that it goes. Kubelets take their time, and say so.
fn mark(pod: &Pod) -> Option<&PodCondition> {
    let mark = pods::condition(pod, MARK).filter(|mark| mark.status == "True")?;
    let is_kubelets = mark.reason.as_deref() == Some("TerminationByKubelet");
    (pods::is_active(pod) && !is_kubelets).then_some(mark)
}

fn decide(world: &World, key: &Key, now: Timestamp) -> Decision {
    let Some(pod) = world.tables.pods.find(key) else { return Decision::nothing() };
    let Some(mark) = mark(pod) else { return Decision::nothing() };
    let since = mark.last_transition_time.as_ref().map_or(LIMIT, |time| now.duration_since(time.0));
    if since < LIMIT {
        let wait = Duration::try_from(LIMIT - since).unwrap_or(Duration::ZERO);
        return Decision { steps: Vec::new(), next: Next::After(wait) };
    }
    let condition = json!({
        "type": MARK, "status": "False", "lastTransitionTime": now.to_string(),
        "reason": null, "message": null,
    });
    // The pod may have been evicted again in the meantime.
    let metadata = json!({"resourceVersion": pod.metadata.resource_version});
    let body = json!({"metadata": metadata, "status": {"conditions": [condition]}});
    Decision::one(Action::patch(&**pod, Part::Status, body))
}

#[cfg(test)]
mod tests {
    use super::*;
    use kstore_agent_testing::{Server, seconds};

    #[test]
    fn a_pod_that_was_not_evicted_after_all_says_so_after_a_while() {
        let mut server = Server::new();
        let condition =
            json!({"type": MARK, "status": "True", "lastTransitionTime": server.now.to_string()});
        server.put(json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": {"containers": []},
            "status": {"phase": "Running", "conditions": [condition]},
        }));
        let key = Key::new("default", "p");
        let early = decide(&server.world, &key, server.now);
        assert_eq!((early.steps.len(), early.next), (0, Next::After(Duration::from_secs(120))));
        server.now = server.now.saturating_add(seconds(120)).unwrap();
        server.settle(&mut [controller()]);
        let pod = server.find("Pod", "p").unwrap();
        assert_eq!(pod["status"]["conditions"][0]["status"], "False");
    }
}
