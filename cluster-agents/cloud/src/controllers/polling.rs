//! The loop of both node controllers: ask the cloud about a node, act on the reply, wait, ask again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Next, Outcome, Task};
use kstore_agent_machinery::world::kinds::{Key, Kind};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{BackOff, Controller, Keys, Logic};
use kstore_kubernetes_types::core::Node;

use super::remaining;
use crate::provider::{Call, Instances, Provider};

/// What a controller asks about nodes, and what it makes of the reply.
pub(super) trait Question: Send + 'static {
    type Reply: Send + 'static;

    /// How often to ask about a node in this state; `None` for not at all.
    fn period(&self, node: &Node) -> Option<Duration>;

    fn ask<'a>(instances: &'a dyn Instances, node: &'a Node) -> Call<'a, Self::Reply>;

    fn on_reply(node: &Node, reply: Self::Reply) -> Vec<Action>;

    /// The write that a node needs whatever the cloud says.
    fn without_asking(node: &Node) -> Option<Action>;
}

pub(super) fn controller(
    name: &'static str,
    provider: &Provider,
    question: impl Question,
) -> Option<Controller> {
    let logic =
        Polling { question, instances: provider.instances.clone()?, asked: BTreeMap::new() };
    let back_off = BackOff { first: Duration::from_millis(500), most: Duration::from_secs(60) };
    Some(Controller::with_state(name, logic).watching(&[Kind::Node]).back_off(back_off))
}

struct Polling<Q: Question> {
    question: Q,
    instances: Arc<dyn Instances>,
    asked: BTreeMap<Key, Asked<Q::Reply>>,
}

struct Asked<R> {
    at: Timestamp,
    /// Until it has been acted on.
    reply: Option<R>,
}

impl<Q: Question> Logic for Polling<Q> {
    fn keys(&mut self, _: &World, change: &Change, out: &mut Keys) {
        match change {
            Change::Object { new: Some(node), .. } => out.extend([Key::of(node.meta())]),
            // This also discards a reply that is on its way, which must not reach a new node of that name.
            Change::Object { old: Some(node), .. } => {
                drop(self.asked.remove(&Key::of(node.meta())))
            }
            _ => {}
        }
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        let Some(node) = world.tables.nodes.find(key) else { return Decision::nothing() };
        let without_asking = || Decision::all(Vec::from_iter(Q::without_asking(node)));
        let Some(period) = self.question.period(node) else {
            self.asked.remove(key);
            return without_asking();
        };
        let at_once = Next::After(Duration::ZERO);
        if let Some(reply) = self.asked.get_mut(key).and_then(|asked| asked.reply.take()) {
            return Decision::all(Q::on_reply(node, reply)).then(at_once);
        }
        if let Some(wait) = remaining(period, self.asked.get(key).map(|asked| asked.at), now) {
            return without_asking().then(Next::After(wait));
        }
        self.asked.insert(key.clone(), Asked { at: now, reply: None });
        let input = (Arc::clone(&self.instances), Arc::clone(node));
        let task = Task::new("ask about an instance", input, |_, (instances, node)| async move {
            Q::ask(&*instances, &node).await
        });
        Decision::one(Action::Run(task)).then(at_once)
    }

    fn finished(&mut self, _: &World, key: &Key, mut outcome: Outcome, _: &mut Keys) {
        if outcome.failure.is_some() {
            self.asked.remove(key);
        } else if let Some(asked) = self.asked.get_mut(key) {
            asked.reply = outcome.take();
        }
    }
}
