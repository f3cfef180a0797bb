//! Hints that tell proxies which zone or node should use a ready endpoint.
//!
//! With `spec.trafficDistribution` an endpoint serves its own zone or node. With the annotation `topology-mode: Auto`,
//! which takes precedence, zones get endpoints in proportion to their CPUs, or no hints at all if some zone's endpoints
//! would be overloaded by more than 20%.

use std::collections::BTreeMap;

use kstore_agent_machinery::Keys;
use kstore_agent_machinery::action::Note;
use kstore_agent_machinery::objects::quantity;
use kstore_agent_machinery::world::kinds::{Key, Watched};
use kstore_kubernetes_types::core::{Node, Service};
use kstore_kubernetes_types::discovery::{Endpoint, EndpointHints, HintTarget};

use super::{SOURCE, zone};
use crate::network::services::Selection;
use crate::network::slices::Wanted;
use crate::nodes::readiness;

/// Stands for the zone of nodes that report no zone or no CPU.
const UNKNOWN: &str = "";

/// Whether automatic hints are in effect, or why not.
type Verdict = Result<(), String>;

#[derive(Default)]
pub(super) struct Hints {
    /// The allocatable millicores of ready worker nodes.
    cpu_by_zone: BTreeMap<String, i128>,
    /// The last verdict for each service in automatic mode and IP family; a new one is an event.
    verdicts: BTreeMap<Key, BTreeMap<String, Verdict>>,
}

impl Hints {
    pub(super) fn node_changed(&mut self, old: Option<&Node>, new: Option<&Node>, out: &mut Keys) {
        let (old, new) = (old.and_then(capacity), new.and_then(capacity));
        if old == new {
            return;
        }
        for (zone, cpu) in new.into_iter().chain(old.map(|(zone, cpu)| (zone, -cpu))) {
            let sum = self.cpu_by_zone.remove(zone).unwrap_or(0) + cpu;
            self.cpu_by_zone.extend((sum > 0).then(|| (zone.to_owned(), sum)));
        }
        out.extend(self.verdicts.keys().cloned());
    }

    pub(super) fn forget(&mut self, service: &Key) {
        self.verdicts.remove(service);
    }

    /// Sets the hints of the endpoints of one family.
    pub(super) fn assign(
        &mut self,
        selection: Selection<'_>,
        family: &str,
        wanted: &mut Wanted<'_>,
    ) -> Option<Note> {
        let service = selection.service;
        let ready = wanted.values_mut().flatten().filter(|endpoint| {
            endpoint.conditions.as_ref().is_some_and(|is| is.ready == Some(true))
        });
        if is_automatic(service) {
            let verdict = self.balance(ready.collect());
            let before = self
                .verdicts
                .entry(service.key())
                .or_default()
                .insert(family.to_owned(), verdict.clone());
            return (before.as_ref() != Some(&verdict)).then(|| event(service, family, verdict));
        }
        for endpoint in ready {
            let (zone, node) = (endpoint.zone.as_deref(), endpoint.node_name.as_deref());
            endpoint.hints = match selection.spec.traffic_distribution.as_deref() {
                Some("PreferClose" | "PreferSameZone") => hints(zone, None),
                Some("PreferSameNode") => hints(zone, node),
                _ => None,
            };
        }
        let was_enabled = self.verdicts.remove(&service.key())?.values().any(Result::is_ok);
        was_enabled.then(|| {
            event(service, family, Err("Topology Aware Hints has been disabled".to_owned()))
        })
    }

    fn balance(&self, endpoints: Vec<&mut Endpoint>) -> Verdict {
        let unit = self.cpu_by_zone.values().sum();
        let mut lacking = self.shares(endpoints.len(), unit)?;
        for endpoint in &endpoints {
            let zone = endpoint
                .zone
                .as_deref()
                .ok_or("One or more endpoints do not have a zone specified")?;
            if let Some(lack) = lacking.get_mut(zone) {
                *lack -= unit;
            }
        }
        let mut loans = loans(lacking, unit);
        for endpoint in endpoints {
            let own = endpoint.zone.as_deref();
            endpoint.hints = hints(own.and_then(|zone| loans.get_mut(zone)?.pop()).or(own), None);
        }
        Ok(())
    }

    /// The endpoints that each zone should have. One endpoint counts as `unit`, the sum of all CPUs, to avoid fractions.
    fn shares(&self, endpoints: usize, unit: i128) -> Result<BTreeMap<&str, i128>, String> {
        let zones = self.cpu_by_zone.len();
        if zones < 2 || self.cpu_by_zone.contains_key(UNKNOWN) {
            let why = "allocatable CPU or zone not specified on one or more nodes";
            return Err(format!("Insufficient Node information: {why}"));
        }
        let counts = format!("({endpoints} endpoints, {zones} zones)");
        if endpoints < zones {
            return Err(format!("Insufficient number of endpoints {counts}"));
        }
        let endpoints = endpoints as i128;
        // The proportional share divided by 1.2, rounded up.
        let minimum = |cpu: &i128| (cpu * endpoints * 5 - 1) / (unit * 6) + 1;
        if self.cpu_by_zone.values().map(minimum).sum::<i128>() > endpoints {
            return Err(format!(
                "Unable to allocate minimum required endpoints to each zone \
                 without exceeding overload threshold {counts}"
            ));
        }
        let share = |cpu: &i128| (cpu * endpoints).max(minimum(cpu) * unit);
        Ok(self.cpu_by_zone.iter().map(|(zone, cpu)| (zone.as_str(), share(cpu))).collect())
    }
}

/// For each zone with a surplus, the zones to which it lends an endpoint each. A loan is worth making if one side is off
/// by a whole endpoint and the other by half of one.
fn loans(mut lacking: BTreeMap<&str, i128>, unit: i128) -> BTreeMap<&str, Vec<&str>> {
    let mut loans: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    while let Some((surplus, lender)) = lacking.iter().map(|(zone, lack)| (-lack, *zone)).max()
        && let Some((lack, borrower)) = lacking.iter().map(|(zone, lack)| (*lack, *zone)).max()
        && surplus.max(lack) >= unit
        && surplus.min(lack) * 2 >= unit
    {
        lacking.extend([(lender, unit - surplus), (borrower, lack - unit)]);
        loans.entry(lender).or_default().push(borrower);
    }
    loans
}

/// The zone of a node and what it adds to it, if it is a ready worker.
fn capacity(node: &Node) -> Option<(&str, i128)> {
    let roles = ["node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master"];
    if readiness(node) != Some("True") || roles.iter().any(|role| node.label(role).is_some()) {
        return None;
    }
    let cpu = node
        .status
        .as_ref()
        .and_then(|status| quantity::parse(&status.allocatable.as_ref()?.get("cpu")?.0));
    let cpu = cpu.filter(|cpu| *cpu > 0).map(|cpu| cpu.min(i64::MAX.into()));
    Some(zone(node).zip(cpu).unwrap_or((UNKNOWN, 1)))
}

fn is_automatic(service: &Service) -> bool {
    let deprecated = service.annotation("service.kubernetes.io/topology-aware-hints");
    let mode = deprecated.or(service.annotation("service.kubernetes.io/topology-mode"));
    matches!(mode, Some("Auto" | "auto"))
}

fn hints(zone: Option<&str>, node: Option<&str>) -> Option<EndpointHints> {
    let targets = |name: &str| vec![HintTarget { name: name.to_owned(), ..HintTarget::default() }];
    zone.or(node).map(|_| EndpointHints {
        for_zones: zone.map(targets),
        for_nodes: node.map(targets),
        ..EndpointHints::default()
    })
}

fn event(service: &Service, family: &str, verdict: Verdict) -> Note {
    let text =
        verdict.as_ref().err().map_or("Topology Aware Hints has been enabled", String::as_str);
    let message = format!("{text}, addressType: {family}");
    match verdict {
        Ok(()) => Note::normal(service, SOURCE, "TopologyAwareHintsEnabled", message),
        Err(_) => Note::warning(service, SOURCE, "TopologyAwareHintsDisabled", message),
    }
}
