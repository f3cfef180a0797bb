//! Mirror pods: each static pod is shown in the API by a copy, which gets its status but has no say over it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kstore_agent_machinery::rest::{self, Failure, FailureKind};
use kstore_agent_machinery::world::kinds::{Watched as _, controller_reference};
use kstore_kubernetes_types::core::{Node, Pod};
use kstore_kubernetes_types::meta::OwnerReference;
use serde_json::json;
use tokio::sync::watch::Receiver;
use tracing::warn;

use super::Source;
use crate::context::Context;
use crate::status::writer::delete;

const CONFIG_MIRROR: &str = "kubernetes.io/config.mirror";
const RETRY: Duration = Duration::from_secs(10);

enum Change {
    Create(Arc<Pod>),
    Delete(Arc<Pod>),
}

/// The uid of the static pod that a pod mirrors.
pub(super) fn original(pod: &Pod) -> Option<&str> {
    pod.annotation(CONFIG_MIRROR)
}

pub(super) async fn run(
    context: &Context,
    mut api: Receiver<Source>,
    mut manifests: Receiver<Source>,
) {
    let mut node = context.node.node();
    loop {
        let changes = changes(&api.borrow_and_update(), &manifests.borrow_and_update());
        let owner = node.borrow_and_update().clone();
        let mut has_failed = false;
        for change in changes {
            let result = match (change, &owner) {
                (Change::Delete(mirror), _) => delete(&context.client, &mirror).await,
                (Change::Create(pod), Some(owner)) => create(context, &pod, owner).await,
                (Change::Create(_), None) => Ok(()),
            };
            if let Some(failure) = result.err().filter(|one| one.kind != FailureKind::AlreadyExists)
            {
                warn!(error = failure.message, "cannot write a mirror pod");
                has_failed = true;
            }
        }
        if has_failed {
            tokio::time::sleep(RETRY).await;
            continue;
        }
        tokio::select! {
            Ok(()) = api.changed() => {}
            Ok(()) = manifests.changed() => {}
            Ok(()) = node.changed() => {}
            else => return,
        }
    }
}

fn changes(api: &Source, manifests: &Source) -> Vec<Change> {
    let (Some(api), Some(manifests)) = (api, manifests) else { return Vec::new() };
    let stale = api.iter().filter(|(key, pod)| {
        let wanted = manifests.get(key).map(|wanted| wanted.uid());
        original(pod).is_some_and(|uid| Some(uid) != wanted || pod.is_deleting())
    });
    let missing = manifests.iter().filter(|(key, _)| !api.contains_key(key));
    let deletions = stale.map(|(_, pod)| Change::Delete(Arc::clone(pod)));
    deletions.chain(missing.map(|(_, pod)| Change::Create(Arc::clone(pod)))).collect()
}

/// `NodeRestriction` wants the node as the only owner, and no `blockOwnerDeletion`.
async fn create(context: &Context, pod: &Pod, node: &Node) -> Result<(), Failure> {
    let mut mirror = pod.clone();
    let meta = &mut mirror.metadata;
    meta.uid = None;
    meta.annotations
        .get_or_insert_with(BTreeMap::new)
        .insert(CONFIG_MIRROR.to_owned(), pod.uid().to_owned());
    meta.owner_references =
        Some(vec![OwnerReference { block_owner_deletion: None, ..controller_reference(node) }]);
    let path = Pod::resource().path(pod.namespace());
    rest::send(&context.client, "POST", &path, rest::JSON, &json!(mirror)).await.map(drop)
}
