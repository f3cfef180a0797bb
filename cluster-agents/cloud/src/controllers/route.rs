//! Routes the pod CIDRs of nodes to them, and reports the result in their NetworkUnavailable condition.
//!
//! There is one key. A pass lists the routes, deletes stale ones and creates missing ones; the next decision reports.
//!
//! Invariant: no route outside of the cluster CIDRs is created or deleted, whatever a node claims as its pod CIDR.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Next, Outcome, Part, Step, Task};
use kstore_agent_machinery::objects::nodes;
use kstore_agent_machinery::rest::Failure;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::cidr::Cidr;
use kstore_kubernetes_types::core::Node;
use kstore_kubernetes_types::meta::Time;
use serde_json::json;

use super::{BATCH_PERIOD, remaining};
use crate::CloudOptions;
use crate::provider::{NextHop, Provider, Route, Routes, node_addresses};

pub(super) const NAME: &str = "node-route-controller";

/// Calls to the cloud that run at a time; the others wait.
const CALLS_AT_ONCE: usize = 16;

pub(super) fn controller(provider: &Provider, options: &CloudOptions) -> Option<Controller> {
    let is_wanted = options.configure_routes && !options.cluster_cidrs.is_empty();
    let table = Table {
        routes: provider.routes.clone().filter(|_| is_wanted)?,
        cluster_cidrs: options.cluster_cidrs.clone(),
    };
    let logic = NodeRoutes {
        table,
        period: options.route_period,
        has_news: true,
        last_pass: None,
        report: None,
    };
    Some(Controller::with_state(NAME, logic).watching(&[Kind::Node]))
}

struct NodeRoutes {
    table: Table,
    period: Duration,
    /// Whether a node's ranges or addresses have changed since the last pass began.
    has_news: bool,
    last_pass: Option<Timestamp>,
    report: Option<Report>,
}

/// The nodes of a pass, each with the ranges that could not be routed to it.
type Report = Vec<(Arc<Node>, Vec<(Cidr, Failure)>)>;

impl Logic for NodeRoutes {
    fn started(&mut self, _: &World, _: Timestamp, out: &mut Keys) {
        out.insert(Key::default());
    }

    fn keys(&mut self, _: &World, change: &Change, out: &mut Keys) {
        if let Change::Object { old: Some(Object::Node(old)), new: Some(Object::Node(new)) } =
            change
            && pod_cidrs(old) == pod_cidrs(new)
            && node_addresses(old) == node_addresses(new)
        {
            return;
        }
        self.has_news = true;
        out.insert(Key::default());
    }

    fn decide(&mut self, world: &World, _: &Key, now: Timestamp) -> Decision {
        let next = Next::After(Duration::ZERO);
        if let Some(report) = self.report.take() {
            let writes = report.iter().flat_map(|(node, failures)| writes(node, failures, now));
            return Decision { steps: vec![Step::Each(writes.collect())], next };
        }
        let period = if self.has_news { BATCH_PERIOD } else { self.period };
        if let Some(wait) = remaining(period, self.last_pass, now) {
            return Decision::nothing().then(Next::After(wait));
        }
        (self.has_news, self.last_pass) = (false, Some(now));
        let nodes = world.tables.nodes.all().filter(|node| !pod_cidrs(node).is_empty());
        let input = (self.table.clone(), Vec::from_iter(nodes.cloned()));
        let pass = Task::new("reconcile routes", input, |_, (table, nodes)| table.reconcile(nodes));
        Decision::one(Action::Run(pass)).then(next)
    }

    fn finished(&mut self, _: &World, _: &Key, mut outcome: Outcome, _: &mut Keys) {
        self.report = outcome.take();
    }
}

/// The part of the cloud's routing table that belongs to the cluster.
#[derive(Clone)]
struct Table {
    routes: Arc<dyn Routes>,
    cluster_cidrs: Vec<Cidr>,
}

/// Pairs of a node's name and a range that is routed to it.
type Routed<'a> = BTreeSet<(&'a str, Cidr)>;

impl Table {
    fn covers(&self, range: Cidr) -> bool {
        self.cluster_cidrs.iter().any(|cluster| cluster.contains(range))
    }

    async fn reconcile(self, nodes: Vec<Arc<Node>>) -> Result<Report, Failure> {
        let (routed, stale) = self.classify(self.routes.list().await?, &nodes);
        for some in stale.chunks(CALLS_AT_ONCE) {
            // A route that cannot be deleted is listed again in the next pass.
            join_all(some.iter().map(|route| self.routes.delete(route))).await;
        }
        let mut report = Report::new();
        for some in nodes.chunks(CALLS_AT_ONCE) {
            let failures =
                join_all(some.iter().map(|node| self.create_missing(node, &routed))).await;
            report.extend(some.iter().cloned().zip(failures));
        }
        Ok(report)
    }

    /// The routes that are right, and those that are stale.
    fn classify<'a>(&self, routes: Vec<Route>, nodes: &'a [Arc<Node>]) -> (Routed<'a>, Vec<Route>) {
        let mut claimants: BTreeMap<Cidr, Vec<&Node>> = BTreeMap::new();
        for node in nodes {
            pod_cidrs(node)
                .into_iter()
                .for_each(|range| claimants.entry(range).or_default().push(node));
        }
        let (mut routed, mut stale) = (Routed::new(), Vec::new());
        for route in routes.into_iter().filter(|route| self.covers(route.destination)) {
            let mut claimants = claimants.get(&route.destination).into_iter().flatten();
            match claimants.find(|node| leads_to(&route.next_hop, node)) {
                Some(node) => routed.extend([(node.name(), route.destination)]),
                None => stale.push(route),
            }
        }
        (routed, stale)
    }

    async fn create_missing(&self, node: &Node, routed: &Routed<'_>) -> Vec<(Cidr, Failure)> {
        let mut failures = Vec::new();
        for range in pod_cidrs(node) {
            if !self.covers(range) {
                failures.push((range, Failure::other("it is outside of the cluster CIDR")));
            } else if !routed.contains(&(node.name(), range))
                && let Err(failure) = self.routes.create(range, node).await
            {
                failures.push((range, failure));
            }
        }
        failures
    }
}

fn pod_cidrs(node: &Node) -> Vec<Cidr> {
    let texts = node.spec.iter().flat_map(|spec| spec.pod_cidrs.iter().flatten());
    texts.filter_map(|text| text.parse().ok()).collect()
}

fn leads_to(next_hop: &NextHop, node: &Node) -> bool {
    match next_hop {
        NextHop::Node(name) => name == node.name(),
        NextHop::Address(ip) => {
            node_addresses(node).iter().any(|own| own.address.parse() == Ok(*ip))
        }
        NextHop::Blackhole => false,
    }
}

fn writes(node: &Node, failures: &[(Cidr, Failure)], now: Timestamp) -> Vec<Action> {
    let mut actions = Vec::from_iter(failures.iter().map(|(range, failure)| {
        let (uid, name, why) = (node.uid(), node.name(), &failure.message);
        let message = format!("Could not create route {uid} {range} for node {name}: {why}");
        Action::warning(node, "route_controller", "FailedToCreateRoute", message)
    }));
    let (status, reason, message) = match failures {
        [] => ("False", "RouteCreated", "RouteController created a route"),
        _ => ("True", "NoRouteCreated", "RouteController failed to create a route"),
    };
    let known = nodes::condition(node, "NetworkUnavailable");
    if known.is_none_or(|known| known.status != status || known.reason.as_deref() != Some(reason)) {
        let patch = json!({"status": {"conditions": [{
            "type": "NetworkUnavailable", "status": status, "reason": reason, "message": message,
            "lastHeartbeatTime": Time(now), "lastTransitionTime": Time(now),
        }]}});
        actions.push(Action::patch(node, Part::Status, patch));
    }
    actions
}
