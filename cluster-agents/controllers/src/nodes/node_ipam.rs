//! Gives each node a pod CIDR out of each cluster CIDR.
//!
//! Invariant: a range that was sent to the server stays reserved until its node is seen with ranges, or seen to go. A
//! patch whose outcome is unknown therefore never leads to a range that two nodes have.

mod pool;

use std::collections::BTreeMap;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Next, Part};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::cidr::Cidr;
use kstore_kubernetes_types::core::Node;
use serde_json::json;

use super::status_event;
use pool::Pool;

const SOURCE: &str = "cidrAllocator";

/// From which ranges nodes get their pod CIDRs.
#[derive(Clone, Debug, Default)]
pub struct NodeIpamOptions {
    /// Whether they get any.
    pub allocate: bool,
    /// One range, or one of each IP family with a comma between them.
    pub cluster_cidrs: String,
    /// The ranges of services, which no node gets.
    pub service_cidrs: String,
    /// The prefix length of a node's range in a single-stack cluster.
    pub mask_size: Option<u32>,
    /// The prefix length for IPv4, instead of 24.
    pub mask_size_ipv4: Option<u32>,
    /// The prefix length for IPv6, instead of 64.
    pub mask_size_ipv6: Option<u32>,
}

pub(super) fn controllers(options: &NodeIpamOptions) -> Result<Vec<Controller>, String> {
    if !options.allocate {
        return Ok(Vec::new());
    }
    let mut logic = NodeIpam { pools: pools(options)?, held: BTreeMap::new() };
    // No node has the empty name.
    logic.hold(Key::default(), parse(&options.service_cidrs)?);
    Ok(vec![
        Controller::with_state("node-ipam-controller", logic).watching(&[Kind::Node]).writers(30),
    ])
}

fn parse(list: &str) -> Result<Vec<Cidr>, String> {
    list.split_terminator(',').map(|range| range.trim().parse()).collect()
}

fn pools(options: &NodeIpamOptions) -> Result<Vec<Pool>, String> {
    let ranges = parse(&options.cluster_cidrs)?;
    match ranges[..] {
        [_] => {}
        [one, other] if one.first().is_ipv4() != other.first().is_ipv4() => {}
        _ => return Err("--cluster-cidr must be one range, or one of each IP family".to_owned()),
    }
    let by_family = options.mask_size_ipv4.or(options.mask_size_ipv6);
    if options.mask_size.is_some() && (ranges.len() > 1 || by_family.is_some()) {
        return Err(
            "--node-cidr-mask-size excludes dual stack and the flags for one family".to_owned()
        );
    }
    let pool = |range: Cidr| {
        let of_family = if range.first().is_ipv4() {
            options.mask_size_ipv4.unwrap_or(24)
        } else {
            options.mask_size_ipv6.unwrap_or(64)
        };
        Pool::new(range, options.mask_size.unwrap_or(of_family))
    };
    ranges.into_iter().map(pool).collect()
}

struct NodeIpam {
    pools: Vec<Pool>,
    /// The ranges that each node has, or that are reserved for it.
    held: BTreeMap<Key, Vec<Cidr>>,
}

impl NodeIpam {
    fn hold(&mut self, node: Key, ranges: Vec<Cidr>) {
        for pool in &mut self.pools {
            ranges.iter().for_each(|range| pool.occupy(*range));
        }
        self.release(&node);
        self.held.insert(node, ranges);
    }

    fn release(&mut self, node: &Key) {
        for range in self.held.remove(node).unwrap_or_default() {
            self.pools.iter_mut().for_each(|pool| pool.release(range));
        }
    }
}

fn pod_cidrs(node: &Node) -> &[String] {
    node.spec.as_ref().and_then(|spec| spec.pod_cidrs.as_deref()).unwrap_or_default()
}

impl Logic for NodeIpam {
    fn keys(&mut self, _: &World, change: &Change, out: &mut Keys) {
        match change {
            Change::Object { new: Some(Object::Node(node)), .. } => match pod_cidrs(node) {
                [] => out.extend([node.key()]),
                ranges => {
                    self.hold(node.key(), ranges.iter().flat_map(|range| range.parse()).collect())
                }
            },
            Change::Object { old: Some(Object::Node(node)), .. } => self.release(&node.key()),
            _ => {}
        }
    }

    fn decide(&mut self, world: &World, key: &Key, _: Timestamp) -> Decision {
        let node = world.tables.nodes.find(key).map(|node| &**node);
        let Some(node) = node.filter(|node| pod_cidrs(node).is_empty() && !node.is_deleting())
        else {
            return Decision::nothing();
        };
        let reserved = self.held.get(key).cloned();
        let Some(ranges) =
            reserved.or_else(|| self.pools.iter_mut().map(Pool::next_free).collect())
        else {
            return Decision::one(status_event(node, SOURCE, "CIDRNotAvailable").into())
                .then(Next::Failed);
        };
        let texts: Vec<String> = ranges.iter().map(Cidr::to_string).collect();
        self.hold(key.clone(), ranges);
        let patch = json!({"spec": {"podCIDR": texts.first(), "podCIDRs": texts}});
        let failed = status_event(node, SOURCE, "CIDRAssignmentFailed");
        Decision::one(Action::patch(node, Part::Whole, patch).on_failure(failed))
    }
}
