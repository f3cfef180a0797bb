//! The pods that wait for a queueing hint, by the plugins that hold them back.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kstore_agent_machinery::Keys;
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::Key;

use crate::plugin::{Event, Hint};
use crate::profile::{Instance, PluginId};
use crate::snapshot::PodInfo;

#[derive(Default)]
pub(super) struct Waiting {
    /// Under `None` are the pods that every event of a node or a pod wakes.
    held: BTreeMap<Option<PluginId>, BTreeMap<Key, Arc<PodInfo>>>,
    /// How many pods are held.
    pub(super) count: usize,
    /// Keys that the engine has yet to be given.
    woken: Keys,
}

impl Waiting {
    pub(super) fn hold(&mut self, pod: &Arc<PodInfo>, plugins: BTreeSet<PluginId>) {
        self.count += 1;
        let anything = plugins.is_empty().then_some(None);
        for holder in plugins.into_iter().map(Some).chain(anything) {
            self.held.entry(holder).or_default().insert(pod.key.clone(), pod.clone());
        }
    }

    pub(super) fn let_go(&mut self, key: &Key) {
        let holders = self.held.values_mut().filter_map(|pods| pods.remove(key)).count();
        self.count -= holders.min(1);
        self.held.retain(|_, pods| !pods.is_empty());
    }

    pub(super) fn wake(&mut self, key: &Key) {
        self.let_go(key);
        self.woken.insert(key.clone());
    }

    pub(super) fn take_woken(&mut self) -> Keys {
        std::mem::take(&mut self.woken)
    }

    /// Wakes the pods that an event may help.
    pub(super) fn announce(&mut self, plugins: &[Instance], world: &World, event: Event<'_>) {
        let mut helped = Vec::new();
        for (holder, pods) in &self.held {
            let hint = match (holder, event) {
                (Some(id), _) => plugins[*id].plugin.hint(world, event),
                (None, Event::Object(_)) => Hint::Nobody,
                (None, _) => Hint::Everybody,
            };
            match hint {
                Hint::Nobody => {}
                Hint::Everybody => helped.extend(pods.values().cloned()),
                Hint::Those(helps) => {
                    helped.extend(pods.values().filter(|pod| helps(pod)).cloned())
                }
                Hint::Named(keys) => {
                    helped.extend(keys.iter().filter_map(|key| pods.get(key)).cloned())
                }
            }
        }
        helped.iter().for_each(|pod| self.wake(&pod.key));
    }
}
