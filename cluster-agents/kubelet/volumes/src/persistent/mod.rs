//! Volumes that a pod has by a claim, its own (a generic ephemeral volume) or not.

pub(crate) mod folders;
mod local;

use kstore_agent_machinery::objects::nodes;
use kstore_agent_machinery::objects::volumes::{self, Terms};
use kstore_agent_machinery::world::kinds::{Key, Watched as _};
use kstore_kubernetes_types::core::{Node, PersistentVolume, PersistentVolumeClaim, Volume};
use kstore_kubernetes_types::{json, record};

use crate::host_path;
use crate::set_up::{NO_PLUGIN, Prepared, SetUp, failed};
use crate::spec::{CsiSource, HostPath};

record! {
    /// The spec of a persistent volume as a node reads it.
    pub(crate) PersistentSource {
        host_path: Option<HostPath> = "hostPath",
        local: Option<HostPath> = "local",
        csi: Option<CsiSource> = "csi",
        mount_options: Vec<String> = "mountOptions",
    }
}

/// A claim and its volume, as one pod uses them.
pub(crate) struct Binding {
    pub(crate) claim: PersistentVolumeClaim,
    pub(crate) volume: PersistentVolume,
    pub(crate) source: PersistentSource,
    pub(crate) read_only: bool,
}

impl Binding {
    pub(crate) fn terms(&self) -> Terms<'_> {
        Terms::of_volume(&self.volume)
    }
}

impl SetUp<'_> {
    pub(crate) async fn claimed(&self, user: &Volume, claim: &Key) -> Result<Prepared, String> {
        let binding = self.binding(user, claim).await.map_err(|why| {
            format!("Unable to attach or mount volumes: error processing PVC {claim}: {why}")
        })?;
        let name = binding.volume.name();
        self.check_affinity(&binding.volume)
            .await
            .map_err(failed("MountVolume.NodeAffinity check", name))?;
        let prepared = match &binding.source {
            PersistentSource { csi: Some(csi), .. } if csi.driver == folders::DRIVER => {
                self.folder(&binding, csi).await
            }
            PersistentSource { csi: Some(csi), .. } => {
                Ok(self.persistent_csi(&binding, csi).await?)
            }
            PersistentSource { local: Some(local), .. } => self.local(&binding, local).await,
            PersistentSource { host_path: Some(path), .. } => {
                host_path::prepare(path.clone()).await
            }
            _ => Err(NO_PLUGIN.to_owned()),
        };
        let prepared = prepared.map_err(failed("MountVolume.SetUp", name))?;
        Ok(Prepared { read_only: binding.read_only, claim: Some(claim.name.clone()), ..prepared })
    }

    async fn binding(&self, user: &Volume, key: &Key) -> Result<Binding, String> {
        let claim = self.node.fetch::<PersistentVolumeClaim>(&key.namespace, &key.name).await;
        let claim = claim.map_err(|why| format!("failed to fetch PVC from API server: {why}"))?;
        volumes::check_owner(self.pod, user, &claim)?;
        // While it has the finalizer, it waits for this pod, which may be running already.
        if claim.is_deleting() && !claim.has_finalizer("kubernetes.io/pvc-protection") {
            return Err("PVC is being deleted".to_owned());
        }
        let name = volumes::volume_name(&claim).filter(|_| volumes::claim_phase(&claim) == "Bound");
        let name = name.ok_or("PVC is not bound")?;
        let volume = self.node.fetch::<PersistentVolume>("", name).await;
        let volume =
            volume.map_err(|why| format!("failed to fetch PV {name} from API server: {why}"))?;
        if volumes::claim_uid(&volume) != Some(claim.uid()) {
            return Err(format!(
                "found PV object {name} but its claimRef does not point to the claim"
            ));
        }
        self.check_mode(&user.name, Terms::of_volume(&volume))?;
        let source: PersistentSource =
            json::parse(&json::text(&volume.spec)).map_err(|why| why.to_string())?;
        let read_only =
            user.persistent_volume_claim.iter().any(|claim| claim.read_only == Some(true))
                || source.csi.iter().any(|csi| csi.read_only);
        Ok(Binding { claim, volume, source, read_only })
    }

    fn check_mode(&self, name: &str, terms: Terms<'_>) -> Result<(), String> {
        let (mode, list) = match terms.is_block {
            true if self.spec.mounted().any(|used| used == name) => ("Block", "volumeMounts"),
            false if self.spec.mapped().any(|used| used == name) => ("Filesystem", "volumeDevices"),
            _ => return Ok(()),
        };
        Err(format!("volume {name} has volumeMode {mode}, but is specified in {list}"))
    }

    async fn check_affinity(&self, volume: &PersistentVolume) -> Result<(), String> {
        let required =
            volume.spec.as_ref().and_then(|spec| spec.node_affinity.as_ref()?.required.as_ref());
        let Some(required) = required else { return Ok(()) };
        let node: Node = self.node.fetch("", &self.node.name).await?;
        nodes::meets_selector(required, &node)
            .then_some(())
            .ok_or("no matching NodeSelectorTerms".to_owned())
    }
}
