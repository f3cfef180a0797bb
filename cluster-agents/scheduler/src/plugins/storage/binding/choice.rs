//! What was chosen for an unbound claim, the write that says so, and whether it has come true.

use std::sync::Arc;

use kstore_agent_machinery::action::Action;
use kstore_agent_machinery::objects::volumes::{self, BIND_COMPLETED, SELECTED_NODE};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::{Key, Watched as _};
use kstore_kubernetes_types::core::{Node, PersistentVolume, PersistentVolumeClaim};

use super::supply::is_reachable;
use crate::plugins::storage::find_claim;

#[derive(Clone)]
pub(super) enum Choice {
    /// This volume, in the version in which it was chosen.
    Volume(Arc<PersistentVolume>),
    /// A new volume for the node of this name.
    Provision(String),
}

impl Choice {
    pub(super) fn volume_name(&self) -> Option<&str> {
        match self {
            Self::Volume(volume) => Some(volume.name()),
            Self::Provision(_) => None,
        }
    }

    /// The write that hands the choice to the binder or to the provisioner, unless it has been made.
    pub(super) fn write(&self, claim: &PersistentVolumeClaim) -> Option<Action> {
        match self {
            Self::Volume(volume) => volumes::bind(volume, claim),
            Self::Provision(node) => claim.annotation(SELECTED_NODE).is_none().then(|| {
                let mut claim = claim.clone();
                volumes::annotate(&mut claim.metadata, SELECTED_NODE, node);
                Action::replace(&claim)
            }),
        }
    }

    /// Whether the claim is bound. Fails if the choice was undone, or the node cannot reach the volume.
    pub(super) fn is_complete(
        &self,
        world: &World,
        key: &Key,
        node: &Node,
    ) -> Result<bool, String> {
        let claim =
            find_claim(world, key).map_err(|why| format!("failed to check binding: {why}"))?;
        if let Some(name) = self.volume_name() {
            let volume = world.tables.volumes.named("", name);
            if volume.and_then(|volume| volumes::claim_uid(volume)) != Some(claim.uid()) {
                return Err(format!("ClaimRef got reset for pv {name:?}"));
            }
        } else if claim.annotation(SELECTED_NODE) != Some(node.name()) {
            return Err(format!("provisioning failed for PVC {:?}", key.name));
        }
        match world.volume_of(claim) {
            Some(volume) if !is_reachable(volume, node) => Err(format!(
                "pv {:?} node affinity doesn't match node {:?}: no matching NodeSelectorTerms",
                volume.name(),
                node.name()
            )),
            volume => Ok(volume.is_some() && claim.annotation(BIND_COMPLETED).is_some()),
        }
    }
}
