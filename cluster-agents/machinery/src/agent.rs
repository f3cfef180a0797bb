//! Runs agents: an engine for each, and one watch for each kind that any of them reads.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::BoxFuture;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tracing::info;

use crate::engine::Engine;
use crate::engine::recorder::Recorder;
use crate::watch::{Subscribers, informer, metadata};
use crate::world::kinds::Kind;
use crate::{Controller, Surroundings};

/// Deltas that wait for an engine; then watches are read more slowly.
const DELTAS: usize = 4096;

tokio::task_local! {
    static ENGINE: ();
}

/// Whether the caller runs inside an engine, where a panic spoils nothing but the agents' own state.
#[must_use]
pub fn is_in_engine() -> bool {
    ENGINE.try_with(|()| ()).is_ok()
}

/// Controllers that share a task and a world.
#[derive(Debug)]
pub struct Agent {
    /// The name of its upstream twin, such as `kube-scheduler`: its lease, and the manager of the fields that it sets.
    pub program: &'static str,
    /// What it does.
    pub controllers: Vec<Controller>,
    /// Field selectors for kinds of which it needs a part only. It sees more if another agent of the process needs more.
    pub selectors: BTreeMap<Kind, String>,
}

impl Agent {
    /// An agent that needs all objects of its kinds.
    #[must_use]
    pub fn new(program: &'static str, controllers: Vec<Controller>) -> Self {
        Self { program, controllers, selectors: BTreeMap::new() }
    }

    pub(crate) fn kinds(&self) -> BTreeSet<Kind> {
        self.controllers.iter().flat_map(|controller| &controller.kinds).copied().collect()
    }

    pub(crate) fn needs_graph(&self) -> bool {
        self.controllers.iter().any(|controller| controller.needs_graph)
    }
}

/// Runs agents until the future is dropped, which ends all their tasks.
#[must_use]
pub fn run(surroundings: Surroundings, agents: Vec<Agent>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut tasks = start(&surroundings, agents);
        while let Some(ended) = tasks.join_next().await {
            if let Some(panic) = ended.err().and_then(|error| error.try_into_panic().ok()) {
                std::panic::resume_unwind(panic);
            }
        }
    })
}

fn start(surroundings: &Surroundings, agents: Vec<Agent>) -> JoinSet<()> {
    let client = &surroundings.client;
    let mut tasks = JoinSet::new();
    let mut watches: BTreeMap<Kind, (Option<String>, Subscribers)> = BTreeMap::new();
    for agent in agents {
        info!(program = agent.program, queues = agent.controllers.len(), "an agent starts");
        let (sender, deltas) = mpsc::channel(DELTAS);
        for kind in agent.kinds() {
            let own = agent.selectors.get(&kind);
            let (selector, subscribers) =
                watches.entry(kind).or_insert_with(|| (own.cloned(), Subscribers::default()));
            selector.take_if(|selector| Some(&*selector) != own);
            subscribers.0.push(sender.clone());
        }
        if agent.needs_graph() {
            tasks.spawn(metadata::follow_all(
                client.clone(),
                agent.kinds(),
                Subscribers(vec![sender]),
            ));
        }
        let recorder = Recorder::start(surroundings, agent.program, &mut tasks);
        tasks.spawn(ENGINE.scope((), Engine::new(surroundings, recorder, agent).run(deltas)));
    }
    for (kind, (selector, subscribers)) in watches {
        tasks.spawn(informer::follow(client.clone(), kind, selector, subscribers));
    }
    tasks
}
