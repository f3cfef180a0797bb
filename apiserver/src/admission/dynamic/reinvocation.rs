//! Which mutators are invoked a second time: those that ask for it, if the object has changed since their first time.

use std::collections::BTreeSet;

use kstore_objects::object::Object;

/// The state of one plugin's mutators, each known by a key, over both rounds.
#[derive(Debug, Default)]
pub(super) struct Reinvocation<K> {
    is_second_round: bool,
    has_changed: bool,
    /// Mutators that ask for reinvocation and have seen the object as it is.
    current: BTreeSet<K>,
    /// Mutators that ask for reinvocation and have not.
    outdated: BTreeSet<K>,
    /// The object as the first round left it, if any mutator is current.
    output: Option<Object>,
}

impl<K: Ord> Reinvocation<K> {
    /// Begins a round. Other plugins may have changed the object since the last.
    pub(super) fn begin_round(&mut self, object: Option<&Object>) {
        if self.output.as_ref() != object {
            self.outdated.append(&mut self.current);
        }
    }

    pub(super) fn end_round(&mut self, object: Option<&Object>) {
        self.output = object.filter(|_| !self.is_second_round && !self.current.is_empty()).cloned();
        self.is_second_round = true;
    }

    /// Whether a mutator takes part in this round.
    pub(super) fn is_due(&self, key: &K) -> bool {
        !self.is_second_round || self.outdated.contains(key)
    }

    /// A mutator has changed the object.
    pub(super) fn changed(&mut self) {
        self.has_changed = true;
        self.outdated.append(&mut self.current);
    }

    /// A mutator with `reinvocationPolicy: IfNeeded` has had its turn.
    pub(super) fn invoked(&mut self, key: K) {
        self.current.insert(key);
    }

    /// Whether any mutator has changed the object.
    pub(super) fn has_changed(&self) -> bool {
        self.has_changed
    }
}
