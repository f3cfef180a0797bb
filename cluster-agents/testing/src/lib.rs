//! A small server for unit tests of controllers: it keeps its objects in the world itself, does what actions ask for, and
//! lets controllers decide until nobody has anything left to do. It validates nothing and knows no conflicts; scenarios and
//! the simulator use the real API server.

#![expect(clippy::unwrap_used, reason = "only tests use this crate")]

mod actions;
mod fixtures;

use std::collections::BTreeMap;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Next, Step, Target};
use kstore_agent_machinery::objects::lookup::{PODS_BY_LABEL, PODS_BY_NODE};
use kstore_agent_machinery::rest::Failure;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Resource, Scope};
use kstore_agent_machinery::world::{Change, Delta, World};
use kstore_agent_machinery::{Controller, Keys};
use serde_json::{Value, json};

pub use fixtures::{begin, deployment, kubelet, node, replica_set, seconds, template};

/// The server, and the engine of the controllers under test.
#[derive(Debug)]
pub struct Server {
    /// All objects.
    pub world: World,
    /// The time. Keys whose time has come are decided about in the next round; failed ones a second later.
    pub now: Timestamp,
    /// Events as `reason: message`.
    pub events: Vec<String>,
    /// What tasks are answered, by path without the query, besides the objects and lists of the world.
    pub answers: BTreeMap<String, Value>,
    /// Makes actions fail.
    pub refuse: fn(&Action) -> Option<Failure>,
    version: u64,
    changes: Vec<Change>,
    /// When keys are due, for each controller that has started.
    due: BTreeMap<&'static str, BTreeMap<Key, Timestamp>>,
}

impl Default for Server {
    fn default() -> Self {
        Self::new()
    }
}

impl Server {
    /// A server without objects.
    pub fn new() -> Self {
        let mut world = World::with_graph();
        world.declare(&PODS_BY_NODE);
        world.declare(&PODS_BY_LABEL);
        for kind in Kind::ALL {
            world.apply(Delta::Served { resource: kind.resource() });
        }
        world.apply(Delta::Listing { resources: Vec::new() });
        Self {
            world,
            now: begin(),
            events: Vec::new(),
            answers: BTreeMap::new(),
            refuse: |_| None,
            version: 0,
            changes: Vec::new(),
            due: BTreeMap::new(),
        }
    }

    /// A server with objects.
    pub fn with(objects: impl IntoIterator<Item = Value>) -> Self {
        let mut server = Self::new();
        for object in objects {
            server.put(object);
        }
        server
    }

    /// Stores an object; what its metadata lacks is filled in.
    pub fn put(&mut self, mut object: Value) -> String {
        self.version += 1;
        let kind = object["kind"].as_str().unwrap().to_owned();
        let resource = resource(&kind);
        let meta = object["metadata"].as_object_mut().unwrap();
        if !meta.contains_key("name") {
            let prefix = meta["generateName"].as_str().unwrap_or("x-").to_owned();
            meta.insert("name".to_owned(), json!(format!("{prefix}{}", self.version)));
        }
        let name = meta["name"].as_str().unwrap().to_owned();
        if resource.scope == Scope::Namespaced {
            meta.entry("namespace").or_insert(json!("default"));
        }
        meta.entry("uid").or_insert(json!(format!("uid-{name}-{}", self.version)));
        meta.entry("creationTimestamp").or_insert(json!(self.now.to_string()));
        meta.entry("generation").or_insert(json!(1));
        meta.insert("resourceVersion".to_owned(), json!(self.version.to_string()));
        let object = Object::parse(&resource, &object.to_string()).unwrap();
        self.apply(Delta::Applied(object));
        name
    }

    fn apply(&mut self, delta: Delta) {
        self.changes.extend(self.world.apply(delta));
    }

    /// An object by `name`, in the namespace `default` if it needs one, or by `namespace/name`.
    pub fn find(&self, kind: &str, name: &str) -> Option<Value> {
        self.get(&target(kind, name))
    }

    fn get(&self, target: &Target) -> Option<Value> {
        serde_json::from_str(&self.object(target)?.text()).ok()
    }

    fn object(&self, target: &Target) -> Option<&Object> {
        Kind::of(&target.resource).find_map(|kind| self.world.tables.rows(kind).find(&target.key))
    }

    /// Removes an object, whatever its finalizers.
    pub fn remove(&mut self, kind: &str, name: &str) {
        self.drop_object(&target(kind, name));
    }

    fn drop_object(&mut self, target: &Target) {
        if let Some(object) = self.object(target) {
            self.apply(Delta::Deleted(object.clone()));
        }
    }

    /// Moves the clock.
    pub fn advance(&mut self, count: i64) {
        self.now += seconds(count);
    }

    /// One round: every controller decides about each key that has changed or is due. Returns the number of steps.
    pub fn round(&mut self, controllers: &mut [Controller]) -> usize {
        for controller in controllers.iter() {
            controller.indexes.iter().for_each(|index| self.world.declare(*index));
        }
        self.announce(controllers);
        let due = |controller: &Controller| -> Vec<Key> {
            let due = self.due[controller.name].iter().filter(|(_, time)| **time <= self.now);
            let mut keys: Vec<Key> = due.map(|(key, _)| key.clone()).collect();
            keys.sort_by_key(|key| controller.logic.rank(&self.world, key));
            keys
        };
        let due: Vec<Vec<Key>> = controllers.iter().map(due).collect();
        let turns =
            due.iter().enumerate().flat_map(|(at, keys)| keys.iter().map(move |key| (at, key)));
        turns.map(|(at, key)| self.turn(controllers, at, key)).sum()
    }

    fn announce(&mut self, controllers: &mut [Controller]) {
        let changes = std::mem::take(&mut self.changes);
        for controller in controllers {
            let mut keys = Keys::new();
            changes.iter().for_each(|change| controller.observe(&self.world, change, &mut keys));
            if !self.due.contains_key(controller.name) {
                controller.logic.started(&self.world, self.now, &mut keys);
            }
            self.wake(controller.name, keys);
        }
    }

    fn wake(&mut self, controller: &'static str, keys: Keys) {
        self.due.entry(controller).or_default().extend(keys.into_iter().map(|key| (key, self.now)));
    }

    fn turn(&mut self, controllers: &mut [Controller], at: usize, key: &Key) -> usize {
        let name = controllers[at].name;
        let decision = controllers[at].logic.decide(&self.world, key, self.now);
        let count = decision.steps.len();
        let outcome = self.perform(decision.steps);
        let time = match outcome.failure.as_ref().map_or(decision.next, |_| Next::Failed) {
            Next::After(wait) => self.now.saturating_add(wait).unwrap(),
            Next::Failed => self.now + seconds(1),
            Next::Idle | Next::Parked => Timestamp::MAX,
        };
        self.due.entry(name).or_default().insert(key.clone(), time);
        self.world.note_failure(name, key, outcome.failure.clone());
        self.announce(controllers);
        if count > 0 {
            let mut keys = Keys::new();
            controllers[at].logic.finished(&self.world, key, outcome, &mut keys);
            self.wake(name, keys);
        }
        count
    }

    /// Rounds until nothing is done any more; fails if that does not happen.
    pub fn settle(&mut self, controllers: &mut [Controller]) {
        assert!((0..500).any(|_| self.round(controllers) == 0), "controllers do not come to rest");
    }
}

/// The actions of steps, in order.
pub fn flatten(steps: Vec<Step>) -> Vec<Action> {
    let each = steps.into_iter().flat_map(|step| match step {
        Step::One(action) | Step::Finally(action) => vec![action],
        Step::Batch(actions) | Step::Each(actions) => actions,
    });
    each.collect()
}

/// The resource of a kind.
pub fn resource(kind: &str) -> Resource {
    Kind::ALL.iter().map(|known| known.resource()).find(|known| known.kind == kind).unwrap()
}

/// The address of an object; see [`Server::find`].
pub fn target(kind: &str, name: &str) -> Target {
    let resource = resource(kind);
    let usual = if resource.scope == Scope::Namespaced { "default" } else { "" };
    let (namespace, name) = name.split_once('/').unwrap_or((usual, name));
    Target { resource, key: Key::new(namespace, name) }
}
