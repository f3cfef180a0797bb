//! Warns of pods that share a CSI volume but would mount it with different SELinux contexts, so that they could not
//! run on one node.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kstore_agent_machinery::action::{self, Action, Decision};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::objects::volumes::{self, PODS_BY_CLAIM};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched as _};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::core::Pod;
use serde_json::Value;

use super::bound_volume;

const SOURCE: &str = "selinux_warning";
/// With how many other pods the conflicts of one mount are reported; further ones are left out.
const MOST_REPORTED: usize = 100;

pub(super) fn controller() -> Controller {
    Controller::with_state("selinux-warning-controller", Warnings::default())
        .watching(&[Kind::PersistentVolumeClaim, Kind::PersistentVolume, Kind::CSIDriver])
        .indexing(&PODS_BY_CLAIM)
}

/// User, role, type and level. All are empty if the volume is relabelled recursively instead of mounted with them.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Label([String; 4]);

impl Label {
    fn policy(&self) -> &'static str {
        if *self == Self::default() { "Recursive" } else { "MountOption" }
    }

    fn text(&self) -> String {
        if *self == Self::default() { String::new() } else { self.0.join(":") }
    }

    /// The node fills in an empty user, role or type, perhaps with the same value. An empty level is random.
    fn conflicts_with(&self, other: &Self) -> bool {
        let mut parts = self.0.iter().zip(&other.0);
        self.0[3] != other.0[3]
            || parts.any(|(own, other)| own != other && !own.is_empty() && !other.is_empty())
    }
}

/// The driver and the handle of a volume, and a label with which it is mounted.
type Mount = ([String; 2], Label);

#[derive(Default)]
struct Warnings {
    mounts: BTreeMap<Key, BTreeSet<Mount>>,
    pods: BTreeMap<Mount, Keys>,
}

impl Logic for Warnings {
    fn keys(&mut self, world: &World, change: &Change, out: &mut Keys) {
        let claims = match change.either() {
            Some(Object::Pod(pod)) if change.sides().count() == 1 || pods::is_finished(pod) => {
                return out.extend([pod.key()]);
            }
            Some(Object::PersistentVolumeClaim(claim)) => vec![claim.key()],
            Some(Object::PersistentVolume(volume)) => Vec::from_iter(volumes::claim_key(volume)),
            Some(Object::CSIDriver(_)) => {
                world.tables.claims.all().map(|claim| claim.key()).collect()
            }
            _ => return,
        };
        for claim in claims {
            out.extend(world.indexed(&PODS_BY_CLAIM, &claim.to_string()).map(|pod| pod.key()));
        }
    }

    fn decide(&mut self, world: &World, key: &Key, _: Timestamp) -> Decision {
        let reported = self.forget(key);
        let Some(pod) = world.tables.pods.find(key).filter(|pod| !pods::is_finished(pod)) else {
            return Decision::nothing();
        };
        let (mounts, mut events) = mounts(world, pod);
        for mount in mounts.difference(&reported) {
            events.extend(self.conflicts(world, pod, mount));
        }
        for mount in mounts {
            self.pods.entry(mount.clone()).or_default().insert(key.clone());
            self.mounts.entry(key.clone()).or_default().insert(mount);
        }
        Decision::all(events)
    }
}

impl Warnings {
    fn forget(&mut self, pod: &Key) -> BTreeSet<Mount> {
        let mounts = self.mounts.remove(pod).unwrap_or_default();
        for mount in &mounts {
            if self.pods.get_mut(mount).is_some_and(|pods| pods.remove(pod) && pods.is_empty()) {
                self.pods.remove(mount);
            }
        }
        mounts
    }

    fn conflicts(&self, world: &World, pod: &Pod, (volume, label): &Mount) -> Vec<Action> {
        let from = self.pods.range((volume.clone(), Label::default())..);
        let differing =
            from.take_while(|(mount, _)| mount.0 == *volume).filter(|(mount, _)| mount.1 != *label);
        let others =
            differing.flat_map(|((_, label), pods)| pods.iter().map(move |key| (key, label)));
        let mut events = Vec::new();
        for (key, theirs) in others.take(MOST_REPORTED) {
            let Some(other) = world.tables.pods.find(key) else { continue };
            let mut tell_both = |property, own: &str, theirs: &str| {
                events.push(conflict(property, (pod, own), (other, theirs)));
                events.push(conflict(property, (other, theirs), (pod, own)));
            };
            if label.policy() != theirs.policy() {
                tell_both("SELinuxChangePolicy", label.policy(), theirs.policy());
            }
            if label.conflicts_with(theirs) {
                tell_both("SELinuxLabel", &label.text(), &theirs.text());
            }
        }
        events
    }
}

fn conflict(property: &str, (pod, own): (&Pod, &str), (other, theirs): (&Pod, &str)) -> Action {
    let [subject, rival, difference] = if pod.namespace() == other.namespace() {
        [
            format!("{property} \"{own}\""),
            format!("pod {}", other.name()),
            format!("{property} \"{theirs}\""),
        ]
    } else {
        [
            format!("{property}\"{own}\""),
            "another pod".to_owned(),
            format!("a different {property}"),
        ]
    };
    let message = format!(
        "{subject} conflicts with {rival} that uses the same volume as this pod with {difference}. \
         If both pods land on the same node, only one of them may access the volume."
    );
    Action::event(pod, SOURCE, &format!("{property}Conflict"), message)
}

/// The mounts of a pod whose drivers support contexts, and warnings of volumes on which its containers disagree.
fn mounts(world: &World, pod: &Pod) -> (BTreeSet<Mount>, Vec<Action>) {
    let spec = &action::value(pod)["spec"];
    let is_recursive = spec["securityContext"]["seLinuxChangePolicy"] == "Recursive";
    let labels = labels_by_volume(spec);
    let mounts = volumes::claims_of(pod).filter_map(|(key, volume)| {
        let labels = labels.get(volume.name.as_str()).filter(|labels| labels.len() <= 1)?;
        let csi = volumes::csi(bound_volume(world, world.tables.claims.find(&key)?)?)?;
        let is_supported = world.tables.csi_drivers.named("", &csi.driver)?.spec.selinux_mount?;
        let label = labels.first().filter(|_| !is_recursive).cloned().unwrap_or_default();
        is_supported.then(|| ([csi.driver.clone(), csi.volume_handle.clone()], label))
    });
    let warnings = labels.iter().filter(|(_, labels)| labels.len() > 1).map(|(name, _)| {
        let message = format!(
            "Volume {name:?} is mounted twice with different SELinux labels inside this pod"
        );
        Action::warning(pod, SOURCE, "MultipleSELinuxLabels", message)
    });
    (mounts.collect(), warnings.collect())
}

fn labels_by_volume(spec: &Value) -> BTreeMap<&str, BTreeSet<Label>> {
    let mut labels: BTreeMap<&str, BTreeSet<Label>> = BTreeMap::new();
    let lists =
        ["initContainers", "containers", "ephemeralContainers"].map(|list| spec[list].as_array());
    for container in lists.into_iter().flatten().flatten() {
        let options = [container, spec]
            .into_iter()
            .find_map(|it| it["securityContext"].get("seLinuxOptions"));
        let label = options.map(|options| {
            let parts = ["user", "role", "type", "level"].map(|part| options[part].as_str());
            Label(parts.map(|part| part.unwrap_or_default().to_owned()))
        });
        for mount in container["volumeMounts"].as_array().into_iter().flatten() {
            labels
                .entry(mount["name"].as_str().unwrap_or_default())
                .or_default()
                .extend(label.clone());
        }
    }
    labels
}
