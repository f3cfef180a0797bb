//! A controller: its logic, and what it declares to need.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::Timestamp;

use crate::action::{Decision, Outcome};
use crate::world::index::AnyIndex;
use crate::world::kinds::{Key, Kind};
use crate::world::{Change, World};

/// Keys that are to be decided about.
pub type Keys = BTreeSet<Key>;

/// The order of a queue: lower before higher, then by arrival.
pub type Rank = (i64, i64);

/// How long a failing key waits.
#[derive(Clone, Copy, Debug)]
pub struct BackOff {
    /// After the first failure; doubled with each further one.
    pub first: Duration,
    /// The longest wait.
    pub most: Duration,
}

/// The logic of a controller that keeps state. The state is lost with the process, so nothing that must hold rests on it.
pub trait Logic: Send {
    /// Names the keys that a change concerns. It is called for every change of the declared kinds, in order, from the
    /// first list on; the world has the change already.
    fn keys(&mut self, world: &World, change: &Change, out: &mut Keys);

    /// Says what to do about a key. It is not called again for that key before the steps have ended.
    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision;

    /// Called once, when all kinds have been listed.
    fn started(&mut self, _world: &World, _now: Timestamp, _out: &mut Keys) {}

    /// The steps of a decision have ended, and the world has the objects that the server answered with. A controller that
    /// wants to go on with a reply keeps it and names the key again. Not called for a decision without steps.
    fn finished(&mut self, _world: &World, _key: &Key, _outcome: Outcome, _out: &mut Keys) {}

    /// The place of a key in the queue.
    fn rank(&self, _world: &World, _key: &Key) -> Rank {
        (0, 0)
    }
}

struct Stateless<K, D>(K, D);

impl<K, D> Logic for Stateless<K, D>
where
    K: Fn(&World, &Change, &mut Keys) + Send,
    D: Fn(&World, &Key, Timestamp) -> Decision + Send,
{
    fn keys(&mut self, world: &World, change: &Change, out: &mut Keys) {
        (self.0)(world, change, out);
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        (self.1)(world, key, now)
    }
}

/// One queue of keys with the logic that decides about them.
pub struct Controller {
    /// Names its queue in logs, in metrics and in [`World::failure`].
    pub name: &'static str,
    /// What it does.
    pub logic: Box<dyn Logic>,
    /// The service account in `kube-system` as which upstream runs it, if any.
    pub account: Option<&'static str>,
    /// The indexes that it reads.
    pub indexes: Vec<&'static dyn AnyIndex>,
    pub(crate) kinds: BTreeSet<Kind>,
    pub(crate) needs_graph: bool,
    pub(crate) writers: usize,
    pub(crate) back_off: BackOff,
    pub(crate) timed_as: Option<&'static str>,
}

impl Controller {
    /// A controller of two pure functions; see [`Logic`].
    pub fn new(
        name: &'static str,
        keys: impl Fn(&World, &Change, &mut Keys) + Send + 'static,
        decide: impl Fn(&World, &Key, Timestamp) -> Decision + Send + 'static,
    ) -> Self {
        Self::with_state(name, Stateless(keys, decide))
    }

    /// A controller that keeps state.
    pub fn with_state(name: &'static str, logic: impl Logic + 'static) -> Self {
        Self {
            name,
            logic: Box::new(logic),
            account: None,
            indexes: Vec::new(),
            kinds: BTreeSet::new(),
            needs_graph: false,
            writers: 5,
            back_off: BackOff { first: Duration::from_millis(5), most: Duration::from_secs(16) },
            timed_as: None,
        }
    }

    /// Declares kinds that it reads. The tables of other kinds may be empty.
    #[must_use]
    pub fn watching(mut self, kinds: &[Kind]) -> Self {
        self.kinds.extend(kinds);
        self
    }

    /// Declares that it reads [`World::graph`], the metadata of all objects. It is then told of every change.
    #[must_use]
    pub fn watching_metadata(self) -> Self {
        Self { needs_graph: true, ..self }
    }

    /// Declares an index that it reads, and with it the index's kind.
    #[must_use]
    pub fn indexing(mut self, index: &'static dyn AnyIndex) -> Self {
        self.kinds.insert(index.kind());
        self.indexes.push(index);
        self
    }

    /// Sets for how many keys steps may run at a time, instead of 5; other keys wait in the queue.
    #[must_use]
    pub fn writers(self, writers: usize) -> Self {
        Self { writers, ..self }
    }

    /// Sets its back-off, instead of 5 ms to 16 s.
    #[must_use]
    pub fn back_off(self, back_off: BackOff) -> Self {
        Self { back_off, ..self }
    }

    /// Has the time of each decision with steps recorded in the histogram of this name.
    #[must_use]
    pub fn timed_as(self, histogram: &'static str) -> Self {
        Self { timed_as: Some(histogram), ..self }
    }

    /// Shows it a change, if it has declared to read that.
    pub fn observe(&mut self, world: &World, change: &Change, out: &mut Keys) {
        let kind = change.either().map(|object| object.kind());
        if self.needs_graph || kind.is_some_and(|kind| self.kinds.contains(&kind)) {
            self.logic.keys(world, change, out);
        }
    }
}

impl std::fmt::Debug for Controller {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Controller").field(&self.name).finish()
    }
}
