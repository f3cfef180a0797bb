//! The judge: invariants that are checked at every commit, and what must hold once the faults have ended.
//!
//! Agents decide on caches, and Kubernetes fences nobody. So its design cannot keep a count after a *blind write*: one
//! whose sender was told that it failed, or had lost its lease when it was committed. A count may be off by as many
//! blind writes as concern it, for as long as a cache may lag. Each use of an excuse is counted in the report.

mod budgets;
mod history;
mod jobs;
mod leases;
mod ownership;
mod placement;
mod replicas;
mod rollouts;
mod settled;

use std::fmt::Arguments;
use std::sync::Arc;

use tokio::time::Instant;

use crate::network::Origin;
use crate::objects::{Object, Objects};
use crate::process::Role;
use crate::simulation::{Simulation, Trace};
use crate::trace;
use history::History;

/// Some invariants, with what they must remember.
pub(crate) trait Check: Send {
    fn check(&mut self, write: &Write<'_>, history: &History);
}

/// All checks. They know the objects of the random workload, and no others.
pub(crate) fn all_checks() -> Vec<Box<dyn Check>> {
    vec![
        Box::<leases::Leases>::default(),
        Box::new(placement::Placement),
        Box::new(replicas::Replicas),
        Box::<rollouts::Rollouts>::default(),
        Box::<jobs::Jobs>::default(),
        Box::new(budgets::Budgets),
        Box::new(ownership::Ownership),
    ]
}

/// One committed change of an object.
pub(crate) struct Write<'a> {
    simulation: &'a Simulation,
    origin: &'a Arc<Origin>,
    before: Option<&'a Object>,
    after: Option<&'a Object>,
    /// Its last state: `after`, or else `before`.
    object: &'a Object,
    /// All objects after the write.
    objects: &'a Objects,
}

impl Write<'_> {
    fn is_by(&self, role: Role) -> bool {
        self.origin.process.role == role
    }

    fn is_by_account(&self, account: &str) -> bool {
        self.origin.account == Some(account)
    }

    fn is_by_deposed_leader(&self) -> bool {
        let process = &self.origin.process;
        process
            .role
            .lease()
            .is_some_and(|lease| self.objects.leader(lease) != Some(&process.identity))
    }

    /// Whether it is known to be blind already. Then it was decided on a state that may be long past.
    fn is_late(&self) -> bool {
        self.origin.has_failed() || self.is_by_deposed_leader()
    }

    fn is_eviction(&self) -> bool {
        self.origin.path.ends_with("/eviction")
    }

    /// Whether the object has a property now that it did not have before.
    fn begins(&self, property: impl Fn(&Object) -> bool) -> bool {
        self.after.is_some_and(&property) && !self.before.is_some_and(&property)
    }

    /// Whether the object has lost a property, or was removed with it.
    fn ends(&self, property: impl Fn(&Object) -> bool) -> bool {
        self.before.is_some_and(&property) && !self.after.is_some_and(&property)
    }

    /// Whether it removes the object or marks it for deletion, for the first time.
    fn deletes(&self) -> bool {
        self.ends(|object| !object.is_deleting())
    }

    /// An invariant without excuses.
    fn require(&self, invariant: &'static str, holds: bool, otherwise: Arguments<'_>) {
        *self.simulation.report().checked.entry(invariant).or_default() += 1;
        if !holds {
            self.simulation.violated(format!("{invariant}: {otherwise}"));
        }
    }

    /// An invariant about a count: there must be no `excess` but what is `excused`, unless this write is late.
    fn limit(&self, invariant: &'static str, excess: i64, excused: i64, otherwise: Arguments<'_>) {
        let holds = excess <= excused || self.is_late();
        self.require(invariant, holds, otherwise);
        if holds && excess > 0 {
            self.simulation.note(format_args!("EXCUSED {invariant}: {otherwise}"));
            *self.simulation.report().excused.entry(invariant).or_default() += 1;
        }
    }
}

pub(crate) struct Judge {
    simulation: Arc<Simulation>,
    checks: Vec<Box<dyn Check>>,
    history: History,
    pub(crate) objects: Objects,
    /// When a client last wrote something that is no heartbeat and no event, and to which object.
    pub(crate) last_change: (Instant, String),
}

impl Judge {
    pub(crate) fn new(simulation: &Arc<Simulation>, checks: Vec<Box<dyn Check>>) -> Self {
        Self {
            simulation: Arc::clone(simulation),
            checks,
            history: History::default(),
            objects: Objects::default(),
            last_change: (Instant::now(), String::new()),
        }
    }

    /// Takes note of a committed key, and checks the write if a client asked for it.
    pub(crate) fn observe(
        &mut self,
        origin: Option<&Arc<Origin>>,
        key: &[u8],
        value: Option<&[u8]>,
    ) {
        let before = self.objects.remove(key);
        let created = before.as_ref().map_or_else(Instant::now, |object| object.created);
        let json = value.and_then(|value| serde_json::from_slice(value).ok());
        let after =
            json.map(|json| Object { json, created }).filter(|object| !object.uid().is_empty());
        let after = after.map(|object| self.objects.insert(key, object));
        let (before, after) = (before.as_deref(), after.as_deref());
        let (Some(origin), Some(object)) = (origin, after.or(before)) else { return };
        let simulation = &*self.simulation;
        if simulation.trace == Trace::On
            && let Some(what) = trace::describe(before, after)
        {
            simulation.note(format_args!("{origin} {what}"));
        }
        let write = Write { simulation, origin, before, after, object, objects: &self.objects };
        if !self.checks.is_empty() {
            self.checks.iter_mut().for_each(|check| check.check(&write, &self.history));
            self.history.record(&write);
        }
        let is_heartbeat = object.kind() == "Node" && write.is_by(Role::Node);
        if !is_heartbeat && !matches!(object.kind(), "Lease" | "Event") {
            self.last_change = (Instant::now(), object.to_string());
            origin.process.count_write();
        }
    }

    /// Says what is not yet as its users asked.
    pub(crate) fn check_settled(&self) -> Result<(), String> {
        self.objects.all().try_for_each(|object| {
            settled::check(object, &self.objects).map_err(|why| format!("{object} {why}"))
        })
    }
}
