//! The sizes of a deployment's replica sets, during a rollout and when the deployment is scaled.

use std::collections::BTreeMap;

use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::apps::{Deployment, ReplicaSet};

use super::plan::Plan;
use super::rollout::{self, DESIRED, MAXIMUM};

impl Plan<'_> {
    /// Whether the deployment has been scaled since its sets were sized.
    pub(super) fn is_scaled(&self) -> bool {
        let wanted = self.wanted();
        let active = || self.all().filter(|set| rollout::size(set) > 0);
        // Only a rolling update shares pods among sets. Recreate would wait for that for ever.
        (rollout::is_rolling(self.before) || active().count() == 1)
            && active()
                .any(|set| rollout::number_annotation(set, DESIRED).is_some_and(|n| n != wanted))
    }

    /// Sizes the new set up (or down, if fewer pods are wanted); whether that changed anything.
    pub(super) fn grow_new(&mut self) -> bool {
        let all = rollout::sizes(self.all());
        let Some(set) = self.new.as_ref().map(rollout::size) else { return false };
        let wanted = self.wanted();
        let size = match set.cmp(&wanted) {
            std::cmp::Ordering::Equal => return false,
            std::cmp::Ordering::Greater => wanted,
            std::cmp::Ordering::Less => rollout::new_size(self.before, all, set),
        };
        size != set && self.resize(None, size)
    }

    /// Takes old sets down: first pods that are not available anyway, then as many as there are
    /// too many available ones. Whether that changed anything.
    pub(super) fn shrink_old(&mut self) -> bool {
        if rollout::sizes(&self.old) == 0 {
            return false;
        }
        let least = self.wanted() - rollout::max_unavailable(self.before);
        let (new, ready) =
            self.new.as_ref().map_or((0, 0), |set| (rollout::size(set), rollout::staying(set)));
        let most = rollout::sizes(self.all()) - least - (new - ready);
        if most <= 0 {
            return false;
        }
        let cleaned = self.take_down(most, |set| rollout::size(set) - rollout::staying(set));
        let available: i32 = rollout::total(self.all().map(rollout::staying));
        let scaled = self.take_down(available - least, rollout::size);
        cleaned > 0 || scaled > 0
    }

    /// Takes at most `most` pods from old sets, the oldest first, from each at most `from`.
    fn take_down(&mut self, most: i32, from: fn(&ReplicaSet) -> i32) -> i32 {
        let mut taken = 0;
        for at in 0..self.old.len() {
            let size = rollout::size(&self.old[at]);
            let count = from(&self.old[at]).min(most - taken).min(size);
            if count > 0 {
                self.resize(Some(at), size - count);
                taken += count;
            }
        }
        taken
    }

    /// Takes all old sets down to nothing; whether that changed anything.
    pub(super) fn stop_old(&mut self) -> bool {
        let mut changed = false;
        for at in 0..self.old.len() {
            changed |= rollout::size(&self.old[at]) != 0 && self.resize(Some(at), 0);
        }
        changed
    }

    /// Sizes the sets there are to the number that is wanted by now, without rolling on.
    pub(super) fn scale(&mut self) {
        let wanted = self.wanted();
        let active: Vec<Option<usize>> =
            self.places().into_iter().filter(|p| self.at(*p) > 0).collect();
        if let [] | [_] = active.as_slice() {
            let newest = if self.old.is_empty() { None } else { Some(self.old.len() - 1) };
            let only = match active.first() {
                Some(place) => *place,
                None if self.new.is_some() => None,
                None => newest,
            };
            if only.is_some() || self.new.is_some() {
                self.resize(only, wanted);
            }
            return;
        }
        if self.is_saturated() {
            self.stop_old();
        } else if rollout::is_rolling(self.before) {
            self.scale_in_proportion(active);
        }
    }

    /// Where sets are: `None` is the new one, a number an old one.
    fn places(&self) -> Vec<Option<usize>> {
        let new = self.new.as_ref().map(|_| None);
        (0..self.old.len()).map(Some).chain(new).collect()
    }

    fn set(&self, place: Option<usize>) -> Option<&ReplicaSet> {
        match place {
            Some(at) => self.old.get(at),
            None => self.new.as_ref(),
        }
    }

    fn at(&self, place: Option<usize>) -> i32 {
        self.set(place).map_or(0, rollout::size)
    }

    fn is_saturated(&self) -> bool {
        let wanted = self.wanted();
        self.new.as_ref().is_some_and(|set| {
            rollout::size(set) == wanted
                && rollout::number_annotation(set, DESIRED) == Some(wanted)
                && rollout::available(set) == wanted
        })
    }

    fn scale_in_proportion(&mut self, mut places: Vec<Option<usize>>) {
        let wanted = self.wanted();
        let most =
            if wanted > 0 { wanted.saturating_add(rollout::max_surge(self.before)) } else { 0 };
        let add = most.saturating_sub(rollout::total(places.iter().map(|place| self.at(*place))));
        // The larger ones first; among equals the newer ones if there is something to add.
        places.sort_by(|a, b| {
            let ages = (self.set(*a).map(rollout::age), self.set(*b).map(rollout::age));
            let ages = if add > 0 { ages.1.cmp(&ages.0) } else { ages.0.cmp(&ages.1) };
            self.at(*b).cmp(&self.at(*a)).then(ages)
        });
        let mut added = 0;
        let mut sizes: BTreeMap<Option<usize>, i32> = BTreeMap::new();
        for place in &places {
            let Some(set) = self.set(*place) else { continue };
            let share = rollout::proportion(set, self.before, add, added);
            sizes.insert(*place, rollout::size(set).saturating_add(share));
            added = share.saturating_add(added);
        }
        if let Some(size) = places.first().and_then(|first| sizes.get_mut(first)) {
            *size = size.saturating_add(add.saturating_sub(added)).max(0);
        }
        for (place, size) in sizes {
            self.resize(place, size);
        }
    }

    /// Gives a set another size, with the annotations that belong to it; whether it was another.
    fn resize(&mut self, place: Option<usize>, size: i32) -> bool {
        let deployment = self.before;
        let set = match place {
            Some(at) => self.old.get_mut(at),
            None => self.new.as_mut(),
        };
        let Some(set) = set else { return false };
        let before = rollout::size(set);
        set.spec.get_or_insert_default().replicas = Some(size);
        let noted = note_sizes(deployment, set);
        let name = set.name().to_owned();
        if before == size && !noted {
            return false;
        }
        if before != size {
            let direction = if before < size { "up" } else { "down" };
            let message = format!("Scaled {direction} replica set {name} from {before} to {size}");
            self.event(message);
        }
        self.changed.insert(name);
        before != size
    }
}

/// Notes on a set for which size of the deployment it was sized; whether that changed anything.
pub(super) fn note_sizes(deployment: &Deployment, set: &mut ReplicaSet) -> bool {
    let wanted = rollout::wanted(deployment);
    let most = wanted.saturating_add(rollout::max_surge(deployment));
    let annotations = set.metadata.annotations.get_or_insert_default();
    let mut changed = false;
    for (name, value) in [(DESIRED, wanted.to_string()), (MAXIMUM, most.to_string())] {
        let before = annotations.insert(name.to_owned(), value.clone());
        changed |= before.as_ref() != Some(&value);
    }
    changed
}
