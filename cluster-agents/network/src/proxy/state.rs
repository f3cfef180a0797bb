//! What the proxy wants of its node, kept up to date one Service at a time. No IO.

use std::collections::{BTreeMap, BTreeSet};

use kstore_agent_machinery::world::kinds::{Key, Watched as _};

use super::endpoints::count_local;
use super::frontends::{Frontend, Route, routes};
use super::rules::{self, Networks};
use crate::cluster::{NodeInfo, ServiceView, port_number};
use crate::netfilter::conntrack::ValidEndpoints;
use crate::netfilter::{Item, Protocol, Ruleset};

/// Marks the Services of another proxy.
const PROXY_NAME_LABEL: &str = "service.kubernetes.io/service-proxy-name";

/// What a Service's `healthCheckNodePort` reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct HealthCheck {
    pub(super) port: u16,
    pub(super) local_endpoints: usize,
}

#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) rules: Ruleset,
    pub(super) health_checks: BTreeMap<Key, HealthCheck>,
    /// UDP frontends whose flows have yet to be checked.
    pub(super) unchecked_udp: BTreeSet<Frontend>,
    skeleton: Vec<Item>,
    frontends: BTreeMap<Key, Vec<Frontend>>,
    /// The routes that claim each frontend. Invariant: the first is in `rules`, and no other.
    claims: BTreeMap<Frontend, Vec<Route>>,
}

impl State {
    pub(super) fn set_networks(&mut self, networks: &Networks) {
        let previous = std::mem::replace(&mut self.skeleton, rules::skeleton(networks));
        self.rules.remove(previous);
        self.rules.add(self.skeleton.clone());
    }

    /// Follows a change of a Service or of its slices; `view` is `None` if the Service has gone.
    pub(super) fn set_service(
        &mut self,
        key: &Key,
        view: Option<ServiceView<'_>>,
        node: &NodeInfo,
    ) {
        self.health_checks.remove(key);
        for frontend in self.frontends.remove(key).unwrap_or_default() {
            self.change_claims(frontend, |claims| claims.retain(|route| route.service != *key));
        }
        let Some(view) = view.filter(|view| view.service.label(PROXY_NAME_LABEL).is_none()) else {
            return;
        };
        let routes = routes(&view, node);
        self.frontends.insert(key.clone(), routes.iter().map(|route| route.frontend).collect());
        for route in routes {
            self.change_claims(route.frontend, |claims| claims.push(route));
        }
        if let Some(port) = view.spec.health_check_node_port.and_then(port_number) {
            let local_endpoints = count_local(&view.slices, node);
            self.health_checks.insert(key.clone(), HealthCheck { port, local_endpoints });
        }
    }

    fn change_claims(&mut self, frontend: Frontend, change: impl FnOnce(&mut Vec<Route>)) {
        let mut claims = self.claims.remove(&frontend).unwrap_or_else(|| Vec::with_capacity(1));
        if let Some(winner) = claims.first() {
            self.rules.remove(rules::items(winner));
        }
        change(&mut claims);
        claims.sort_by(|a, b| (a.kind, &a.service).cmp(&(b.kind, &b.service)));
        if let Some(winner) = claims.first() {
            self.rules.add(rules::items(winner));
            self.claims.insert(frontend, claims);
        }
        if frontend.protocol == Protocol::Udp {
            self.unchecked_udp.insert(frontend);
        }
    }

    /// Has the flows of all UDP frontends checked: those that began while the table was missing are not translated.
    pub(super) fn recheck_udp(&mut self) {
        let udp = self.claims.keys().filter(|frontend| frontend.protocol == Protocol::Udp);
        self.unchecked_udp.extend(udp);
    }

    /// The endpoints that flows to the unchecked frontends may keep.
    pub(super) fn valid_udp_endpoints(&self) -> ValidEndpoints {
        let entries = self.unchecked_udp.iter().map(|frontend| {
            let winner = self.claims.get(frontend).and_then(|claims| claims.first());
            let serving = winner.into_iter().flat_map(|route| &route.endpoints.serving);
            (frontend.address, serving.copied().collect())
        });
        entries.collect()
    }
}
