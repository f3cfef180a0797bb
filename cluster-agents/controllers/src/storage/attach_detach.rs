//! Attaches CSI volumes to the nodes of their pods, and detaches them when the kubelet has unmounted them.
//!
//! ```text
//!   pod on a node ─► VolumeAttachment ─► the attacher sets `attached` ─► node's volumesAttached ─► kubelet mounts
//!   pod ended ─► kubelet clears volumesInUse ─► out of volumesAttached ─► VolumeAttachment deleted
//! ```
//!
//! A key is the unique name of a volume, as nodes list it; several persistent volumes may share it.
//!
//! Invariant: a volume leaves `volumesAttached` before it is detached, by a write that is guarded by the version of the
//! node in which it was not in use. So a kubelet cannot mount it in between.
//! Invariant: after a creation of an attachment has failed, nothing is done until the cache has that attachment or the
//! server has denied it. Else a lost answer would put the volume on two nodes.

mod disk;

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::action::{Action, Decision, Next, Outcome, Part};
use kstore_agent_machinery::objects::nodes;
use kstore_agent_machinery::objects::volumes::Terms;
use kstore_agent_machinery::world::kinds::{Key, Kind, Watched as _};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::core::{AttachedVolume, Node, PersistentVolume, Pod};
use serde_json::json;

use crate::ControllerOptions;
use disk::{Disk, Site};

const SOURCE: &str = "attachdetach-controller";
/// How long an unhealthy node has to unmount a volume.
const UNMOUNT_TIMEOUT: SignedDuration = SignedDuration::from_mins(6);
/// How long an attacher may take before pods are warned, and how often the warning is repeated.
const ATTACH_TIMEOUT: SignedDuration = SignedDuration::from_mins(2);
const OUT_OF_SERVICE: &str = "node.kubernetes.io/out-of-service";

pub(super) fn controller(options: &ControllerOptions) -> Controller {
    let logic = AttachDetach {
        unmount_timeout: (!options.disable_force_detach_on_timeout).then_some(UNMOUNT_TIMEOUT),
        waits: BTreeMap::new(),
        unconfirmed: BTreeMap::new(),
    };
    disk::declare(Controller::with_state("persistentvolume-attach-detach-controller", logic))
        .writers(16)
}

struct AttachDetach {
    unmount_timeout: Option<SignedDuration>,
    /// By volume and node.
    waits: BTreeMap<Key, BTreeMap<String, Wait>>,
    /// By volume, the attachments that may have been created though the cache lacks them.
    unconfirmed: BTreeMap<Key, Keys>,
}

/// What a volume waits for on one node.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Wait {
    /// To be detached from another node; the pods have been told.
    OtherNode,
    /// For the attacher; the pods are warned at this time.
    Attacher(Timestamp),
    /// To be unmounted; an unhealthy node loses it at this time.
    Unmount(Timestamp),
}

type Progress = (Vec<Action>, Option<Wait>);

impl Logic for AttachDetach {
    fn keys(&mut self, world: &World, change: &Change, out: &mut Keys) {
        out.extend(disk::concerned(world, change).iter().map(|name| Key::new("", name)));
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        let before = self.waits.remove(key).unwrap_or_default();
        let Some(disk) = Disk::find(world, &key.name) else { return Decision::nothing() };
        let (mut actions, mut waits) = (self.check_unconfirmed(world, key, &disk), BTreeMap::new());
        for site in &disk.sites {
            let waited = before.get(site.name).copied();
            let (more, wait) = if site.pods.is_empty() {
                self.detach(&disk, site, waited, now)
            } else {
                attach(&disk, site, waited, now)
            };
            actions.extend(more);
            waits.extend(wait.map(|wait| (site.name.to_owned(), wait)));
        }
        let deadlines = waits.values().filter_map(|wait| match *wait {
            Wait::Attacher(time) | Wait::Unmount(time) => (time > now).then_some(time),
            Wait::OtherNode => None,
        });
        let next = deadlines.min().map_or(Next::Idle, |time| Next::at(time, now));
        if !waits.is_empty() {
            self.waits.insert(key.clone(), waits);
        }
        Decision::all(actions).then(next)
    }

    fn finished(&mut self, _: &World, key: &Key, outcome: Outcome, _: &mut Keys) {
        if outcome.failure.is_none() {
            self.unconfirmed.remove(key);
        }
    }
}

impl AttachDetach {
    /// Asks the server about earlier creations that failed, and notes the one that is about to be sent.
    fn check_unconfirmed(&mut self, world: &World, key: &Key, disk: &Disk<'_>) -> Vec<Action> {
        let mut unconfirmed = self.unconfirmed.remove(key).unwrap_or_default();
        unconfirmed.retain(|sent| world.tables.volume_attachments.find(sent).is_none());
        let is_absent = |sent| Action::require_gone(Kind::VolumeAttachment, sent, None);
        let checks = unconfirmed.iter().map(is_absent).collect();
        let next = disk.holder().filter(|holder| holder.attachment.is_none());
        unconfirmed.extend(next.map(|site| Key::new("", &disk.attachment_name(site.name))));
        if !unconfirmed.is_empty() {
            self.unconfirmed.insert(key.clone(), unconfirmed);
        }
        checks
    }

    fn detach(
        &self,
        disk: &Disk<'_>,
        site: &Site<'_>,
        waited: Option<Wait>,
        now: Timestamp,
    ) -> Progress {
        let deadline = match waited {
            Some(Wait::Unmount(deadline)) => Some(deadline),
            _ => self.unmount_timeout.map(|timeout| now + timeout),
        };
        let is_overdue = deadline.is_some_and(|deadline| deadline <= now);
        // The machine of a deleted node may still have it mounted.
        let may_detach = site.node.map_or(is_overdue, |node| {
            !disk::in_use(node).iter().any(|name| name == disk.name)
                || nodes::taints(node).iter().any(|taint| taint.key == OUT_OF_SERVICE)
                || is_overdue
                    && nodes::condition(node, "Ready").is_none_or(|it| it.status != "True")
        });
        let mut actions = Vec::new();
        if may_detach {
            let reporting = site.node.filter(|node| disk.is_reported_by(node));
            actions.extend(reporting.map(|node| {
                report(node, disk::attached(node).iter().filter(|other| other.name != disk.name))
            }));
            actions.extend(site.attachment.filter(|it| !it.is_deleting()).map(Action::delete));
        }
        (actions, deadline.map(Wait::Unmount))
    }
}

fn attach(disk: &Disk<'_>, site: &Site<'_>, waited: Option<Wait>, now: Timestamp) -> Progress {
    let (Some(node), Some(volume)) = (site.node, site.volume) else { return Progress::default() };
    if site.is_attached() {
        return (confirm(disk, site, node, volume), None);
    }
    if let Some(attachment) = site.attachment {
        let deadline = match waited {
            Some(Wait::Attacher(deadline)) => deadline,
            _ => now + ATTACH_TIMEOUT,
        };
        let Disk { driver, handle, .. } = disk;
        let error =
            attachment.status.as_ref().and_then(|status| status.attach_error.clone()?.message);
        let why = match error {
            Some(error) => error,
            None if now < deadline => return (Vec::new(), Some(Wait::Attacher(deadline))),
            None => format!(
                "timed out waiting for external-attacher of {driver} CSI driver to attach volume \
                 {handle}"
            ),
        };
        let message = format!("AttachVolume.Attach failed for volume {:?} : {why}", volume.name());
        return (warn(site, |_| message.clone()), Some(Wait::Attacher(now + ATTACH_TIMEOUT)));
    }
    let offer = Terms::of_volume(volume);
    let is_shared = offer.has_mode("ReadWriteMany") || offer.has_mode("ReadOnlyMany");
    match disk.holder().filter(|holder| !is_shared && holder.name != site.name) {
        None => (vec![Action::create(&disk.attachment(volume, site.name))], None),
        Some(holder) if holder.is_attached() && waited != Some(Wait::OtherNode) => {
            (warn(site, |pod| multi_attach_error(volume, holder, pod)), Some(Wait::OtherNode))
        }
        Some(_) => (Vec::new(), waited.filter(|wait| *wait == Wait::OtherNode)),
    }
}

/// Tells the kubelet and the pods that the volume is attached.
fn confirm(
    disk: &Disk<'_>,
    site: &Site<'_>,
    node: &Node,
    volume: &PersistentVolume,
) -> Vec<Action> {
    if disk.is_reported_by(node) {
        return Vec::new();
    }
    let entry = AttachedVolume { name: disk.name.to_owned(), ..AttachedVolume::default() };
    let message = format!("AttachVolume.Attach succeeded for volume {:?} ", volume.name());
    let events =
        site.pods.iter().map(|pod| Action::event(*pod, SOURCE, "SuccessfulAttachVolume", &message));
    [report(node, disk::attached(node).iter().chain([&entry]))].into_iter().chain(events).collect()
}

/// Replaces the `volumesAttached` of a node, unless the node has changed.
fn report<'a>(node: &Node, attached: impl Iterator<Item = &'a AttachedVolume>) -> Action {
    let attached = Some(Vec::from_iter(attached)).filter(|all| !all.is_empty());
    let body = json!({
        "metadata": {"resourceVersion": node.metadata.resource_version},
        "status": {"volumesAttached": attached},
    });
    Action::patch(node, Part::Status, body)
}

fn warn(site: &Site<'_>, message: impl Fn(&Pod) -> String) -> Vec<Action> {
    site.pods
        .iter()
        .map(|pod| Action::warning(*pod, SOURCE, "FailedAttachVolume", message(pod)))
        .collect()
}

/// Pods of other namespaces are counted, not named.
fn multi_attach_error(volume: &PersistentVolume, holder: &Site<'_>, pod: &Pod) -> String {
    let neighbours = holder.pods.iter().filter(|other| other.namespace() == pod.namespace());
    let names: Vec<&str> = neighbours.map(|other| other.name()).collect();
    let how = match (names.join(", ").as_str(), holder.pods.len() - names.len()) {
        ("", 0) => "exclusively attached to one node and can't be attached to another".to_owned(),
        ("", others) => format!("used by {others} pod(s) in different namespaces"),
        (names, 0) => format!("used by pod(s) {names}"),
        (names, others) => {
            format!("used by pod(s) {names} and {others} pod(s) in different namespaces")
        }
    };
    format!("Multi-Attach error for volume {:?} Volume is already {how}", volume.name())
}
