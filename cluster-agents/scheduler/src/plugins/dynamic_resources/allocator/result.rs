//! Turns the picks of a search into the allocations that are written to claims.

use std::collections::BTreeSet;
use std::rc::Rc;

use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::{
    Node, NodeSelector, NodeSelectorRequirement, NodeSelectorTerm,
};
use kstore_kubernetes_types::resource::{
    AllocationResult, DeviceAllocationResult, DeviceConfiguration, DeviceRequestAllocationResult,
    ResourceClaim,
};
use ring::digest::{SHA256, digest};
use serde_json::json;

use super::candidates::{Alternative, Candidate};
use super::inventory::Reach;
use super::{Solution, capacity};

/// The most subrequests that a request can have, which is the score of the first.
const SUBREQUESTS_MOST: i64 = 8;

pub(super) fn solution(
    claims: &[&ResourceClaim],
    picks: &[Rc<Candidate<'_>>],
    node: &Node,
) -> Solution {
    let mut solution = Solution::default();
    for &claim in claims {
        let own = picks.iter().filter(|pick| std::ptr::eq(pick.alternative.claim, claim));
        let own: Vec<&Candidate<'_>> = own.map(AsRef::as_ref).collect();
        let mut chosen: Vec<&Alternative<'_>> = own.iter().map(|pick| &*pick.alternative).collect();
        chosen.dedup_by_key(|alternative| &alternative.name);
        let subrequests = chosen.iter().filter(|alternative| alternative.parent.exactly.is_none());
        solution.score += subrequests.map(|it| SUBREQUESTS_MOST - it.rank).sum::<i64>();
        let devices = DeviceAllocationResult {
            results: unless_empty(own.iter().copied().map(device).collect()),
            config: unless_empty(configuration(claim, &chosen)),
            ..Default::default()
        };
        let node_selector = node_selector(&own, node);
        solution.allocations.push(AllocationResult {
            devices,
            node_selector,
            ..Default::default()
        });
    }
    solution
}

fn unless_empty<T>(list: Vec<T>) -> Option<Vec<T>> {
    (!list.is_empty()).then_some(list)
}

fn device(pick: &Candidate<'_>) -> DeviceRequestAllocationResult {
    let Candidate { alternative, offer, charges, .. } = pick;
    DeviceRequestAllocationResult {
        request: alternative.name.clone(),
        driver: offer.slice.spec.driver.clone(),
        pool: offer.slice.spec.pool.name.clone(),
        device: offer.device.name.clone(),
        admin_access: alternative.is_admin().then_some(true),
        tolerations: alternative.request.tolerations.clone(),
        binding_conditions: offer.device.binding_conditions.clone(),
        binding_failure_conditions: offer.device.binding_failure_conditions.clone(),
        share_id: offer.is_shareable().then(|| share_id(pick)),
        consumed_capacity: charges
            .first()
            .and_then(|_| capacity::portions(alternative.request, offer.device)),
        ..Default::default()
    }
}

/// A UUID that is derived from the claim's version and the request, since agents draw no random numbers.
fn share_id(pick: &Candidate<'_>) -> String {
    let subject = json!([pick.alternative.claim.metadata, pick.alternative.name, pick.offer.id]);
    let hash = digest(&SHA256, subject.to_string().as_bytes());
    let hex = hash.as_ref().iter().fold(String::new(), |hex, byte| hex + &format!("{byte:02x}"));
    format!("{}-{}-4{}-8{}-{}", &hex[..8], &hex[8..12], &hex[12..15], &hex[15..18], &hex[18..30])
}

/// The configuration of each class that was used, then that of the claim as far as it applies.
fn configuration(claim: &ResourceClaim, chosen: &[&Alternative<'_>]) -> Vec<DeviceConfiguration> {
    let (mut all, mut seen) = (Vec::new(), BTreeSet::new());
    for class in chosen.iter().map(|it| it.class).filter(|class| seen.insert(class.name())) {
        let users = chosen.iter().filter(|it| it.class.name() == class.name());
        all.extend(class.spec.config.iter().flatten().map(|config| DeviceConfiguration {
            source: Some("FromClass".to_owned()),
            requests: Some(users.clone().map(|it| it.name.clone()).collect()),
            ..config.clone()
        }));
    }
    for config in claim.spec.devices.config.iter().flatten() {
        if config.requests.is_none()
            || chosen.iter().any(|it| it.is_among(config.requests.as_deref()))
        {
            all.push(DeviceConfiguration {
                source: Some("FromClaim".to_owned()),
                ..config.clone()
            });
        }
    }
    all
}

/// The nodes that reach all devices. The selector of a slice or a device has exactly one term.
fn node_selector(picks: &[&Candidate<'_>], node: &Node) -> Option<NodeSelector> {
    let mut term = NodeSelectorTerm::default();
    for Candidate { offer, .. } in picks {
        match (Reach::of(offer.slice, offer.device), offer.device.binds_to_node) {
            (Reach::Node(_), _) | (_, Some(true)) => {
                term = only(node);
                break;
            }
            (Reach::Selected(selector), _) => {
                for more in &selector.node_selector_terms {
                    add_new(&mut term.match_expressions, more.match_expressions.as_deref());
                    add_new(&mut term.match_fields, more.match_fields.as_deref());
                }
            }
            (Reach::All, _) => {}
        }
    }
    (term != NodeSelectorTerm::default())
        .then(|| NodeSelector { node_selector_terms: vec![term], ..Default::default() })
}

fn only(node: &Node) -> NodeSelectorTerm {
    let name = NodeSelectorRequirement {
        key: "metadata.name".to_owned(),
        operator: "In".to_owned(),
        values: Some(vec![node.name().to_owned()]),
        ..Default::default()
    };
    NodeSelectorTerm { match_fields: Some(vec![name]), ..Default::default() }
}

fn add_new(
    all: &mut Option<Vec<NodeSelectorRequirement>>,
    more: Option<&[NodeSelectorRequirement]>,
) {
    for requirement in more.unwrap_or_default() {
        let all = all.get_or_insert_default();
        if !all.contains(requirement) {
            all.push(requirement.clone());
        }
    }
}
