//! Where a CSI volume is wanted and where it is attached, gathered from pods, attachments and nodes.

use std::collections::BTreeMap;

use kstore_agent_machinery::Controller;
use kstore_agent_machinery::objects::lookup::PODS_BY_NODE;
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::objects::volumes::{self, PODS_BY_CLAIM};
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Kind, Object, Watched as _};
use kstore_agent_machinery::world::{Change, World};
use kstore_kubernetes_types::core::{
    AttachedVolume, Node, PersistentVolume, PersistentVolumeClaim, Pod,
};
use kstore_kubernetes_types::storage::VolumeAttachment;
use ring::digest::{SHA256, digest};

use crate::storage::{bound_volume, is_terminated, volumes_using};

const PREFIX: &str = "kubernetes.io/csi/";
/// Without this annotation, the kubelet of a node attaches volumes itself.
const MANAGED: &str = "volumes.kubernetes.io/controller-managed-attach-detach";

static VOLUMES_BY_NAME: Index<PersistentVolume> = Index {
    name: "volumes by unique name",
    kind: Kind::PersistentVolume,
    entries: |volume| Vec::from_iter(unique_name(volume)),
};

static ATTACHMENTS_BY_VOLUME: Index<VolumeAttachment> = Index {
    name: "attachments by volume",
    kind: Kind::VolumeAttachment,
    entries: |attachment| Vec::from_iter(attachment.spec.source.persistent_volume_name.clone()),
};

static NODES_BY_ATTACHED: Index<Node> = Index {
    name: "nodes by attached volume",
    kind: Kind::Node,
    entries: |node| attached(node).iter().map(|volume| volume.name.clone()).collect(),
};

/// Declares what this module reads.
pub(super) fn declare(controller: Controller) -> Controller {
    controller
        .watching(&[Kind::PersistentVolumeClaim, Kind::CSIDriver])
        .indexing(&VOLUMES_BY_NAME)
        .indexing(&ATTACHMENTS_BY_VOLUME)
        .indexing(&NODES_BY_ATTACHED)
        .indexing(&PODS_BY_CLAIM)
        .indexing(&PODS_BY_NODE)
}

/// One volume of a driver.
pub(super) struct Disk<'a> {
    pub(super) name: &'a str,
    pub(super) driver: &'a str,
    pub(super) handle: &'a str,
    pub(super) sites: Vec<Site<'a>>,
    holder: Option<usize>,
}

/// A node that wants the volume or has it.
#[derive(Default)]
pub(super) struct Site<'a> {
    pub(super) name: &'a str,
    pub(super) node: Option<&'a Node>,
    pub(super) attachment: Option<&'a VolumeAttachment>,
    /// The pods that need it there.
    pub(super) pods: Vec<&'a Pod>,
    /// The persistent volume by which they refer to it.
    pub(super) volume: Option<&'a PersistentVolume>,
}

impl Site<'_> {
    pub(super) fn is_attached(&self) -> bool {
        let attachment = self.attachment.filter(|attachment| !attachment.is_deleting());
        attachment.and_then(|it| it.status.as_ref()).is_some_and(|status| status.attached)
    }
}

impl<'a> Disk<'a> {
    pub(super) fn find(world: &'a World, name: &'a str) -> Option<Self> {
        let (driver, handle) = name.strip_prefix(PREFIX)?.split_once('^')?;
        let mut disk = Self { name, driver, handle, sites: Vec::new(), holder: None };
        let described = world.tables.csi_drivers.named("", driver);
        let is_attachable =
            described.is_none_or(|driver| driver.spec.attach_required != Some(false));
        let reporting = world.indexed(&NODES_BY_ATTACHED, name);
        let mut sites: BTreeMap<_, _> =
            reporting.map(|node| (node.name(), Site::default())).collect();
        for volume in world.indexed(&VOLUMES_BY_NAME, name) {
            for attachment in world.indexed(&ATTACHMENTS_BY_VOLUME, volume.name()) {
                sites.entry(&attachment.spec.node_name).or_default();
            }
            for (node, pod) in if is_attachable { users(world, volume) } else { Vec::new() } {
                let site = sites.entry(node).or_default();
                site.pods.push(pod);
                site.volume = Some(volume);
            }
        }
        for (name, site) in sites {
            let node: Option<&Node> = world.tables.nodes.named("", name).map(AsRef::as_ref);
            let attachment = world.tables.volume_attachments.named("", &disk.attachment_name(name));
            if node.is_none_or(is_managed) {
                disk.sites.push(Site {
                    name,
                    node,
                    attachment: attachment.map(AsRef::as_ref),
                    ..site
                });
            }
        }
        let wants_it = |site: &Site<'_>| site.node.is_some() && !site.pods.is_empty();
        let having = disk.sites.iter().position(|site| site.attachment.is_some());
        disk.holder = having.or_else(|| disk.sites.iter().position(wants_it));
        Some(disk)
    }

    /// The one node that has the volume or is next to get it, if it cannot be shared.
    pub(super) fn holder(&self) -> Option<&Site<'a>> {
        self.sites.get(self.holder?)
    }

    pub(super) fn is_reported_by(&self, node: &Node) -> bool {
        attached(node).iter().any(|volume| volume.name == self.name)
    }

    pub(super) fn attachment(&self, volume: &PersistentVolume, node: &str) -> VolumeAttachment {
        let mut attachment = VolumeAttachment::default();
        attachment.metadata.name = Some(self.attachment_name(node));
        attachment.spec.attacher = self.driver.to_owned();
        attachment.spec.node_name = node.to_owned();
        attachment.spec.source.persistent_volume_name = volume.metadata.name.clone();
        attachment
    }

    /// The name under which kubelets look for the attachment.
    pub(super) fn attachment_name(&self, node: &str) -> String {
        let hash = digest(&SHA256, [self.handle, self.driver, node].concat().as_bytes());
        hash.as_ref().iter().fold("csi-".to_owned(), |name, byte| name + &format!("{byte:02x}"))
    }
}

/// The pods that need a volume, with their nodes.
fn users<'a>(world: &'a World, volume: &PersistentVolume) -> Vec<(&'a str, &'a Pod)> {
    let claim = volumes::claim_key(volume).and_then(|key| world.tables.claims.find(&key));
    let claim = claim
        .filter(|claim| bound_volume(world, claim).is_some_and(|own| own.uid() == volume.uid()));
    let Some(claim) = claim else { return Vec::new() };
    world
        .indexed(&PODS_BY_CLAIM, &claim.key().to_string())
        .filter(|pod| !is_terminated(pod) && volumes_using(pod, claim).next().is_some())
        .filter_map(|pod| Some((pods::node(pod)?, &**pod)))
        .collect()
}

/// The unique names of the volumes that a change concerns.
pub(super) fn concerned(world: &World, change: &Change) -> Vec<String> {
    let of_claim = |claim: &PersistentVolumeClaim| unique_name(world.volume_of(claim)?);
    let of_pod = |pod: &Pod| -> Vec<String> {
        volumes::claims_of(pod)
            .filter_map(|(key, _)| of_claim(world.tables.claims.find(&key)?))
            .collect()
    };
    match change.either() {
        Some(Object::Pod(pod)) => of_pod(pod),
        Some(Object::PersistentVolumeClaim(claim)) => Vec::from_iter(of_claim(claim)),
        Some(Object::PersistentVolume(volume)) => Vec::from_iter(unique_name(volume)),
        Some(Object::VolumeAttachment(attachment)) => {
            let names = attachment.spec.source.persistent_volume_name.iter();
            names.filter_map(|name| unique_name(world.tables.volumes.named("", name)?)).collect()
        }
        Some(Object::CSIDriver(_)) => {
            world.tables.volumes.all().filter_map(|volume| unique_name(volume)).collect()
        }
        Some(Object::Node(node)) => {
            let sides = || change.sides().filter_map(Object::downcast::<Node>);
            let mut names: Vec<String> =
                sides().flat_map(|node| (NODES_BY_ATTACHED.entries)(node)).collect();
            names.extend(sides().flat_map(|node| in_use(node)).cloned());
            let changed_hands = sides().filter(|node| is_managed(node)).count() == 1;
            if changed_hands {
                names.extend(world.pods_on_node(node.name()).flat_map(|pod| of_pod(pod)));
            }
            names
        }
        _ => Vec::new(),
    }
}

fn unique_name(volume: &PersistentVolume) -> Option<String> {
    volumes::csi(volume).map(|csi| format!("{PREFIX}{}^{}", csi.driver, csi.volume_handle))
}

fn is_managed(node: &Node) -> bool {
    node.annotation(MANAGED).is_some()
}

pub(super) fn attached(node: &Node) -> &[AttachedVolume] {
    node.status.as_ref().and_then(|status| status.volumes_attached.as_deref()).unwrap_or_default()
}

pub(super) fn in_use(node: &Node) -> &[String] {
    node.status.as_ref().and_then(|status| status.volumes_in_use.as_deref()).unwrap_or_default()
}
